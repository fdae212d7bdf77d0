// The request and response types of the registry's handlers, independent of the HTTP server
// implementation.
import type { Readable } from "node:stream";

export interface RegistryRequest {
  method: string;
  url: URL;
  headers: Readonly<Record<string, string | string[] | undefined>>;
  body: AsyncIterable<Uint8Array>;
}

/** A request whose path names a repository. */
export interface RepositoryRequest extends RegistryRequest {
  repository: string;
  /** The last part of the path: a tag, a digest or an upload's ID. */
  reference: string;
}

export interface RegistryResponse {
  status: number;
  headers?: Record<string, string | number>;
  /**
   * A buffer, or a function that opens a stream. A streamed body needs content-length in `headers`,
   * and is not opened for HEAD.
   */
  body?: Buffer | (() => Readable);
}

export const json = (value: unknown, type = "application/json"): RegistryResponse => ({
  status: 200,
  headers: { "content-type": type },
  body: Buffer.from(JSON.stringify(value)),
});

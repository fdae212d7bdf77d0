// Downloads a blob into a file. After a connection has broken, only the rest is requested
// (RFC 9110, range requests), so that a large layer also arrives over an unreliable network.
import { createHash, type Hash } from "node:crypto";
import { closeSync, createReadStream, openSync, writeSync } from "node:fs";
import type { Descriptor } from "../../api/rules/image-manifest.ts";
import { ConnectionError, DigestMismatch } from "./errors.ts";
import type { Reply } from "./exchange.ts";
import { algorithmOf } from "./oci.ts";
import type { Session } from "./session.ts";

class PartialBlob implements Disposable {
  readonly #blob: Descriptor;
  readonly #fd: number;
  readonly #hash: Hash;
  readonly #onProgress: ((bytes: number) => void) | undefined;
  /** Bytes in the file. */
  length = 0;

  constructor(blob: Descriptor, file: string, onProgress?: (bytes: number) => void) {
    this.#onProgress = onProgress;
    this.#blob = blob;
    this.#hash = createHash(algorithmOf(blob.digest));
    this.#fd = openSync(file, "a");
  }

  /** Hashes and counts the bytes that an interrupted download already wrote to the file. */
  async resume(file: string): Promise<void> {
    for await (const chunk of createReadStream(file)) this.#count(chunk as Uint8Array);
  }

  /**
   * Appends a response body, skipping bytes that the file already has. A server may ignore the
   * Range header and start at byte 0.
   */
  async append({ status, headers, body }: Reply): Promise<void> {
    const range = headers.get("content-range");
    const start =
      range === null
        ? status === 206
          ? this.length
          : 0
        : Number(/^bytes (\d+)-/.exec(range)?.[1]);
    let skip = this.length - start;
    if (!(skip >= 0)) throw new Error(`unhandled content range in response: ${range}`);
    for await (const chunk of body) {
      if (chunk.length > skip) this.#write(chunk.subarray(skip));
      skip = Math.max(0, skip - chunk.length);
    }
  }

  #write(chunk: Uint8Array): void {
    const { digest, size } = this.#blob;
    if (size > 0 && this.length + chunk.length > size)
      throw new DigestMismatch(
        `blob ${digest} is larger than the ${size} bytes that its manifest specifies`,
      );
    for (let at = 0; at < chunk.length;) at += writeSync(this.#fd, chunk, at);
    this.#count(chunk);
  }

  #count(chunk: Uint8Array): void {
    this.#hash.update(chunk);
    this.length += chunk.length;
    this.#onProgress?.(chunk.length);
  }

  /** The digest of the bytes so far. */
  digest(): string {
    return `${algorithmOf(this.#blob.digest)}:${this.#hash.copy().digest("hex")}`;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

/**
 * Fetches a blob, continuing after what the file already has.
 * @throws DigestMismatch, or an Error that says how far the download came.
 */
export async function download(
  session: Session,
  blob: Descriptor,
  file: string,
  signal: AbortSignal,
  onProgress?: (bytes: number) => void,
): Promise<void> {
  using partial = new PartialBlob(blob, file, onProgress);
  await partial.resume(file);
  const isComplete = () => partial.digest() === blob.digest;
  const read = async (reply: Reply) => {
    // Ignore a connection error after the last byte: a request for the rest would get a 416.
    await partial.append(reply).catch((error: unknown) => isComplete() || Promise.reject(error));
    if (partial.length < blob.size && !isComplete())
      throw new ConnectionError("GET", reply.url, new Error("unexpected EOF"));
  };
  try {
    if (partial.length === 0 || partial.length < blob.size)
      await session.blob(blob, read, { signal, offset: () => partial.length });
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    throw new Error(
      `download of blob ${blob.digest} was interrupted after ${partial.length} of ${blob.size} bytes: ${error.message}`,
      {
        cause: error,
      },
    );
  }
  if (!isComplete())
    throw new DigestMismatch(`unexpected digest ${partial.digest()}, expected ${blob.digest}`);
}

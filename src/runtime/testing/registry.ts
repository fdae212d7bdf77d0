// A registry on loopback whose behavior a test can change request by request.

import {
  type Descriptor,
  digestOf,
  MediaType,
  type Platform,
} from "../../api/rules/image-manifest.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { ociParts, tarOf } from "./archives.ts";

export interface ReceivedRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Headers;
  readonly form: URLSearchParams;
  /** "manifests", "blobs", or the first part of a path outside the API. */
  readonly kind: string;
  /** The last part of the path: a tag or a digest. */
  readonly name: string;
}

/** Returns a response in place of the registry's own, or undefined. */
export type Intercept = (
  request: ReceivedRequest,
) => Response | undefined | Promise<Response | undefined>;

export class MockRegistry implements Disposable {
  readonly requests: ReceivedRequest[] = [];
  /** Blobs and manifests by digest or tag. All repositories share them. */
  readonly content = new Map<string, Buffer>();
  intercept: Intercept = () => undefined;
  readonly #server: Bun.Server<undefined>;

  constructor(tls?: KeyPair) {
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      ...(tls && { tls }),
      fetch: (request) => this.#respond(request),
    });
  }

  get origin(): string {
    return this.#server.url.origin;
  }

  get host(): string {
    return this.#server.url.host;
  }

  /** Returns the requests since the last call, as "HEAD manifests". */
  takeLog(): string[] {
    return this.requests.splice(0).map(({ method, kind }) => `${method} ${kind}`);
  }

  put(content: Buffer | object, tag?: string): Descriptor {
    const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    this.content.set(digestOf(bytes), bytes);
    if (tag !== undefined) this.content.set(tag, bytes);
    return { digest: digestOf(bytes), size: bytes.length };
  }

  /**
   * Adds an image whose only file, "name", contains `name`. The current user owns the file, so that
   * unpacking needs no root.
   */
  async putImage(name: string, tag?: string): Promise<Descriptor> {
    const parts = ociParts([
      await tarOf([
        {
          name: "name",
          content: name,
          uid: process.getuid!(),
          gid: process.getgid!(),
          mtime: new Date(0),
        },
      ]),
    ]);
    for (const blob of [parts.config, ...parts.layers]) this.put(blob);
    return { ...this.put(parts.manifest, tag), mediaType: MediaType.manifest };
  }

  /** Adds an index with one image for each platform, named by its key. */
  async putIndex(platforms: Readonly<Record<string, Platform>>, tag: string): Promise<Descriptor> {
    const entries = Object.entries(platforms).map(async ([name, platform]) => ({
      ...(await this.putImage(name)),
      platform,
    }));
    return this.put(
      { schemaVersion: 2, mediaType: MediaType.index, manifests: await Promise.all(entries) },
      tag,
    );
  }

  async #respond(request: Request): Promise<Response> {
    const url = new URL(request.url);
    const parts = url.pathname.split("/");
    const received: ReceivedRequest = {
      method: request.method,
      url,
      headers: request.headers,
      form: new URLSearchParams(await request.text()),
      kind: parts[1] === "v2" ? parts.at(-2)! : parts[1]!,
      name: parts.at(-1)!,
    };
    this.requests.push(received);
    const intercepted = await this.intercept(received);
    if (intercepted !== undefined) return intercepted;
    const bytes = this.content.get(received.name);
    if (bytes === undefined) return new Response(null, { status: 404 });
    return new Response(new Uint8Array(bytes), {
      headers: { "docker-content-digest": digestOf(bytes) },
    });
  }

  [Symbol.dispose](): void {
    void this.#server.stop(true);
  }
}

// A bucket of S3, or of a server that speaks its protocol, through Bun's client.
import { isBun } from "./runtime.ts";

/** What is absent comes from AWS_ACCESS_KEY_ID and the like in the environment. */
export interface S3Settings {
  endpoint?: string | undefined;
  region?: string | undefined;
  accessKeyId?: string | undefined;
  secretAccessKey?: string | undefined;
  sessionToken?: string | undefined;
}

/** An upload has at most 10,000 parts, so an object can have 312 GiB. */
const PART_BYTES = 32 * 2 ** 20;

export class Bucket {
  readonly #client: Bun.S3Client;

  constructor(bucket: string, settings: S3Settings) {
    if (!isBun) throw new Error("S3 needs Bun");
    this.#client = new Bun.S3Client({ ...Object.fromEntries(Object.entries(settings).filter(([, value]) => value)), bucket });
  }

  /** The object appears whole, or not at all. */
  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    // Not `writer()`: that stores what it has got so far even when it is ended with an error.
    const pieces = content[Symbol.asyncIterator]();
    const body = new ReadableStream<Uint8Array>({
      async pull(controller) {
        const next = await pieces.next();
        if (next.done) controller.close();
        else controller.enqueue(next.value);
      },
    });
    await this.#client.write(key, new Response(body), { partSize: PART_BYTES, queueSize: 1, type: "application/octet-stream" });
  }

  get(key: string): AsyncIterable<Uint8Array> {
    return this.#client.file(key).stream();
  }

  async list(prefix: string): Promise<string[]> {
    const keys: string[] = [];
    for (let continuationToken: string | undefined; ; ) {
      const page = await this.#client.list({ prefix, ...(continuationToken ? { continuationToken } : {}) });
      keys.push(...(page.contents ?? []).map(({ key }) => key));
      continuationToken = page.nextContinuationToken;
      if (!page.isTruncated || !continuationToken) return keys;
    }
  }

  delete(key: string): Promise<void> {
    return this.#client.delete(key);
  }
}

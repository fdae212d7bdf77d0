// An S3 or S3-compatible bucket, with timeouts.
import type { S3Client, S3Settings } from "./model/s3.ts";
import { runtime } from "./runtime.ts";

export type { S3Settings };

/** An upload has at most 10,000 parts, so an object can have 312 GiB. */
const PART_BYTES = 32 * 2 ** 20;

/** Timeouts without progress, in milliseconds. An upload reports progress only after each part. */
const RESPONSE_TIMEOUT = 60_000;
const PART_TIMEOUT = 1_200_000;

/** Rejects if `work` neither finishes nor calls `progress` for `ms`. */
function unlessStalled<T>(ms: number, work: (progress: () => void) => Promise<T>): Promise<T> {
  const { promise: stalled, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(
    () =>
      reject(
        Object.assign(new Error(`no response for ${ms / 1000}s`), {
          name: "S3Error",
          code: "Timeout",
        }),
      ),
    ms,
  );
  return Promise.race([work(() => timer.refresh()), stalled]).finally(() => clearTimeout(timer));
}

export class Bucket {
  readonly #client: S3Client;

  constructor(bucket: string, settings: S3Settings) {
    this.#client = runtime.openS3(bucket, settings);
  }

  /** Uploads an object atomically. */
  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const pieces = content[Symbol.asyncIterator]();
    const body = (progress: () => void) =>
      new ReadableStream<Uint8Array>({
        async pull(controller) {
          const next = await pieces.next();
          progress();
          if (next.done) controller.close();
          else controller.enqueue(next.value);
        },
      });
    await unlessStalled(PART_TIMEOUT, (progress) =>
      this.#client.put(key, body(progress), PART_BYTES),
    );
  }

  async *get(key: string): AsyncIterable<Uint8Array> {
    const reader = this.#client.get(key).getReader();
    try {
      for (;;) {
        const { done, value } = await unlessStalled(RESPONSE_TIMEOUT, () => reader.read());
        if (done) return;
        yield value;
      }
    } finally {
      reader.cancel().catch(() => undefined);
    }
  }

  async list(prefix: string): Promise<string[]> {
    const keys: string[] = [];
    for (let continuationToken: string | undefined; ; ) {
      const page = await unlessStalled(RESPONSE_TIMEOUT, () =>
        this.#client.list(prefix, continuationToken),
      );
      keys.push(...page.keys);
      continuationToken = page.continuationToken;
      if (!continuationToken) return keys;
    }
  }

  delete(key: string): Promise<void> {
    return unlessStalled(RESPONSE_TIMEOUT, () => this.#client.delete(key));
  }
}

// The operations on an S3 or S3-compatible bucket. S3's failures are thrown as S3Error.
import { randomUUID } from "node:crypto";
import type { S3Settings } from "../../cluster/credentials/s3-settings.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { withTimeout } from "../../platform/time/wait.ts";
import { bodyOf, elements, etagOf, missingResult, resultOf, S3Error } from "./replies.ts";
import { RESPONSE_TIMEOUT, Retries, type S3Request, S3Transport, timedOut } from "./transport.ts";

/** An upload has at most 10,000 parts, so an object can have 312 GiB. */
const PART_BYTES = 32 * 2 ** 20;

/** Tells which upload an object came from. */
const UPLOAD_MARK = "x-amz-meta-kubun-upload";

export interface BucketOptions {
  clock?: Clock;
  partBytes?: number;
}

/**
 * Regroups a stream into parts of `size` bytes. Only the last is shorter, and may be empty. Each is
 * valid until the next is asked for.
 */
async function* partsOf(content: AsyncIterable<Uint8Array>, size: number) {
  const part = new Uint8Array(size);
  let length = 0;
  for await (let chunk of content)
    while (chunk.length > 0) {
      if (length === size) {
        yield { body: part, isLast: false };
        length = 0;
      }
      const piece = chunk.subarray(0, size - length);
      part.set(piece, length);
      length += piece.length;
      chunk = chunk.subarray(piece.length);
    }
  yield { body: part.subarray(0, length), isLast: true };
}

export class Bucket {
  readonly name: string;
  readonly #transport: S3Transport;
  readonly #clock: Clock;
  readonly #partBytes: number;

  constructor(name: string, settings: S3Settings, options: BucketOptions = {}) {
    this.name = name;
    this.#clock = options.clock ?? realClock;
    this.#partBytes = options.partBytes ?? PART_BYTES;
    this.#transport = new S3Transport(name, settings, this.#clock);
  }

  /**
   * Uploads an object atomically: nothing is stored if `content` fails.
   * @param onlyIfAbsent fails with PreconditionFailed rather than replace an object
   */
  async put(key: string, content: AsyncIterable<Uint8Array>, onlyIfAbsent = false): Promise<void> {
    const condition: S3Request["headers"] = onlyIfAbsent ? { "if-none-match": "*" } : {};
    const mark = randomUUID();
    const headers = { "content-type": "application/octet-stream", [UPLOAD_MARK]: mark };
    const parts: string[] = [];
    let uploadId: string | undefined;
    try {
      for await (const { body, isLast } of partsOf(content, this.#partBytes)) {
        if (isLast && !uploadId) {
          const whole = { key, headers: { ...headers, ...condition }, body };
          await this.#transport.call({ method: "PUT", ...whole }, etagOf);
          return;
        }
        uploadId ??= await this.#createUpload(key, headers);
        const query = { partNumber: String(parts.length + 1), uploadId };
        const etag = await this.#transport.call({ method: "PUT", key, query, body }, etagOf);
        parts.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
      }
      const body = Buffer.from(
        `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`,
      );
      await this.#complete(
        { method: "POST", key, query: { uploadId: uploadId! }, headers: condition, body },
        mark,
      );
    } catch (error) {
      // The parts cost money until the upload is aborted. The first error is the one to report.
      if (uploadId) await this.#delete(key, { uploadId }).catch(() => undefined);
      throw error;
    }
  }

  /** Downloads an object. After a lost connection it continues, provided that it is unchanged. */
  async *get(key: string): AsyncGenerator<Uint8Array> {
    let retries = new Retries(this.#clock);
    let offset = 0;
    let etag: string | null = null;
    for (;;) {
      try {
        const headers: S3Request["headers"] = offset > 0 ? { range: `bytes=${offset}-` } : {};
        const response = await this.#transport.attempt(
          { method: "GET", key, headers },
          async (response) => response,
        );
        await using body = new AsyncDisposableStack();
        const content = response.body ?? new Blob([]).stream();
        const reader = body.adopt(content.getReader(), (reader) =>
          reader.cancel().catch(() => undefined),
        );
        if (offset > 0) checkContinues(response, offset, etag);
        etag = response.headers.get("etag");
        for (;;) {
          const stalled = (): S3Error => timedOut(RESPONSE_TIMEOUT);
          const next = await withTimeout(reader.read(), RESPONSE_TIMEOUT, stalled, this.#clock);
          if (next.done) return;
          offset += next.value.length;
          retries = new Retries(this.#clock);
          yield next.value;
        }
      } catch (error) {
        await retries.after(error);
      }
    }
  }

  /** Downloads the last bytes of an object, or all of a shorter one. */
  tail(key: string, length: number): Promise<Buffer> {
    const request: S3Request = { method: "GET", key, headers: { range: `bytes=-${length}` } };
    return this.#transport.call(request, async (response) => {
      if (response.status !== 206 && Number(response.headers.get("content-length")) > length)
        throw new S3Error("InvalidRange", "the server cannot send a part of an object");
      return Buffer.from(await response.arrayBuffer());
    });
  }

  async list(prefix: string): Promise<string[]> {
    const keys: string[] = [];
    let token: string | undefined;
    do {
      const query = { "list-type": "2", prefix, ...(token && { "continuation-token": token }) };
      const page = await this.#transport.call({ method: "GET", key: "", query }, readPage);
      keys.push(...page.keys);
      token = page.token;
    } while (token);
    return keys;
  }

  delete(key: string): Promise<void> {
    return this.#delete(key);
  }

  async #delete(key: string, query?: S3Request["query"]): Promise<void> {
    await this.#transport.call({ method: "DELETE", key, query }, bodyOf);
  }

  #createUpload(key: string, headers: S3Request["headers"]): Promise<string> {
    const request: S3Request = { method: "POST", key, query: { uploads: "" }, headers };
    return this.#transport.call(request, async (response) => {
      const [id] = elements(await resultOf(response, "InitiateMultipartUploadResult"), "UploadId");
      if (!id) throw missingResult("an UploadId");
      return id;
    });
  }

  async #complete(request: S3Request, mark: string): Promise<void> {
    try {
      await this.#transport.call(request, (response) =>
        resultOf(response, "CompleteMultipartUploadResult"),
      );
    } catch (error) {
      // If only the reply was lost, the repeated request finds no upload, but the object is there.
      const stored = await this.#transport
        .call({ method: "HEAD", key: request.key }, async ({ headers }) => headers.get(UPLOAD_MARK))
        .catch(() => undefined);
      if (stored !== mark) throw error;
    }
  }
}

async function readPage(response: Response): Promise<{ keys: string[]; token?: string }> {
  const xml = await resultOf(response, "ListBucketResult");
  const keys = elements(xml, "Key");
  if (elements(xml, "IsTruncated")[0] !== "true") return { keys };
  const [token] = elements(xml, "NextContinuationToken");
  if (!token) throw missingResult("a NextContinuationToken");
  return { keys, token };
}

/** Throws unless a reply has the rest of the object that was being downloaded. */
function checkContinues({ headers }: Response, offset: number, etag: string | null): void {
  if (headers.get("etag") !== etag)
    throw new S3Error("PreconditionFailed", "the object was replaced during the download");
  if (!headers.get("content-range")?.startsWith(`bytes ${offset}-`))
    throw new S3Error("InvalidRange", "the server cannot continue an interrupted download");
}

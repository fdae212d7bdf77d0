// Presents a Fetch API request as an Exchange, so that the handlers of a listener also run where
// there are no sockets.
import type { Exchange } from "./model/exchange.ts";
import { ErrorCode, Http2Error } from "./model/http2-errors.ts";
import type { StreamListener } from "./model/stream.ts";

/** The unread bytes of a request or response body at which its sender has to wait. */
const WINDOW_BYTES = 256 * 1024;

/**
 * The runtime compresses responses itself, and a Response that is read in the same program is never
 * decompressed.
 */
const ignoredHeaders = new Set([
  "accept-encoding",
  "grpc-accept-encoding",
  "connect-accept-encoding",
  "expect",
]);

/** @param end true if the request has no body */
type ExchangeHandler = (
  exchange: Exchange,
  fields: readonly string[],
  end: boolean,
) => StreamListener;

/**
 * Resolves with the response once the handler has sent its headers. The handler sees an aborted
 * request or a canceled response body as a client disconnect.
 * @param target the path and query that the handler sees
 */
export function fetchThrough(
  handler: ExchangeHandler,
  request: Request,
  target: string,
): Promise<Response> {
  return new FetchExchange(request).run(handler, target);
}

class FetchExchange implements Exchange {
  readonly #request: Request;
  readonly #response = Promise.withResolvers<Response>();
  #listener: StreamListener | undefined;
  #responseBody: ReadableStreamDefaultController<Uint8Array> | undefined;
  #isFinished = false;
  #needsDrain = false;
  #unconsumedBytes = 0;
  #resumeReading: (() => void) | undefined;

  constructor(request: Request) {
    this.#request = request;
  }

  async run(handler: ExchangeHandler, target: string): Promise<Response> {
    const { method, url, headers, signal } = this.#request;
    // Firefox has no Request.body.
    const body =
      this.#request.body === undefined ? (await this.#request.blob()).stream() : this.#request.body;
    const reader = body?.getReader();
    signal.throwIfAborted();
    signal.addEventListener("abort", this.#onAbort);
    const headerFields = [...headers].filter(([name]) => !ignoredHeaders.has(name)).flat();
    this.#listener = handler(
      this,
      [":method", method, ":path", target, ":authority", new URL(url).host, ...headerFields],
      !reader,
    );
    if (reader)
      this.#readRequestBody(reader, this.#listener).catch((error: unknown) =>
        this.#disconnect(error),
      );
    return this.#response.promise;
  }

  async #readRequestBody(
    reader: ReadableStreamDefaultReader<Uint8Array>,
    listener: StreamListener,
  ): Promise<void> {
    while (!this.#isFinished) {
      const { value = new Uint8Array(0), done } = await reader.read();
      if (this.#isFinished) return;
      this.#unconsumedBytes += value.length;
      listener.data(value, done);
      if (done) return;
      if (this.#unconsumedBytes > WINDOW_BYTES)
        await new Promise<void>((resolve) => (this.#resumeReading = resolve));
    }
  }

  consume(bytes: number): void {
    this.#unconsumedBytes -= bytes;
    if (this.#unconsumedBytes <= WINDOW_BYTES) this.#resumeReading?.();
  }

  sendHeaders(fields: readonly string[], end = false): void {
    if (this.#isFinished) return;
    const headers = new Headers();
    for (let i = 2; i < fields.length; i += 2) headers.append(fields[i]!, fields[i + 1]!);
    // A runtime or CDN that compresses a stream would hold back its events. `wrangler dev` ignores
    // no-transform.
    if (!end && !headers.has("content-length")) {
      headers.append("cache-control", "no-transform");
      if (!headers.has("content-encoding")) headers.set("content-encoding", "identity");
    }
    this.#response.resolve(
      new Response(end ? null : this.#openResponseBody(), { status: Number(fields[1]), headers }),
    );
    if (end) this.#finish();
  }

  #openResponseBody(): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#responseBody = controller;
        },
        pull: () => {
          if (!this.#needsDrain) return;
          this.#needsDrain = false;
          this.#listener?.drain?.();
        },
        cancel: (reason) => this.#disconnect(reason),
      },
      { highWaterMark: WINDOW_BYTES, size: (chunk) => chunk?.length ?? 0 },
    );
  }

  sendData(data: Uint8Array, end = false, prefix?: Uint8Array): boolean {
    if (this.#isFinished) return true;
    const body = this.#responseBody!;
    // Copy the bytes, because the handler reuses its buffers and the reader may transfer them to
    // another thread.
    for (const bytes of [prefix, data]) if (bytes?.length) body.enqueue(new Uint8Array(bytes));
    if (end) this.end();
    this.#needsDrain = !end && (body.desiredSize ?? 0) <= 0;
    return !this.#needsDrain;
  }

  end(): void {
    if (this.#isFinished) return;
    this.#finish();
    this.#responseBody?.close();
  }

  reset(code: ErrorCode): void {
    if (!this.#isFinished) this.#fail(new Http2Error(code, "the server aborted the response"));
  }

  readonly #onAbort = (): void => {
    // Close the body without an error, which Deno would log for every watch that its client ends.
    this.#responseBody?.close();
    this.#responseBody = undefined;
    this.#disconnect(this.#request.signal.reason);
  };

  #disconnect(reason: unknown): void {
    if (this.#isFinished) return;
    this.#fail(reason);
    this.#listener?.failed({
      error: new Http2Error(ErrorCode.CANCEL, "the client closed the request"),
      unprocessed: false,
      connection: false,
    });
  }

  #fail(reason: unknown): void {
    this.#finish();
    if (this.#responseBody) this.#responseBody.error(reason);
    else this.#response.reject(reason);
  }

  #finish(): void {
    this.#isFinished = true;
    this.#request.signal.removeEventListener("abort", this.#onAbort);
    this.#resumeReading?.();
  }
}

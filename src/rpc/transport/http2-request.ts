// One request of the HTTP client, as a stream of an HTTP/2 connection.
import { type Field, fieldOf, type Hop } from "../../platform/http/request.ts";
import { responseOf } from "../../platform/http/socket-engine.ts";
import type { Connection } from "../http2/connection.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import type { Stream, StreamFailure, StreamListener } from "../model/stream.ts";

/**
 * Headers that are not copied. HTTP/2 forbids those that are specific to a connection (RFC 9113,
 * section 8.2.2), :authority replaces Host, and the body decides the length.
 */
const omitted = new Set([
  "connection",
  "content-length",
  "host",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** A stream has failed. The code is that of a closed socket if its whole connection has. */
export class StreamError extends Error {
  readonly code: "ECONNRESET" | undefined;
  /** The server has not processed the request, so even a write can be sent again. */
  readonly isUnprocessed: boolean;

  constructor({ error, connection, unprocessed }: StreamFailure) {
    super(error.message, { cause: error });
    this.code = connection ? "ECONNRESET" : undefined;
    this.isUnprocessed = unprocessed;
  }
}

function requestFields(hop: Hop, body: Uint8Array | undefined): string[] {
  const { method, url, fields, target = url.pathname + url.search } = hop;
  const list = [":method", method, ":scheme", url.protocol.slice(0, -1)];
  list.push(":authority", fieldOf(fields, "host") ?? url.host, ":path", target);
  for (const [name, value] of fields)
    if (!omitted.has(name) && (value || name !== "user-agent")) list.push(name, value);
  if (body || /^(POST|PUT|PATCH)$/.test(method))
    list.push("content-length", `${body?.length ?? 0}`);
  return list;
}

class Exchange implements StreamListener {
  readonly #result = Promise.withResolvers<Response>();
  readonly #signal: Hop["signal"];
  readonly #stream: Stream;
  readonly #onEnd: (() => void) | undefined;
  #hasHead = false;
  /** The part of the body that has not been read. The stream's window limits it. */
  #unread: Uint8Array<ArrayBuffer>[] = [];
  #isEnded = false;
  #failure: { error: unknown } | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(connection: Connection, hop: Hop, onEnd: (() => void) | undefined) {
    const body = typeof hop.body === "string" ? Buffer.from(hop.body) : hop.body;
    this.#signal = hop.signal;
    this.#onEnd = onEnd;
    this.#stream = connection.request(requestFields(hop, body), !body?.length, this);
    this.#signal?.addEventListener("abort", this.#abort);
    if (body?.length) this.#stream.sendData(body, true);
  }

  get response(): Promise<Response> {
    return this.#result.promise;
  }

  headers(list: readonly string[], end: boolean): void {
    // After the rest of this read, which usually has the whole body. Trailers are ignored.
    if (!this.#hasHead) queueMicrotask(() => this.#respond(list));
    this.#hasHead = true;
    if (end) this.#end();
  }

  data(data: Uint8Array, end: boolean): void {
    if (data.length > 0) this.#unread.push(new Uint8Array(data));
    if (end) this.#end();
    else this.#wakeReader?.();
  }

  failed(failure: StreamFailure): void {
    this.#fail(new StreamError(failure));
  }

  readonly #abort = (): void => {
    this.#unread = [];
    this.#fail(this.#signal!.reason);
  };

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    this.#failure = { error };
    if (!this.#hasHead) this.#result.reject(error);
    this.#end();
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#signal?.removeEventListener("abort", this.#abort);
    // It is still open after an abort, or if the server has responded before reading the request.
    this.#stream.reset(ErrorCode.CANCEL);
    this.#wakeReader?.();
    this.#onEnd?.();
  }

  #respond(list: readonly string[]): void {
    const fields: Field[] = [];
    for (let i = 2; i < list.length; i += 2) fields.push([list[i]!, list[i + 1]!]);
    const head = { status: Number(list[1]), statusText: "", fields };
    try {
      const isWhole = this.#isEnded && !this.#failure;
      this.#result.resolve(responseOf(head, isWhole ? (this.#take() ?? null) : this.#body()));
    } catch (error) {
      this.#result.reject(error);
      this.#end();
    }
  }

  /** Returns all that has arrived in one piece, and lets the server send as much again. */
  #take(): Uint8Array<ArrayBuffer> | undefined {
    const chunks = this.#unread;
    if (chunks.length === 0) return undefined;
    this.#unread = [];
    const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
    this.#stream.consume(bytes.length);
    // A plain Uint8Array, whose `slice` copies.
    return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  #body(): ReadableStream<Uint8Array> {
    let isCanceled = false;
    const source: UnderlyingDefaultSource<Uint8Array> = {
      pull: async (controller) => {
        while (this.#unread.length === 0 && !this.#isEnded)
          await new Promise<void>((resolve) => {
            this.#wakeReader = resolve;
          });
        if (isCanceled) return;
        const bytes = this.#take();
        if (bytes) controller.enqueue(bytes);
        else if (this.#failure) controller.error(this.#failure.error);
        else controller.close();
      },
      cancel: () => {
        isCanceled = true;
        this.#end();
      },
    };
    return new ReadableStream(source, { highWaterMark: 0 });
  }
}

/**
 * Sends a request on a connection that can open a stream. The response, or its body, fails with a
 * StreamError or with the signal's reason.
 * @param onEnd called once the response has arrived whole, has failed or is canceled
 */
export function sendOnStream(
  connection: Connection,
  hop: Hop,
  onEnd?: () => void,
): Promise<Response> {
  hop.signal?.throwIfAborted();
  return new Exchange(connection, hop, onEnd).response;
}

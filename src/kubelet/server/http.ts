// Requests and responses for both HTTP/1.1 and HTTP/2.
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";

/** An error response. */
export class HttpError extends Error {
  override name = "HttpError";
  readonly status: number;
  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

/** A request's method, URL and headers, with the same fields as node:http's IncomingMessage. */
export interface RequestHead {
  readonly method: string;
  /** The path and the query string. */
  readonly url: string;
  /** The values of a repeated header are joined with ", ". */
  readonly headers: Readonly<Record<string, string>>;
  /** Alternating names and values, as received. */
  readonly rawHeaders: readonly string[];
}

/** @param fields alternating lowercase names and values, including pseudo-headers */
export function requestHead(fields: readonly string[]): RequestHead {
  const pseudoHeaders: Record<string, string> = {};
  const headers: Record<string, string> = {};
  const rawHeaders: string[] = [];
  for (let i = 0; i < fields.length; i += 2) {
    const [name, value] = [fields[i]!, fields[i + 1]!];
    if (name.startsWith(":")) {
      pseudoHeaders[name] = value;
      continue;
    }
    headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`;
    rawHeaders.push(name, value);
  }
  return {
    method: pseudoHeaders[":method"] ?? "GET",
    url: pseudoHeaders[":path"] ?? "/",
    headers,
    rawHeaders,
  };
}

const bytesOf = (chunk: Uint8Array | string) =>
  typeof chunk === "string" ? Buffer.from(chunk) : chunk;

export class Reply {
  /** Receives the remaining stream events. The body is not read. */
  readonly streamListener: StreamListener;
  readonly #exchange: Exchange;
  readonly #headOnly: boolean;
  readonly #abort = new AbortController();
  #drained = Promise.withResolvers<void>();
  #headersSent = false;

  constructor(exchange: Exchange, { method }: Pick<RequestHead, "method">) {
    this.#exchange = exchange;
    this.#headOnly = method === "HEAD";
    const wake = () => {
      this.#drained.resolve();
      this.#drained = Promise.withResolvers();
    };
    this.streamListener = {
      headers() {},
      data: (data) => exchange.consume(data.length),
      drain: wake,
      failed: () => {
        this.#abort.abort();
        wake();
      },
    };
  }

  /** Aborts when the client is gone. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get headersSent(): boolean {
    return this.#headersSent;
  }

  /** @param more further headers, as alternating names and values */
  writeHead(status: number, type: string, length?: number, more: readonly string[] = []): void {
    this.#headersSent = true;
    const size = length === undefined ? [] : ["content-length", String(length)];
    this.#exchange.sendHeaders(
      [":status", String(status), "content-type", type, ...size, ...more],
      this.#headOnly,
    );
  }

  /** Resolves when the stream can accept more data. */
  async write(chunk: Uint8Array | string): Promise<void> {
    if (this.signal.aborted || this.#headOnly) return;
    const { promise } = this.#drained;
    if (!this.#exchange.sendData(bytesOf(chunk))) await promise;
  }

  end(): void {
    if (!this.#headOnly) this.#exchange.end();
  }

  text(status: number, body: string | Uint8Array, type = "text/plain; charset=utf-8"): void {
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    this.writeHead(status, type, bytes.length);
    if (!this.#headOnly) this.#exchange.sendData(bytes, true);
  }

  json(body: unknown): void {
    this.text(200, JSON.stringify(body), "application/json");
  }
}

// A subrequest that the gateway sends itself. Only the response headers are used.
import type { Exchange } from "../../rpc/model/exchange.ts";
import { ErrorCode, Http2Error } from "../../rpc/model/http2-errors.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";

const TIMEOUT = 60_000;
/** A body is read up to this size, so that the connection can be reused. */
const MAX_BODY = 64 * 1024;

export class Subrequest implements Exchange {
  readonly #head = Promise.withResolvers<readonly string[]>();
  readonly #timer = setTimeout(() => this.fail(new Error("timeout")), TIMEOUT);
  readonly #listener: StreamListener | undefined;
  #bytes = 0;

  /** @param send starts the request, which has no body */
  constructor(send: (exchange: Subrequest) => StreamListener | undefined) {
    this.#listener = send(this);
  }

  /** The fields of the response, with :status first. */
  get head(): Promise<readonly string[]> {
    return this.#head.promise;
  }

  fail(cause: Error): void {
    this.end();
    this.#head.reject(cause);
    this.#listener?.failed({
      error: new Http2Error(ErrorCode.CANCEL, cause.message),
      unprocessed: false,
      connection: false,
    });
  }

  sendHeaders(fields: readonly string[], end = false): void {
    this.#head.resolve(fields);
    if (end) this.end();
  }

  sendData(data: Uint8Array, end = false): boolean {
    this.#bytes += data.length;
    if (end) this.end();
    else if (this.#bytes > MAX_BODY) this.fail(new Error("the body is not needed"));
    return true;
  }

  end(): void {
    clearTimeout(this.#timer);
  }

  reset(): void {
    this.end();
  }

  consume(): void {}
}

// The RequestMirror filter: sends copies of requests and discards the responses.
import type { Exchange } from "../../rpc/model/exchange.ts";
import { ErrorCode, Http2Error } from "../../rpc/model/http2-errors.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { type Destination, forward } from "../../rpc/proxy/forward.ts";

/** A mirror must not slow the client down, so it is aborted once it lags by this many bytes. */
const MAX_LAG = 1024 * 1024;
const TIMEOUT = 30_000;
const ignore = () => {};

export class Mirror implements Exchange {
  readonly listener: StreamListener;
  #lag = 0;

  constructor(end: boolean, to: Pick<Destination, "request" | "http2" | "pickOrigin">) {
    this.listener = forward(this, end, {
      ...to,
      policy: { timeout: TIMEOUT },
      bodyTimeout: 0,
      rewriteResponseHeaders: (fields) => fields,
      fail: ignore,
      onComplete: ignore,
    });
  }

  copy(data: Uint8Array, end: boolean): void {
    this.#lag += data.length;
    if (this.#lag <= MAX_LAG) this.listener.data(data, end);
    else
      this.listener.failed({
        error: new Http2Error(ErrorCode.CANCEL, "the mirror is too slow"),
        unprocessed: false,
        connection: false,
      });
  }

  consume(bytes: number): void {
    this.#lag -= bytes;
  }
  sendData(): boolean {
    return true;
  }
  sendHeaders(): void {}
  end(): void {}
  reset(): void {}
}

/** Passes the rest of a request to the mirrors too. */
export const teeToMirrors = (main: StreamListener, mirrors: readonly Mirror[]): StreamListener => ({
  data(data, end) {
    for (const mirror of mirrors) mirror.copy(data, end);
    main.data(data, end);
  },
  headers(trailers, end) {
    for (const { listener } of mirrors) listener.headers(trailers, end);
    main.headers(trailers, end);
  },
  drain: () => main.drain?.(),
  failed(failure) {
    for (const { listener } of mirrors) listener.failed(failure);
    main.failed(failure);
  },
});

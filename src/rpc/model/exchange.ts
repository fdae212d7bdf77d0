import type { ErrorCode } from "./http2-errors.ts";

/**
 * The sending side of an HTTP/2 stream or an HTTP/1.1 exchange. Its member names are public,
 * through `RpcHandler.request1`.
 */
export interface Exchange {
  /** `fields` alternates names and values, with `:status` first. With `end`, there is no body. */
  sendHeaders(fields: readonly string[], end?: boolean, headerCasing?: readonly string[]): void;
  /**
   * HTTP/1.1 only: the peer's header names as flat pairs of lower case and original case, such as
   * ["etag", "ETag"].
   */
  readonly headerCasing?: readonly string[] | undefined;
  /** Returns false if data was queued: wait for `drain` before sending more or reusing `data`. */
  sendData(data: Uint8Array, end?: boolean, prefix?: Uint8Array): boolean;
  end(): void;
  /** Returns flow control credit for consumed bytes of the peer's body. */
  consume(bytes: number): void;
  /** Sends 100 (Continue) if the client is waiting for it. */
  proceed?(): void;
  /** Whether the client is still waiting for 100 (Continue). */
  readonly withheld?: boolean;
  /** Ends an HTTP/1.1 connection after this response. Call it before the headers are sent. */
  disableKeepAlive?(): void;
  /** Aborts the exchange. */
  reset(code: ErrorCode): void;
}

import type { Stream, StreamListener } from "../model/stream.ts";
import type { PingPolicy } from "./pings.ts";

export interface ConnectionOptions {
  /** Streams that the peer may have open. Default 1000; a client allows none. */
  maxConcurrentStreams?: number;
  /** The maximum size of a decoded header list or an HTTP/1.1 head. Default 64 KiB. */
  maxHeaderListSize?: number;
  /** The receive window of each stream, in bytes. Default 1 MiB. */
  streamWindow?: number;
  /** The receive window of the connection, in bytes. Default 4 MiB. */
  connectionWindow?: number;
  /** The id of a client's first stream. Default 1; each connection has ids for 2^30 requests. */
  firstStreamId?: number;
  /** For servers: disconnect clients that ping too often. Default: no limit. */
  pings?: PingPolicy;
  /** Returns the time in milliseconds. It is used only for rate limits. */
  now?: () => number;
}

export interface ConnectionEvents {
  /** `output` has something to send, or the connection has ended. */
  wake(): void;
  /**
   * A request has arrived. Returns the listener for the rest of it. `fields` may be shared between
   * requests: see intern().
   */
  request?(stream: Stream, fields: readonly string[], end: boolean): StreamListener | undefined;
  /**
   * A response has ended before its request. This callback must reset the stream. If it is not set,
   * a server resets at once.
   */
  respondedEarly?: ((stream: Stream) => void) | undefined;
  /** A SETTINGS frame has arrived. */
  settings?(): void;
  pong?(): void;
  /** No new streams may be opened. `clean` is true if there was no error. */
  goingAway?(clean: boolean, reason: string): void;
  /** A stream has ended. `open` is the number of streams that remain. */
  streamEnded?(open: number): void;
}

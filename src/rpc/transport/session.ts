// Binds a connection to a socket. The output of one event loop turn is sent in a single write.
import { SilentConnection } from "../../platform/http/silence.ts";
import type { Socket } from "../../platform/runtime/model/sockets.ts";
import { type Clock, every, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { Output } from "../model/output.ts";
import { scheduleFlush } from "./flush.ts";

/**
 * If handling input leaves more than this many bytes of output, they are written before the end of
 * the event loop turn.
 */
const FLUSH_THRESHOLD = 128 * 1024;
/**
 * A keepalive tick is ignored if the time since the previous tick exceeds the timer's period by
 * this factor.
 */
const LATE_TICK_FACTOR = 1.5;

export interface Keepalive {
  /** Milliseconds without input before a ping is sent. */
  interval: number;
  /** Milliseconds to wait for the ACK. */
  timeout: number;
  /** Also ping while no stream is open, which grpc-go servers reject by default. Default false. */
  withoutStreams?: boolean;
}

/** The I/O-free HTTP/2 or HTTP/1.1 connection that a session drives. */
export interface Protocol {
  readonly output: Output;
  /** The connection has ended: close the socket after flushing `output`. */
  readonly ended: boolean;
  /**
   * The socket must be reset instead of closed, because the peer can see the failure in no other
   * way.
   */
  readonly needsReset?: boolean;
  /**
   * The peer may still be sending. A closed socket would answer with a reset, and the peer could
   * lose the response (RFC 9112, section 9.6).
   */
  readonly needsHalfClose?: boolean;
  receive(chunk: Uint8Array): void;
  markWritten(bytes: number): void;
  /** The socket has closed. */
  close(error: Http2Error): void;
  /** The peer has half-closed. Without this method, the connection fails its streams and ends. */
  inputEnded?(): void;
  /** Accepts no new requests, and ends after the running ones. */
  drain(): void;
  ping?(): void;
  /** The number of open streams. */
  readonly streams: number;
  /** Changes with each new stream. */
  readonly lastStreamId: number;
  /** The peer's first frame or request head has arrived. */
  readonly established: boolean;
  /** Unsent bytes. */
  readonly backlog: number;
  /** Changes whenever bytes are sent. */
  readonly progress: number;
}

interface SessionSocket extends Socket<unknown> {
  /** Sends FIN, and goes on reading. Only Bun has it: on Deno, `end` does this. */
  shutdown?(): void;
}

export class Session<P extends Protocol = Protocol> {
  readonly connection: P;
  readonly #socket: SessionSocket;
  #scheduled = false;
  #blocked = false;
  #closed = false;
  #keepalive: Timer | undefined;
  #receivedData = false;

  constructor(socket: Socket<unknown>, connection: P) {
    this.#socket = socket;
    this.connection = connection;
  }

  /** Schedules a flush. The connection calls this when it has output or has ended. */
  readonly wake = (): void => {
    if (this.#scheduled || this.#blocked || this.#closed) return;
    this.#scheduled = true;
    scheduleFlush(this.#flush);
  };

  data(chunk: Uint8Array): void {
    this.#receivedData = true;
    this.connection.receive(chunk);
    if (this.connection.output.length > FLUSH_THRESHOLD && !this.#blocked && !this.#closed)
      this.#write();
  }

  onSocketDrain(): void {
    this.#blocked = false;
    this.#write();
  }

  onSocketClosed(error?: Error): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#keepalive?.cancel();
    this.connection.close(
      new Http2Error(ErrorCode.CONNECT_ERROR, error ? error.message : "the connection was closed", {
        cause: error,
      }),
    );
  }

  /** The peer has half-closed. */
  inputEnded(): void {
    if (this.connection.inputEnded) return this.connection.inputEnded();
    this.connection.close(new Http2Error(ErrorCode.CONNECT_ERROR, "the connection was closed"));
    this.wake();
  }

  /** Closes the socket at once. The peer gets a reset only if it would miss output unnoticed. */
  close(): void {
    this.#flush();
    const { backlog } = this.connection;
    this.onSocketClosed();
    if (backlog > 0 || this.connection.needsReset) this.#socket.terminate();
    else this.#socket.close();
  }

  /** Releases the socket without closing it. */
  detach(): void {
    this.#closed = true;
    this.#keepalive?.cancel();
  }

  /** Resets the socket, after a failure. */
  terminate(): void {
    this.#socket.terminate();
  }

  /** Pings an idle peer, and closes the connection if it does not respond. */
  keepAlive({ interval, timeout, withoutStreams }: Keepalive, clock: Clock = realClock): void {
    let waited = 0;
    let pinged = false;
    const step = Math.max(1, Math.min(interval, timeout));
    let last = clock.elapsed();
    this.#keepalive = every(
      clock,
      step,
      () => {
        const now = clock.elapsed();
        const late = now - last > step * LATE_TICK_FACTOR;
        last = now;
        // This process was stalled, so input may be waiting unread, and the peer may have been
        // stalled too.
        if (late) return;
        if (this.#receivedData || (!withoutStreams && this.connection.streams === 0)) {
          this.#receivedData = pinged = false;
          waited = 0;
          return;
        }
        waited += step;
        if (pinged && waited >= timeout) {
          this.connection.close(
            new Http2Error(
              ErrorCode.CONNECT_ERROR,
              "keepalive ping failed to receive ACK within timeout",
              { cause: new SilentConnection() },
            ),
          );
          this.terminate();
        } else if (!pinged && waited >= interval) {
          pinged = true;
          waited = 0;
          this.connection.ping?.();
        }
      },
      UNREF,
    );
  }

  readonly #flush = (): void => {
    this.#scheduled = false;
    if (!this.#blocked && !this.#closed) this.#write();
  };

  #write(): void {
    const { connection } = this;
    const { output } = connection;
    while (output.length > 0) {
      const written = this.#socket.write(output.bytes, output.start, output.length);
      if (written < 0) return this.#socket.terminate();
      const fullyWritten = written === output.length;
      connection.markWritten(written);
      if (!fullyWritten) {
        this.#blocked = true;
        return;
      }
    }
    if (connection.needsReset) this.#socket.terminate();
    else if (connection.ended) this.#end();
  }

  #end(): void {
    if (this.connection.needsHalfClose && this.#socket.shutdown) this.#socket.shutdown();
    else this.#socket.end();
  }
}

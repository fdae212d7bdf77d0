// Pings a quiet connection, so that no proxy closes it as idle, and closes one that is silent.
import { type Clock, every, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";
import type { ByteChannel, ChannelEvents } from "../model/bytes.ts";
import { SpdyConnection } from "../spdy/connection.ts";

/** Milliseconds. A ping follows one quiet interval, so at most kubectl's 5 s pass without traffic. */
const INTERVAL = 2500;
/** Milliseconds without an answer, as in kubectl. */
export const PING_TIMEOUT = 60_000;
/** Any peer has buffers for this many bytes, also if its command reads nothing. */
const BUFFERED_BYTES = 32 * 1024;

/**
 * A busy connection gets no pings: one that reaches a peer that has finished would reset the
 * connection, and discard the output that a slow reader has not read yet.
 */
export class PingedChannel implements ByteChannel {
  /** Writes a ping in the protocol that runs on this channel. */
  ping: () => void = () => {};
  readonly #channel: ByteChannel;
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #hasHeard = false;
  #isPaused = false;
  #silence = 0;
  #bytesWritten = 0;
  /** The last data that was written is known to be read once a later ping is answered. */
  #input: "written" | "pinged" | "read" = "read";

  constructor(channel: ByteChannel, clock: Clock = realClock) {
    this.#channel = channel;
    this.#clock = clock;
  }

  start(events: ChannelEvents): void {
    let failure: Error | undefined;
    const check = (): void => {
      if (this.#isAlive()) return;
      failure = new Error(`the server has not answered pings for ${PING_TIMEOUT / 1000} s`);
      this.destroy();
    };
    this.#timer = every(this.#clock, INTERVAL, check, UNREF);
    this.#channel.start({
      data: (chunk) => {
        this.#hasHeard = true;
        if (this.#input === "pinged") this.#input = "read";
        events.data(chunk);
      },
      drain: () => events.drain(),
      closed: (error) => {
        this.#timer?.cancel();
        events.closed(failure ?? error);
      },
    });
  }

  write(data: Uint8Array): boolean {
    this.#bytesWritten += data.length;
    this.#input = "written";
    return this.#channel.write(data);
  }

  end(): void {
    this.#timer?.cancel();
    this.#channel.end();
  }

  destroy(): void {
    this.#timer?.cancel();
    this.#channel.destroy();
  }

  pause(): void {
    this.#isPaused = true;
    this.#channel.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#channel.resume();
  }

  /** Pings the peer if it has been quiet. */
  #isAlive(): boolean {
    this.#silence = this.#hasHeard || this.#isPaused ? 0 : this.#silence + INTERVAL;
    this.#hasHeard = false;
    if (this.#silence === 0) return true;
    // Pings wait behind input that the command has not read.
    const mayBeBlocked = this.#input !== "read" && this.#bytesWritten > BUFFERED_BYTES;
    if (this.#silence >= PING_TIMEOUT && !mayBeBlocked) return false;
    const input = this.#input === "read" ? "read" : "pinged";
    const bytesWritten = this.#bytesWritten;
    this.ping();
    // The ping itself is no input.
    this.#input = input;
    this.#bytesWritten = bytesWritten;
    return true;
  }
}

/** Starts the client's side of a SPDY connection that sends pings. */
export function pingedSpdyClient(channel: ByteChannel, closed: () => void): SpdyConnection {
  const pinged = new PingedChannel(channel);
  const connection = new SpdyConnection("client", pinged, { closed });
  pinged.ping = () => connection.ping();
  return connection;
}

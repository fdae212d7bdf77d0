// An upgraded connection's socket as a Node stream.
import { Duplex } from "node:stream";
import type { Socket } from "bun";
import type { TimedConnection } from "./connection-timeouts.ts";

/** A Duplex that supports half-close. */
export class Tunnel extends Duplex implements TimedConnection {
  readonly #socket: Socket<unknown>;
  /** The unsent part of the current write, and its callback. */
  #unsent: Uint8Array | undefined;
  #writeCallback: (() => void) | undefined;
  #closed = false;
  #progress = 0;

  constructor(socket: Socket<unknown>, unsent: Uint8Array) {
    super({ allowHalfOpen: true });
    this.#socket = socket;
    if (unsent.length > 0) this.write(unsent);
  }

  /** The view that ConnectionTimeouts needs. */
  get connection(): TimedConnection["connection"] {
    const backlog = this.#unsent?.length ?? 0;
    return {
      ended: this.#closed,
      established: true,
      streams: 1,
      lastStreamId: 0,
      backlog,
      progress: this.#progress,
      drain() {},
      close: (e) => this.destroy(e),
    };
  }

  data(chunk: Uint8Array): void {
    if (!this.push(chunk)) this.#socket.pause();
  }

  /** The peer has half-closed. */
  inputEnded(): void {
    this.push(null);
  }

  onSocketDrain(): void {
    const rest = this.#unsent;
    if (!rest) return;
    this.#unsent = undefined;
    this.#send(rest);
  }

  onSocketClosed(error?: Error): void {
    if (this.#closed) return;
    this.#closed = true;
    this.destroy(error);
  }

  terminate(): void {
    this.#socket.terminate();
  }

  override _read(): void {
    if (!this.#closed) this.#socket.resume();
  }

  override _write(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    this.#writeCallback = done;
    this.#send(chunk);
  }

  override _final(done: () => void): void {
    if (!this.#closed) this.#socket.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#closed) {
      this.#closed = true;
      this.#socket.terminate();
    }
    const written = this.#writeCallback;
    this.#writeCallback = undefined;
    written?.();
    done(error);
  }

  #send(chunk: Uint8Array): void {
    if (this.#closed) return;
    const count = this.#socket.write(chunk);
    if (count < 0) {
      this.destroy();
      return;
    }
    this.#progress += count;
    if (count < chunk.length) {
      this.#unsent = chunk.subarray(count);
      return;
    }
    const written = this.#writeCallback;
    this.#writeCallback = undefined;
    written?.();
  }
}

import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { Stream } from "../model/stream.ts";
import { ClosedStreams, type CloseReason } from "./closed.ts";
import { MAX_WINDOW } from "./frame.ts";

/**
 * The limit for a client's stream IDs. It is a few thousand below 2^31-1, because servers are
 * rarely tested at the maximum.
 */
export const STREAM_ID_LIMIT = MAX_WINDOW - 2 * 4096;

/** Tracks a connection's open streams, used IDs and recently closed streams. */
export class StreamTable {
  readonly #client: boolean;
  readonly #open = new Map<number, Stream>();
  readonly #closed = new ClosedStreams();
  #nextId: number;
  /** The highest id that the peer has used. */
  lastPeerId = 0;

  constructor(client: boolean, firstId = 1) {
    this.#client = client;
    this.#nextId = firstId;
  }

  get size(): number {
    return this.#open.size;
  }

  get hasIdsLeft(): boolean {
    return this.#nextId < STREAM_ID_LIMIT;
  }

  /** Allocates a client stream ID. */
  takeId(): number {
    const id = this.#nextId;
    this.#nextId += 2;
    return id;
  }

  get(id: number): Stream | undefined {
    return this.#open.get(id);
  }

  add(stream: Stream): void {
    this.#open.set(stream.id, stream);
  }

  /** Returns false if the stream was already removed. */
  remove(id: number, reason: "ended" | "reset by the peer" | "reset here"): boolean {
    if (!this.#open.delete(id)) return false;
    this.#closed.add(id, reason);
    return true;
  }

  /** Records a peer's stream as reset without opening it. */
  refuse(id: number): void {
    this.#closed.add(id, "reset here");
  }

  /** The bytes queued on all open streams. */
  get queued(): number {
    let sum = 0;
    for (const { queued } of this.#open.values()) sum += queued;
    return sum;
  }

  values(): Stream[] {
    return [...this.#open.values()];
  }

  /** Empties the table and returns its streams. */
  clear(): Stream[] {
    const all = this.values();
    this.#open.clear();
    return all;
  }

  /** Throws Http2Error if the stream is idle (RFC 9113, section 5.1). */
  checkIdle(id: number): void {
    const last = this.#client === (id % 2 === 1) ? this.#nextId - 2 : this.lastPeerId;
    if (id > last)
      throw new Http2Error(ErrorCode.PROTOCOL_ERROR, `a frame for the idle stream ${id}`);
  }

  /** Returns how a stream was closed. Throws Http2Error if it is idle. */
  closeReason(id: number): CloseReason {
    this.checkIdle(id);
    return this.#closed.find(id);
  }
}

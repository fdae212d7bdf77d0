import { ErrorCode, Http2Error } from "../model/http2-errors.ts";

/** How a stream was closed. */
export type CloseReason =
  /** Both sides sent END_STREAM. */
  | "ended"
  /** The peer sent RST_STREAM. */
  | "reset by the peer"
  /** We sent RST_STREAM, so frames that the peer had in flight are ignored. */
  | "reset here"
  /** The peer skipped this ID. */
  | "never opened"
  /** The stream is no longer among the recently closed streams, so its close reason is unknown. */
  | "forgotten";

const kinds: readonly CloseReason[] = ["ended", "reset by the peer", "reset here"];
const CAPACITY = 256;

/**
 * The most recently closed streams. The meaning of a late frame depends on how its stream closed
 * (RFC 9113, section 5.1).
 */
export class ClosedStreams {
  readonly #ids = new Uint32Array(CAPACITY);
  readonly #kinds = new Uint8Array(CAPACITY);
  #count = 0;

  add(id: number, reason: "ended" | "reset by the peer" | "reset here"): void {
    const at = this.#count++ % CAPACITY;
    this.#ids[at] = id;
    this.#kinds[at] = kinds.indexOf(reason);
  }

  /** Returns how a stream was closed. Call it only for a stream that is neither open nor idle. */
  find(id: number): CloseReason {
    const count = Math.min(this.#count, CAPACITY);
    for (let at = 0; at < count; at++) if (this.#ids[at] === id) return kinds[this.#kinds[at]!]!;
    return this.#count > CAPACITY ? "forgotten" : "never opened";
  }
}

/**
 * Whether a frame on a closed stream must be answered with RST_STREAM.
 *
 * @throws Http2Error if the frame cannot have been in flight when the stream closed
 */
export function needsReset(id: number, reason: CloseReason): boolean {
  if (reason === "never opened")
    throw new Http2Error(ErrorCode.PROTOCOL_ERROR, `stream ${id} after a later one`);
  if (reason === "ended")
    throw new Http2Error(ErrorCode.STREAM_CLOSED, `a frame for stream ${id}, which has ended`);
  return reason === "reset by the peer";
}

import { putUint32 } from "../../platform/big-endian.ts";
import type { ErrorCode } from "../model/http2-errors.ts";
import type { Output } from "../model/output.ts";
import { FrameType, frameHeader, MAX_WINDOW } from "./frame.ts";

/**
 * Graceful shutdown (RFC 9113, section 6.8): a first GOAWAY, a round trip for streams in flight,
 * and a final GOAWAY with the last stream ID.
 */
export class Goaway {
  readonly #output: Output;
  #lastStreamId = MAX_WINDOW + 1;
  #awaitsPingAck = false;

  constructor(output: Output) {
    this.#output = output;
  }

  /** The last stream ID that was sent in a GOAWAY. Later streams are not processed. */
  get lastStreamId(): number {
    return this.#lastStreamId;
  }

  get sent(): boolean {
    return this.#lastStreamId <= MAX_WINDOW;
  }

  send(lastStreamId: number, code: ErrorCode, debug = ""): void {
    const text = new TextEncoder().encode(debug.slice(0, 200));
    frameHeader(this.#output, 8 + text.length, FrameType.GOAWAY, 0, 0);
    const at = this.#output.reserve(8);
    putUint32(this.#output.bytes, at, lastStreamId);
    putUint32(this.#output.bytes, at + 4, code);
    this.#output.append(text);
    this.#lastStreamId = lastStreamId;
  }

  /** Sends the first GOAWAY and a PING, whose ACK proves that the peer has seen the GOAWAY. */
  sendInitial(code: ErrorCode): void {
    this.send(MAX_WINDOW, code);
    pingFrame(this.#output, drainPingPayload);
    this.#awaitsPingAck = true;
  }

  /** Whether a PING ACK answers the PING that sendInitial() sent. */
  isAcknowledgedBy(data: Uint8Array): boolean {
    if (!this.#awaitsPingAck || data[0] !== drainPingPayload[0]) return false;
    this.#awaitsPingAck = false;
    return true;
  }
}

export function pingFrame(out: Output, data: Uint8Array): void {
  frameHeader(out, 8, FrameType.PING, 0, 0);
  out.append(data);
}

export const keepalivePingPayload = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1);
const drainPingPayload = Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 1);

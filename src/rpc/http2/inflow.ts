import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { Output } from "../model/output.ts";
import type { Stream } from "../model/stream.ts";
import { FrameType, wordFrame } from "./frame.ts";

/**
 * Inbound flow control (RFC 9113, section 5.2). The connection window is replenished on receipt,
 * and a stream's window when its reader consumes the data.
 */
export class Inflow {
  readonly #output: Output;
  readonly #wake: () => void;
  readonly #size: number;
  readonly #streamSize: number;
  #window: number;

  /**
   * @param size the connection window, in bytes
   * @param streamSize each stream's window, in bytes
   * @param wake called after a frame is added to `output`
   */
  constructor(output: Output, size: number, streamSize: number, wake: () => void) {
    this.#output = output;
    this.#size = this.#window = size;
    this.#streamSize = streamSize;
    this.#wake = wake;
  }

  /** The initial window of a stream. */
  get streamSize(): number {
    return this.#streamSize;
  }

  /** Counts received DATA. Throws Http2Error if it exceeds the connection's window. */
  received(length: number): void {
    this.#window -= length;
    if (this.#window < 0)
      throw new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "more data than the connection's window");
    // Do not wait for readers, so that a slow stream cannot block the others.
    if (this.#window >= this.#size / 2) return;
    wordFrame(this.#output, FrameType.WINDOW_UPDATE, 0, this.#size - this.#window);
    this.#window = this.#size;
    this.#wake();
  }

  consumed(stream: Stream, bytes: number): void {
    stream.unacknowledged += bytes;
    if (stream.unacknowledged < this.#streamSize / 2) return;
    wordFrame(this.#output, FrameType.WINDOW_UPDATE, stream.id, stream.unacknowledged);
    stream.receiveWindow += stream.unacknowledged;
    stream.unacknowledged = 0;
    this.#wake();
  }
}

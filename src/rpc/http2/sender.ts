// The sending half of a connection. It writes frames to `output`, subject to flow control and
// socket backpressure.
import { putUint32 } from "../../platform/big-endian.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import { Output } from "../model/output.ts";
import type { Stream } from "../model/stream.ts";
import {
  DEFAULT_FRAME_SIZE,
  DEFAULT_WINDOW,
  Flag,
  FrameType,
  frameHeader,
  HEADER_SIZE,
  MAX_WINDOW,
  putHeader,
} from "./frame.ts";
import { HpackEncoder } from "./hpack/encoder.ts";

/** While `output` holds this many bytes, further data stays in the streams' queues. */
export const HIGH_WATER = 256 * 1024;
/** Larger frames would let one stream keep the others waiting. */
const MAX_FRAME_SIZE = 65536;

export class Sender {
  readonly output = new Output();
  readonly #encoder = new HpackEncoder();
  /** Streams with queued data whose own window is open. */
  readonly #waiting = new Set<Stream>();
  readonly #onOutput: () => void;
  readonly #onEnd: (stream: Stream) => void;
  #window = DEFAULT_WINDOW;
  #frameSize = DEFAULT_FRAME_SIZE;
  #outputSignaled = false;
  /** HEADERS and DATA frames so far. */
  framesSent = 0;
  /** Bytes of DATA so far. */
  sentData = 0;

  /**
   * @param onOutput `output` is no longer empty
   * @param onEnd END_STREAM was sent on a stream
   */
  constructor(onOutput: () => void, onEnd: (stream: Stream) => void) {
    this.#onOutput = onOutput;
    this.#onEnd = onEnd;
  }

  /** Call this after writing to the output buffer. */
  wake(): void {
    if (this.#outputSignaled) return;
    this.#outputSignaled = true;
    this.#onOutput();
  }

  /** The owner of the socket has written `bytes` of output. */
  markWritten(bytes: number): void {
    this.output.markWritten(bytes);
    if (this.output.length === 0) this.#outputSignaled = false;
    this.pump();
  }

  writeHeaders(stream: Stream, fields: readonly string[], end: boolean): void {
    const out = this.output;
    this.framesSent++;
    const before = out.length;
    out.reserve(HEADER_SIZE);
    this.#encoder.encode(fields, out);
    const length = out.length - before - HEADER_SIZE;
    const at = out.start + before;
    const flags = end ? Flag.END_STREAM : 0;
    if (length <= this.#frameSize)
      putHeader(out.bytes, at, length, FrameType.HEADERS, flags | Flag.END_HEADERS, stream.id);
    else {
      const block = copyBytes(out.bytes, at + HEADER_SIZE, out.end);
      out.end = at;
      this.#writeWithContinuations(stream.id, block, flags);
    }
    this.wake();
    if (end) this.#onEnd(stream);
  }

  /** Splits a header block into HEADERS and CONTINUATION frames. */
  #writeWithContinuations(id: number, block: Uint8Array, flags: number): void {
    for (let from = 0; from < block.length; from += this.#frameSize) {
      const part = block.subarray(from, from + this.#frameSize);
      const last = from + part.length === block.length ? Flag.END_HEADERS : 0;
      frameHeader(
        this.output,
        part.length,
        from ? FrameType.CONTINUATION : FrameType.HEADERS,
        from ? last : flags | last,
        id,
      );
      this.output.append(part);
    }
  }

  /**
   * The fast path: writes the data as one frame, without queueing. Returns false if it does not fit
   * the windows or `output`.
   * @param flags the flags of a gRPC message prefix; negative for no prefix
   */
  writeDirect(stream: Stream, data: Uint8Array, end: boolean, flags: number): boolean {
    const prefix = flags < 0 ? 0 : 5;
    const size = data.length;
    const length = size + prefix;
    const out = this.output;
    if (
      length > this.#frameSize ||
      length > this.#window ||
      length > stream.sendWindow ||
      out.length >= HIGH_WATER
    )
      return false;
    let at = out.reserve(HEADER_SIZE + length);
    const b = out.bytes;
    putHeader(b, at, length, FrameType.DATA, end ? Flag.END_STREAM : 0, stream.id);
    at += HEADER_SIZE;
    if (prefix > 0) {
      b[at] = flags;
      putUint32(b, at + 1, size);
      at += 5;
    }
    b.set(data, at);
    stream.sendWindow -= length;
    this.#window -= length;
    this.sentData += length;
    this.framesSent++;
    this.wake();
    if (end) this.#onEnd(stream);
    return true;
  }

  /**
   * Writes as much of a stream's queue as the windows and `output` allow. Returns true if the queue
   * is empty.
   */
  writeQueued(stream: Stream): boolean {
    while (stream.queued > 0) {
      if (stream.sendWindow <= 0) {
        this.#waiting.delete(stream);
        return false;
      }
      if (this.#window <= 0 || this.output.length >= HIGH_WATER) {
        this.#waiting.add(stream);
        return false;
      }
      this.#data(stream);
    }
    this.#waiting.delete(stream);
    const after = stream.endAfterQueue;
    if (after) {
      stream.endAfterQueue = undefined;
      if (after !== true) this.writeHeaders(stream, after, true);
      else if (!stream.localEnded) {
        frameHeader(this.output, 0, FrameType.DATA, Flag.END_STREAM, stream.id);
        this.wake();
        this.#onEnd(stream);
      }
    }
    return true;
  }

  /** Writes one DATA frame, as large as windows and the peer allow. */
  #data(stream: Stream): void {
    const out = this.output;
    const length = Math.min(this.#window, stream.sendWindow, this.#frameSize, stream.queued);
    const end = length === stream.queued && stream.endAfterQueue === true;
    frameHeader(out, length, FrameType.DATA, end ? Flag.END_STREAM : 0, stream.id);
    stream.dequeue(length, out);
    this.#window -= length;
    this.sentData += length;
    this.framesSent++;
    this.wake();
    if (end) {
      stream.endAfterQueue = undefined;
      this.#onEnd(stream);
    }
  }

  /** Sends queued data, round-robin across streams. */
  pump(): void {
    while (this.#waiting.size > 0 && this.#window > 0 && this.output.length < HIGH_WATER) {
      const stream = this.#waiting.values().next().value!;
      // Move the stream to the back of the set.
      this.#waiting.delete(stream);
      if (stream.sendWindow <= 0) continue;
      this.#data(stream);
      if (stream.queued > 0) this.#waiting.add(stream);
      else {
        this.writeQueued(stream);
        if (!stream.localEnded) stream.listener?.drain?.();
      }
    }
  }

  /**
   * Whether any stream has data that is blocked by the connection's flow control window or by
   * socket backpressure.
   */
  get hasBlockedStreams(): boolean {
    return this.#waiting.size > 0;
  }

  /** Drops what a stream has queued. */
  dropQueued(stream: Stream): void {
    if (stream.queued === 0) return;
    stream.queue.length = 0;
    stream.queued = 0;
    this.#waiting.delete(stream);
  }

  // The methods below apply the peer's settings and window updates.

  set tableSize(size: number) {
    this.#encoder.resize(size);
  }

  set frameSize(size: number) {
    this.#frameSize = Math.min(size, MAX_FRAME_SIZE);
  }

  /** Throws Http2Error if the window overflows. */
  growConnectionWindow(bytes: number): void {
    this.#window += bytes;
    if (this.#window > MAX_WINDOW)
      throw new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "window too large");
  }

  /**
   * Adjusts a stream's window; `bytes` may be negative. Throws Http2Error if the window overflows.
   */
  growStreamWindow(stream: Stream, bytes: number): void {
    stream.sendWindow += bytes;
    if (stream.sendWindow > MAX_WINDOW)
      throw new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "window too large");
    if (stream.queued > 0 && stream.sendWindow > 0) this.#waiting.add(stream);
  }
}

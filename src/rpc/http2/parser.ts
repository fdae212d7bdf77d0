// Checks the syntax of frames (RFC 9113, section 6): sizes, padding and stream IDs. Also
// reassembles header blocks.
import { getUint32 } from "../../platform/big-endian.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import { clientPreface, Flag, FrameReader, FrameType, MAX_WINDOW } from "./frame.ts";
import { HeaderBlock } from "./headerblock.ts";

/** Receives parsed frames, and may retain their bytes. */
export interface FrameTarget {
  /** `length` counts for flow control: the payload with its padding. */
  onData(
    id: number,
    b: Uint8Array,
    start: number,
    end: number,
    last: boolean,
    length: number,
  ): void;
  onHeaders(id: number, b: Uint8Array, start: number, end: number, last: boolean): void;
  onReset(id: number, code: number): void;
  /** Not called for an ACK. */
  onSettings(b: Uint8Array, start: number, end: number): void;
  onPing(data: Uint8Array, ack: boolean): void;
  onGoaway(last: number, code: number, debug: string): void;
  onWindowUpdate(id: number, increment: number): void;
  /** A frame without effect, such as PRIORITY or an unknown type. */
  onIgnored(): void;
}

/** How many bytes larger than the header list limit an encoded block may be. */
const BLOCK_SLACK = 65536;

export class FrameParser {
  readonly #target: FrameTarget;
  readonly #reader: FrameReader;
  readonly #client: boolean;
  readonly #maxBlock: number;
  #gotSettings = false;
  #block: HeaderBlock | undefined;

  /**
   * @param client the frames come from a server
   * @param maxFrameSize as announced in SETTINGS_MAX_FRAME_SIZE
   */
  constructor(
    target: FrameTarget,
    client: boolean,
    maxFrameSize: number,
    maxHeaderListSize: number,
  ) {
    this.#target = target;
    this.#client = client;
    this.#maxBlock = maxHeaderListSize + BLOCK_SLACK;
    this.#reader = new FrameReader(maxFrameSize, this.#frame, client ? undefined : clientPreface);
  }

  /** Throws Http2Error for a protocol violation. Errors from the target propagate. */
  push(chunk: Uint8Array): void {
    this.#reader.push(chunk);
  }

  readonly #frame = (
    type: number,
    flags: number,
    id: number,
    b: Uint8Array,
    start: number,
    end: number,
  ): void => {
    if (this.#block && (type !== FrameType.CONTINUATION || id !== this.#block.stream))
      throw protocolError("a frame within a header block");
    if (!this.#gotSettings) {
      if (type !== FrameType.SETTINGS || flags & Flag.ACK)
        throw protocolError("the first frame is not SETTINGS");
      this.#gotSettings = true;
    }
    switch (type) {
      case FrameType.DATA:
        return this.#data(flags, id, b, start, end);
      case FrameType.HEADERS:
        return this.#headers(flags, id, b, start, end);
      case FrameType.CONTINUATION:
        return this.#continuation(flags, b, start, end);
      case FrameType.PRIORITY:
        requireStream(id, "PRIORITY");
        checkSize(end - start === 5, "PRIORITY");
        return this.#target.onIgnored();
      case FrameType.RST_STREAM:
        requireStream(id, "RST_STREAM");
        checkSize(end - start === 4, "RST_STREAM");
        return this.#target.onReset(id, getUint32(b, start));
      case FrameType.SETTINGS:
        requireConnection(id, "SETTINGS");
        checkSize(flags & Flag.ACK ? start === end : (end - start) % 6 === 0, "SETTINGS");
        if (!(flags & Flag.ACK)) this.#target.onSettings(b, start, end);
        return;
      case FrameType.PUSH_PROMISE:
        throw protocolError("PUSH_PROMISE is not allowed");
      case FrameType.PING:
        requireConnection(id, "PING");
        checkSize(end - start === 8, "PING");
        return this.#target.onPing(b.subarray(start, end), (flags & Flag.ACK) !== 0);
      case FrameType.GOAWAY: {
        requireConnection(id, "GOAWAY");
        checkSize(end - start >= 8, "GOAWAY");
        const debug = new TextDecoder().decode(b.subarray(start + 8, Math.min(end, start + 208)));
        return this.#target.onGoaway(
          getUint32(b, start) & MAX_WINDOW,
          getUint32(b, start + 4),
          debug,
        );
      }
      case FrameType.WINDOW_UPDATE:
        checkSize(end - start === 4, "WINDOW_UPDATE");
        return this.#target.onWindowUpdate(id, getUint32(b, start) & MAX_WINDOW);
      default:
        return this.#target.onIgnored();
    }
  };

  #data(flags: number, id: number, b: Uint8Array, start: number, end: number): void {
    requireStream(id, "DATA");
    const length = end - start;
    if (flags & Flag.PADDED) {
      end -= padding(b, start, end);
      start++;
    }
    this.#target.onData(id, b, start, end, (flags & Flag.END_STREAM) !== 0, length);
  }

  #headers(flags: number, id: number, b: Uint8Array, start: number, end: number): void {
    if (id === 0 || (!this.#client && id % 2 === 0)) throw protocolError(`HEADERS of stream ${id}`);
    if (flags & Flag.PADDED) {
      end -= padding(b, start, end);
      start++;
    }
    if (flags & Flag.PRIORITY) start += 5;
    checkSize(start <= end, "HEADERS");
    if (flags & Flag.END_HEADERS)
      this.#target.onHeaders(id, b, start, end, (flags & Flag.END_STREAM) !== 0);
    else this.#block = new HeaderBlock(id, flags, copyBytes(b, start, end), this.#maxBlock);
  }

  #continuation(flags: number, b: Uint8Array, start: number, end: number): void {
    const block = this.#block;
    if (!block) throw protocolError("CONTINUATION without a header block");
    block.add(copyBytes(b, start, end));
    if (!(flags & Flag.END_HEADERS)) return;
    this.#block = undefined;
    const whole = block.bytes;
    this.#target.onHeaders(
      block.stream,
      whole,
      0,
      whole.length,
      (block.flags & Flag.END_STREAM) !== 0,
    );
  }
}

/** Reads and checks the Pad Length field at `start`. */
function padding(b: Uint8Array, start: number, end: number): number {
  checkSize(end > start, "frame with padding");
  if (b[start]! >= end - start) throw protocolError("padding longer than its frame");
  return b[start]!;
}

const protocolError = (message: string) => new Http2Error(ErrorCode.PROTOCOL_ERROR, message);

function requireStream(id: number, frame: string): void {
  if (id === 0) throw protocolError(`${frame} of stream 0`);
}

function requireConnection(id: number, frame: string): void {
  if (id !== 0) throw protocolError(`${frame} of a stream`);
}

function checkSize(valid: boolean, frame: string): void {
  if (!valid) throw new Http2Error(ErrorCode.FRAME_SIZE_ERROR, `${frame} of a wrong size`);
}

// WebSocket frames (RFC 6455, section 5), the server's side and the client's.

export const Opcode = { CONTINUATION: 0, TEXT: 1, BINARY: 2, CLOSE: 8, PING: 9, PONG: 10 } as const;

/** Why a connection is closed (section 7.4.1). */
export const CloseCode = {
  NORMAL: 1000,
  GOING_AWAY: 1001,
  PROTOCOL_ERROR: 1002,
  TOO_LARGE: 1009,
  INTERNAL: 1011,
} as const;

export class WebSocketError extends Error {
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.name = "WebSocketError";
    this.code = code;
  }
}

/** Returns the header of a frame whose payload has `length` bytes. */
export function frameHeader(opcode: number, length: number, mask?: Uint8Array): Uint8Array {
  const extended = length < 126 ? 0 : length < 65536 ? 2 : 8;
  const header = new Uint8Array(2 + extended + (mask ? 4 : 0));
  header[0] = 0x80 | opcode;
  header[1] = (mask ? 0x80 : 0) | (extended === 0 ? length : extended === 2 ? 126 : 127);
  for (let at = 1 + extended, left = length; at >= 2; at--, left = Math.floor(left / 256))
    header[at] = left;
  if (mask) header.set(mask, 2 + extended);
  return header;
}

/** Encodes a frame. Clients must pass a mask. */
export function encodeFrame(opcode: number, payload: Uint8Array, mask?: Uint8Array): Uint8Array {
  const header = frameHeader(opcode, payload.length, mask);
  const frame = new Uint8Array(header.length + payload.length);
  frame.set(header);
  frame.set(payload, header.length);
  if (mask) applyMask(new DataView(frame.buffer), header.length, frame.length);
  return frame;
}

/**
 * Masks or unmasks a payload in place, with the four bytes before `start` as the key (section 5.3).
 */
function applyMask(frame: DataView, start: number, end: number): void {
  const key = frame.getInt32(start - 4, true);
  let at = start;
  for (; at + 4 <= end; at += 4) frame.setInt32(at, frame.getInt32(at, true) ^ key, true);
  for (let shift = 0; at < end; at++, shift += 8)
    frame.setUint8(at, frame.getUint8(at) ^ (key >>> shift));
}

export interface FrameEvents {
  /** A whole message: TEXT or BINARY. */
  message(opcode: number, data: Uint8Array): void;
  ping(data: Uint8Array): void;
  pong?(data: Uint8Array): void;
  close(code: number, reason: string): void;
}

/**
 * Writes a chunk after the first `used` bytes. The buffer grows by doubling, so buffering a long
 * message takes linear time.
 */
function appended(buffer: Uint8Array, used: number, chunk: Uint8Array): Uint8Array {
  let target = buffer;
  if (buffer.length < used + chunk.length) {
    target = new Uint8Array(Math.max(used + chunk.length, buffer.length * 2));
    target.set(buffer.subarray(0, used));
  }
  target.set(chunk, used);
  return target;
}

/** Splits a byte stream into messages, regardless of chunk boundaries. */
export class FrameParser {
  readonly #events: FrameEvents;
  readonly #masked: boolean;
  readonly #maxSize: number;
  /** The first #restLength bytes are the start of an incomplete frame. */
  #rest: Uint8Array = new Uint8Array(0);
  #restLength = 0;
  /** The length that the incomplete frame must reach before it is parsed again. */
  #need = 2;
  /**
   * A message's fragments, joined in the first #partsSize bytes. An array would let a peer exhaust
   * memory with empty fragments.
   */
  #parts: Uint8Array = new Uint8Array(0);
  #partsSize = 0;
  /** The opcode of the fragmented message in progress. */
  #opcode: number | undefined;

  /**
   * @param masked whether frames must be masked, as a client's are
   * @param maxSize the maximum size of a message, in bytes
   */
  constructor(events: FrameEvents, masked: boolean, maxSize = 32 * 1024 * 1024) {
    this.#events = events;
    this.#masked = masked;
    this.#maxSize = maxSize;
  }

  /**
   * Takes over the chunk: messages are views of it, and are unmasked in place.
   * @throws {WebSocketError} where the peer breaks the protocol
   */
  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      const used = this.#restLength === 0 ? this.#frame(chunk, at) : 0;
      at += used > 0 ? used : this.#continueFrame(chunk, at);
    }
  }

  /** Copies only as many bytes as the incomplete frame needs, and returns their number. */
  #continueFrame(chunk: Uint8Array, at: number): number {
    const part = chunk.subarray(at, at + this.#need - this.#restLength);
    this.#rest = appended(this.#rest, this.#restLength, part);
    this.#restLength += part.length;
    if (
      this.#restLength === this.#need &&
      this.#frame(this.#rest.subarray(0, this.#restLength), 0) > 0
    ) {
      this.#rest = new Uint8Array(0);
      this.#restLength = 0;
    }
    return part.length;
  }

  /** Returns the number of bytes consumed. If that is 0, it has set #need. */
  #frame(b: Uint8Array, at: number): number {
    this.#need = 2;
    if (b.length < at + 2) return 0;
    const first = b[at]!;
    const second = b[at + 1]!;
    const opcode = first & 15;
    const fin = (first & 0x80) !== 0;
    if (first & 0x70) throw new WebSocketError(CloseCode.PROTOCOL_ERROR, "a reserved bit is set");
    if (((second & 0x80) !== 0) !== this.#masked)
      throw new WebSocketError(CloseCode.PROTOCOL_ERROR, "wrong mask bit");
    let length = second & 0x7f;
    const extended = length === 126 ? 2 : length === 127 ? 8 : 0;
    const start = at + 2 + extended + (this.#masked ? 4 : 0);
    this.#need = start - at;
    if (b.length < start) return 0;
    const view = new DataView(b.buffer, b.byteOffset, b.byteLength);
    if (extended === 2) length = view.getUint16(at + 2);
    else if (extended === 8) length = Number(view.getBigUint64(at + 2));
    if (opcode >= 8 && (!fin || length > 125))
      throw new WebSocketError(CloseCode.PROTOCOL_ERROR, "a control frame too long or in parts");
    if (length + this.#partsSize > this.#maxSize)
      throw new WebSocketError(CloseCode.TOO_LARGE, `a message over ${this.#maxSize} bytes`);
    const end = start + length;
    this.#need = end - at;
    if (b.length < end) return 0;
    if (this.#masked) applyMask(view, start, end);
    const payload = b.subarray(start, end);
    if (opcode >= 8) this.#control(opcode, payload);
    else this.#data(opcode, payload, fin);
    return end - at;
  }

  #control(opcode: number, payload: Uint8Array): void {
    if (opcode === Opcode.PING) this.#events.ping(payload);
    else if (opcode === Opcode.PONG) this.#events.pong?.(payload);
    else if (opcode === Opcode.CLOSE) {
      const code = payload.length >= 2 ? payload[0]! * 256 + payload[1]! : 1005;
      this.#events.close(code, new TextDecoder().decode(payload.subarray(2)));
    } else throw new WebSocketError(CloseCode.PROTOCOL_ERROR, `opcode ${opcode}`);
  }

  #data(opcode: number, payload: Uint8Array, fin: boolean): void {
    const first = this.#opcode === undefined;
    if (opcode > Opcode.BINARY || first !== (opcode !== Opcode.CONTINUATION)) {
      throw new WebSocketError(CloseCode.PROTOCOL_ERROR, `opcode ${opcode} out of place`);
    }
    if (first && fin) return this.#events.message(opcode, payload);
    const type = this.#opcode ?? opcode;
    this.#opcode = fin ? undefined : type;
    this.#parts = appended(this.#parts, this.#partsSize, payload);
    this.#partsSize += payload.length;
    if (!fin) return;
    const whole = this.#parts.subarray(0, this.#partsSize);
    this.#parts = new Uint8Array(0);
    this.#partsSize = 0;
    this.#events.message(type, whole);
  }
}

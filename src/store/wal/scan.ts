// Reads a segment, and distinguishes a torn tail (an unacknowledged write that a crash cut short)
// from damage to acknowledged data.
import { crc32c } from "./crc32c.ts";
import {
  CorruptFile,
  decodeBody,
  decodeFrameHeader,
  FRAME_HEADER_SIZE,
  type FrameHeader,
  frameBytes,
  type RecordVisitor,
  SEGMENT_HEADER_SIZE,
} from "./format.ts";

/** Disks write each sector atomically, and a sector that was never written reads as zeros. */
const SECTOR = 512;

export interface ScanResult {
  /** The next frame's offset. */
  end: number;
  /** The next frame's sequence number. */
  nextFrame: number;
  /** Whether a torn write follows `end`, and must be truncated. */
  torn: boolean;
}

/**
 * Visits the records of a segment in order, and yields after each frame.
 *
 * @param last whether this is the newest segment, the only one that may end torn
 * @param from the offset at which to start. The frame there must have the sequence number
 *   `firstFrame`.
 * @throws CorruptFile for any damage other than a torn tail
 */
export function* scanSegment(
  file: string,
  bytes: Uint8Array,
  firstFrame: number,
  last: boolean,
  visit: RecordVisitor,
  from = SEGMENT_HEADER_SIZE,
): Generator<void, ScanResult> {
  let at = from;
  let sequence = firstFrame;
  while (at < bytes.length) {
    const header = decodeFrameHeader(bytes, at);
    const damagedPart = header ? checkFrame(bytes, at, header, sequence) : "frame header";
    if (header && !damagedPart) {
      decodeBody(file, bytes, at + FRAME_HEADER_SIZE, header, visit);
      at += frameBytes(header.bodyBytes);
      sequence++;
      yield;
      continue;
    }
    if (allZero(bytes, at, bytes.length)) {
      return { end: at, nextFrame: sequence, torn: false };
    }
    const nextValidFrame = last ? findFrame(bytes, at, sequence) : undefined;
    if (!last || nextValidFrame !== undefined || !looksTorn(bytes, at, header)) {
      throw new CorruptFile(
        file,
        at,
        `checksum of the ${damagedPart}${nextValidFrame === undefined ? "" : `, with a valid frame after it at ${nextValidFrame}`}`,
      );
    }
    return { end: at, nextFrame: sequence, torn: true };
  }
  return { end: Math.min(at, bytes.length), nextFrame: sequence, torn: false };
}

function checkFrame(
  bytes: Uint8Array,
  at: number,
  h: FrameHeader,
  sequence: number,
): string | undefined {
  if (h.sequence !== sequence) return `frame header (sequence ${h.sequence}, expected ${sequence})`;
  const start = at + FRAME_HEADER_SIZE;
  if (at + frameBytes(h.bodyBytes) > bytes.length) return "frame, which is cut short";
  if (crc32c(bytes, start, start + h.bodyBytes) !== h.crc) return "frame body";
  return allZero(bytes, start + h.bodyBytes, at + frameBytes(h.bodyBytes))
    ? undefined
    : "frame padding";
}

/**
 * Returns the offset of the next valid frame. If there is one, the damaged frame before it had been
 * acknowledged.
 */
export function findFrame(bytes: Uint8Array, after: number, sequence: number): number | undefined {
  for (let at = after + 8; at + FRAME_HEADER_SIZE <= bytes.length; at += 8) {
    if (bytes[at] !== 0x4b || bytes[at + 1] !== 0x46) continue;
    const h = decodeFrameHeader(bytes, at);
    if (h && h.sequence > sequence && checkFrame(bytes, at, h, h.sequence) === undefined) return at;
  }
  return undefined;
}

/** Whether sectors of the write at `at` never reached the disk. */
function looksTorn(bytes: Uint8Array, at: number, header: FrameHeader | undefined): boolean {
  const size = header ? frameBytes(header.bodyBytes) : FRAME_HEADER_SIZE;
  if (at + size > bytes.length) return true;
  for (let from = at; from < at + size;) {
    const to = Math.min((Math.floor(from / SECTOR) + 1) * SECTOR, at + size);
    if (allZero(bytes, from, to) && to - from >= 8) return true;
    from = to;
  }
  return false;
}

function allZero(bytes: Uint8Array, from: number, to: number): boolean {
  let at = from;
  for (; at < to && (bytes.byteOffset + at) % 8 !== 0; at++) if (bytes[at] !== 0) return false;
  const words = (to - at) >> 3;
  const view = new BigUint64Array(bytes.buffer, bytes.byteOffset + at, words);
  for (let i = 0; i < words; i++) if (view[i] !== 0n) return false;
  for (at += words * 8; at < to; at++) if (bytes[at] !== 0) return false;
  return true;
}

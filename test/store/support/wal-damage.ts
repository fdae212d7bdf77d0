// Corrupts the WAL files of a stopped kubun member.
import {
  closeSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { EntryType } from "../../../src/store/raft/entry.ts";
import {
  decodeFrameHeader,
  encodeFrame,
  FRAME_HEADER_SIZE,
  frameBytes,
  SEGMENT_HEADER_SIZE,
} from "../../../src/store/wal/format.ts";
import type { Member } from "./cluster.ts";

const SECTOR = 512;

export interface Frame {
  file: string;
  offset: number;
  bytes: number;
  sequence: number;
}

/** The frames of a member's log, oldest first. */
export function frames(member: Member): Frame[] {
  const dir = join(member.dataDir, "wal");
  const found: Frame[] = [];
  for (const name of readdirSync(dir)
    .filter((f) => f.endsWith(".wal"))
    .sort()) {
    const file = join(dir, name);
    const bytes = readFileSync(file);
    for (let at = SEGMENT_HEADER_SIZE; ;) {
      const header = decodeFrameHeader(bytes, at);
      if (!header) break;
      found.push({
        file,
        offset: at,
        bytes: frameBytes(header.bodyBytes),
        sequence: header.sequence,
      });
      at += frameBytes(header.bodyBytes);
    }
  }
  return found;
}

function patch(file: string, offset: number, bytes: Uint8Array): void {
  const fd = openSync(file, "r+");
  try {
    writeSync(fd, bytes, 0, bytes.length, offset);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Flips one bit of the frame's body. */
export function flipBit({ file, offset }: Frame): void {
  const at = offset + FRAME_HEADER_SIZE + 10;
  const byte = readFileSync(file)[at]!;
  patch(file, at, Uint8Array.of(byte ^ 0x10));
}

/** Simulates a torn write: only the frame's first sector survives. */
export function tear({ file, offset, bytes }: Frame): void {
  const kept = SECTOR - (offset % SECTOR);
  if (bytes < kept + SECTOR) throw new Error(`the frame at ${offset} is too short to be torn`);
  patch(file, offset + kept, new Uint8Array(bytes - kept));
}

/** Cuts the file off within the frame. */
export function truncate({ file, offset, bytes }: Frame): void {
  truncateSync(file, offset + Math.floor(bytes / 2));
}

/** Appends a partial frame, as a crash during an unacknowledged write does. */
export function beginFrame(last: Frame): void {
  const at = last.offset + last.bytes;
  const next = encodeFrame(last.sequence + 1, [
    { type: EntryType.normal, index: 1_000_000, term: 1, data: new Uint8Array(4096).fill(7) },
  ]);
  patch(last.file, at, next.subarray(0, SECTOR - (at % SECTOR) + SECTOR));
}

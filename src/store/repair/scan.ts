// Reads the records of a member's files that pass their checksums, and skips damaged regions. It
// modifies nothing.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { runSync } from "../../platform/time/steps.ts";
import {
  CHUNK_HEADER_SIZE,
  checkSnapshotHeader,
  FILE_HEADER_SIZE,
  type SnapshotId,
  snapshotIdOf,
} from "../snapshot/file.ts";
import { crc32c } from "../wal/crc32c.ts";
import { describeLostEnd, endMarkFile, readEndMark } from "../wal/end-mark.ts";
import { readEntireFile } from "../wal/files.ts";
import {
  CorruptFile,
  decodeFrameHeader,
  decodeSegmentHeader,
  type Entry,
  type Identity,
  SEGMENT_HEADER_SIZE,
  type SegmentHeader,
  viewOf,
} from "../wal/format.ts";
import { findFrame, scanSegment } from "../wal/scan.ts";
import { listSegments } from "../wal/segments.ts";

/** A part of a file that can't be read. */
export interface Damage {
  file: string;
  offset: number;
  bytes: number;
  /** Keys of Kubernetes objects found in the damaged region, best effort. */
  keys: string[];
  /** What is missing, if the log ends too early. */
  lostEnd?: string;
}

function damageIn(file: string, bytes: Buffer, offset: number, end: number): Damage {
  // In a snapshot, a key is followed at once by its value, which may begin with "k8s".
  const keys =
    bytes.toString("latin1", offset, end).match(/\/registry\/[\w.:/-]+?(?=k8s[\0:]|[^\w.:/-])/g) ??
    [];
  return { file, offset, bytes: end - offset, keys: [...new Set(keys)] };
}

export interface ScannedLog {
  /** Undefined if no segment has a readable header. */
  identity: Identity | undefined;
  /** The readable entries in index order, with gaps where entries are lost. */
  entries: Entry[];
  damage: Damage[];
}

function headerOf(path: string, bytes: Buffer): SegmentHeader | undefined {
  try {
    return decodeSegmentHeader(path, bytes);
  } catch (error) {
    if (error instanceof CorruptFile) return undefined;
    throw error;
  }
}

/** A torn tail from a crash does not count as damage. Throws for files of a newer version. */
export function scanLog(dataDir: string, dir: string = join(dataDir, "wal")): ScannedLog {
  const mark = readEndMark(endMarkFile(dataDir));
  const log: ScannedLog = { identity: undefined, entries: [], damage: [] };
  const truncate = (from: number) => {
    while ((log.entries.at(-1)?.index ?? 0) >= from) log.entries.pop();
  };
  const entry = (e: Entry) => {
    truncate(e.index);
    log.entries.push(e);
  };
  const segments = existsSync(dir) ? listSegments(dir) : [];
  for (const [i, { path }] of segments.entries()) {
    const bytes = readEntireFile(path);
    const header = headerOf(path, bytes);
    if (header) truncate(header.firstIndex);
    else log.damage.push(damageIn(path, bytes, 0, Math.min(SEGMENT_HEADER_SIZE, bytes.length)));
    log.identity ??= header;
    let reached = header && { end: SEGMENT_HEADER_SIZE, nextFrame: header.firstFrame };
    for (let at = SEGMENT_HEADER_SIZE; at < bytes.length;) {
      const sequence =
        (at === SEGMENT_HEADER_SIZE ? header?.firstFrame : undefined) ??
        decodeFrameHeader(bytes, at)?.sequence ??
        0;
      try {
        reached = runSync(
          scanSegment(
            path,
            bytes,
            sequence,
            i === segments.length - 1,
            { entry, hardState() {} },
            at,
          ),
        );
        break;
      } catch (error) {
        if (!(error instanceof CorruptFile)) throw error;
        // The rest of a segment is often preallocated zeros, which are not reported as damage.
        const next = findFrame(bytes, error.offset & ~7, sequence);
        log.damage.push(
          damageIn(
            path,
            bytes,
            error.offset,
            next ?? Math.max(error.offset, bytes.findLastIndex((b) => b !== 0) + 1),
          ),
        );
        at = next ?? bytes.length;
        reached = undefined;
      }
    }
    if (i < segments.length - 1 || !header || !reached) continue;
    const index = log.entries.at(-1)?.index ?? header.firstIndex - 1;
    const lostEnd = describeLostEnd(mark, { ...header, frame: reached.nextFrame - 1, index });
    if (lostEnd) log.damage.push({ ...damageIn(path, bytes, reached.end, bytes.length), lostEnd });
  }
  return log;
}

export interface ScannedSnapshot extends SnapshotId {
  /** The CBOR of the intact chunks. */
  chunks: Uint8Array[];
  damage: Damage[];
}

/** Every chunk is a CBOR map with one entry, whose key is a short text. */
function chunkAt(bytes: Buffer, at: number): Uint8Array | undefined {
  const start = at + CHUNK_HEADER_SIZE;
  if (bytes[start] !== 0xa1 || ((bytes[start + 1] ?? 0) & 0xf8) !== 0x60) return undefined;
  const view = viewOf(bytes);
  const end = start + view.getUint32(at, true);
  return end <= bytes.length && crc32c(bytes, start, end) === view.getUint32(at + 4, true)
    ? bytes.subarray(start, end)
    : undefined;
}

const endMark = Buffer.from("\xa1\x63end", "latin1");

/** The newest snapshot in a directory, if there is one. Throws for a file of a newer version. */
export function scanSnapshot(dir: string): ScannedSnapshot | undefined {
  const found = (existsSync(dir) ? readdirSync(dir) : []).flatMap((name) => {
    const id = snapshotIdOf(name);
    return id ? [{ ...id, path: join(dir, name) }] : [];
  });
  const newest = found.sort((a, b) => a.index - b.index).at(-1);
  if (!newest) return undefined;
  const { path, index, term } = newest;
  const bytes = readEntireFile(path);
  const snapshot: ScannedSnapshot = { index, term, chunks: [], damage: [] };
  try {
    checkSnapshotHeader(path, bytes.subarray(0, FILE_HEADER_SIZE));
  } catch (error) {
    if (!(error instanceof CorruptFile)) throw error;
    snapshot.damage.push(damageIn(path, bytes, 0, Math.min(FILE_HEADER_SIZE, bytes.length)));
  }
  for (let at = FILE_HEADER_SIZE; ;) {
    let next = at;
    while (next < bytes.length && !chunkAt(bytes, next)) next++;
    const chunk = chunkAt(bytes, next);
    if (next > at || !chunk) snapshot.damage.push(damageIn(path, bytes, at, Math.max(at, next)));
    if (!chunk) return snapshot;
    at = next + CHUNK_HEADER_SIZE + chunk.length;
    if (!endMark.equals(chunk.subarray(0, endMark.length))) snapshot.chunks.push(chunk);
    else {
      if (at < bytes.length) snapshot.damage.push(damageIn(path, bytes, at, bytes.length));
      return snapshot;
    }
  }
}

/** Finds damage by checksums alone, which is much faster than loading the store. */
export const findDamage = (dataDir: string): Damage[] => [
  ...(scanSnapshot(join(dataDir, "snap"))?.damage ?? []),
  ...scanLog(dataDir).damage,
];

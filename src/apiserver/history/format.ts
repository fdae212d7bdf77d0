// The format of the object history's segment files. Numbers are little-endian.
//
//   file    "kubunhis" | version u32 | blocks
//   block   CRC-32 of the rest u32 | index bytes u32 | values bytes u32 | index | values
//
// The index is JSON, so that a search decompresses only the blocks that it needs. The values
// section holds the old and the new etcd value of each change, compressed together with zstd.
// Values that are encrypted in etcd stay encrypted.
import { crc32, zstdDecompressSync } from "node:zlib";
import { runtime } from "../../platform/runtime/runtime.ts";
import type { Author } from "../storage/author.ts";

export const segmentHeader: Buffer = Buffer.concat([
  Buffer.from("kubunhis"),
  Buffer.of(1, 0, 0, 0),
]);
const BLOCK_HEADER = 12;

/**
 * The range of revisions that a block covers. The block contains every recorded change in this
 * range. Two blocks are contiguous if the newer block's `after` equals the older block's `through`;
 * otherwise the history has a gap.
 */
export interface Span {
  /** The block covers the revisions from `after` (exclusive) to `through` (inclusive). */
  after: number;
  through: number;
  /**
   * The time of the last change before this block, or of the start of recording, in milliseconds
   * since the epoch.
   */
  since: number;
  /** The time of the last change in this block, or `since` if the block is empty. */
  until: number;
  /** Which resources were encrypted at rest: see `Encryption.resourceFingerprint`. */
  encrypted: string;
  /** The revision of the newest tombstone that has been applied to all earlier blocks, if any. */
  forgotten?: number | undefined;
}

export interface ChangeMetadata extends Author {
  /** The key, below the storage prefix. */
  path: string;
  revision: number;
}

/**
 * The stored values before and after a change. A value is empty if the object does not exist then.
 */
export interface Values {
  before: Uint8Array;
  after: Uint8Array;
}

export interface Block extends Span {
  /** The oldest first. */
  changes: ChangeMetadata[];
  /** Returns the values of the change at this position. The first call decompresses all of them. */
  values(position: number): Values;
}

type Row = [
  path: string,
  revision: number,
  time: number,
  user: string,
  impersonator: string,
  manager: string,
  before: number,
  after: number,
];

export function encodeBlock(span: Span, changes: readonly (ChangeMetadata & Values)[]): Buffer {
  const rows = changes.map(
    (c): Row => [
      c.path,
      c.revision,
      c.time,
      c.user,
      c.impersonator ?? "",
      c.manager ?? "",
      c.before.length,
      c.after.length,
    ],
  );
  const index = Buffer.from(JSON.stringify({ ...span, rows }));
  const plain = Buffer.concat(changes.flatMap(({ before, after }) => [before, after]));
  const values = plain.length === 0 ? plain : runtime.zstdCompress(plain, 1);
  const block = Buffer.concat([Buffer.alloc(BLOCK_HEADER), index, values]);
  block.writeUInt32LE(index.length, 4);
  block.writeUInt32LE(values.length, 8);
  block.writeUInt32LE(crc32(block.subarray(4)), 0);
  return block;
}

function decodeBlock(block: Buffer): Block {
  const indexEnd = BLOCK_HEADER + block.readUInt32LE(4);
  const [index, compressed] = [block.subarray(BLOCK_HEADER, indexEnd), block.subarray(indexEnd)];
  const { rows, ...span } = JSON.parse(index.toString()) as Span & { rows: Row[] };
  let all: Values[] | undefined;
  const decompress = (): Values[] => {
    const plain = compressed.length === 0 ? compressed : zstdDecompressSync(compressed);
    let end = 0;
    const take = (length: number): Buffer => {
      end += length;
      return plain.subarray(end - length, end);
    };
    return rows.map((row) => ({ before: take(row[6]), after: take(row[7]) }));
  };
  return {
    ...span,
    changes: rows.map(([path, revision, time, user, impersonator, manager]) => ({
      path,
      revision,
      time,
      user,
      impersonator,
      manager,
    })),
    values(position) {
      all ??= decompress();
      return all[position]!;
    },
  };
}

/**
 * Splits a file into blocks, up to the first torn or corrupt one. A file of another format version
 * yields none.
 */
export function splitSegment(file: Buffer): Buffer[] {
  const blocks: Buffer[] = [];
  if (!file.subarray(0, segmentHeader.length).equals(segmentHeader)) return blocks;
  for (let at = segmentHeader.length; at + BLOCK_HEADER <= file.length;) {
    const end = at + BLOCK_HEADER + file.readUInt32LE(at + 4) + file.readUInt32LE(at + 8);
    if (end > file.length || crc32(file.subarray(at + 4, end)) !== file.readUInt32LE(at)) break;
    blocks.push(file.subarray(at, end));
    at = end;
  }
  return blocks;
}

export const decodeSegment = (file: Buffer): Block[] => splitSegment(file).map(decodeBlock);

/** Re-encodes a block without the dropped changes. It keeps its span, so that it leaves no gap. */
export function withoutChanges(
  block: Buffer,
  isDropped: (change: ChangeMetadata) => boolean,
): Buffer {
  const { changes, values, ...span } = decodeBlock(block);
  if (!changes.some(isDropped)) return block;
  const kept = changes.flatMap((change, i) =>
    isDropped(change) ? [] : { ...change, ...values(i) },
  );
  return encodeBlock(span, kept);
}

// Finds the blocks of a file that have changed since it was copied, by their digests.
import { createCipheriv, randomBytes } from "node:crypto";
import { type BigIntStats, readSync } from "node:fs";
import { CHUNK_SIZE, extentsOf, readData } from "./read-tree.ts";
import type { FileChunk } from "./state.ts";

const BLOCK_SIZE = 16 * 2 ** 10;
const DIGEST_SIZE = 16;

/** The digests of the blocks in one chunk of a file. A chunk that is a hole has none. */
export interface ChunkDigests {
  offset: number;
  digests: Uint8Array;
}

/** A range of a file that starts at a multiple of CHUNK_SIZE. */
interface Chunk {
  offset: number;
  /** With zeros for holes. */
  bytes: Buffer;
  /** The parts of `bytes` that are not holes. */
  data: FileChunk[];
}

const key = randomBytes(16);
const nonce = Buffer.alloc(12);

/**
 * GMAC (NIST SP 800-38D) is several times as fast as SHA-256. Blocks cannot be made to collide
 * without the key, and neither it nor a digest leaves this process, so one nonce is enough.
 */
function digestsOf(bytes: Uint8Array): Buffer {
  const digests = Buffer.allocUnsafe(Math.ceil(bytes.length / BLOCK_SIZE) * DIGEST_SIZE);
  for (let block = 0; block * BLOCK_SIZE < bytes.length; block++) {
    const mac = createCipheriv("aes-128-gcm", key, nonce);
    mac.setAAD(bytes.subarray(block * BLOCK_SIZE, (block + 1) * BLOCK_SIZE));
    mac.final();
    digests.set(mac.getAuthTag(), block * DIGEST_SIZE);
  }
  return digests;
}

/** Fills `bytes`, with zeros beyond the end of a file that has shrunk. */
function fill(bytes: Buffer, fd: number, position: number): void {
  for (let at = 0; at < bytes.length;) {
    const length = readSync(fd, bytes, at, bytes.length - at, position + at);
    if (length === 0) return void bytes.fill(0, at);
    at += length;
  }
}

/** Reads the chunks that have data. Each overwrites the last in `buffer`, which has CHUNK_SIZE. */
function* chunksOf(fd: number, size: number, buffer: Buffer): Generator<Chunk> {
  let chunk: Chunk | undefined;
  for (const [start, end] of extentsOf(fd, size))
    for (let at = start; at < end;) {
      const offset = at - (at % CHUNK_SIZE);
      const until = Math.min(end, offset + CHUNK_SIZE);
      if (chunk?.offset !== offset) {
        if (chunk) yield chunk;
        chunk = { offset, bytes: buffer.subarray(0, size - offset), data: [] };
        if (until - at < chunk.bytes.length) chunk.bytes.fill(0);
      }
      const bytes = chunk.bytes.subarray(at - offset, until - offset);
      fill(bytes, fd, at);
      chunk.data.push({ type: "data", offset: at, bytes });
      at = until;
    }
  if (chunk) yield chunk;
}

/** Reads a file that fits in `buffer`. One that has as many blocks as bytes is not asked for holes. */
export function* readDense(fd: number, stats: BigIntStats, buffer: Buffer): Generator<FileChunk> {
  const size = Number(stats.size);
  if (stats.blocks * 512n < size) return yield* readData(fd, size);
  const bytes = buffer.subarray(0, size);
  fill(bytes, fd, 0);
  if (size > 0) yield { type: "data", offset: 0, bytes };
}

/** Reads a file's data, and reports the digests of exactly what it yields. */
export function* readWithDigests(
  fd: number,
  size: number,
  buffer: Buffer,
  onDigests: (digests: ChunkDigests) => void,
): Generator<FileChunk> {
  for (const { offset, bytes, data } of chunksOf(fd, size, buffer)) {
    onDigests({ offset, digests: digestsOf(bytes) });
    yield* data;
  }
}

function* changedBlocks(offset: number, bytes: Buffer, earlier: Uint8Array): Generator<FileChunk> {
  const now = digestsOf(bytes);
  const count = now.length / DIGEST_SIZE;
  const hasChanged = (block: number): boolean => {
    const [from, to] = [block * DIGEST_SIZE, (block + 1) * DIGEST_SIZE];
    return to > earlier.length || now.compare(earlier, from, to, from, to) !== 0;
  };
  for (let block = 0; block < count; block++) {
    if (!hasChanged(block)) continue;
    const start = block * BLOCK_SIZE;
    while (block + 1 < count && hasChanged(block + 1)) block++;
    const run = bytes.subarray(start, (block + 1) * BLOCK_SIZE);
    yield { type: "data", offset: offset + start, bytes: run };
  }
}

/**
 * Yields what must be written over the earlier copy, once that has the new size.
 * @param onChunk is called for each chunk that is read, and may throw
 */
export function* readChanges(
  fd: number,
  size: number,
  buffer: Buffer,
  digests: Iterator<ChunkDigests>,
  onChunk?: () => void,
): Generator<FileChunk> {
  let earlier: ChunkDigests | undefined = digests.next().value;
  function* newHolesBefore(end: number): Generator<FileChunk> {
    for (; earlier && earlier.offset < end; earlier = digests.next().value) {
      const zeros = Buffer.alloc(Math.min(CHUNK_SIZE, size - earlier.offset));
      yield* changedBlocks(earlier.offset, zeros, earlier.digests);
    }
  }
  for (const { offset, bytes, data } of chunksOf(fd, size, buffer)) {
    onChunk?.();
    yield* newHolesBefore(offset);
    if (earlier?.offset === offset) {
      yield* changedBlocks(offset, bytes, earlier.digests);
      earlier = digests.next().value;
    } else yield* data;
  }
  yield* newHolesBefore(size);
}

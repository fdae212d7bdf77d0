// A compressed file at the end of an executable, where the loader ignores it. Unlike an asset of
// Bun's, it is not mapped, so it takes no memory after it was read. Pages that the executable
// has too are not stored again: half of Bun is the native build's own runtime.
//
//   chunks   each a length and a zstd frame with a checksum
//   trailer  the offset of the first chunk, and MAGIC
//
// A frame has its content's length and CRC-32, then for each page its offset in the executable or
// INCLUDED, and then the included pages. Numbers are uint32, little-endian.
import { hash } from "node:crypto";
import {
  appendFileSync,
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  writeFileSync,
} from "node:fs";
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from "node:zlib";

const MAGIC = "kubunAF2";
const TRAILER_SIZE = 4 + MAGIC.length;
/** Limits the memory that extracting takes. */
const CHUNK_SIZE = 4 << 20;
const PAGE_SIZE = 4096;
const INCLUDED = 0xffff_ffff;

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

const pagesOf = (bytes: Buffer): Buffer[] =>
  Array.from({ length: Math.ceil(bytes.length / PAGE_SIZE) }, (_, i) =>
    bytes.subarray(i * PAGE_SIZE, (i + 1) * PAGE_SIZE),
  );

const keyOf = (page: Buffer): string => hash("sha256", page);

/** @param known the offset in the executable of each of its pages, by `keyOf` */
function encodeChunk(content: Buffer, known: ReadonlyMap<string, number>): Buffer {
  const pages = pagesOf(content);
  const offsets = pages.map((page) => known.get(keyOf(page)) ?? INCLUDED);
  const included = pages.filter((_, i) => offsets[i] === INCLUDED);
  const numbers = [content.length, crc32(content), ...offsets].map(uint32);
  const params = { [constants.ZSTD_c_compressionLevel]: 17, [constants.ZSTD_c_checksumFlag]: 1 };
  return zstdCompressSync(Buffer.concat([...numbers, ...included]), { params });
}

type Read = (offset: number, length: number) => Buffer;

function decodeChunk(frame: Buffer, read: Read): Buffer {
  const chunk = zstdDecompressSync(frame, { chunkSize: CHUNK_SIZE });
  const content = Buffer.alloc(chunk.readUInt32LE(0));
  const pages = pagesOf(content);
  let next = 8 + 4 * pages.length;
  for (const [i, page] of pages.entries()) {
    const offset = chunk.readUInt32LE(8 + 4 * i);
    if (offset === INCLUDED) next += chunk.copy(page, 0, next);
    else page.set(read(offset, page.length));
  }
  if (crc32(content) !== chunk.readUInt32LE(4)) throw new Error("wrong checksum");
  return content;
}

export function appendCompressed(executable: string, file: string): void {
  const program = readFileSync(executable);
  const known = new Map(pagesOf(program).map((page, i) => [keyOf(page), i * PAGE_SIZE]));
  const content = readFileSync(file);
  for (let offset = 0; offset < content.length; offset += CHUNK_SIZE) {
    const frame = encodeChunk(content.subarray(offset, offset + CHUNK_SIZE), known);
    appendFileSync(executable, Buffer.concat([uint32(frame.length), frame]));
  }
  appendFileSync(executable, Buffer.concat([uint32(program.length), Buffer.from(MAGIC)]));
}

/** Returns the offset and length of each compressed chunk. */
function chunksOf(read: Read, fileSize: number): [offset: number, length: number][] {
  const end = fileSize - TRAILER_SIZE;
  const trailer = read(end, TRAILER_SIZE);
  if (trailer.toString("latin1", 4) !== MAGIC) throw new Error("its end is missing");
  const chunks: [number, number][] = [];
  let offset = trailer.readUInt32LE();
  do {
    const length = read(offset, 4).readUInt32LE();
    if (length === 0 || offset + 4 + length > end)
      throw new Error(`invalid length at offset ${offset}`);
    chunks.push([offset + 4, length]);
    offset += 4 + length;
  } while (offset < end);
  return chunks;
}

function orDamaged<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw new Error(
      `the kubun executable is damaged (${(error as Error).message}): install it again, and do not strip it`,
    );
  }
}

/** Returns a function for each chunk that decompresses it. */
function openChunks(fd: number): (() => Buffer)[] {
  const read: Read = (offset, length) => {
    const bytes = Buffer.alloc(length);
    readSync(fd, bytes, 0, length, offset);
    return bytes;
  };
  return orDamaged(() => chunksOf(read, fstatSync(fd).size)).map(
    (chunk) => () => orDamaged(() => decodeChunk(read(...chunk), read)),
  );
}

/** The appended file's size in bytes. Only its last chunk is decompressed. */
export function appendedSize(executable: string): number {
  using files = new DisposableStack();
  const chunks = openChunks(files.adopt(openSync(executable, "r"), closeSync));
  return (chunks.length - 1) * CHUNK_SIZE + chunks.at(-1)!().length;
}

/** Writes the appended file to `target`. Throws if it is missing or damaged. */
export function extractAppended(executable: string, target: string): void {
  using files = new DisposableStack();
  const input = files.adopt(openSync(executable, "r"), closeSync);
  const output = files.adopt(openSync(target, "w"), closeSync);
  for (const decompress of openChunks(input)) writeFileSync(output, decompress());
}

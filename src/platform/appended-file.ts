// A compressed file at the end of an executable, where the loader ignores it. Unlike an asset of
// Bun's, it is not mapped, so it takes no memory after it was read.
//
//   chunks   each a length (uint32, little-endian) and a zstd frame with a checksum
//   trailer  the offset of the first chunk (uint32, little-endian), and MAGIC
import {
  appendFileSync,
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";

const MAGIC = "kubunAF1";
const TRAILER_SIZE = 4 + MAGIC.length;
/** Limits the memory that extracting takes. */
const CHUNK_SIZE = 4 << 20;

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

export function appendCompressed(executable: string, file: string): void {
  const params = { [constants.ZSTD_c_compressionLevel]: 9, [constants.ZSTD_c_checksumFlag]: 1 };
  const start = statSync(executable).size;
  const content = readFileSync(file);
  for (let offset = 0; offset < content.length; offset += CHUNK_SIZE) {
    const frame = zstdCompressSync(content.subarray(offset, offset + CHUNK_SIZE), { params });
    appendFileSync(executable, Buffer.concat([uint32(frame.length), frame]));
  }
  appendFileSync(executable, Buffer.concat([uint32(start), Buffer.from(MAGIC)]));
}

type Read = (offset: number, length: number) => Buffer;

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
    (chunk) => () => orDamaged(() => zstdDecompressSync(read(...chunk), { chunkSize: CHUNK_SIZE })),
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

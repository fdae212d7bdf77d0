// Detects the compression of a layer or archive from its magic bytes.
import type { Hash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { Readable, type Transform } from "node:stream";
import { constants, createGunzip, createZstdDecompress } from "node:zlib";
import { byZstdFrame } from "../../platform/zstd-frames.ts";

/** The decompressor's chunk size, in bytes. */
const CHUNK = 256 << 10;

/**
 * Windows of up to 512 MiB (`zstd --long=29`), the limit of containerd's decoder. libzstd's default
 * is 128 MiB.
 */
const MAX_WINDOW_LOG = 29;

interface Compression {
  name: string;
  /** Matches the first bytes, in hexadecimal. */
  magic: RegExp;
  /** Absent for unsupported formats. */
  create?: () => Transform;
}

const compressions: readonly Compression[] = [
  { name: "gzip", magic: /^1f8b08/, create: () => createGunzip({ chunkSize: CHUNK }) },
  {
    name: "zstd",
    // A stream may begin with a skippable frame, as those of pzstd do (RFC 8878, section 3.1.2).
    magic: /^(28b52ffd|5.2a4d18)/,
    create: () =>
      createZstdDecompress({
        chunkSize: CHUNK,
        params: { [constants.ZSTD_d_windowLogMax]: MAX_WINDOW_LOG },
      }),
  },
  { name: "xz", magic: /^fd377a585a/ },
  // This includes the magic number of the first block, because the name of a tar's first file may
  // also begin with "BZh".
  { name: "bzip2", magic: /^425a683.314159265359/ },
  { name: "lz4", magic: /^04224d18/ },
];
/** Bytes of the longest magic. */
const MAGIC_LENGTH = 10;

const compressionOf = (first: Buffer) =>
  compressions.find(({ magic }) => magic.test(first.toString("hex", 0, MAGIC_LENGTH)));

/** "gzip", "zstd" and so on, or undefined for a file that is not compressed. */
export function compressionOfFile(file: string | Buffer): string | undefined {
  const first = Buffer.alloc(MAGIC_LENGTH);
  const fd = openSync(file, "r");
  try {
    readSync(fd, first);
  } finally {
    closeSync(fd);
  }
  return compressionOf(first)?.name;
}

/**
 * Decompresses a stream if needed. The source may reuse a chunk's memory for the next; a plain
 * stream's chunks are passed on as they are.
 * @throws Error for an unsupported format.
 */
export async function decompressed(source: AsyncIterable<Buffer>): Promise<AsyncIterable<Buffer>> {
  const rest = source[Symbol.asyncIterator]();
  let first = Buffer.alloc(0);
  while (first.length < MAGIC_LENGTH) {
    const { value, done } = await rest.next();
    if (done) break;
    first = Buffer.concat([first, value]);
  }
  const compression = compressionOf(first);
  if (compression !== undefined && compression.create === undefined) {
    await rest.return?.();
    throw new Error(
      `${compression.name} compression is not supported: decompress the file, or compress it with gzip or zstd`,
    );
  }
  const decompressor = compression?.create?.();
  async function* whole(): AsyncGenerator<Buffer> {
    try {
      if (first.length > 0) yield first;
      // The decompressor reads ahead, so it needs copies.
      for await (const chunk of { [Symbol.asyncIterator]: () => rest })
        yield decompressor === undefined ? chunk : Buffer.from(chunk);
    } finally {
      await rest.return?.();
    }
  }
  if (decompressor === undefined) return whole();
  const chunks = compression?.name === "zstd" ? byZstdFrame(whole()) : whole();
  const input = Readable.from(chunks, { highWaterMark: 1 });
  input.on("error", (error) => decompressor.destroy(error));
  decompressor.on("close", () => input.destroy());
  return input.pipe(decompressor);
}

/** Passes bytes on, and adds them to a hash. */
export async function* hashed(
  source: AsyncIterable<Uint8Array>,
  hash: Hash,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of source) {
    hash.update(chunk);
    yield chunk;
  }
}

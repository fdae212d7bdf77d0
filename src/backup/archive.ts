// The backup file. Numbers are little-endian.
//
//   file    "kubunbak" | version u32 | frames | a frame without a body
//   frame   body bytes u32 | checksum | body
//   body    parts (state.ts) as a CBOR sequence, compressed with zstd
//
// The checksums form a hash chain: checksum = SHA-256(previous checksum + CRC-32 of the body), or
// with the body itself before version 4. The first frame uses the 12-byte file header as its previous
// checksum. Each frame is verified before use, and the chain also detects missing or reordered frames.

import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { constants, crc32, zstdCompress, zstdDecompressSync } from "node:zlib";
import { backupMagic } from "../platform/backup-magic.ts";
import { Encoder, encodeBorrowed } from "../platform/cbor.ts";
import type { BackupPart } from "./state.ts";

const FORMAT = 4;
const FILE_HEADER = 12;
const FRAME_HEADER = 36;
/** The size in bytes at which a frame is closed, and the maximum size of a frame. */
const FRAME_BYTES = 2 ** 20;
const MAX_FRAME = 2 ** 30;
/** Bytes by which zstd may enlarge a frame that it cannot compress. */
const FRAME_SLACK = 1024;
const FRAMES_AT_ONCE = 4;

const cbor = new Encoder({ useRecords: false, tagUint8Array: false, variableMapSize: true });

export class NotABackup extends Error {
  override name = "NotABackup";
}

const chain = (before: Uint8Array, body: Uint8Array, format: number): Buffer =>
  createHash("sha256")
    .update(before)
    .update(format < 4 ? body : u32(crc32(body)))
    .digest();

function u32(n: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(n);
  return bytes;
}

/** The sizes spare zstd its own copy of the input, and the output its pieces. */
const compress = (body: Uint8Array): Promise<Buffer> =>
  promisify(zstdCompress)(body, {
    params: { [constants.ZSTD_c_compressionLevel]: 1 },
    pledgedSrcSize: body.length,
    chunkSize: body.length + FRAME_SLACK,
  });

/**
 * Encodes the parts, and joins them into pieces of about a frame's size. A piece is valid until
 * FRAMES_AT_ONCE more have been asked for.
 */
async function* bodiesOf(parts: AsyncIterable<BackupPart>): AsyncGenerator<Buffer> {
  const buffers = Array.from({ length: FRAMES_AT_ONCE }, (): Buffer => Buffer.alloc(0));
  let current = 0;
  let size = 0;
  for await (const part of parts) {
    const encoded = encodeBorrowed(cbor, part);
    const end = size + encoded.length;
    if (end > buffers[current]!.length)
      buffers[current] = Buffer.concat([buffers[current]!.subarray(0, size)], end + FRAME_BYTES);
    buffers[current]!.set(encoded, size);
    size = end;
    if (size < FRAME_BYTES) continue;
    yield buffers[current]!.subarray(0, size);
    current = (current + 1) % FRAMES_AT_ONCE;
    size = 0;
  }
  if (size > 0) yield buffers[current]!.subarray(0, size);
}

export async function* encodeArchive(parts: AsyncIterable<BackupPart>): AsyncGenerator<Uint8Array> {
  let checksum: Buffer = Buffer.concat([backupMagic, u32(FORMAT)]);
  const frame = (body: Uint8Array): Buffer => {
    checksum = chain(checksum, body, FORMAT);
    return Buffer.concat([u32(body.length), checksum, body]);
  };
  yield checksum;
  // Other threads compress these while this one reads on.
  const compressing: Promise<Buffer>[] = [];
  for await (const body of bodiesOf(parts)) {
    compressing.push(compress(body));
    if (compressing.length === FRAMES_AT_ONCE) yield frame(await compressing.shift()!);
  }
  for (const body of compressing) yield frame(await body);
  yield frame(new Uint8Array(0));
}

/** Reads exact numbers of bytes from chunks of any size. */
class ByteReader implements AsyncDisposable {
  offset = 0;
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Returns fewer bytes only at the end of the stream. */
  async read(length: number): Promise<Buffer> {
    const pieces: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      if (this.#rest.length === 0) {
        const next = await this.#source.next();
        if (next.done) break;
        this.#rest = next.value;
      }
      const piece = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(piece.length);
      pieces.push(piece);
      missing -= piece.length;
      this.offset += piece.length;
    }
    return Buffer.concat(pieces);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#source.return?.();
  }
}

/** Reads the first `length` bytes of a stream, or all of a shorter one. */
export async function readHead(source: AsyncIterable<Uint8Array>, length: number): Promise<Buffer> {
  await using reader = new ByteReader(source);
  return await reader.read(length);
}

/**
 * Decodes a backup file into its parts. The file is known to be complete only after the caller has
 * read the last part.
 *
 * @param name the file's name, for error messages
 * @throws NotABackup, or an Error for a file that is damaged, truncated or of a newer format
 */
export async function* decodeArchive(
  source: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<BackupPart> {
  await using reader = new ByteReader(source);
  let checksum = await reader.read(FILE_HEADER);
  if (
    checksum.length < FILE_HEADER ||
    !backupMagic.equals(checksum.subarray(0, backupMagic.length))
  )
    throw new NotABackup(`${name} is not a file of 'kubun backup', or its beginning is damaged`);
  const format = checksum.readUInt32LE(backupMagic.length);
  if (format > FORMAT)
    throw new Error(
      `${name} is damaged, or was written by a newer version of kubun (format ${format}, this one reads up to ${FORMAT})`,
    );
  for (;;) {
    const { offset } = reader;
    const header = await reader.read(FRAME_HEADER);
    const length = header.length === FRAME_HEADER ? header.readUInt32LE(0) : undefined;
    if (length !== undefined && length > MAX_FRAME)
      throw new Error(`${name} is damaged at offset ${offset}`);
    const body = await reader.read(length ?? 0);
    if (body.length !== length)
      throw new Error(`${name} is truncated or damaged: it ends after ${reader.offset} bytes`);
    checksum = chain(checksum, body, format);
    if (!checksum.equals(header.subarray(4)))
      throw new Error(`${name} is damaged: the checksum at offset ${offset} does not match`);
    if (length === 0) break;
    yield* cbor.decodeMultiple(
      zstdDecompressSync(body, { maxOutputLength: MAX_FRAME }),
    ) as BackupPart[];
  }
  if ((await reader.read(1)).length > 0)
    throw new Error(`${name} is damaged: it has data after its end`);
}

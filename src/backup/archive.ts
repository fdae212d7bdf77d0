// The backup file. Numbers are little-endian.
//
//   file    "kubunbak" | version u32 | frames | a frame without a body | index
//   frame   body bytes u32 | checksum | body
//   body    parts (state.ts) as a CBOR sequence, compressed with zstd
//   index   list bytes u32 | list | CRC-32 of the list | list bytes u32; since version 5
//   list    the index parts again, as a CBOR array, so that pruning reads only a file's two ends
//
// The checksums form a hash chain: checksum = SHA-256(previous checksum + CRC-32 of the body), or
// with the body itself before version 4. The first frame uses the 12-byte file header as its previous
// checksum. Each frame is verified before use, and the chain also detects missing or reordered frames.

import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { constants, crc32, zstdCompress, zstdDecompressSync } from "node:zlib";
import { backupMagic } from "../platform/backup-magic.ts";
import { Encoder, encodeBorrowed } from "../platform/cbor.ts";
import { type BackupHeader, type BackupPart, type IndexPart, isIndexPart } from "./state.ts";

const FORMAT = 5;
const FIRST_WITH_INDEX = 5;
const FILE_HEADER = 12;
const FRAME_HEADER = 36;
/** The size in bytes at which a frame is closed, and the maximum size of a frame. */
const FRAME_BYTES = 2 ** 20;
const MAX_FRAME = 2 ** 30;
/** Bytes by which zstd may enlarge a frame that it cannot compress. */
const FRAME_SLACK = 1024;
const FRAMES_AT_ONCE = 4;
/** The bytes of an index besides its list. */
const INDEX_OVERHEAD = 12;
/** The index of some hundred volumes has fewer bytes, so that one read gets it. */
const USUAL_INDEX = 2 ** 16;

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
 * @param index receives the index parts
 */
async function* bodiesOf(
  parts: AsyncIterable<BackupPart>,
  index: IndexPart[],
): AsyncGenerator<Buffer> {
  const buffers = Array.from({ length: FRAMES_AT_ONCE }, (): Buffer => Buffer.alloc(0));
  let current = 0;
  let size = 0;
  for await (const part of parts) {
    if (isIndexPart(part)) index.push(part);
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

function encodeIndex(parts: readonly IndexPart[]): Buffer {
  const list = encodeBorrowed(cbor, parts);
  return Buffer.concat([u32(list.length), list, u32(crc32(list)), u32(list.length)]);
}

function decodeIndex(index: Buffer, name: string): IndexPart[] {
  const list = index.subarray(4, -8);
  const expected = [u32(list.length), list, u32(crc32(list)), u32(list.length)];
  if (!index.equals(Buffer.concat(expected)))
    throw new Error(`${name} is truncated or damaged: its index does not match`);
  return cbor.decode(list) as IndexPart[];
}

/** @param format a migration may pass a lower one, if that has every kind of these parts */
export async function* encodeArchive(
  parts: AsyncIterable<BackupPart>,
  format: number = FORMAT,
): AsyncGenerator<Uint8Array> {
  const index: IndexPart[] = [];
  let checksum: Buffer = Buffer.concat([backupMagic, u32(format)]);
  const frame = (body: Uint8Array): Buffer => {
    checksum = chain(checksum, body, format);
    return Buffer.concat([u32(body.length), checksum, body]);
  };
  yield checksum;
  // Other threads compress these while this one reads on.
  const compressing: Promise<Buffer>[] = [];
  for await (const body of bodiesOf(parts, index)) {
    compressing.push(compress(body));
    if (compressing.length === FRAMES_AT_ONCE) yield frame(await compressing.shift()!);
  }
  for (const body of compressing) yield frame(await body);
  const end = frame(new Uint8Array(0));
  yield format < FIRST_WITH_INDEX ? end : Buffer.concat([end, encodeIndex(index)]);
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
  onFormat?: (format: number) => void,
): AsyncGenerator<BackupPart> {
  await using reader = new ByteReader(source);
  const truncated = (): Error =>
    new Error(`${name} is truncated or damaged: it ends after ${reader.offset} bytes`);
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
  onFormat?.(format);
  for (;;) {
    const { offset } = reader;
    const header = await reader.read(FRAME_HEADER);
    const length = header.length === FRAME_HEADER ? header.readUInt32LE(0) : undefined;
    if (length !== undefined && length > MAX_FRAME)
      throw new Error(`${name} is damaged at offset ${offset}`);
    const body = await reader.read(length ?? 0);
    if (body.length !== length) throw truncated();
    checksum = chain(checksum, body, format);
    if (!checksum.equals(header.subarray(4)))
      throw new Error(`${name} is damaged: the checksum at offset ${offset} does not match`);
    if (length === 0) break;
    yield* cbor.decodeMultiple(
      zstdDecompressSync(body, { maxOutputLength: MAX_FRAME }),
    ) as BackupPart[];
  }
  if (format >= FIRST_WITH_INDEX) {
    const start = await reader.read(4);
    const length = start.length < 4 ? 0 : Math.min(start.readUInt32LE(), MAX_FRAME);
    const rest = await reader.read(length + INDEX_OVERHEAD - 4);
    if (rest.length < length + INDEX_OVERHEAD - 4) throw truncated();
    decodeIndex(Buffer.concat([start, rest]), name);
  }
  if ((await reader.read(1)).length > 0)
    throw new Error(`${name} is damaged: it has data after its end`);
}

/** What a backup says about itself. Formats before 5 have no index. */
export interface Outline {
  header: BackupHeader;
  index: IndexPart[] | undefined;
}

/**
 * Reads only the two ends of a backup.
 * @param tail reads the file's last bytes, or all of a shorter file
 * @throws as `decodeArchive` does
 */
export async function readOutline(
  source: AsyncIterable<Uint8Array>,
  tail: (length: number) => Promise<Buffer>,
  name: string,
): Promise<Outline> {
  let hasIndex = false;
  const parts = decodeArchive(source, name, (format) => {
    hasIndex = format >= FIRST_WITH_INDEX;
  });
  const { value: header } = await parts.next();
  await parts.return(undefined);
  if (header?.type !== "header") throw new Error(`${name} is damaged: it has no header`);
  if (!hasIndex) return { header, index: undefined };
  const end = await tail(USUAL_INDEX);
  const length = Math.min(end.readUInt32LE(end.length - 4), MAX_FRAME) + INDEX_OVERHEAD;
  const index = length > end.length ? await tail(length) : end.subarray(-length);
  return { header, index: decodeIndex(index, name) };
}

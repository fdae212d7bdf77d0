// A tar reader for ustar, GNU and pax headers, base-256 numbers and sparse files (POSIX pax(1); GNU
// tar manual, "Basic Tar Format" and "Storing Sparse Files"). Names and attributes stay raw bytes,
// as in bytes.ts.
import { bytesOf, quoted, toByteString } from "./bytes.ts";

const BLOCK = 512;
/** The size limit of extended headers and sparse maps, in bytes. */
const MAX_EXTENDED = 4 << 20;

export type EntryType =
  "file" | "link" | "symlink" | "character-device" | "block-device" | "directory" | "fifo";

export interface TarEntry {
  name: string;
  type: EntryType;
  /** Permissions with the set-ID and sticky bits. */
  mode: number;
  uid: number;
  gid: number;
  /** Nanoseconds since the epoch. */
  mtime: bigint;
  /** What a link points to. */
  linkname: string;
  devmajor: number;
  devminor: number;
  /** Bytes of a file, holes included. */
  size: number;
  xattrs: ReadonlyMap<string, Uint8Array>;
  /**
   * Where a file's content begins in the archive. Undefined for a sparse file, whose content is not
   * in one piece.
   */
  offset: number | undefined;
  /** Yields the file's data with offsets. Gaps are zeros, and unread data is skipped. */
  content(): AsyncGenerator<ContentChunk>;
}

export interface ContentChunk {
  at: number;
  bytes: Uint8Array;
}

const types: Readonly<Record<string, EntryType>> = {
  "\0": "file",
  "0": "file",
  "7": "file",
  S: "file",
  "1": "link",
  "2": "symlink",
  "3": "character-device",
  "4": "block-device",
  "5": "directory",
  "6": "fifo",
};

/** The input is corrupt or is not a tar archive. */
export class TarError extends Error {
  override name = "TarError";
}

/** The bytes of an archive. */
export interface TarSource extends AsyncIterable<Uint8Array> {
  /**
   * Moves ahead without reading, and returns the number of bytes that it passed, which is less at
   * the end.
   */
  seek?(length: number): number;
}

class Input {
  /** The number of bytes that were read or skipped. */
  position = 0;
  readonly #seek: TarSource["seek"];
  readonly #source: AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = new Uint8Array();

  constructor(source: TarSource) {
    this.#seek = source.seek?.bind(source);
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The next bytes, at most `limit`; undefined at the end. */
  async readUpTo(limit: number): Promise<Uint8Array | undefined> {
    while (this.#chunk.length === 0) {
      const next = await this.#source.next();
      if (next.done) return undefined;
      this.#chunk = next.value;
    }
    const part = this.#chunk.subarray(0, limit);
    this.#chunk = this.#chunk.subarray(part.length);
    this.position += part.length;
    return part;
  }

  /**
   * Reads an exact number of bytes. Returns undefined if the archive ends before the first of them.
   */
  async readFull(
    length: number,
    truncated = "the archive ends in the middle of an entry",
  ): Promise<Buffer | undefined> {
    const first = (length === 0 ? new Uint8Array() : await this.readUpTo(length)) as
      | Uint8Array
      | undefined;
    if (first === undefined) return undefined;
    if (first.length === length) return Buffer.from(first.buffer, first.byteOffset, length);
    const all = Buffer.alloc(length);
    all.set(first);
    for (let at = first.length; at < length;) {
      const part = await this.readUpTo(length - at);
      if (part === undefined) throw new TarError(truncated);
      all.set(part, at);
      at += part.length;
    }
    return all;
  }

  /** Skips `length` bytes. Returns false if the archive ends before that. */
  async skip(length: number): Promise<boolean> {
    for (let left = length; left > 0;) {
      if (this.#chunk.length === 0 && this.#seek !== undefined) {
        const passed = this.#seek(left);
        this.position += passed;
        return passed === left;
      }
      const part = await this.readUpTo(left);
      if (part === undefined) return false;
      left -= part.length;
    }
    return true;
  }

  /** Consumes the remaining input, so that a hash of the source is complete. */
  async drain(): Promise<void> {
    while ((await this.readUpTo(Number.MAX_SAFE_INTEGER)) !== undefined);
  }

  async close(): Promise<void> {
    await this.#source.return?.();
  }
}

function text(block: Buffer, at: number, length: number): string {
  const end = block.indexOf(0, at);
  return block.toString("latin1", at, end < 0 || end > at + length ? at + length : end);
}

/** The digits of an octal field, which may be padded with spaces and NULs on both sides. */
const octal = (block: Buffer, at: number, length: number): string =>
  /^[ \0]*([^\0]*)/.exec(block.toString("latin1", at, at + length))![1]!.trim();

/** A fast path for a field of digits that ends with a NUL, as nearly all do. */
function plainOctal(block: Buffer, at: number, length: number): number | undefined {
  let value = 0;
  for (let i = at; i < at + length - 1; i++) {
    const digit = block[i]! - 48;
    if (digit < 0 || digit > 7) return undefined;
    value = value * 8 + digit;
  }
  return block[at + length - 1] === 0 ? value : undefined;
}

/** A number in octal digits, or in base 256 where the first bit is set. */
function number(block: Buffer, at: number, length: number): number {
  const first = block[at]!;
  if ((first & 0x80) === 0) {
    const usual = plainOctal(block, at, length);
    if (usual !== undefined) return usual;
    const digits = octal(block, at, length);
    if (!/^[0-7]*$/.test(digits))
      throw new TarError("invalid tar header: a numeric field is not octal");
    return digits === "" ? 0 : Number.parseInt(digits, 8);
  }
  let value = BigInt.asIntN(7, BigInt(first));
  for (const byte of block.subarray(at + 1, at + length)) value = (value << 8n) | BigInt(byte);
  if (value > BigInt(Number.MAX_SAFE_INTEGER) || value < -BigInt(Number.MAX_SAFE_INTEGER))
    throw new TarError("invalid tar header: a number is too large");
  return Number(value);
}

function checkSum(block: Buffer): void {
  let sum = 0;
  let signed = 0;
  for (let i = 0; i < BLOCK; i++) {
    // The checksum is computed as if its own field were spaces.
    const byte = i >= 148 && i < 156 ? 32 : block[i]!;
    sum += byte;
    // Some old writers summed signed bytes.
    signed += byte < 128 ? byte : byte - 256;
  }
  const stored = plainOctal(block, 148, 7) ?? Number.parseInt(octal(block, 148, 8), 8);
  if (stored !== sum && stored !== signed)
    throw new TarError("not a tar archive, or a corrupt one: a header's checksum is wrong");
}

type Records = [key: string, value: string][];

/** Parses the records of a pax extended header, each of the form "length key=value". */
function paxRecords(content: Buffer): Records {
  const records: Records = [];
  for (let at = 0; at < content.length;) {
    const space = content.indexOf(32, at);
    const length = Number(content.toString("latin1", at, space));
    const line = content.toString("latin1", space + 1, at + length - 1);
    const equals = line.indexOf("=");
    if (
      space < 0 ||
      !Number.isInteger(length) ||
      length <= space - at + 1 ||
      at + length > content.length ||
      equals < 1
    )
      throw new TarError("invalid PAX header: malformed record");
    records.push([line.slice(0, equals), line.slice(equals + 1)]);
    at += length;
  }
  return records;
}

function seconds(value: string): bigint {
  const [, sign = "", whole = "", part = ""] = /^(-?)(\d+)(?:\.(\d*))?$/.exec(value) ?? [];
  if (whole === "") throw new TarError(`invalid PAX header: malformed time ${quoted(value)}`);
  const nanos = BigInt(whole) * 1_000_000_000n + BigInt(part.slice(0, 9).padEnd(9, "0"));
  return sign === "" ? nanos : -nanos;
}

function integer(value: string): number {
  const parsed = Number(value);
  if (!/^\d+$/.test(value) || !Number.isSafeInteger(parsed))
    throw new TarError(`invalid PAX header: malformed number ${quoted(value)}`);
  return parsed;
}

type Extent = [at: number, length: number];

/** Converts a sparse map, given as alternating offsets and lengths, to validated extents. */
function extents(numbers: readonly number[], size: number): Extent[] {
  const found: Extent[] = [];
  let end = 0;
  for (let i = 0; i + 1 < numbers.length; i += 2) {
    const [at, length] = [numbers[i]!, numbers[i + 1]!];
    if (at < end || at + length > size)
      throw new TarError("invalid sparse file: its map does not match its size");
    end = at + length;
    found.push([at, length]);
  }
  return found;
}

const XATTR = "SCHILY.xattr.";

class Reader {
  readonly #input: Input;
  /** Bytes of the entry that are still in the archive, without its padding. */
  #left = 0;
  #padding = 0;
  #hasReadHeader = false;

  constructor(input: Input) {
    this.#input = input;
  }

  /** The next entry, or undefined at the end. */
  async next(): Promise<TarEntry | undefined> {
    let name: string | undefined;
    let linkname: string | undefined;
    let pax: Records = [];
    for (;;) {
      if (!(await this.#input.skip(this.#left)))
        throw new TarError("the archive ends in the middle of an entry");
      // umoci and stacker wrote layers that end right after the last file's content, which Go's
      // reader accepts.
      if (!(await this.#input.skip(this.#padding))) return undefined;
      this.#left = this.#padding = 0;
      const block = await this.#header();
      if (block === undefined) return undefined;
      const flag = String.fromCharCode(block[156]!);
      this.#begin(number(block, 124, 12));
      if (flag === "L") name = text(await this.#extended(), 0, MAX_EXTENDED);
      else if (flag === "K") linkname = text(await this.#extended(), 0, MAX_EXTENDED);
      else if (flag === "x" || flag === "X") pax = paxRecords(await this.#extended());
      // Global pax headers, such as git's commit ID, are ignored.
      else if (flag !== "g") return await this.#entry(block, flag, name, linkname, pax);
    }
  }

  async #header(): Promise<Buffer | undefined> {
    const block = await this.#input.readFull(
      BLOCK,
      this.#hasReadHeader ? undefined : "not a tar archive",
    );
    this.#hasReadHeader = true;
    if (block === undefined) return undefined;
    if (block.some((byte) => byte !== 0)) {
      checkSum(block);
      // A sparse file's header is still needed after further reads, which may reuse the chunk's
      // memory.
      return Buffer.from(block);
    }
    const second = await this.#input.readFull(BLOCK);
    if (second?.some((byte) => byte !== 0))
      throw new TarError("the archive has data after its end marker");
    return undefined;
  }

  #begin(size: number): void {
    if (size < 0) throw new TarError("invalid tar header: negative size");
    this.#left = size;
    this.#padding = (BLOCK - (size % BLOCK)) % BLOCK;
  }

  async #extended(): Promise<Buffer> {
    if (this.#left > MAX_EXTENDED)
      throw new TarError(`an extended tar header is too large: ${this.#left} bytes`);
    return await this.#take(this.#left);
  }

  async #take(length: number): Promise<Buffer> {
    const content = length > this.#left ? undefined : await this.#input.readFull(length);
    if (content === undefined) throw new TarError("the archive ends in the middle of an entry");
    this.#left -= length;
    return content;
  }

  async #entry(
    block: Buffer,
    flag: string,
    longName: string | undefined,
    longLink: string | undefined,
    pax: Records,
  ): Promise<TarEntry> {
    const records = new Map(pax.filter(([, value]) => value !== ""));
    const name =
      records.get("GNU.sparse.name") ??
      (longName || undefined) ??
      records.get("path") ??
      prefix(block) + text(block, 0, 100);
    const type = flag === "\0" && name.endsWith("/") ? "directory" : types[flag];
    if (type === undefined)
      throw new TarError(
        `${quoted(name)} has an unsupported tar entry type (${JSON.stringify(flag)})`,
      );
    if (name.includes("\0")) throw new TarError(`the name ${quoted(name)} contains a NUL byte`);
    const idField = (key: string, at: number) =>
      records.has(key) ? integer(records.get(key)!) : number(block, at, 8);
    if (records.has("size")) this.#begin(integer(records.get("size")!));
    // Only regular files have content, regardless of the size field.
    if (type !== "file") this.#begin(0);
    const sparse = type === "file" ? await this.#sparse(block, flag, pax, records) : undefined;
    const mtime = records.get("mtime");
    return {
      name,
      type,
      mode: number(block, 100, 8) & 0o7777,
      uid: idField("uid", 108),
      gid: idField("gid", 116),
      mtime: mtime === undefined ? BigInt(number(block, 136, 12)) * 1_000_000_000n : seconds(mtime),
      linkname: longLink || (records.get("linkpath") ?? text(block, 157, 100)),
      devmajor: type.endsWith("device") ? number(block, 329, 8) : 0,
      devminor: type.endsWith("device") ? number(block, 337, 8) : 0,
      size: sparse?.size ?? this.#left,
      xattrs: new Map(
        pax
          .filter(([key]) => key.startsWith(XATTR))
          .map(([key, value]) => [key.slice(XATTR.length), bytesOf(value)]),
      ),
      offset: sparse === undefined ? this.#input.position : undefined,
      content: () => this.#content(sparse?.map ?? [[0, this.#left]]),
    };
  }

  async *#content(map: readonly Extent[]): AsyncGenerator<ContentChunk> {
    for (const [start, length] of map) {
      for (let at = start; at < start + length;) {
        const bytes =
          this.#left === 0
            ? undefined
            : await this.#input.readUpTo(Math.min(start + length - at, this.#left));
        if (bytes === undefined) throw new TarError("the archive ends in the middle of a file");
        this.#left -= bytes.length;
        yield { at, bytes };
        at += bytes.length;
      }
    }
  }

  /** Reads a sparse file's size and data extents, in each of GNU tar's four formats. */
  async #sparse(
    block: Buffer,
    flag: string,
    pax: Records,
    records: ReadonlyMap<string, string>,
  ): Promise<{ size: number; map: Extent[] } | undefined> {
    if (flag === "S") return await this.#oldSparse(block);
    const real = records.get("GNU.sparse.realsize") ?? records.get("GNU.sparse.size");
    if (real === undefined) return undefined;
    const size = integer(real);
    if (records.get("GNU.sparse.major") === "1")
      return { size, map: extents(await this.#mapInData(), size) };
    const listed =
      records.get("GNU.sparse.map")?.split(",") ??
      pax.filter(([key]) => /^GNU\.sparse\.(offset|numbytes)$/.test(key)).map(([, v]) => v);
    return { size, map: extents(listed.map(integer), size) };
  }

  /** Reads an old GNU sparse map from the header and its extension blocks. */
  async #oldSparse(header: Buffer): Promise<{ size: number; map: Extent[] }> {
    const numbers: number[] = [];
    const read = (block: Buffer, at: number, count: number) => {
      for (let i = 0; i < count && block[at + i * 24] !== 0; i++)
        numbers.push(number(block, at + i * 24, 12), number(block, at + i * 24 + 12, 12));
    };
    read(header, 386, 4);
    for (let more = header[482] !== 0; more;) {
      const block = await this.#input.readFull(BLOCK);
      if (block === undefined) throw new TarError("the archive ends in the middle of an entry");
      read(block, 0, 21);
      more = block[504] !== 0;
    }
    const size = number(header, 483, 12);
    return { size, map: extents(numbers, size) };
  }

  /**
   * Reads a sparse map that precedes the data: a count and one number per line, padded to a block.
   */
  async #mapInData(): Promise<number[]> {
    const numbers: number[] = [];
    let rest = "";
    for (let bytes = 0; bytes <= MAX_EXTENDED; bytes += BLOCK) {
      const lines = (rest + toByteString(await this.#take(BLOCK))).split("\n");
      rest = lines.pop()!;
      for (const line of lines) {
        // Zero padding follows the last number.
        if (numbers.length === 0 || numbers.length <= 2 * numbers[0]!) numbers.push(integer(line));
      }
      if (numbers.length > 0 && numbers.length > 2 * numbers[0]!) return numbers.slice(1);
    }
    throw new TarError("invalid sparse file: its map is too long");
  }
}

/**
 * Returns the ustar prefix field (the directory part of a long name) with a trailing slash, or ""
 * if the header has none.
 */
function prefix(block: Buffer): string {
  const magic = block.toString("latin1", 257, 263);
  // GNU's format stores two timestamps in this field. Go before 1.8 wrote a prefix anyway, which
  // Go's reader still accepts.
  const isTime = (at: number) =>
    block[at] === 0 || block[at]! >= 0x80 || /^[0-7]*$/.test(octal(block, at, 12));
  if (magic !== "ustar\0" && (magic !== "ustar " || (isTime(345) && isTime(357)))) return "";
  const star = block.toString("latin1", 508, 512) === "tar\0";
  const found = text(block, 345, star ? 131 : 155);
  return found === "" ? "" : `${found}/`;
}

/**
 * Yields the entries of an uncompressed tar, then drains the source. @throws TarError if the
 * archive is corrupt or truncated.
 */
export async function* tarEntries(source: TarSource): AsyncGenerator<TarEntry> {
  const input = new Input(source);
  const reader = new Reader(input);
  try {
    for (let entry = await reader.next(); entry !== undefined; entry = await reader.next())
      yield entry;
    await input.drain();
  } finally {
    await input.close();
  }
}

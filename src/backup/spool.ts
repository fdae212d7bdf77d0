// Holds records between reading and writing them, without keeping them all in memory.
import { randomUUID } from "node:crypto";
import { closeSync, openSync, statfsSync, unlinkSync, writevSync } from "node:fs";
import { join } from "node:path";
import { Encoder, encodeBorrowed } from "../platform/cbor.ts";
import { readAt } from "../store/wal/files.ts";

export const MAX_MEMORY_BYTES = 8 * 2 ** 20;
/** What a record in memory takes besides its content. */
const RECORD_OVERHEAD = 256;
/** The spool leaves this much free, because etcd may use the same disk. */
const RESERVED_BYTES = 512 * 2 ** 20;
const LENGTH_BYTES = 4;

const cbor = new Encoder({ useRecords: false, tagUint8Array: false, variableMapSize: true });

/** Creates a file without a name, so that its content goes with the process, however that ends. */
function openUnnamed(dir: string): number {
  const path = join(dir, `.kubun-backup-${randomUUID()}`);
  const file = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  return file;
}

export class Spool<T> implements Disposable {
  readonly #dir: string;
  readonly #whenFull: "use memory" | "throw";
  /** Encoded records by position. The file has a hole in their place. */
  readonly #inMemory = new Map<number, Buffer>();
  #file: number | undefined;
  #end = 0;
  #memoryBytes = 0;
  /** The position up to which the disk is known to have room. */
  #roomUntil = 0;

  /** @param whenFull what to do if the disk of `dir` is full or read-only */
  constructor(dir: string, whenFull: "use memory" | "throw") {
    this.#dir = dir;
    this.#whenFull = whenFull;
  }

  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  /** The position of the next record. */
  get end(): number {
    return this.#end;
  }

  /** Copies the record, so the caller may reuse its buffers. */
  add(record: T): void {
    const bytes = encodeBorrowed(cbor, record);
    const cost = bytes.length + RECORD_OVERHEAD;
    if (this.#memoryBytes + cost <= MAX_MEMORY_BYTES || !this.#tryWrite(bytes)) {
      this.#inMemory.set(this.#end, Buffer.from(bytes));
      this.#memoryBytes += cost;
    }
    this.#end += LENGTH_BYTES + bytes.length;
  }

  /** Reads the records between two positions. */
  *read(from = 0, to: number = this.#end): Generator<T> {
    for (let at = from; at < to;) {
      const bytes =
        this.#inMemory.get(at) ??
        this.#readFile(at + LENGTH_BYTES, this.#readFile(at, LENGTH_BYTES).readUInt32LE());
      at += LENGTH_BYTES + bytes.length;
      yield cbor.decode(bytes) as T;
    }
  }

  [Symbol.dispose](): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  #tryWrite(bytes: Uint8Array): boolean {
    try {
      this.#write(bytes);
      return true;
    } catch (error) {
      if (this.#whenFull === "throw") throw error;
      return false;
    }
  }

  #write(bytes: Uint8Array): void {
    const noRoom = (): Error =>
      new Error(`${this.#dir} has too little free space for a temporary file`);
    if (this.#end + bytes.length > this.#roomUntil) {
      const { bavail, bsize } = statfsSync(this.#dir);
      if (bavail * bsize < RESERVED_BYTES) throw noRoom();
      this.#roomUntil = this.#end + MAX_MEMORY_BYTES;
    }
    this.#file ??= openUnnamed(this.#dir);
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(bytes.length);
    if (writevSync(this.#file, [length, bytes], this.#end) < LENGTH_BYTES + bytes.length)
      throw noRoom();
  }

  #readFile(position: number, length: number): Buffer {
    const bytes = readAt(this.#file!, position, length);
    if (bytes.length < length)
      throw new Error(`the backup's temporary file in ${this.#dir} is truncated`);
    return Buffer.from(bytes.buffer, bytes.byteOffset, length);
  }
}

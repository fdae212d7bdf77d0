// A snapshot file: a bbolt backend followed by its SHA-256.
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync } from "node:fs";
import { BoltReader } from "../bolt/reader.ts";
import { readAt } from "../wal/files.ts";

const HASH_BYTES = 32;
/**
 * A bbolt file's size is a multiple of 512 bytes, so a remainder of HASH_BYTES means that a hash is
 * appended.
 */
const SECTOR = 512;
const CHUNK_BYTES = 1024 * 1024;

export interface SnapshotFile extends Disposable {
  readonly db: BoltReader;
  /** Throws etcd's error if the hash is missing or wrong. */
  checkHash(): void;
}

/** @throws CorruptFile, or a file system error */
export function openSnapshot(path: string): SnapshotFile {
  const fd = openSync(path, "r");
  try {
    const { size } = fstatSync(fd);
    const hashed = size % SECTOR === HASH_BYTES;
    const source = {
      name: path,
      size: hashed ? size - HASH_BYTES : size,
      read: (at: number, length: number) => readAt(fd, at, length),
    };
    return {
      db: new BoltReader(source),
      checkHash() {
        if (!hashed) throw new Error(`${path}: snapshot missing hash but --skip-hash-check=false`);
        const hash = createHash("sha256");
        for (let at = 0; at < source.size; at += CHUNK_BYTES)
          hash.update(readAt(fd, at, Math.min(CHUNK_BYTES, source.size - at)));
        const [found, expected] = [
          hash.digest("hex"),
          Buffer.from(readAt(fd, source.size, HASH_BYTES)).toString("hex"),
        ];
        if (found !== expected)
          throw new Error(`${path}: expected sha256 ${expected}, got ${found}`);
      },
      [Symbol.dispose]: () => closeSync(fd),
    };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

// A snapshot file has a header { "kubunsnp" | version u32 | crc32c u32 of the preceding bytes },
// followed by chunks { length u32 | crc32c u32 | CBOR }. The last chunk holds the number of
// preceding chunks, so that truncation is detected.
import { closeSync, fstatSync, openSync, readdirSync, rmSync, write } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { fdatasync, fsyncDirectory } from "../../platform/durable.ts";
import type { Histogram } from "../../platform/metrics.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { Output } from "../../rpc/model/output.ts";
import { crc32c } from "../wal/crc32c.ts";
import { readAt } from "../wal/files.ts";
import { CorruptFile, checkFormatVersion, viewOf } from "../wal/format.ts";

const magic = new TextEncoder().encode("kubunsnp");
/** Version 1 has no membership. Before version 3, chunks are lists of items. */
const FORMAT_VERSION = 3;
export const FILE_HEADER_SIZE = 16;
export const CHUNK_HEADER_SIZE = 8;
/**
 * A snapshot is synced after this many bytes. On a journaling file system, one large sync at the
 * end would hold up those of the WAL for as long as it takes.
 */
const SYNC_BYTES = 8 * 2 ** 20;
/** Chunks share a write until it has this size, because each wakes a thread of the pool. */
const WRITE_BYTES = 2 ** 20;
const NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;
const NAME_OR_RECEIVED = /^[0-9a-f]{16}-([0-9a-f]{16})\.(?:received\.snap\.tmp|snap)$/;

/** The index and term of the last log entry that a snapshot includes. */
export interface SnapshotId {
  index: number;
  term: number;
}

export const snapshotPath = (dir: string, id: SnapshotId) => join(dir, `${nameOf(id)}.snap`);

/** The path of a received snapshot until it is installed. Leftovers are removed at startup. */
export const receivedPath = (dir: string, id: SnapshotId) =>
  join(dir, `${nameOf(id)}.received.snap.tmp`);

let parts = 0;

/** Returns a unique path for an incoming snapshot, because two leaders may be sending at once. */
export const partialSnapshotPath = (dir: string) => join(dir, `${++parts}.part.snap.tmp`);

/** Undefined for a file name that is not a snapshot's. */
export function snapshotIdOf(name: string): SnapshotId | undefined {
  const match = NAME.exec(name);
  return match
    ? { term: Number.parseInt(match[1]!, 16), index: Number.parseInt(match[2]!, 16) }
    : undefined;
}

/** The newest snapshot of a directory. Also deletes the temporary files of interrupted writes. */
export function newestSnapshot(dir: string): (SnapshotId & { path: string }) | undefined {
  let newest: (SnapshotId & { path: string }) | undefined;
  for (const name of readdirSync(dir)) {
    if (name.endsWith(".snap.tmp")) rmSync(join(dir, name), { force: true });
    const id = snapshotIdOf(name);
    if (id && (!newest || id.index > newest.index)) newest = { ...id, path: join(dir, name) };
  }
  return newest;
}

/** Removes the snapshots that `id` supersedes. Newer ones are waiting to be installed. */
export async function removeOlderSnapshots(dir: string, id: SnapshotId): Promise<void> {
  const currentName = `${nameOf(id)}.snap`;
  for (const name of readdirSync(dir)) {
    const index = NAME_OR_RECEIVED.exec(name)?.[1];
    // Removing a large file is slow, so it is asynchronous.
    if (index !== undefined && name !== currentName && Number.parseInt(index, 16) <= id.index)
      await rm(join(dir, name), { force: true });
  }
}

let cbor: typeof import("../../platform/cbor.ts") | undefined;

export async function chunkCodec() {
  cbor = await import("../../platform/cbor.ts");
  return newChunkCodec(cbor);
}

function newChunkCodec({ Encoder }: NonNullable<typeof cbor>) {
  // Plain maps and byte strings: readable by any CBOR decoder.
  return new Encoder({
    useRecords: false,
    tagUint8Array: false,
    mapsAsObjects: true,
    variableMapSize: true,
  });
}

/** Histograms in seconds. */
export interface WriteTimes {
  readonly snapMarshalling: Histogram;
  readonly snapFsync: Histogram;
}

/**
 * Writes a temporary file, and renames it once it is durable. Chunks are written on the
 * thread pool.
 */
export async function writeSnapshot(
  dir: string,
  id: SnapshotId,
  chunks: Iterable<unknown>,
  times?: WriteTimes,
): Promise<string> {
  const { encode } = bindCodec(await chunkCodec());
  const path = snapshotPath(dir, id);
  const temporary = `${path}.tmp`;
  const fd = openSync(temporary, "w", 0o600);
  try {
    const header = new Uint8Array(FILE_HEADER_SIZE);
    header.set(magic);
    const headerView = new DataView(header.buffer);
    headerView.setUint32(8, FORMAT_VERSION, true);
    headerView.setUint32(12, crc32c(header, 0, 12), true);
    const output = new Output(2 * WRITE_BYTES);
    output.append(header);
    let count = 0;
    let unsyncedBytes = 0;
    let encoding = 0;
    let since = performance.now();
    const put = (value: unknown): void => {
      const body = encode(value);
      encoding += performance.now() - since;
      const head = new Uint8Array(CHUNK_HEADER_SIZE);
      const view = new DataView(head.buffer);
      view.setUint32(0, body.length, true);
      view.setUint32(4, crc32c(body), true);
      output.append(head);
      output.append(body);
      count++;
    };
    const flush = async (): Promise<void> => {
      await writeAll(fd, output.bytes.subarray(0, output.end));
      unsyncedBytes += output.end;
      // This keeps the buffer for the next chunks.
      output.end = 0;
    };
    for (const chunk of chunks) {
      put(chunk);
      await (output.end >= WRITE_BYTES ? flush() : nextTurn());
      if (unsyncedBytes >= SYNC_BYTES) {
        unsyncedBytes = 0;
        await fdatasync(fd);
      }
      since = performance.now();
    }
    put({ end: count });
    await flush();
    times?.snapMarshalling.observe(encoding / 1000);
    // Syncing may write megabytes, so it must not block the event loop.
    since = performance.now();
    await fdatasync(fd);
    times?.snapFsync.observe((performance.now() - since) / 1000);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
  await rename(temporary, path);
  await fsyncDirectory(dir);
  return path;
}

/**
 * Reads a snapshot's chunks, and awaits `visit` for each. Throws CorruptFile, or an Error if a
 * newer version wrote it.
 */
export async function readSnapshot(
  path: string,
  visit: (chunk: unknown) => Promise<void> | undefined,
): Promise<void> {
  for (const chunk of readChunks(path, await chunkCodec())) {
    const pending = visit(chunk);
    if (pending) await pending;
  }
}

/** Like `readSnapshot`, but synchronous. This process must have read or written a snapshot. */
export const rereadSnapshot = (path: string): Iterable<unknown> =>
  readChunks(path, newChunkCodec(cbor!));

function* readChunks(path: string, codec: ReturnType<typeof newChunkCodec>): Generator<unknown> {
  const { decode } = bindCodec(codec);
  const fd = openSync(path, "r");
  try {
    const size = fstatSync(fd).size;
    checkSnapshotHeader(path, readAt(fd, 0, FILE_HEADER_SIZE));
    let count = 0;
    for (let at = FILE_HEADER_SIZE; ; count++) {
      if (at + CHUNK_HEADER_SIZE > size) throw new CorruptFile(path, at, "the file ends early");
      const view = viewOf(readAt(fd, at, CHUNK_HEADER_SIZE));
      const length = view.getUint32(0, true);
      if (at + CHUNK_HEADER_SIZE + length > size)
        throw new CorruptFile(path, at, "a chunk is cut short");
      const body = readAt(fd, at + CHUNK_HEADER_SIZE, length);
      if (crc32c(body) !== view.getUint32(4, true))
        throw new CorruptFile(path, at, "checksum of a chunk");
      const chunk = decode(body) as unknown;
      at += CHUNK_HEADER_SIZE + length;
      if (isEnd(chunk)) {
        if (chunk.end !== count || at !== size)
          throw new CorruptFile(path, at, "the end mark is not where it should be");
        return;
      }
      yield chunk;
    }
  } finally {
    closeSync(fd);
  }
}

/** Reads a whole snapshot, and yields to the event loop between chunks. Throws like `readSnapshot`. */
export const verifySnapshot = (path: string): Promise<void> =>
  readSnapshot(path, () => new Promise((resolve) => setImmediate(resolve)));

/** Throws CorruptFile, or an Error if a newer version wrote it. */
export function checkSnapshotHeader(path: string, header: Uint8Array): void {
  if (header.length < FILE_HEADER_SIZE || !magic.every((b, i) => header[i] === b))
    throw new CorruptFile(path, 0, "not a snapshot (wrong magic)");
  const view = viewOf(header);
  if (crc32c(header, 0, 12) !== view.getUint32(12, true))
    throw new CorruptFile(path, 8, "checksum of the header");
  checkFormatVersion(path, view.getUint32(8, true), FORMAT_VERSION);
}

const isEnd = (chunk: unknown): chunk is { end: number } =>
  typeof chunk === "object" && chunk !== null && "end" in chunk;

function bindCodec(e: { encode(value: unknown): Uint8Array; decode(bytes: Uint8Array): unknown }) {
  return {
    encode: (value: unknown) => e.encode(value),
    decode: (bytes: Uint8Array) => e.decode(bytes),
  };
}

/** Appends on the thread pool. */
export async function writeAll(fd: number, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;)
    at += await new Promise<number>((resolve, reject) =>
      write(fd, bytes, at, bytes.length - at, null, (error, count) =>
        error ? reject(error) : resolve(count),
      ),
    );
}

const nameOf = ({ term, index }: SnapshotId) => `${hex(term)}-${hex(index)}`;

const hex = (n: number) => n.toString(16).padStart(16, "0");

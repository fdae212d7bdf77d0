// The write-ahead log: a directory of segments, one writer.
import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { fsyncDirectory, fsyncSync } from "../../platform/durable.ts";
import { syncDirectory } from "../../platform/files.ts";
import { runSync } from "../../platform/time/steps.ts";
import { describeLostEnd, EndMarkWriter, readEndMark } from "./end-mark.ts";
import { isNoSpace, overwriteInPlace, preallocate } from "./files.ts";
import {
  type Entry,
  encodeFrame,
  encodeSegmentHeader,
  FORMAT_VERSION,
  frameBytes,
  type HardState,
  type Identity,
  IncompleteLog,
  SEGMENT_HEADER_SIZE,
} from "./format.ts";
import { type LogSummary, type LogVisitor, readLog } from "./read.ts";
import { listSegments, type Segment, saveTail, segmentAt, syncAndDropCache } from "./segments.ts";
import { SpareSegment } from "./spare.ts";
import { DataSync, type Syncs, syncHere, syncOnPool } from "./sync.ts";

export interface WalOptions {
  /** The size at which segments are rotated. Default 16 MiB. */
  segmentBytes?: number;
  /** Returns a new log's identity, and its base record unless it starts from a snapshot. */
  create(): Identity & { base?: Entry; hardState?: HardState };
  /** The newest snapshot's index. Only later entries are visited. */
  snapshotIndex: number;
  visit: LogVisitor;
  /** The file that records how far the log has reached. Without one, a lost end goes unnoticed. */
  endMark?: string;
  /** Replaces fdatasync, so that tests can inject failures. */
  sync?: (fd: number) => Promise<void>;
  /** Skips fsync. This is faster, but a machine crash loses acknowledged writes. */
  unsafeNoFsync?: boolean;
  /** Called with the duration of each fdatasync. */
  onSync?: (milliseconds: number) => void;
}

/** A write failed. Unless `isFatal` is set, none of it survives a restart. */
export class WalError extends Error {
  override name = "WalError";
  /** The disk failed, and its contents are unknown until the log is reopened. */
  readonly isFatal: boolean;
  constructor(message: string, isFatal: boolean, cause: unknown) {
    super(message, { cause });
    this.isFatal = isFatal;
  }
  /** The disk is full, which may be temporary. */
  get noSpace(): boolean {
    return !this.isFatal && isNoSpace(this.cause);
  }
}

const FIRST_RESERVE = 256 * 1024;
const MAX_RESERVE = 8 * 1024 * 1024;
/** Smaller segments are not preallocated. */
const MIN_SPARE_BYTES = 1024 * 1024;
/**
 * Filling the spare segment writes every byte twice, to make each sync faster. That does not pay
 * while the average frame is larger than this.
 */
const MAX_FILLING_FRAME_BYTES = 128 * 1024;

export class Wal {
  readonly identity: Identity;
  /** The format version of the oldest segment. */
  readonly version: number = FORMAT_VERSION;
  /** Where a torn write was truncated at startup, and the file that keeps it. */
  readonly truncated: { file: string; offset: number; copy: string | undefined } | undefined;
  #hardState: HardState;
  /** The bytes written since the log was opened, for metrics. */
  bytesWritten = 0;
  readonly #dir: string;
  readonly #segmentBytes: number;
  readonly #segments: Segment[];
  readonly #spare: SpareSegment;
  readonly #sync: (fd: number) => Promise<void>;
  readonly #onSync: (milliseconds: number) => void;
  readonly #usesFsync: boolean;
  #endMark: EndMarkWriter | undefined;
  #fd: number;
  /** The next frame's offset, and the end of the preallocated space. */
  #end: number;
  #reserved: number;
  #nextFrame: number;
  /** The moving average of the frames' sizes. */
  #averageFrameBytes = 0;
  #lastIndex: number;
  #removals: Promise<void> = Promise.resolve();
  #fatalError: WalError | undefined;

  /** @param log undefined if the directory has no segment */
  private constructor(dir: string, options: WalOptions, log: LogSummary | undefined) {
    this.#dir = dir;
    const disk = new DataSync();
    this.#onSync = options.onSync ?? (() => {});
    this.#usesFsync = !options.unsafeNoFsync;
    this.#sync = options.sync ?? ((fd) => disk.sync(fd));
    this.#segmentBytes = options.segmentBytes ?? 16 * 1024 * 1024;
    this.#spare = new SpareSegment(dir, this.#segmentBytes);
    this.#hardState = { term: 0, vote: 0n, commit: 0 };
    this.#segments = [];
    this.#lastIndex = options.snapshotIndex;
    if (!log) {
      const { clusterId, memberId, base, hardState } = options.create();
      this.identity = { clusterId, memberId };
      this.#fd = -1;
      this.#end = this.#reserved = 0;
      this.#nextFrame = 1;
      if (hardState) this.#hardState = hardState;
      syncHere(this.#openSegment(1, base ? [base] : []));
      if (base) this.#lastIndex = base.index;
      return;
    }
    const { lastIndex, end, torn, version } = log;
    this.identity = log.identity;
    this.version = log.oldestVersion;
    this.#hardState = log.hardState;
    this.#segments = log.segments;
    this.#lastIndex = Math.max(lastIndex, options.snapshotIndex);
    this.#nextFrame = log.nextFrame;
    const current = this.#segments.at(-1)!;
    const mark = options.endMark ? readEndMark(options.endMark) : undefined;
    const reached = { ...this.identity, frame: log.nextFrame - 1, index: lastIndex };
    const loss = describeLostEnd(mark, reached);
    if (loss) throw new IncompleteLog(`${current.path}: ${loss}`);
    if (torn)
      this.truncated = { file: current.path, offset: end, copy: saveTail(current.path, end) };
    this.#fd = openSync(current.path, "r+");
    this.#end = this.#reserved = end;
    // Anything after the end was never acknowledged, and must not be read as a frame later.
    ftruncateSync(this.#fd, end);
    if (this.#usesFsync) fsyncSync(this.#fd);
    // The snapshot is ahead of the log after a crash between installing it and resetting the log.
    if (lastIndex < options.snapshotIndex)
      this.resetToSnapshot(options.snapshotIndex, this.#hardState);
    else if (version < FORMAT_VERSION) syncHere(this.#rotate());
  }

  /**
   * Opens the log in a directory, or creates one.
   * @throws CorruptFile with the file and offset, for any damage other than a torn final write
   * @throws IncompleteLog if entries are missing
   */
  static open(dir: string, options: WalOptions): Wal {
    return runSync(Wal.openInSteps(dir, options));
  }

  /** Like `open`, and yields after each frame that it reads. */
  static *openInSteps(dir: string, options: WalOptions): Generator<void, Wal> {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    overwriteInPlace(dir);
    for (const name of readdirSync(dir)) if (name.endsWith(".tmp")) rmSync(join(dir, name));
    const newest = listSegments(dir).at(-1);
    if (newest) syncAndDropCache(newest.path);
    const log = newest && (yield* readLog(dir, options.snapshotIndex, options.visit));
    const wal = new Wal(dir, options, log);
    if (options.endMark) wal.#endMark = new EndMarkWriter(options.endMark, wal.identity);
    wal.#markEnd();
    return wal;
  }

  /** Whether there is a log in a directory. */
  static exists(dir: string): boolean {
    return existsSync(dir) && listSegments(dir).length > 0;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /**
   * Resets the log to empty after a snapshot. Must not be called during an append. Throws WalError.
   */
  resetToSnapshot(index: number, hardState: HardState): void {
    if (this.#fatalError) throw this.#fatalError;
    this.#lastIndex = index;
    this.#hardState = hardState;
    syncHere(this.#rotate());
    this.#remove(this.#segments.length - 1);
  }

  /**
   * Appends entries as one frame; resolves once they are durable. One call at a time. Rejects with
   * WalError, and then none of the entries is stored.
   */
  async append(entries: readonly Entry[], hardState?: HardState): Promise<void> {
    if (this.#fatalError) throw this.#fatalError;
    if (entries.length > 0 && entries[0]!.index > this.#lastIndex + 1) {
      throw new RangeError(`entry ${entries[0]!.index} can't follow entry ${this.#lastIndex}`);
    }
    let body = hardState ? 64 : 0;
    for (const e of entries) body += e.data.length + 32;
    const size = frameBytes(body);
    const isSegmentFull =
      this.#end + size > this.#segmentBytes && this.#end > 2 * SEGMENT_HEADER_SIZE + 64;
    if (isSegmentFull || (!this.#reserveSpace(size) && this.#spare.exists)) {
      await this.#spare.stopFilling();
      await syncOnPool(this.#rotate());
    }
    if (!this.#reserveSpace(size)) throw noSpace(this.#segments.at(-1)!.path);
    const bytes = encodeFrame(this.#nextFrame, entries, hardState);
    this.#write(bytes, this.#end);
    if (this.#usesFsync) await this.#syncData();
    this.#end += bytes.length;
    this.bytesWritten += bytes.length;
    this.#nextFrame++;
    if (hardState) this.#hardState = hardState;
    const last = entries.at(-1);
    if (last) this.#lastIndex = last.index;
    if (this.#usesFsync) this.#markEnd();
    if (!this.#usesFsync || this.#segmentBytes < MIN_SPARE_BYTES) return;
    this.#spare.allocate();
    this.#averageFrameBytes += (bytes.length - this.#averageFrameBytes) / 32;
    if (this.#end > this.#segmentBytes / 4 && this.#averageFrameBytes <= MAX_FILLING_FRAME_BYTES)
      this.#spare.fill();
  }

  /**
   * The share of the reserve, from 0 to 1, that a write of this size would leave. It is 1 unless
   * the disk is full and the log has continued in its spare segment.
   */
  reserveLeftAfter(bytes: number): number {
    if (this.#fd >= 0 && this.#spare.isUsedUp) this.#spare.allocate();
    if (!this.#spare.isUsedUp) return 1;
    return Math.max(0, this.#reserved - this.#end - bytes) / this.#segmentBytes;
  }

  /** Removes the segments that hold nothing but entries up to this index, on the thread pool. */
  removeSegmentsUpTo(index: number): Promise<void> {
    const removal = this.#removals.then(async () => {
      while (
        this.#fd >= 0 &&
        (this.#segments[1]?.firstIndex ?? Number.POSITIVE_INFINITY) <= index + 1
      ) {
        // It stays listed until it is gone, so that a reset removes no later one before it.
        const oldest = this.#segments[0]!;
        await rm(oldest.path, { force: true });
        if (this.#usesFsync) await fsyncDirectory(this.#dir);
        if (this.#segments[0] === oldest) this.#segments.shift();
      }
    });
    // The caller gets the error.
    this.#removals = removal.catch(() => {});
    return removal;
  }

  /** Removes the oldest segments. */
  #remove(count: number): void {
    for (const { path } of this.#segments.splice(0, count)) rmSync(path, { force: true });
    if (count > 0 && this.#usesFsync) syncDirectory(this.#dir);
  }

  /** Must not be called during an append. */
  close(): void {
    if (this.#fd < 0) return;
    this.#markEnd();
    this.#endMark?.close(this.#usesFsync && !this.#fatalError);
    this.#spare.discard();
    if (!this.#fatalError) ftruncateSync(this.#fd, this.#end);
    closeSync(this.#fd);
    this.#fd = -1;
  }

  /** After `close`, resolves when the background writes have ended and the disk is free. */
  async idle(): Promise<void> {
    await Promise.all([this.#spare.idle(), this.#removals]);
  }

  #markEnd(): void {
    this.#endMark?.write(this.#nextFrame - 1, this.#lastIndex);
  }

  async #syncData(): Promise<void> {
    const started = performance.now();
    try {
      await this.#sync(this.#fd);
      this.#onSync(performance.now() - started);
      // The kernel accepts writes to a deleted file. One that was only moved still keeps them.
      if (!existsSync(this.#segments.at(-1)!.path) && fstatSync(this.#fd).nlink === 0)
        throw new Error("the file was deleted");
    } catch (error) {
      this.#fatalError = new WalError(
        `fdatasync of ${this.#segments.at(-1)!.path}: ${(error as Error).message}`,
        true,
        error,
      );
      throw this.#fatalError;
    }
  }

  #write(bytes: Uint8Array, offset: number): void {
    const path = this.#segments.at(-1)!.path;
    try {
      for (let at = 0; at < bytes.length;)
        at += writeSync(this.#fd, bytes, at, bytes.length - at, offset + at);
    } catch (error) {
      const failure = this.#recordFailure(`write to ${path}`, error);
      if (!failure.isFatal) this.#truncate(offset);
      throw failure;
    }
  }

  /** Truncates a failed write. If that fails too, the log is broken. */
  #truncate(offset: number): void {
    try {
      ftruncateSync(this.#fd, offset);
      this.#reserved = offset;
    } catch (error) {
      this.#fatalError = new WalError(
        `truncate of ${this.#segments.at(-1)!.path}: ${(error as Error).message}`,
        true,
        error,
      );
    }
  }

  /** Returns false if the disk is full. */
  #reserveSpace(bytes: number): boolean {
    if (this.#end + bytes <= this.#reserved) return true;
    let reserveBytes = Math.min(Math.max(this.#end, FIRST_RESERVE), MAX_RESERVE);
    reserveBytes = Math.max(bytes, Math.min(reserveBytes, this.#segmentBytes - this.#end));
    // Reserve less if the disk is nearly full.
    while (!preallocate(this.#fd, this.#end, reserveBytes)) {
      if (reserveBytes === bytes) return false;
      reserveBytes = Math.max(bytes, reserveBytes >> 1);
    }
    this.#reserved = this.#end + reserveBytes;
    return true;
  }

  *#rotate(): Syncs {
    const previous = { fd: this.#fd, end: this.#end };
    yield* this.#openSegment(this.#segments.at(-1)!.number + 1);
    // Release the unused space. If a crash prevents that, the segment ends in zeros.
    try {
      ftruncateSync(previous.fd, previous.end);
    } finally {
      closeSync(previous.fd);
    }
  }

  /** Writes a temporary file and renames it, so that a segment always has its header. */
  *#openSegment(number: number, entries: readonly Entry[] = []): Syncs {
    const firstIndex = this.#lastIndex + 1;
    const segment = segmentAt(this.#dir, number, firstIndex);
    const { path } = segment;
    const header = encodeSegmentHeader({
      segment: number,
      firstFrame: this.#nextFrame,
      firstIndex,
      ...this.identity,
    });
    const state = encodeFrame(this.#nextFrame, entries, this.#hardState);
    const spare = this.#spare.take();
    const temporary = spare ?? `${path}.tmp`;
    let reserved = this.#segmentBytes;
    let fd = -1;
    let isRenamed = false;
    try {
      fd = openSync(temporary, spare ? "r+" : "w+", 0o600);
      if (!spare) reserved = this.#reserveFirst(fd, path);
      writeSync(fd, header, 0, header.length, 0);
      writeSync(fd, state, 0, state.length, header.length);
      if (this.#usesFsync) yield fd;
      renameSync(temporary, path);
      isRenamed = true;
      if (this.#usesFsync) yield this.#dir;
    } catch (error) {
      if (fd >= 0) closeSync(fd);
      rmSync(temporary, { force: true });
      if (error instanceof WalError) throw error;
      // A restart may find the renamed segment, so the previous one must not take another frame.
      throw this.#recordFailure(`new segment ${path}`, error, isRenamed || !isNoSpace(error));
    }
    this.#fd = fd;
    this.#segments.push(segment);
    this.#end = header.length + state.length;
    this.#reserved = reserved;
    this.#nextFrame++;
  }

  /** By default, any error other than a full disk marks the log as broken. */
  #recordFailure(what: string, error: unknown, isFatal = !isNoSpace(error)): WalError {
    const failure = new WalError(`${what}: ${(error as Error).message}`, isFatal, error);
    if (isFatal) this.#fatalError = failure;
    return failure;
  }

  #reserveFirst(fd: number, path: string): number {
    for (const bytes of [Math.min(FIRST_RESERVE, this.#segmentBytes), 4096])
      if (preallocate(fd, 0, bytes)) return bytes;
    throw noSpace(path);
  }
}

const noSpace = (path: string) =>
  new WalError(
    `write to ${path}: no space left on device`,
    false,
    Object.assign(new Error("no space left on device"), { code: "ENOSPC" }),
  );

// Copies one volume in two passes. The first streams its files while pods write to them. The second
// runs while they are paused, and holds back only what has changed.
import { type BigIntStats, closeSync, constants, openSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { libc, ptr } from "../platform/ffi.ts";
import { pathOfFd } from "../platform/files.ts";
import { realPath } from "../platform/real-path.ts";
import { type ChunkDigests, readChanges, readDense, readWithDigests } from "./blocks.ts";
import { CHUNK_SIZE, type OpenFile, TreeReader } from "./read-tree.ts";
import { Spool } from "./spool.ts";
import type { FileChunk, FileEntry, FilePart } from "./state.ts";
import type { VolumeSource } from "./volume-sources.ts";
import { reflink } from "./write-tree.ts";

/**
 * ext4, XFS, btrfs and F2FS, by statfs(2). They update a file's times when a mapped page is first
 * written after its writeback. Others, such as tmpfs, do not.
 */
const timesMappedWrites = new Set([0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010]);
const OVERLAYFS = 0x794c_7630;
const FS_IOC_FIEMAP = 0xc020_660bn;
/** A struct fiemap with FIEMAP_FLAG_SYNC, for the first byte and without room for extents. */
const syncRequest = new BigUint64Array([0n, 1n, 1n, 0n]);
/** Milliseconds. A file that changed this recently may change again and keep its timestamp. */
const TIMESTAMP_GRANULARITY = 2000;
/** WAIT_BEFORE, WRITE and WAIT_AFTER of sync_file_range(2). */
const WRITE_BACK_ALL = 7;
/** A smaller file is compared faster than it is cloned. */
const MIN_REFLINK_SIZE = 2 ** 20;
const MIN_COMPARED_SIZE = 2 ** 17;
/** O_TMPFILE: the file has no name, and its directory does not change. */
const UNNAMED = 0o20_000_000 | constants.O_DIRECTORY | constants.O_RDWR;
/** Each takes a file descriptor. */
const MAX_REFLINKS = 512;

/** What the first pass has copied of a file. */
interface Copied {
  path: Uint8Array;
  id: number;
  /** Set if any later write changes the file's `stampOf`. */
  stamp: string | undefined;
  xattrs: FileEntry["xattrs"];
  /** Positions in the spool of digests. Undefined if the file was cloned, or is copied anew. */
  digests: [from: number, to: number] | undefined;
}

/** A changed file that was cloned during the pause, and is compared after it. */
interface Cloned {
  type: "cloned";
  fd: number;
  size: number;
  digests: Copied["digests"];
}

export interface CopyContext {
  /** For temporary files. */
  scratchDir: string;
  /** Clones a file into the one that the last part began, and returns whether that has worked. */
  reflink?: ((fd: number) => boolean) | undefined;
  nextId(): number;
}

/** The instant that the second pass copies. */
export interface Instant {
  /** Milliseconds since the epoch. */
  time: number;
  /** Throws if the pause has lasted too long. */
  checkDeadline(): void;
}

/** Something wrote to the volume during the second pass. */
export class VolumeChanged extends Error {}

const stampOf = ({ dev, ino, ctimeNs, size }: BigIntStats): string =>
  `${dev} ${ino} ${ctimeNs} ${size}`;

/** Compares paths in the order of `TreeReader`, where a directory's contents follow it at once. */
function comparePaths(a: Uint8Array, b: Uint8Array): number {
  const rank = (byte: number | undefined): number => (byte === 0x2f ? 0 : (byte ?? -1));
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return rank(a[at]) - rank(b[at]);
}

function cloneIn(dir: string, source: number): number | undefined {
  try {
    const clone = openSync(dir, UNNAMED, 0o600);
    if (reflink(source, clone)) return clone;
    closeSync(clone);
  } catch (error) {
    // A full or read-only disk may still be backed up.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
  }
  return undefined;
}

/** The data of each part that it yields is valid only until the next is asked for. */
export class VolumeCopy implements Disposable {
  readonly #hostPath: Buffer;
  readonly #path: Buffer;
  readonly #selection: VolumeSource["selection"];
  readonly #context: CopyContext;
  readonly #copied: Spool<Copied>;
  readonly #digests: Spool<ChunkDigests>;
  #changes: Spool<FilePart | Cloned> | undefined;
  readonly #clones: number[] = [];
  readonly #buffer = Buffer.allocUnsafe(CHUNK_SIZE);
  /** By device, a directory that has taken a clone. A failure may concern only one file. */
  readonly #cloneDirs = new Map<bigint, string>();
  /** By device, its type of file system. */
  readonly #types = new Map<bigint, number>();

  constructor(
    { hostPath, path, selection }: Pick<VolumeSource, "hostPath" | "path" | "selection">,
    context: CopyContext,
  ) {
    this.#selection = selection;
    this.#hostPath = Buffer.from(hostPath);
    this.#path = Buffer.from(path);
    this.#context = context;
    this.#copied = new Spool(context.scratchDir, "use memory");
    this.#digests = new Spool(context.scratchDir, "use memory");
  }

  /** The first pass. */
  *precopy(): Generator<FilePart> {
    const reader = new TreeReader({
      includes: this.#selection?.includes,
      readFile: (file) => this.#precopyFile(file),
    });
    for (const part of reader.read(this.#hostPath, this.#path))
      if (part.type !== "entry") yield part;
  }

  /**
   * The second pass. It may be repeated.
   * @throws VolumeChanged
   */
  capture({ time, checkDeadline }: Instant): void {
    this.#discardChanges();
    const changes = new Spool<FilePart | Cloned>(this.#context.scratchDir, "throw");
    this.#changes = changes;
    const earlier = this.#copied.read();
    let next: Copied | undefined = earlier.next().value;
    const copiedAt = (path: Uint8Array): Copied | undefined => {
      while (next && comparePaths(next.path, path) < 0) next = earlier.next().value;
      return next && comparePaths(next.path, path) === 0 ? next : undefined;
    };
    const reader = new TreeReader<Cloned>({
      includes: this.#selection?.includes,
      readFile: (file) => this.#captureFile(file, copiedAt(file.entry.path), checkDeadline),
      known(path, stats) {
        checkDeadline();
        const copied = copiedAt(path);
        const isUnchanged = copied?.stamp === stampOf(stats);
        return isUnchanged ? { precopy: copied.id, xattrs: copied.xattrs } : undefined;
      },
      afterReading: (path, { ctimeMs }) => {
        checkDeadline();
        if (this.#selection?.isData(path.toString("latin1")) === false) return;
        // A later time than now is from before the clock was set back.
        if (ctimeMs > time && ctimeMs <= Date.now()) throw new VolumeChanged(path.toString());
      },
    });
    for (const part of reader.read(this.#hostPath, this.#path)) changes.add(part);
  }

  /** Yields the volume's entries as `capture` has seen them, with the data that has changed. */
  *changes(): Generator<FilePart> {
    for (const part of this.#changes!.read()) {
      if (part.type !== "cloned") yield part;
      else if (part.digests || !this.#context.reflink?.(part.fd)) yield* this.#changesOf(part);
    }
  }

  [Symbol.dispose](): void {
    this.#discardChanges();
    this.#copied[Symbol.dispose]();
    this.#digests[Symbol.dispose]();
  }

  #discardChanges(): void {
    this.#changes?.[Symbol.dispose]();
    for (const fd of this.#clones.splice(0)) closeSync(fd);
  }

  *#precopyFile({ fd, stats, entry }: OpenFile): Generator<FilePart> {
    const id = this.#context.nextId();
    const stamp = this.#watchForWrites(fd, stats) ? stampOf(stats) : undefined;
    yield { type: "precopy", id, size: entry.size, volume: this.#path.toString() };
    let digests: Copied["digests"];
    const isCloned = this.#context.reflink?.(fd) ?? false;
    // A small file at rest rarely changes, and is then copied anew as fast as it is compared.
    if (!isCloned && stamp && entry.size < MIN_COMPARED_SIZE)
      yield* readDense(fd, stats, this.#buffer);
    else if (!isCloned) {
      const from = this.#digests.end;
      yield* readWithDigests(fd, entry.size, this.#buffer, (chunk) => this.#digests.add(chunk));
      digests = [from, this.#digests.end];
    }
    this.#copied.add({ path: entry.path, id, stamp, xattrs: entry.xattrs, digests });
  }

  /** Returns whether every write from now on will change the file's timestamps. */
  #watchForWrites(fd: number, { dev, ctimeMs }: BigIntStats): boolean {
    if (Date.now() - Number(ctimeMs) < TIMESTAMP_GRANULARITY) return false;
    const type = this.#types.getOrInsertComputed(
      dev,
      () => statfsSync(pathOfFd(fd, this.#hostPath)).type >>> 0,
    );
    // A write to a mapped page that is already dirty leaves no trace. Writeback protects it again.
    if (timesMappedWrites.has(type))
      return libc().sync_file_range(fd, 0n, 0n, WRITE_BACK_ALL) === 0;
    // An overlay passes only this request on to the real file, and tmpfs below it refuses.
    return type === OVERLAYFS && libc().ioctl(fd, FS_IOC_FIEMAP, ptr(syncRequest)) === 0;
  }

  *#captureFile(
    { fd, stats, entry }: OpenFile,
    copied: Copied | undefined,
    checkDeadline: () => void,
  ): Generator<FileEntry | FileChunk | Cloned> {
    const { size } = entry;
    const digests = copied?.digests;
    const isUnchanged = copied?.stamp === stampOf(stats);
    yield isUnchanged || digests ? { ...entry, precopy: copied!.id } : entry;
    if (isUnchanged) return;
    const clone = size >= MIN_REFLINK_SIZE ? this.#clone(fd, stats.dev) : undefined;
    if (clone !== undefined) yield { type: "cloned", fd: clone, size, digests };
    else yield* this.#changesOf({ fd, size, digests }, checkDeadline);
  }

  #changesOf(
    { fd, size, digests = [0, 0] }: Omit<Cloned, "type">,
    onChunk?: () => void,
  ): Generator<FileChunk> {
    return readChanges(fd, size, this.#buffer, this.#digests.read(...digests), onChunk);
  }

  /** Returns a copy-on-write clone of a file, if its file system can make one. */
  #clone(source: number, device: bigint): number | undefined {
    if (this.#clones.length >= MAX_REFLINKS) return undefined;
    const volume = realPath(this.#hostPath.toString());
    // A clone must be on its original's file system. In the volume itself, it counts for the quota.
    const dirs = [this.#context.scratchDir, dirname(volume), volume];
    for (const dir of new Set([this.#cloneDirs.get(device) ?? dirs[0]!, ...dirs])) {
      const clone = cloneIn(dir, source);
      if (clone === undefined) continue;
      this.#cloneDirs.set(device, dir);
      this.#clones.push(clone);
      return clone;
    }
    return undefined;
  }
}

// Reads a directory tree as backup parts (state.ts). Running pods can modify a volume during the
// walk, so directories are read through open file descriptors, and symlinks inside a volume are
// never followed.
import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readlinkSync,
  statSync,
} from "node:fs";
import { Errno, errno, getXattr, libc, listXattrs } from "../platform/ffi.ts";
import { pathOfFd } from "../platform/files.ts";
import { isDeno } from "../platform/runtime/name.ts";
import { readAt } from "../store/wal/files.ts";
import {
  type EntryContent,
  type FileChunk,
  type FileEntry,
  type FilePart,
  isInVolume,
} from "./state.ts";

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK, O_NOCTTY } = constants;
const SEEK_DATA = 3;
const SEEK_HOLE = 4;
const DOT = Buffer.from(".");
export const CHUNK_SIZE = 2 ** 20;

const SLASH = Buffer.from("/");

const joinPath = (dir: Uint8Array, name: Uint8Array): Buffer => Buffer.concat([dir, SLASH, name]);

/** Whether the error means that the file was deleted or replaced after its directory was listed. */
const isGone = ({ code = "", syscall }: NodeJS.ErrnoException): boolean =>
  (["ENOENT", "ELOOP", "ENXIO"].includes(code) && syscall !== "read") ||
  (code === "EINVAL" && syscall === "readlink");

/**
 * Finds the next data extent of a sparse file. If the file system cannot report holes, the extent
 * is the rest of the file.
 */
function nextExtent(fd: number, from: number, size: number): [start: number, end: number] {
  const start = Number(libc().lseek(fd, BigInt(from), SEEK_DATA));
  if (start < 0) return [errno() === Errno.ENXIO ? size : from, size];
  const end = Number(libc().lseek(fd, BigInt(start), SEEK_HOLE));
  return [start, end > start ? Math.min(end, size) : size];
}

/** The ranges of a file that are not holes. */
export function* extentsOf(fd: number, size: number): Generator<[start: number, end: number]> {
  for (let at = 0; at < size;) {
    const extent = nextExtent(fd, at, size);
    yield extent;
    at = extent[1];
  }
}

export function* readData(fd: number, size: number): Generator<FileChunk> {
  for (const [start, end] of extentsOf(fd, size))
    for (let offset = start; offset < end; offset += CHUNK_SIZE)
      yield { type: "data", offset, bytes: readAt(fd, offset, Math.min(CHUNK_SIZE, end - offset)) };
}

/**
 * Reads the extended attributes, except the SELinux label, which depends on the machine's policy.
 */
function xattrsOf(path: Uint8Array, fd: number | undefined): FileEntry["xattrs"] {
  // Most files have none, and this way to find out needs no lookup of the path.
  if (fd !== undefined && libc().flistxattr(fd, null, 0n) === 0) return [];
  const names = listXattrs(path, "latin1").filter((name) => name !== "security.selinux");
  return names
    .map((name) => Buffer.from(name, "latin1"))
    .map((name) => [name, getXattr(path, name) ?? new Uint8Array(0)]);
}

/**
 * Describes a symlink, FIFO or device. Returns undefined for a socket, which is useless without its
 * server.
 */
function specialContent(hostPath: Buffer, stats: BigIntStats): EntryContent | undefined {
  if (stats.isSymbolicLink()) return { kind: "symlink", target: readlinkSync(hostPath, "buffer") };
  if (stats.isFIFO()) return { kind: "fifo" };
  if (!stats.isCharacterDevice() && !stats.isBlockDevice()) return undefined;
  const { rdev } = stats;
  const [major, minor] = [(rdev >> 8n) & 0xfffn, (rdev & 0xffn) | ((rdev >> 12n) & 0xffffff00n)];
  return {
    kind: stats.isBlockDevice() ? "block" : "char",
    major: Number(major),
    minor: Number(minor),
  };
}

const statusOf = (path: Buffer, { mode, uid, gid, mtimeNs }: BigIntStats) =>
  ({
    type: "entry",
    path,
    mode: Number(mode & 0o7777n),
    uid: Number(uid),
    gid: Number(gid),
    modified: mtimeNs,
  }) as const;

/** A regular file, which is open until its parts have been read. */
export interface OpenFile {
  fd: number;
  stats: BigIntStats;
  entry: FileEntry & { kind: "file" };
}

/**
 * Reads a file as its entry and its data.
 * @param reflink clones the file into the last entry's, and returns whether it has. The writer must
 *   then consume each part before the next is read
 */
export const copyContent = (reflink?: (fd: number) => boolean) =>
  function* ({ fd, entry }: OpenFile): Generator<FileEntry | FileChunk> {
    yield entry;
    if (!reflink?.(fd)) yield* readData(fd, entry.size);
  };

export interface TreeOptions<Extra> {
  /** Filters paths. An excluded directory is not entered. */
  includes?: ((path: string) => boolean) | undefined;
  /** Gives the parts of a regular file. */
  readFile?(file: OpenFile): Iterable<FilePart | Extra>;
  /** Gives the entry of a regular file that need not be opened, from its other fields. */
  known?(
    path: Buffer,
    stats: BigIntStats,
  ): Pick<FileEntry & { kind: "file" }, "xattrs" | "precopy"> | undefined;
  /** Gets the status that a file or directory has once it was read. */
  afterReading?(path: Buffer, stats: BigIntStats): void;
}

/** Deno replaces the bytes of a name that are not UTF-8, so that the file seems to be gone. */
const isLostName = (path: Buffer): boolean =>
  isDeno && path.includes("\ufffd") && !lstatSync(path, { throwIfNoEntry: false });

/** A directory that is being read. */
interface OpenDirectory {
  fd: number;
  handle: Buffer;
  path: Buffer;
  /** The names that are left, the next one last. */
  names: Buffer[];
}

export class TreeReader<Extra = never> {
  /** The first path of each file that has several hard links. */
  readonly #firstPathByInode = new Map<string, Uint8Array>();
  readonly #includes: TreeOptions<Extra>["includes"];
  readonly #readFile: (file: OpenFile) => Iterable<FilePart | Extra>;
  readonly #known: TreeOptions<Extra>["known"];
  readonly #afterReading: TreeOptions<Extra>["afterReading"];

  constructor({ includes, readFile, known, afterReading }: TreeOptions<Extra> = {}) {
    this.#includes = includes;
    this.#readFile = readFile ?? copyContent();
    this.#known = known;
    this.#afterReading = afterReading;
  }

  /**
   * @param hostPath the file's path on this machine
   * @param path the name of its entry
   */
  *read(hostPath: Buffer, path: Buffer): Generator<FilePart | Extra> {
    // No recursion, because a pod can nest directories deeper than the call stack.
    const directories: OpenDirectory[] = [];
    try {
      yield* this.#readEntry(hostPath, path, directories);
      while (directories.length > 0) {
        const parent = directories.at(-1)!;
        const name = parent.names.pop();
        if (name) {
          const from = joinPath(parent.handle, name);
          yield* this.#readEntry(from, joinPath(parent.path, name), directories);
          continue;
        }
        this.#afterReading?.(parent.path, fstatSync(parent.fd, { bigint: true }));
        closeSync(directories.pop()!.fd);
      }
    } finally {
      for (const { fd } of directories) closeSync(fd);
    }
  }

  /** @param directories receives the entry if it is one */
  *#readEntry(
    hostPath: Buffer,
    path: Buffer,
    directories: OpenDirectory[],
  ): Generator<FilePart | Extra> {
    const text = path.toString("latin1");
    if (this.#includes?.(text) === false) return;
    if (isLostName(hostPath))
      throw new Error(`Deno cannot read ${path}, whose name is not UTF-8: use Bun for this`);
    let fd: number | undefined;
    try {
      // Follow symlinks outside volumes. The administrator created them, for
      // example to use a larger disk.
      const followSymlinks = !isInVolume(text);
      let stats = (followSymlinks ? statSync : lstatSync)(hostPath, { bigint: true });
      const known = stats.isFile() && stats.nlink === 1n ? this.#known?.(path, stats) : undefined;
      if (known)
        return yield { ...statusOf(path, stats), kind: "file", size: Number(stats.size), ...known };
      if (stats.isFile() || stats.isDirectory()) {
        fd = openSync(
          hostPath,
          O_RDONLY | O_NONBLOCK | O_NOCTTY | (followSymlinks ? 0 : O_NOFOLLOW),
        );
        stats = fstatSync(fd, { bigint: true });
      }
      const content = this.#contentOf(hostPath, stats);
      if (!content) return;
      const entry: FileEntry = {
        ...statusOf(path, stats),
        ...content,
        // The final dot follows a symlink to a volume's directory.
        xattrs: xattrsOf(
          followSymlinks && stats.isDirectory() ? joinPath(hostPath, DOT) : hostPath,
          fd,
        ),
      };
      if (content.kind === "file" && stats.nlink > 1n)
        this.#firstPathByInode.set(`${stats.dev}:${stats.ino}`, path);
      if (entry.kind === "file") yield* this.#readFile({ fd: fd!, stats, entry });
      else yield entry;
      if (entry.kind === "directory") {
        const handle = Buffer.from(pathOfFd(fd!, hostPath));
        const names = readdirSync(handle, "buffer").sort(Buffer.compare).reverse();
        directories.push({ fd: fd!, handle, path, names });
        fd = undefined;
      } else if (fd !== undefined) this.#afterReading?.(path, fstatSync(fd, { bigint: true }));
    } catch (error) {
      if (!isGone(error as NodeJS.ErrnoException)) throw error;
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }

  #contentOf(hostPath: Buffer, stats: BigIntStats): EntryContent | undefined {
    if (stats.isDirectory()) return { kind: "directory" };
    if (!stats.isFile()) return specialContent(hostPath, stats);
    const target =
      stats.nlink > 1n ? this.#firstPathByInode.get(`${stats.dev}:${stats.ino}`) : undefined;
    return target ? { kind: "hardlink", target } : { kind: "file", size: Number(stats.size) };
  }
}

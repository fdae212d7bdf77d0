// Extracts a backup's file entries into a directory, and rejects entries that would escape it. Like
// the reader, it reaches each file through its directory's descriptor, so paths have no limit.
import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  ftruncateSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  symlinkSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { RESTORE_MARKER } from "../cluster/model/layout.ts";
import { errorCode } from "../platform/errors.ts";
import { checkSyscall, libc, mkfifo, mknod, setFileTimes, setXattr } from "../platform/ffi.ts";
import { pathOfFd } from "../platform/files.ts";
import { removeTree } from "../platform/remove-tree.ts";
import { isRefusal, Losses } from "./losses.ts";
import {
  type FileChunk,
  type FileEntry,
  type FilePart,
  isIncludedInBackup,
  isInVolume,
  latin1,
  type Precopy,
} from "./state.ts";

const FICLONE = 0x4004_9409n;
const DIRECTORY = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;
/** Nanoseconds since the epoch, up to which every file system can store a time. */
const MAX_COMMON_TIME = (2n ** 31n - 1n) * 10n ** 9n;
const SET_ID_BITS = 0o6000;
/** A disk with fewer free bytes is full, rather than a file's space for attributes. */
const MIN_FREE_BYTES = 2 ** 20;

/** Makes `target` a copy-on-write clone of `source`. Returns false if the file system cannot. */
export const reflink = (source: number, target: number): boolean =>
  libc().ioctl(target, FICLONE, source) === 0;

export function syncFileSystem(path: string): void {
  const fd = openSync(path, "r");
  using _ = { [Symbol.dispose]: () => closeSync(fd) };
  checkSyscall(libc().syncfs(fd), `syncfs ${path}`);
}

const isPlainName = (name: string): boolean => !/^\.{0,2}$/.test(name);
const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

const unexpected = (what: string, path: string): Error =>
  new Error(`the backup has an unexpected ${what}: ${JSON.stringify(path)}`);

/** A position in a tree that no other process changes. It needs one descriptor at any depth. */
class Cursor implements Disposable {
  #fd: number;
  /** In Latin-1. Only a system without /proc uses it. */
  #path: string;

  constructor(root: string) {
    this.#fd = openSync(`${root}/.`, DIRECTORY);
    this.#path = latin1(Buffer.from(root));
  }

  /** @param name in Latin-1 */
  pathOf(name: string): Buffer {
    return Buffer.from(`${pathOfFd(this.#fd, this.#path)}/${name}`, "latin1");
  }

  /** Goes to a subdirectory or to "..", but through no symbolic link. */
  enter(name: string): void {
    const fd = openSync(this.pathOf(name), DIRECTORY);
    this.#path = join(pathOfFd(this.#fd, this.#path), name);
    closeSync(this.#fd);
    this.#fd = fd;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

export class TreeWriter implements Disposable {
  /** In volumes, what this file system or user cannot store is left out, and recorded here. */
  readonly losses: Losses = new Losses();
  readonly #root: string;
  /** At the last of `#directories`. */
  readonly #cursor: Cursor;
  /**
   * The directories from the root to the last entry. Each gets its mode and time after its contents
   * are written.
   */
  readonly #directories: FileEntry[] = [];
  /** Where precopies wait for their entries. It is deleted with the rest of a killed restore. */
  readonly #precopyDir: string;
  #hasPrecopies = false;
  /** A precopy has no entry. A file that is left out has no descriptor. */
  #file: { entry?: FileEntry; fd?: number } | undefined;
  /** The last directory that was left out, with a final slash. */
  #leftOut: string | undefined;
  readonly #discarded: string[] = [];
  readonly #accepts: (path: string) => boolean;
  #hasReflinks = true;

  /** @param accepts decides which entries are allowed */
  constructor(root: string, accepts: (path: string) => boolean = isIncludedInBackup) {
    this.#accepts = accepts;
    this.#root = root;
    this.#cursor = new Cursor(root);
    this.#precopyDir = `${root}/${RESTORE_MARKER}/precopies`;
  }

  add(part: FilePart): void {
    if (part.type === "entry") this.#addEntry(part);
    else if (part.type === "precopy") this.#addPrecopy(part);
    else if (part.type === "data") this.#write(part);
    else this.#discard(part.path);
  }

  /** Passes over an entry and its data, and frees the space of its precopy. */
  skip(part: FileEntry | Precopy): void {
    this.#closeFile();
    this.#file = {};
    if (part.type === "entry" && part.kind === "file" && part.precopy !== undefined)
      rmSync(this.#precopyPath(part.precopy), { force: true });
  }

  /**
   * Makes the current file a copy-on-write clone of the file descriptor `source`. Returns false if
   * reflinks are not supported.
   */
  reflink(source: number): boolean {
    const { fd } = this.#file!;
    if (fd === undefined) return true;
    this.#hasReflinks &&= reflink(source, fd);
    return this.#hasReflinks;
  }

  /** Call this after the last part. */
  async finish(): Promise<void> {
    this.#closeUntil("");
    if (this.#hasPrecopies) rmSync(this.#precopyDir, { recursive: true });
    for (const path of this.#discarded) await removeTree(join(this.#root, path));
  }

  [Symbol.dispose](): void {
    if (this.#file?.fd !== undefined) closeSync(this.#file.fd);
    this.#cursor[Symbol.dispose]();
  }

  /** Nothing inside a volume can be taken back, because a symbolic link could lead to it. */
  #discard(path: string): void {
    if (isInVolume(path) || !this.#accepts(path) || !path.split("/").every(isPlainName))
      throw unexpected("path", path);
    this.#discarded.push(path);
  }

  #addPrecopy({ id, size }: Precopy): void {
    this.#closeFile();
    if (!this.#hasPrecopies) mkdirSync(this.#precopyDir, { recursive: true, mode: 0o700 });
    this.#hasPrecopies = true;
    const fd = openSync(this.#precopyPath(id), "wx", 0o600);
    this.#file = { fd };
    try {
      ftruncateSync(fd, size);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // Its entry finds no precopy, and is left out.
      this.skip({ type: "precopy", id, size });
      unlinkSync(this.#precopyPath(id));
    }
  }

  #precopyPath(id: number): string {
    return `${this.#precopyDir}/${Number(id)}`;
  }

  #addEntry(entry: FileEntry): void {
    const path = latin1(entry.path);
    if (this.#leftOut && path.startsWith(this.#leftOut)) return this.skip(entry);
    const slash = path.lastIndexOf("/");
    this.#closeUntil(path.slice(0, Math.max(0, slash)));
    const hasParent = slash < 0 || this.#directories.length > 0;
    if (!hasParent || !this.#accepts(path) || !isPlainName(nameOf(path)))
      throw unexpected("path", path);
    try {
      this.#create(entry, path);
    } catch (error) {
      // What is missing is a link's target or a precopy, which was left out.
      if (!isInVolume(path) || !(isRefusal(error) || errorCode(error) === "ENOENT")) throw error;
      if (this.#file) unlinkSync(this.#cursor.pathOf(nameOf(path)));
      if (entry.kind === "directory") this.#leftOut = `${path}/`;
      this.losses.addFile(entry.path);
      this.skip(entry);
    }
  }

  #create(entry: FileEntry, path: string): void {
    const hostPath = this.#cursor.pathOf(nameOf(path));
    switch (entry.kind) {
      case "directory":
        // The directories above volumes come again with each.
        if (isInVolume(`${path}/`) || !lstatSync(hostPath, { throwIfNoEntry: false }))
          mkdirSync(hostPath, { mode: 0o700 });
        this.#cursor.enter(nameOf(path));
        return void this.#directories.push(entry);
      case "file":
        this.#file = { fd: this.#openFile(hostPath, entry.precopy) };
        ftruncateSync(this.#file.fd!, entry.size);
        this.#file.entry = entry;
        return;
      case "hardlink":
        return this.#link(entry, latin1(entry.target), hostPath);
      case "symlink":
        // Symlinks are allowed only in volumes, because root reads and writes the other files.
        if (!isInVolume(path)) throw unexpected("link", path);
        symlinkSync(Buffer.from(entry.target), hostPath);
        break;
      case "fifo":
        mkfifo(hostPath, 0o600);
        break;
      default:
        mknod(hostPath, entry.kind, 0o600, entry.major, entry.minor);
    }
    this.#setMetadata(entry);
  }

  #openFile(hostPath: Buffer, precopy: number | undefined): number {
    // A rename would replace a file of the same name, so this fails first.
    if (precopy === undefined || lstatSync(hostPath, { throwIfNoEntry: false }))
      return openSync(hostPath, "wx", 0o600);
    renameSync(this.#precopyPath(precopy), hostPath);
    return openSync(hostPath, "r+");
  }

  /** The target must be a regular file below the root, behind no symbolic link. */
  #link(entry: FileEntry, target: string, hostPath: Buffer): void {
    const names = target.split("/");
    if (!this.#accepts(target) || !names.every(isPlainName)) throw unexpected("link", target);
    using at = new Cursor(this.#root);
    for (const [i, name] of names.entries()) {
      const stats = lstatSync(at.pathOf(name));
      if (i < names.length - 1 && stats.isDirectory()) at.enter(name);
      else if (i < names.length - 1 || !stats.isFile()) throw unexpected("link", target);
    }
    const source = at.pathOf(names.at(-1)!);
    try {
      linkSync(source, hostPath);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      copyFileSync(source, hostPath, constants.COPYFILE_EXCL);
      this.#setMetadata(entry);
      this.losses.addProperty("the hard link, but not the data,", entry.path);
    }
  }

  #write({ offset, bytes }: FileChunk): void {
    if (!this.#file) throw new Error("the backup has data outside a file");
    const { fd } = this.#file;
    for (let at = 0; fd !== undefined && at < bytes.length;)
      at += writeSync(fd, bytes, at, bytes.length - at, offset + at);
  }

  #closeFile(): void {
    const { fd, entry } = this.#file ?? {};
    this.#file = undefined;
    if (fd !== undefined) closeSync(fd);
    if (entry) this.#setMetadata(entry);
  }

  #closeUntil(parent: string): void {
    this.#closeFile();
    while (this.#directories.length > 0 && latin1(this.#directories.at(-1)!.path) !== parent) {
      this.#cursor.enter("..");
      this.#setMetadata(this.#directories.pop()!);
    }
  }

  /**
   * Sets the owner before the mode and extended attributes, because chown clears setuid bits and
   * file capabilities. The cursor must be at the entry's parent.
   */
  #setMetadata({ path, kind, uid, gid, mode, modified, xattrs }: FileEntry): void {
    const text = latin1(path);
    const hostPath = this.#cursor.pathOf(nameOf(text));
    const set = (what: string, call: () => void): boolean => {
      try {
        call();
        return true;
      } catch (error) {
        if (!isRefusal(error) || !isInVolume(`${text}/`)) throw error;
        this.losses.addProperty(what, path);
        return false;
      }
    };
    // Keys and settings are owned by the user who runs the restore.
    const hasOwner =
      !isInVolume(`${text}/`) || set("the owner", () => lchownSync(hostPath, uid, gid));
    if (kind !== "symlink")
      set("the mode", () => chmodSync(hostPath, hasOwner ? mode : mode & ~SET_ID_BITS));
    // The attributes of a file may share a limit, and a large one must not cost the small ones.
    for (const [name, value] of xattrs.toSorted((a, b) => a[1].length - b[1].length)) {
      try {
        setXattr(hostPath, name, value);
      } catch (error) {
        if (!isRefusal(error) && !this.#isAttributeTooLarge(error)) throw error;
        this.losses.addAttribute(name, path);
      }
    }
    const time = BigInt(modified);
    const isSet = set("the time", () => setFileTimes(hostPath, time));
    // The kernel silently moves a time into the file system's range.
    if (isSet && (time < 0n || time > MAX_COMMON_TIME)) {
      const error = lstatSync(hostPath).mtimeMs - Number(time) / 1e6;
      if (Math.abs(error) > 2000) this.losses.addProperty("the time", path);
    }
  }

  /** ext4 and btrfs report a full disk if a file's attributes exceed one block. */
  #isAttributeTooLarge(error: unknown): boolean {
    if (errorCode(error) !== "ENOSPC") return false;
    const { bavail, bsize } = statfsSync(this.#root);
    return bavail * bsize >= MIN_FREE_BYTES;
  }
}

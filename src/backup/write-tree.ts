// Extracts a backup's file entries into a directory, and rejects entries that would escape the
// directory.
import {
  chmodSync,
  closeSync,
  ftruncateSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeSync,
} from "node:fs";
import { isNodeDir, RESTORE_MARKER } from "../cluster/model/layout.ts";
import { libc, mkfifo, mknod, setFileTimes, setXattr } from "../platform/ffi.ts";
import {
  type FileChunk,
  type FileEntry,
  type FilePart,
  isIncludedInBackup,
  isInVolume,
  type Precopy,
} from "./state.ts";

const FICLONE = 0x4004_9409n;

/** Makes `target` a copy-on-write clone of `source`. Returns false if the file system cannot. */
export const reflink = (source: number, target: number): boolean =>
  libc().ioctl(target, FICLONE, source) === 0;

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

export class TreeWriter implements Disposable {
  /** Names of extended attributes that this file system or user could not set. */
  readonly lostXattrs = new Set<string>();
  readonly #root: Buffer;
  /**
   * The directories from the root to the last entry. Each gets its mode and time after its contents
   * are written.
   */
  readonly #directories: FileEntry[] = [];
  /** Where precopies wait for their entries. It is deleted with the rest of a killed restore. */
  readonly #precopyDir: string;
  #hasPrecopies = false;
  /** A precopy has no entry. */
  #file: { entry?: FileEntry; fd: number } | undefined;
  readonly #accepts: (path: string) => boolean;
  #hasReflinks = true;

  /** @param accepts decides which entries are allowed */
  constructor(root: string, accepts: (path: string) => boolean = isIncludedInBackup) {
    this.#accepts = accepts;
    this.#root = Buffer.from(`${root}/`);
    this.#precopyDir = `${root}/${RESTORE_MARKER}/precopies`;
  }

  add(part: FilePart): void {
    if (part.type === "entry") this.#addEntry(part);
    else if (part.type === "precopy") this.#addPrecopy(part);
    else this.#write(part);
  }

  #addPrecopy({ id, size }: Precopy): void {
    this.#closeFile();
    if (!this.#hasPrecopies) mkdirSync(this.#precopyDir, { recursive: true, mode: 0o700 });
    this.#hasPrecopies = true;
    this.#file = { fd: openSync(this.#precopyPath(id), "wx", 0o600) };
    ftruncateSync(this.#file.fd, size);
  }

  #precopyPath(id: number): string {
    return `${this.#precopyDir}/${Number(id)}`;
  }

  #openFile(hostPath: Buffer, precopy: number | undefined): number {
    if (precopy === undefined) return openSync(hostPath, "wx", 0o600);
    renameSync(this.#precopyPath(precopy), hostPath);
    return openSync(hostPath, "r+");
  }

  #addEntry(entry: FileEntry): void {
    const path = latin1(entry.path);
    const slash = path.lastIndexOf("/");
    this.#closeUntil(path.slice(0, Math.max(0, slash)));
    // The parent directory was created by this writer, so it cannot be a symbolic link.
    const hasParent = slash < 0 || this.#directories.length > 0;
    if (!hasParent || !this.#accepts(path) || /^\.{0,2}$/.test(path.slice(slash + 1)))
      throw new Error(`the backup has an unexpected path: ${JSON.stringify(path)}`);
    const hostPath = this.#absolutePath(entry.path);
    switch (entry.kind) {
      case "directory":
        // A node's directory may already exist, because a clone copies volumes and images in two
        // separate passes.
        // Deno takes no bytes for a recursive mkdir. These directories are kubun's own.
        if (isNodeDir(path)) mkdirSync(hostPath.toString(), { mode: 0o700, recursive: true });
        else mkdirSync(hostPath, { mode: 0o700 });
        return void this.#directories.push(entry);
      case "file":
        this.#file = { entry, fd: this.#openFile(hostPath, entry.precopy) };
        return ftruncateSync(this.#file.fd, entry.size);
      case "hardlink":
        if (!this.#isOwnFile(entry.target))
          throw new Error(`the backup has an unexpected link: ${JSON.stringify(path)}`);
        return linkSync(this.#absolutePath(entry.target), hostPath);
      case "symlink":
        // Symlinks are allowed only in volumes and image layers, because root reads and writes the
        // other files.
        if (!isInVolume(path))
          throw new Error(`the backup has an unexpected link: ${JSON.stringify(path)}`);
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

  #write({ offset, bytes }: FileChunk): void {
    if (!this.#file) throw new Error("the backup has data outside a file");
    for (let at = 0; at < bytes.length;)
      at += writeSync(this.#file.fd, bytes, at, bytes.length - at, offset + at);
  }

  /**
   * Makes the current file a copy-on-write clone of the file descriptor `source`. Returns false if
   * reflinks are not supported.
   */
  reflink(source: number): boolean {
    this.#hasReflinks &&= reflink(source, this.#file!.fd);
    return this.#hasReflinks;
  }

  /** Call this after the last part. */
  finish(): void {
    this.#closeUntil("");
    if (this.#hasPrecopies) rmSync(this.#precopyDir, { recursive: true });
  }

  [Symbol.dispose](): void {
    if (this.#file) closeSync(this.#file.fd);
    this.#file = undefined;
  }

  #absolutePath(path: Uint8Array): Buffer {
    return Buffer.concat([this.#root, path]);
  }

  /** Whether a path leads to a regular file below the root, and through no symbolic link. */
  #isOwnFile(path: Uint8Array): boolean {
    const names = latin1(path).split("/");
    const isPlain = (name: string, i: number): boolean => {
      const prefix = Buffer.from(names.slice(0, i + 1).join("/"), "latin1");
      const stats = lstatSync(this.#absolutePath(prefix), { throwIfNoEntry: false });
      const hasType = i === names.length - 1 ? stats?.isFile() : stats?.isDirectory();
      return hasType === true && !/^\.{0,2}$/.test(name);
    };
    return this.#accepts(latin1(path)) && names.every(isPlain);
  }

  #closeFile(): void {
    const file = this.#file?.entry;
    this[Symbol.dispose]();
    if (file) this.#setMetadata(file);
  }

  #closeUntil(parent: string): void {
    this.#closeFile();
    while (this.#directories.length > 0 && latin1(this.#directories.at(-1)!.path) !== parent)
      this.#setMetadata(this.#directories.pop()!);
  }

  /**
   * Sets the owner before the mode and extended attributes, because chown clears setuid bits and
   * file capabilities.
   */
  #setMetadata({ path, kind, uid, gid, mode, modified, xattrs }: FileEntry): void {
    const hostPath = this.#absolutePath(path);
    // Restore the owner only in volumes and image layers. Keys and settings are owned by the user
    // who runs the restore.
    if (/\/(volumes|layers)\//.test(latin1(path))) lchownSync(hostPath, uid, gid);
    if (kind !== "symlink") chmodSync(hostPath, mode);
    for (const [name, value] of xattrs) {
      try {
        setXattr(hostPath, name, value);
      } catch (error) {
        if (!["ENOTSUP", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? ""))
          throw error;
        this.lostXattrs.add(name);
      }
    }
    setFileTimes(hostPath, BigInt(modified));
  }
}

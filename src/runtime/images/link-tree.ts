// Gives a store its own tree of a layer's files. The files are hard links, so they take no space
// and share the page cache, and deleting one tree leaves the others complete. Nothing writes to a
// layer's files: overlayfs copies them up first.
import {
  type BigIntStats,
  chmodSync,
  constants,
  copyFileSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
} from "node:fs";
import {
  checkSyscall,
  cstring,
  getXattr,
  libc,
  listXattrs,
  ptr,
  SystemError,
  setFileTimes,
  setXattr,
} from "../../platform/ffi.ts";
import { EMPTY_ACL } from "../../platform/linux/acl.ts";
import { bytesOf, toByteString } from "./bytes.ts";

/** Paths in this file are byte strings (bytes.ts). */
const entriesOf = (dir: string) =>
  readdirSync(bytesOf(dir), { withFileTypes: true, encoding: "latin1" });

const terminated = (path: string): Buffer => bytesOf(`${path}\0`);

function copyAttributes(from: Buffer, stats: BigIntStats, to: Buffer): void {
  // chown clears the set-user-ID bit and the file's capabilities, so both come after it.
  lchownSync(to, Number(stats.uid), Number(stats.gid));
  for (const name of listXattrs(from)) {
    try {
      setXattr(to, name, getXattr(from, name) ?? Buffer.alloc(0));
    } catch (error) {
      // The label belongs to the file system. A tree that lacks any other attribute would not be
      // the same layer.
      if (!(error instanceof SystemError) || name !== "security.selinux") throw error;
    }
  }
  if (!stats.isSymbolicLink()) chmodSync(to, Number(stats.mode) & 0o7777);
  setFileTimes(to, stats.mtimeNs);
}

/**
 * Creates a layer's `diff`, which passes nothing of the directories above it on to files that other
 * clusters may get.
 */
export function makeLayerRoot(path: string): void {
  mkdirSync(path);
  for (const name of listXattrs(path))
    if (name.startsWith("system.posix_acl_")) setXattr(path, name, EMPTY_ACL);
  lchownSync(path, process.geteuid!(), process.getegid!());
  chmodSync(path, 0o755);
}

class TreeLinker {
  /** The copies of files that have several names, by the original's inode. */
  readonly #copies = new Map<bigint, Buffer>();
  entries = 0;

  linkDirectory(from: string, to: string): void {
    for (const entry of entriesOf(from)) {
      const source = `${from}/${entry.name}`;
      const target = `${to}/${entry.name}`;
      this.entries++;
      if (entry.isDirectory()) {
        mkdirSync(bytesOf(target), 0o700);
        this.linkDirectory(source, target);
      } else if (libc().link(ptr(terminated(source)), ptr(terminated(target))) !== 0)
        this.#copy(bytesOf(source), bytesOf(target));
    }
    copyAttributes(bytesOf(from), lstatSync(bytesOf(from), { bigint: true }), bytesOf(to));
  }

  /** For a file on another file system, or one that has too many links. */
  #copy(from: Buffer, to: Buffer): void {
    const stats = lstatSync(from, { bigint: true });
    const earlier = this.#copies.get(stats.ino);
    if (earlier !== undefined) return linkSync(earlier, to);
    if (stats.isFile())
      copyFileSync(from, to, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
    else if (stats.isSymbolicLink()) symlinkSync(readlinkSync(from, "buffer"), to);
    else
      checkSyscall(libc().mknod(ptr(cstring(to)), Number(stats.mode), stats.rdev), `mknod ${to}`);
    copyAttributes(from, stats, to);
    if (stats.nlink > 1n) this.#copies.set(stats.ino, to);
  }
}

/**
 * Creates `to` with the files of `from`, which may be deleted meanwhile.
 * @throws Error unless the new tree has `entries` files and directories
 */
export function linkTree(from: string, to: string, entries: number): void {
  makeLayerRoot(to);
  const linker = new TreeLinker();
  linker.linkDirectory(toByteString(from), toByteString(to));
  if (linker.entries !== entries)
    throw new Error(`${from} is incomplete: it has ${linker.entries} of ${entries} files`);
}

/** The number of files and directories below `root`. */
export function countEntries(root: string): number {
  const count = (dir: string): number =>
    entriesOf(dir).reduce(
      (sum, entry) => sum + 1 + (entry.isDirectory() ? count(`${dir}/${entry.name}`) : 0),
      0,
    );
  return count(toByteString(root));
}

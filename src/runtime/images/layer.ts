// Unpacks a layer's tar into a directory for overlayfs: whiteouts become 0:0
// character devices and opaque directories an attribute
// (image-spec layer.md; kernel Documentation/filesystems/overlayfs.rst).

import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fchmodSync,
  fchownSync,
  ftruncateSync,
  lchownSync,
  linkSync,
  mkdirSync,
  openSync,
  rmSync,
  symlinkSync,
  writeSync,
} from "node:fs";
import { posix } from "node:path";
import { isUtf8 } from "../../platform/buffer.ts";
import {
  getXattr,
  listXattrs,
  mkfifo,
  mknod,
  SystemError,
  setFileTimes,
  setOpenFileTimes,
  setXattr,
} from "../../platform/ffi.ts";
import { isWithin } from "../../platform/is-within.ts";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import { isDeno } from "../../platform/runtime/name.ts";
import { bytesOf, quoted, resolveSymlinks, toByteString } from "./bytes.ts";
import {
  isWhiteout,
  linkTarget,
  type MergedEntry,
  type MergedLayers,
  opaqueAttribute,
  overlayAttributes,
  statOf,
} from "./merged-layers.ts";
import { type TarEntry, tarEntries } from "./tar-reader.ts";

const WHITEOUT = ".wh.";
const OPAQUE_MARK = ".wh..wh..opq";

/**
 * Resolves symbolic links and ".." as in a chroot, never leaving `root`. Missing components are
 * kept as written.
 */
export function resolveInside(root: string, path: string): string {
  const base = toByteString(root);
  return (
    root + bytesOf(resolveSymlinks(toByteString(path), (at) => linkTarget(base + at))).toString()
  );
}

/**
 * Sets an extended attribute. trusted.* and overlayfs attributes are skipped, because they could
 * expose files outside the layer.
 */
function setAttribute(path: string, name: string, value: Uint8Array): void {
  if (name.startsWith("trusted.") || name.startsWith(overlayAttributes)) return;
  try {
    setXattr(bytesOf(path), bytesOf(name), value);
  } catch (error) {
    // The file system does not support this attribute, or not on links and devices (xattr(7)).
    const isUnsupported =
      error instanceof SystemError &&
      (error.code === "ENOTSUP" || (error.code === "EPERM" && name.startsWith("user.")));
    if (!isUnsupported) throw error;
  }
}

/** Never follows a symbolic link. */
const createFile = (path: string): number => openSync(bytesOf(path), "wx", 0o600);

function createUnlessPresent(path: string): number | undefined {
  try {
    return createFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return undefined;
    throw error;
  }
}

/**
 * Waits until the lower layers are unpacked. Most layers never need them, and so can be unpacked at
 * the same time.
 */
export type LowerLayers = () => Promise<MergedLayers>;

class LayerWriter {
  readonly #root: string;
  /** The lower layers, if known. */
  readonly #lowerLayers: LowerLayers | undefined;
  /**
   * Directory as written in the tar → real directory below the root; cleared when something is
   * replaced.
   */
  readonly #resolvedDirs = new Map<string, string>();
  readonly #dirTimes = new Map<string, bigint>();
  /** Bytes of file content. */
  size = 0;

  constructor(root: string, lowerLayers?: LowerLayers) {
    this.#root = toByteString(root);
    this.#lowerLayers = lowerLayers;
  }

  async add(entry: TarEntry): Promise<void> {
    const name = posix.normalize(entry.name).replace(/^\/|\/$/g, "");
    // Skip the root entry: overlayfs takes the root directory's attributes from the container's
    // upper directory.
    if (name === "." || name === "") return;
    if (name === ".." || name.startsWith("../"))
      throw new Error(`layer entry leaves the root file system: ${quoted(entry.name)}`);
    // Deno would replace such bytes, and so rename the file.
    if (isDeno && ![name, entry.linkname].every((each) => isUtf8(bytesOf(each))))
      throw new Error(
        `Deno cannot create ${quoted(name)}, whose name or link is not UTF-8: use Bun for this image`,
      );
    const directory = await this.#resolveDir(posix.dirname(`/${name}`));
    const base = posix.basename(name);
    if (base === OPAQUE_MARK)
      setXattr(bytesOf(this.#root + directory), opaqueAttribute, Buffer.from("y"));
    else if (base.startsWith(WHITEOUT))
      await this.#whiteout(directory, base.slice(WHITEOUT.length));
    else {
      await this.#createEntry(`${this.#root}${directory}/${base}`, entry);
      if (entry.type === "directory") this.#resolvedDirs.set(`/${name}`, `${directory}/${base}`);
    }
  }

  /** Directory times are set last, because creating their contents changes them. */
  finish(): void {
    for (const [path, time] of this.#dirTimes)
      if (statOf(path)?.isDirectory()) setFileTimes(bytesOf(path), time);
  }

  async #resolveDir(entryDir: string): Promise<string> {
    if (entryDir === "/") return "";
    let real = this.#resolvedDirs.get(entryDir);
    if (real === undefined) {
      real = resolveSymlinks(entryDir, (at) => linkTarget(this.#root + at));
      await this.#createImplicitDir(real);
      this.#resolvedDirs.set(entryDir, real);
    }
    return real;
  }

  /** Creates an implicit directory with the metadata from the lower layers. */
  async #createImplicitDir(directory: string): Promise<void> {
    const path = this.#root + directory;
    const existing = directory === "" ? undefined : statOf(path);
    if (directory === "" || existing?.isDirectory()) return;
    await this.#createImplicitDir(directory.slice(0, directory.lastIndexOf("/")));
    if (existing !== undefined) rmSync(bytesOf(path));
    mkdirSync(bytesOf(path));
    if (existing && isWhiteout(existing))
      setXattr(bytesOf(path), opaqueAttribute, Buffer.from("y"));
    chmodSync(bytesOf(path), 0o755);
    const lower = await this.#lowerLayers?.();
    const lowerDir = lower?.find(lower.resolve(directory));
    if (lowerDir?.stats.isDirectory()) this.#copyAttributes(lowerDir, path);
  }

  #copyAttributes({ path: from, stats }: MergedEntry, path: string): void {
    lchownSync(bytesOf(path), Number(stats.uid), Number(stats.gid));
    if (!stats.isSymbolicLink()) chmodSync(bytesOf(path), Number(stats.mode) & 0o7777);
    for (const name of listXattrs(bytesOf(from)))
      setAttribute(path, toByteString(name), getXattr(bytesOf(from), name) ?? Buffer.alloc(0));
    if (stats.isDirectory()) this.#dirTimes.set(path, stats.mtimeNs);
    else setFileTimes(bytesOf(path), stats.mtimeNs);
  }

  async #whiteout(directory: string, name: string): Promise<void> {
    // Ignore invalid names, and AUFS metadata files such as ".wh..wh.plnk", which are not
    // whiteouts.
    if (name === "" || name === "." || name === ".." || name.startsWith(WHITEOUT)) return;
    const path = `${this.#root}${directory}/${name}`;
    const existing = statOf(path);
    const lower = await this.#lowerLayers?.();
    // If no lower layer has the directory, overlayfs would list the whiteout as a device file.
    const isNeeded = lower === undefined || lower.find(`${directory}/${name}`) !== undefined;
    if (existing === undefined && isNeeded) mknod(bytesOf(path), "char", 0, 0, 0);
    // A whiteout affects only the lower layers.
    else if (existing?.isDirectory()) setXattr(bytesOf(path), opaqueAttribute, Buffer.from("y"));
  }

  async #createEntry(path: string, entry: TarEntry): Promise<void> {
    // Nearly every entry is a new file, which needs no lookup first.
    const fd = entry.type === "file" ? createUnlessPresent(path) : undefined;
    const existing = fd === undefined ? statOf(path) : undefined;
    if (existing && !(existing.isDirectory() && entry.type === "directory")) {
      rmSync(bytesOf(path), { recursive: true, force: true });
      this.#resolvedDirs.clear();
      // A symbolic link in the directory's place could redirect the time updates outside the root.
      for (const directory of this.#dirTimes.keys())
        if (isWithin(directory, path)) this.#dirTimes.delete(directory);
    }
    switch (entry.type) {
      case "directory":
        if (!existing?.isDirectory()) mkdirSync(bytesOf(path));
        if (existing && isWhiteout(existing))
          setXattr(bytesOf(path), opaqueAttribute, Buffer.from("y"));
        break;
      case "file":
        return await this.#write(fd ?? createFile(path), path, entry);
      case "link":
        // A hard link shares the attributes of its target, which has a separate entry.
        return this.#link(path, entry.linkname);
      case "symlink":
        symlinkSync(bytesOf(entry.linkname), bytesOf(path));
        break;
      case "character-device":
      case "block-device":
        // A user namespace cannot create device nodes. Containers get a separate /dev anyway.
        if (isInUserNamespace()) return;
        mknod(
          bytesOf(path),
          entry.type === "character-device" ? "char" : "block",
          entry.mode,
          entry.devmajor,
          entry.devminor,
        );
        break;
      case "fifo":
        mkfifo(bytesOf(path), entry.mode);
        break;
    }
    this.#attributes(path, entry);
  }

  /** Writes a file's content and attributes, and closes it. */
  async #write(fd: number, path: string, entry: TarEntry): Promise<void> {
    try {
      let end = 0;
      for await (const { at, bytes } of entry.content()) {
        for (let done = 0; done < bytes.length;)
          done += writeSync(fd, bytes, done, bytes.length - done, at + done);
        end = at + bytes.length;
        this.size += bytes.length;
      }
      if (end < entry.size) ftruncateSync(fd, entry.size);
      this.#attributes(path, entry, fd);
    } finally {
      closeSync(fd);
    }
  }

  async #link(path: string, linkname: string): Promise<void> {
    const target = posix.normalize(`/${linkname}`);
    const directory = resolveSymlinks(posix.dirname(target), (at) => linkTarget(this.#root + at));
    const real = `${directory}/${posix.basename(target)}`;
    if (statOf(this.#root + real) === undefined) await this.#copyUp(target);
    linkSync(bytesOf(this.#root + real), bytesOf(path));
  }

  /** Copies a hard link's target up from a lower layer. */
  async #copyUp(target: string): Promise<void> {
    const lower = await this.#lowerLayers?.();
    const found = lower?.find(`${lower.resolve(posix.dirname(target))}/${posix.basename(target)}`);
    if (!found?.stats.isFile()) return;
    const path = `${this.#root}${await this.#resolveDir(posix.dirname(target))}/${posix.basename(target)}`;
    copyFileSync(bytesOf(found.path), bytesOf(path), constants.COPYFILE_FICLONE);
    this.#copyAttributes(found, path);
  }

  /** @param fd the open file, which saves a lookup of the path for each attribute */
  #attributes(path: string, entry: TarEntry, fd?: number): void {
    try {
      if (fd !== undefined) fchownSync(fd, entry.uid, entry.gid);
      else lchownSync(bytesOf(path), entry.uid, entry.gid);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EINVAL") throw error;
      const owner = `${entry.uid}:${entry.gid}`;
      throw new Error(
        `${quoted(entry.name)} belongs to ${owner}, beyond this user's IDs in /etc/subuid and /etc/subgid`,
        { cause: error },
      );
    }
    // chown clears the set-user-ID bit and the file's capabilities, so both come after it.
    if (fd !== undefined) fchmodSync(fd, entry.mode);
    else if (entry.type !== "symlink") chmodSync(bytesOf(path), entry.mode);
    for (const [name, value] of entry.xattrs) setAttribute(path, name, value);
    // As in containerd, a time before the epoch or beyond 64 bits of nanoseconds becomes the epoch.
    const time = entry.mtime < 0n || entry.mtime >= 2n ** 63n ? 0n : entry.mtime;
    if (entry.type === "directory") this.#dirTimes.set(path, time);
    else if (fd !== undefined) setOpenFileTimes(fd, time);
    else setFileTimes(bytesOf(path), time);
  }
}

/**
 * Unpacks an uncompressed tar stream, and returns the size of its content. Implicit directories get
 * their metadata from the lower layers. Rejects at the first entry that cannot be created.
 */
export async function unpackLayer(
  tar: AsyncIterable<Uint8Array>,
  root: string,
  lowerLayers?: LowerLayers,
): Promise<number> {
  const writer = new LayerWriter(root, lowerLayers);
  for await (const entry of tarEntries(tar)) await writer.add(entry);
  writer.finish();
  return writer.size;
}

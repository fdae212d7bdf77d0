// ADD extracts archives, which are detected by content rather than by name (Dockerfile reference,
// "Adding local tar archives").
import { closeSync, createReadStream, ftruncateSync, linkSync, openSync, writeSync } from "node:fs";
import { join, posix } from "node:path";
import { bytesOf, quoted, toByteString } from "../images/bytes.ts";
import { compressionOfFile, decompressed } from "../images/compression.ts";
import { type TarEntry, tarEntries } from "../images/tar-reader.ts";
import { Unsupported } from "./dockerfile.ts";
import { type ImageRoot, type NewFile, rootOwner } from "./image-root.ts";

const open = async (file: string) =>
  tarEntries(await decompressed(createReadStream("", { fd: openSync(bytesOf(file), "r") })));

/**
 * Whether a file is a plain or compressed tar. @throws Unsupported for xz and bzip2, which this
 * builder cannot decompress.
 */
export async function isArchive(file: string): Promise<boolean> {
  const compression = compressionOfFile(bytesOf(file));
  if (compression === "xz" || compression === "bzip2")
    throw new Unsupported(`ADD of a file with ${compression} compression is not supported`);
  try {
    for await (const _ of await open(file)) return true;
    return false;
  } catch {
    // Docker copies whatever does not begin like an archive.
    return false;
  }
}

async function spool(entry: TarEntry, file: string): Promise<void> {
  const fd = openSync(file, "wx", 0o600);
  try {
    for await (const { at, bytes } of entry.content())
      for (let done = 0; done < bytes.length;)
        done += writeSync(fd, bytes, done, bytes.length - done, at + done);
    ftruncateSync(fd, entry.size);
  } finally {
    closeSync(fd);
  }
}

/**
 * Extracts an archive into the image. `scratch` is an empty directory that holds the content until
 * the layer is written.
 * @throws Error if the archive is corrupt or conflicts with existing files.
 */
export async function addArchive(
  root: ImageRoot,
  archive: string,
  target: string,
  scratch: string,
): Promise<void> {
  const destination = root.makeDirectories(target, rootOwner);
  let count = 0;
  for await (const entry of await open(archive)) {
    const { name, type, mode, mtime, linkname, xattrs, devmajor, devminor } = entry;
    const relativePath = posix.normalize(`./${name}`).replace(/\/$/, "");
    if (relativePath === ".") continue;
    if (relativePath === ".." || relativePath.startsWith("../"))
      throw new Error(`${quoted(name)} in the archive is outside the destination directory`);
    const path = `${destination}/${relativePath}`;
    const [parent, before] = [path.slice(0, path.lastIndexOf("/")), root.find(path)];
    // Docker follows links as if the destination were the root, and lets directories and other
    // files replace each other.
    if (
      root.resolve(parent) !== parent ||
      (before !== undefined && (before.type === "directory") !== (type === "directory"))
    )
      throw new Unsupported(
        `${quoted(name)} in the archive meets a symbolic link or a file of another type, which is not supported`,
      );
    root.makeDirectories(parent, rootOwner);
    if (type === "link") {
      const linkTarget = root.find(`${destination}${posix.normalize(`/${linkname}`)}`);
      if (linkTarget?.source === undefined)
        throw new Error(
          `${quoted(name)} in the archive links to ${quoted(linkname)}, which is not in the archive`,
        );
      // The layer writer detects hard links by inode.
      const source = join(scratch, String(count++));
      linkSync(bytesOf(linkTarget.source), source);
      root.put(path, { ...linkTarget, source: toByteString(source) });
      continue;
    }
    const file: NewFile = {
      type,
      mode,
      mtime,
      xattrs,
      devmajor,
      devminor,
      uid: entry.uid,
      gid: entry.gid,
    };
    if (type === "symlink") file.linkname = linkname;
    if (type === "file") {
      const source = join(scratch, String(count++));
      await spool(entry, source);
      file.source = toByteString(source);
    }
    root.put(path, file);
  }
}

// ADD extracts archives, which are detected by content rather than by name (Dockerfile reference, "Adding local tar archives").
import { closeSync, createReadStream, ftruncateSync, linkSync, mkdirSync, openSync, writeSync } from "node:fs";
import { join, posix } from "node:path";
import { binary, bytesOf, quoted } from "../images/bytes.ts";
import { decompressed } from "../images/compression.ts";
import { type TarEntry, TarError, tarEntries } from "../images/tar-reader.ts";
import type { ImageRoot, MadeFile, Owner } from "./image-root.ts";

const open = async (file: string) => tarEntries(await decompressed(createReadStream("", { fd: openSync(bytesOf(file), "r") })));

/** Whether a file is a plain or compressed tar. @throws Error for an unsupported compression. */
export async function isArchive(file: string): Promise<boolean> {
  try {
    for await (const _ of await open(file)) return true;
    return false;
  } catch (error) {
    if (error instanceof TarError || !/\.(tar\.\w+|t[bglx]z\w?)$/.test(file)) return false;
    throw error;
  }
}

async function spool(entry: TarEntry, file: string): Promise<void> {
  const fd = openSync(file, "wx", 0o600);
  try {
    for await (const { at, bytes } of entry.content())
      for (let done = 0; done < bytes.length; ) done += writeSync(fd, bytes, done, bytes.length - done, at + done);
    ftruncateSync(fd, entry.size);
  } finally {
    closeSync(fd);
  }
}

/**
 * Extracts an archive into the image. `scratch` is a new directory that holds the content until the layer is written.
 * @throws Error if the archive is corrupt or conflicts with existing files.
 */
export async function addArchive(root: ImageRoot, archive: string, target: string, scratch: string, owner?: Owner): Promise<void> {
  mkdirSync(scratch);
  const place = root.makeFolders(target, owner ?? { uid: 0, gid: 0 });
  let count = 0;
  for await (const entry of await open(archive)) {
    const { name, type, mode, mtime, linkname, xattrs, devmajor, devminor } = entry;
    const inside = posix.normalize(`./${name}`).replace(/\/$/, "");
    if (inside === ".") continue;
    if (inside === ".." || inside.startsWith("../")) throw new Error(`${quoted(name)} in the archive is outside the destination directory`);
    const folder = root.makeFolders(posix.dirname(`${place}/${inside}`), owner ?? { uid: 0, gid: 0 });
    const path = `${folder === "/" ? "" : folder}/${posix.basename(inside)}`;
    if (type === "link") {
      const first = root.find(`${place}${posix.normalize(`/${linkname}`)}`);
      if (first?.source === undefined)
        throw new Error(`${quoted(name)} in the archive links to ${quoted(linkname)}, which is not in the archive`);
      // The layer writer detects hard links by inode.
      const source = join(scratch, String(count++));
      linkSync(bytesOf(first.source), source);
      root.put(path, { ...first, source: binary(source) });
      continue;
    }
    const file: MadeFile = { type, mode, mtime, xattrs, devmajor, devminor, ...(owner ?? { uid: entry.uid, gid: entry.gid }) };
    if (type === "symlink") file.linkname = linkname;
    if (type === "file") {
      const source = join(scratch, String(count++));
      await spool(entry, source);
      file.source = binary(source);
    }
    root.put(path, file, true);
  }
}

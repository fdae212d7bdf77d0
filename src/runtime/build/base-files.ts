// Reads a base image's files from unpacked layers or from layer tars.

import { createReadStream, readFileSync } from "node:fs";
import { posix } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { bytesOf, resolveSymlinks } from "../images/bytes.ts";
import { decompressed } from "../images/compression.ts";
import { linkTarget, MergedLayers } from "../images/merged-layers.ts";
import { type TarEntry, tarEntries } from "../images/tar-reader.ts";
import type { FileInfo, ImageFiles } from "./image-root.ts";
import { fileAt } from "./layer.ts";

/** Reads unpacked layers, given topmost first. */
export function filesOfDirs(dirs: readonly string[]): ImageFiles {
  const layers = new MergedLayers(dirs);
  return {
    find(path) {
      const found = layers.find(path);
      if (found === undefined) return undefined;
      const { source: _, ...info } = fileAt(found.path)!;
      return { ...info, linkname: linkTarget(found.path) };
    },
    read(path) {
      const found = layers.find(path);
      return found?.stats.isFile() ? readFileSync(bytesOf(found.path)) : undefined;
    },
  };
}

/** Files whose content a build may need, possibly through a symbolic link. */
export const USER_DATABASE_FILES = /(passwd|group)$/;
const WHITEOUT = ".wh.";
const OPAQUE_MARK = ".wh..wh..opq";

type Files = Map<string, FileInfo>;

const linkIn = (files: Files) => (path: string) =>
  files.get(path)?.type === "symlink" ? files.get(path)!.linkname : undefined;

function deleteBelow(files: Files, path: string): void {
  for (const other of files.keys()) if (other.startsWith(`${path}/`)) files.delete(other);
}

/**
 * Models the result of `unpackLayer`. Paths are resolved through this layer's symbolic links, but
 * not those of lower layers.
 */
class PackedLayer {
  readonly #lowerFiles: Files;
  /** Directories precede their content. */
  readonly #files: Files = new Map();
  readonly #removed = new Set<string>();
  /** Opaque directories, which hide the lower layers. */
  readonly #opaque = new Set<string>();

  constructor(lowerFiles: Files) {
    this.#lowerFiles = lowerFiles;
  }

  /** Returns the entry's resolved path and metadata, or undefined for a whiteout. */
  add(entry: TarEntry): { path: string; info: FileInfo } | undefined {
    const entryPath = posix.normalize(`/${entry.name}`).replace(/\/$/, "");
    if (entryPath === "") return undefined;
    const dir = this.#resolveDir(posix.dirname(entryPath));
    const name = posix.basename(entryPath);
    const path = `${dir}/${name}`;
    if (name === OPAQUE_MARK) this.#opaque.add(dir);
    else if (name.startsWith(WHITEOUT)) this.#remove(`${dir}/${name.slice(WHITEOUT.length)}`);
    else {
      const { type, mode, uid, gid, mtime, linkname } = entry;
      const hardLinkTarget =
        type === "link" ? this.#hardLinkTarget(posix.normalize(`/${linkname}`)) : undefined;
      const info = hardLinkTarget ?? {
        type,
        mode,
        uid,
        gid,
        mtime,
        ...(type === "symlink" ? { linkname } : {}),
      };
      this.#put(path, info);
      return { path, info };
    }
    return undefined;
  }

  /** Applies this layer to the lower layers. */
  merge(): void {
    for (const path of this.#removed) {
      this.#lowerFiles.delete(path);
      deleteBelow(this.#lowerFiles, path);
    }
    for (const path of this.#opaque) deleteBelow(this.#lowerFiles, path);
    for (const [path, info] of this.#files) {
      if (info.type !== "directory" && this.#lowerFiles.get(path)?.type === "directory")
        deleteBelow(this.#lowerFiles, path);
      this.#lowerFiles.set(path, info);
    }
  }

  #resolveDir(entryPath: string): string {
    const real = resolveSymlinks(entryPath, linkIn(this.#files));
    this.#addImplicitDir(real);
    return real;
  }

  /** An implicit directory inherits its metadata from the lower layers. */
  #addImplicitDir(dir: string): void {
    if (dir === "" || this.#files.get(dir)?.type === "directory") return;
    this.#addImplicitDir(posix.dirname(dir).replace(/^\/$/, ""));
    const lowerDir = this.#lowerFiles.get(resolveSymlinks(dir, linkIn(this.#lowerFiles)));
    this.#put(
      dir,
      lowerDir?.type === "directory"
        ? lowerDir
        : { type: "directory", mode: 0o755, uid: 0, gid: 0, mtime: 0n },
    );
  }

  #put(path: string, info: FileInfo): void {
    const before = this.#files.get(path);
    if (before && !(before.type === "directory" && info.type === "directory")) {
      this.#files.delete(path);
      for (const own of [this.#files, this.#removed, this.#opaque])
        for (const other of own.keys()) if (isWithin(other, path)) own.delete(other);
    }
    if (this.#removed.delete(path) && info.type === "directory") this.#opaque.add(path);
    this.#files.set(path, info);
  }

  /** A whiteout affects only the lower layers. */
  #remove(path: string): void {
    const own = this.#files.get(path);
    if (own === undefined) this.#removed.add(path);
    else if (own.type === "directory") this.#opaque.add(path);
  }

  #hardLinkTarget(target: string): FileInfo | undefined {
    const own = this.#files.get(
      `${resolveSymlinks(posix.dirname(target), linkIn(this.#files))}/${posix.basename(target)}`,
    );
    return (
      own ??
      this.#lowerFiles.get(
        `${resolveSymlinks(posix.dirname(target), linkIn(this.#lowerFiles))}/${posix.basename(target)}`,
      )
    );
  }
}

/** Reads plain or compressed layer tars, given lowest first. */
export async function filesOfTars(tars: readonly string[]): Promise<ImageFiles> {
  const files: Files = new Map();
  const contents = new Map<FileInfo, Buffer>();
  for (const tar of tars) {
    const layer = new PackedLayer(files);
    for await (const entry of tarEntries(await decompressed(createReadStream(tar)))) {
      const added = layer.add(entry);
      if (added === undefined || entry.type !== "file" || !USER_DATABASE_FILES.test(added.path))
        continue;
      const pieces: Uint8Array[] = [];
      for await (const { bytes } of entry.content()) pieces.push(Buffer.from(bytes));
      contents.set(added.info, Buffer.concat(pieces));
    }
    layer.merge();
  }
  return {
    find: (path) => files.get(path),
    read(path) {
      const info = files.get(path);
      return info && contents.get(info);
    },
  };
}

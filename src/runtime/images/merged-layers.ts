// A merged view of an image's unpacked layers, by the rules of overlayfs (kernel
// Documentation/filesystems/overlayfs.rst).

import { type BigIntStats, lstatSync, readlinkSync } from "node:fs";
import { getXattr } from "../../platform/ffi.ts";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import { bytesOf, resolveSymlinks, toByteString } from "./bytes.ts";

/** In a user namespace, overlays are mounted with `userxattr`. */
export const overlayAttributes: string = isInUserNamespace() ? "user.overlay." : "trusted.overlay.";
export const opaqueAttribute: string = `${overlayAttributes}opaque`;

/** lstat that returns undefined for a missing file. */
export function statOf(path: string): BigIntStats | undefined {
  try {
    return lstatSync(bytesOf(path), { bigint: true, throwIfNoEntry: false });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOTDIR") return undefined;
    throw error;
  }
}

/** Where a symbolic link points; undefined for anything else. */
export const linkTarget = (path: string): string | undefined =>
  statOf(path)?.isSymbolicLink() ? toByteString(readlinkSync(bytesOf(path), "buffer")) : undefined;

/** Whether a file is an overlayfs whiteout. */
export const isWhiteout = (stats: BigIntStats): boolean =>
  stats.isCharacterDevice() && stats.rdev === 0n;

export interface MergedEntry {
  /** The host path. */
  path: string;
  stats: BigIntStats;
}

export class MergedLayers {
  readonly #dirs: readonly string[];

  /** Takes the host paths of the layers, topmost first. */
  constructor(dirs: readonly string[]) {
    this.#dirs = dirs.map(toByteString);
  }

  /** Looks up a path such as "/usr/bin" without following symbolic links. */
  find(path: string): MergedEntry | undefined {
    let found: MergedEntry | undefined;
    let dirs = this.#dirs;
    for (const part of path.split("/").slice(1)) {
      found = undefined;
      const merged: string[] = [];
      for (const dir of dirs) {
        const at = `${dir}/${part}`;
        const stats = statOf(at);
        if (stats === undefined) continue;
        if (stats.isDirectory()) merged.push(at);
        if (stats.isDirectory() || (merged.length === 0 && !isWhiteout(stats)))
          found ??= { path: at, stats };
        if (!stats.isDirectory() || getXattr(bytesOf(at), opaqueAttribute) !== undefined) break;
      }
      if (found === undefined) return undefined;
      dirs = merged;
    }
    return found;
  }

  /** Returns the path with all symbolic links resolved. */
  resolve(path: string): string {
    return resolveSymlinks(path, (at) => {
      const found = this.find(at);
      return found?.stats.isSymbolicLink() ? linkTarget(found.path) : undefined;
    });
  }
}

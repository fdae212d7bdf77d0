// Canonical paths. Mounts, command lines and state files are matched by path, so each directory
// needs exactly one spelling.

import { lstatSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { errorCode } from "./errors.ts";

/** The kernel's limit on symbolic links in one path. */
const MAX_LINKS = 40;

function linkTarget(path: string): string | undefined {
  try {
    return lstatSync(path).isSymbolicLink() ? readlinkSync(path) : undefined;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

function resolveLinks(path: string, links: number): string {
  try {
    return realpathSync(path);
  } catch (error) {
    if (errorCode(error) !== "ENOENT" || path === "/") throw error;
  }
  // The last component is missing, or is a dangling link.
  const target = linkTarget(path);
  const parent = resolveLinks(dirname(path), links);
  if (target === undefined) {
    // Invalid UTF-8 is decoded to U+FFFD, so we would create a different name.
    if (basename(path).includes("\uFFFD"))
      throw new Error(`the name of ${path} is not UTF-8: rename it, or choose another directory`);
    return join(parent, basename(path));
  }
  if (links === MAX_LINKS) throw new Error(`${path}: too many symbolic links`);
  return resolveLinks(resolve(parent, target), links + 1);
}

/**
 * Resolves symbolic links, even in a path that does not exist yet. Throws for a link loop, an empty
 * path or invalid UTF-8.
 */
export function realPath(path: string): string {
  if (path === "") throw new Error("the path is empty");
  return resolveLinks(resolve(path), 0);
}

/** Like `realPath`, but returns a path that cannot be resolved as it is. */
export function tryRealPath(path: string): string {
  try {
    return realPath(path);
  } catch {
    return path;
  }
}

/** Whether two paths refer to the same file. A path that cannot be resolved equals only itself. */
export const isSamePath = (one: string, other: string): boolean =>
  one === other || tryRealPath(one) === tryRealPath(other);

// Paths in a stored spec are relative to the data directory if they are inside it, so that it can
// be moved.
import { homedir } from "node:os";
import { isAbsolute, relative, resolve } from "node:path";
import { tryRealPath } from "../../platform/real-path.ts";

/**
 * @param path an absolute path. A symbolic link is normally stored unresolved, because its target
 *   may be replaced
 */
export function storedPath(path: string, dataDir: string): string {
  const inside = [path, tryRealPath(path)]
    .map((each) => relative(dataDir, each))
    .find((each) => !/^\.\.(\/|$)/.test(each) && !isAbsolute(each));
  return inside === undefined ? path : inside || ".";
}

/** Shells do not expand the ~ of `audit-policy-file=~/policy.yaml`. */
export const absolutePath = (base: string, path: string): string =>
  resolve(base, path.replace(/^~(?=\/|$)/, homedir));

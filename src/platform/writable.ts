import { constants, existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { errorCode, errorMessage } from "./errors.ts";
import { realPath } from "./real-path.ts";
import { checkAccess } from "./runtime/access.ts";

const nearestEntry = (path: string): string =>
  existsSync(path) ? path : nearestEntry(dirname(path));

/**
 * Why this process could not write to a file or in a directory, or create it with its parents, if
 * so. Changes nothing.
 */
export function whyUnwritable(path: string, kind: "file" | "directory"): string | undefined {
  let entry = nearestEntry(path);
  const isDirectory = statSync(entry).isDirectory();
  const needsDirectory = entry !== path || kind === "directory";
  if (isDirectory !== needsDirectory) return `${entry} is a ${isDirectory ? "directory" : "file"}`;
  try {
    // A dangling link leads to another directory.
    entry = nearestEntry(realPath(path));
    checkAccess(entry, constants.W_OK);
    return undefined;
  } catch (error) {
    const code = errorCode(error);
    if (code === "EROFS") return `${entry} is on a read-only file system (${code})`;
    return code === "EACCES"
      ? `this user may not write to ${entry} (${code})`
      : errorMessage(error);
  }
}

// Changes the content of a user's file, and nothing else: its links, mode, owner, ACL and mounts
// stay.
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  openSync,
  type Stats,
  writeSync,
} from "node:fs";
import { fdatasyncSync } from "../../platform/durable.ts";
import { writeDurable } from "../../platform/files.ts";
import { copyXattrs } from "../../platform/linux/acl.ts";
import { realPath } from "../../platform/real-path.ts";
import { isLinux } from "../../platform/system.ts";

/**
 * Error codes that rule out an atomic replace: the file is a mount point, its directory is
 * read-only, or this user cannot copy the file's owner or attributes to a new file.
 */
const cannotReplace = new Set(["EBUSY", "EACCES", "EROFS", "EPERM", "EINVAL", "ENOTSUP"]);

/** Replaces the file atomically. Returns false if the new file cannot have the same metadata. */
function tryReplace(file: string, { uid, gid, mode }: Stats, text: string): boolean {
  try {
    writeDurable(file, text, 0o600, (fd) => {
      fchownSync(fd, uid, gid);
      if (isLinux) copyXattrs(file, `/proc/self/fd/${fd}`);
      fchmodSync(fd, mode & 0o777);
    });
    return true;
  } catch (error) {
    if (cannotReplace.has((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}

function writeAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length;)
    done += writeSync(fd, bytes, done, bytes.length - done, position + done);
}

/**
 * Overwrites in place, padding with newlines so that the file is valid after each step. The file
 * grows first, so that a full disk fails the edit before the old text is touched.
 */
function overwrite(fd: number, size: number, text: string): void {
  const length = Buffer.byteLength(text);
  const padded = Buffer.alloc(Math.max(size, length), "\n");
  writeAt(fd, padded.subarray(size), size);
  padded.write(text);
  writeAt(fd, padded, 0);
  ftruncateSync(fd, length);
  fdatasyncSync(fd);
}

/**
 * Rewrites a YAML or JSON file: atomically if its links and metadata can be preserved, and
 * otherwise in place, as kubectl does. Throws the system's error, such as EACCES for a file that is
 * read-only.
 */
export function editFile(path: string, text: string): void {
  const file = realPath(path);
  const fd = openSync(file, constants.O_WRONLY | constants.O_NOFOLLOW);
  try {
    const stats = fstatSync(fd);
    if (!stats.isFile()) throw new Error(`${path} is not a regular file`);
    if (stats.nlink > 1 || !tryReplace(file, stats, text)) overwrite(fd, stats.size, text);
  } finally {
    closeSync(fd);
  }
}

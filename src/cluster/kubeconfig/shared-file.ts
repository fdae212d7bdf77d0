// Changing a file that other programs change too, and that belongs to a user for
// whom kubun may run as root.
import { closeSync, existsSync, fchmodSync, fchownSync, lstatSync, openSync, realpathSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { writeAtomic, writeDurable } from "../../platform/files.ts";
import { copyAcl } from "../../platform/linux/acl.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { isRoot, makeDirectories, type Owner } from "../model/owner.ts";

/** Milliseconds after which a lock is one that a dead program left: it is held for one short write. */
const PATIENCE = 3000;

/**
 * Replaces the file's text by what `change` makes of it; undefined stands for no file.
 * The file is the owner's alone, and stays with whom it or its folder belongs to.
 * @param ownerOf chooses another owner for the new text
 * @throws UsageError with what the system says where it can't be read or written
 */
export async function changeShared(
  path: string,
  change: (before: string | undefined) => Promise<string | undefined>,
  ownerOf: (current: Owner, text: string) => Owner = (current) => current,
): Promise<void> {
  try {
    makeDirectories(dirname(path));
    const unlock = await lock(`${path}.lock`);
    try {
      // A link, as from ~/.kube/config to where settings are kept, stays one.
      const file = existsSync(path) ? realpathSync(path) : path;
      const before = existsSync(file) ? readTextFile(file) : undefined;
      const after = await change(before);
      if (after === undefined) return before === undefined ? undefined : rmSync(file);
      const current = statSync(before === undefined ? dirname(file) : file);
      // What a link leads to never changes its owner.
      const { uid, gid } = before !== undefined && lstatSync(path).isSymbolicLink() ? current : ownerOf(current, after);
      if (after === before && uid === current.uid) return;
      writeAtomic(file, after, 0o600, (fd) => isRoot() && fchownSync(fd, uid, gid));
    } finally {
      unlock();
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    throw new UsageError(`${path} can't be changed: ${(error as Error).message}`);
  }
}

/** Replaces the text of a file, if it exists, and keeps its owner, mode and ACL. Throws what the system says. */
export async function editShared(path: string, change: (before: string) => Promise<string>): Promise<void> {
  if (!existsSync(path)) return;
  const file = realpathSync(path);
  // Most calls change nothing, and need no lock.
  const seen = readTextFile(file);
  if ((await change(seen)) === seen) return;
  const unlock = await lock(`${path}.lock`);
  try {
    const after = await change(readTextFile(file));
    const { uid, gid, mode } = statSync(file);
    writeDurable(file, after, 0o600, (fd) => {
      fchownSync(fd, uid, gid);
      fchmodSync(fd, mode & 0o777);
      copyAcl(file, `/proc/self/fd/${fd}`);
    });
  } finally {
    unlock();
  }
}

/** As kubectl and kind do: who makes the file may write. */
async function lock(path: string): Promise<() => void> {
  for (const deadline = Date.now() + PATIENCE; ; await delay(20)) {
    try {
      closeSync(openSync(path, "wx", 0o600));
      return () => rmSync(path, { force: true });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      if (Date.now() > deadline) rmSync(path, { force: true });
    }
  }
}

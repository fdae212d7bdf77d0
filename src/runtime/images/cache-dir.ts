// Finds the directory of a user's layer cache, and checks that no other user has a say in it.
import { lstatSync, mkdirSync, type Stats } from "node:fs";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { bytesOf, resolveSymlinks, toByteString } from "./bytes.ts";
import { linkTarget } from "./merged-layers.ts";

const STICKY = 0o1000;

/** Whether only root can replace what a directory or symbolic link leads to. */
const isRootOnly = (stats: Stats): boolean =>
  stats.uid === 0 &&
  (stats.isSymbolicLink() || (stats.mode & 0o022) === 0 || (stats.mode & STICKY) !== 0);

/**
 * Creates the cache's directory, and returns its path without symbolic links.
 * @throws Error if another user could read it, or could change what root finds there
 */
export function openCacheDir(path: string): string {
  const root = machineRoot();
  const isRootOfInitialUserNamespace = process.geteuid!() === 0 && !isInUserNamespace();
  const resolved = resolveSymlinks(toByteString(path), (at) => {
    const component = bytesOf(root + at);
    if (lstatSync(component, { throwIfNoEntry: false }) === undefined)
      mkdirSync(component.toString(), {
        recursive: true,
        mode: at === toByteString(path) ? 0o700 : 0o755,
      });
    if (isRootOfInitialUserNamespace && !isRootOnly(lstatSync(component)))
      throw new Error(`users other than root can change ${bytesOf(at)}`);
    return linkTarget(root + at);
  });
  const dir = root + bytesOf(resolved).toString();
  const { uid, mode } = lstatSync(dir);
  if (uid !== process.geteuid!() || (mode & 0o077) !== 0)
    throw new Error(`${path} must belong to this user and have the mode 0700`);
  return dir;
}

// The user for whom root runs a cluster. That user has the admin kubeconfig, and
// can use `status`, `logs` and `image` without sudo.
import { chownSync, existsSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { allowUser } from "../../platform/linux/acl.ts";
import { openWithoutLinks } from "../../platform/linux/inside.ts";
import { runSync } from "../../platform/process.ts";
import { realPath } from "../../platform/real-path.ts";
import { isRoot, type Owner } from "./user.ts";

export { invokingHome, isMachineRoot, isRoot, isRootless, type Owner, ROOTLESS_VARIABLE, sudoUser } from "./user.ts";

/** Reads a user name, UID or UID:GID. Throws for a name that the machine does not have. */
export function parseOwner(text: string): Owner {
  const [, uid, gid = uid] = /^(\d{1,10})(?::(\d{1,10}))?$/.exec(text) ?? [];
  if (uid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  const idOf = (flag: string) => {
    const { code, stdout } = runSync(["id", flag, "--", text]);
    if (code !== 0) throw new Error("must be the name of a user of this machine, a UID, or UID:GID");
    return Number(stdout);
  };
  return { uid: idOf("-u"), gid: idOf("-g") };
}

export const Access = { search: 1, read: 4, list: 5, connect: 6, all: 7 } as const;

/**
 * Gives the owner access to something of root's. Throws if any part of the path is a
 * symbolic link, or the file has a second name: a user could have put either there.
 */
export function share(path: string, owner: Owner | undefined, access: number): void {
  if (owner === undefined || !isRoot()) return;
  using place = openWithoutLinks(path);
  const stats = statSync(place.path);
  if (!stats.isDirectory() && stats.nlink > 1) throw new Error(`${path} has another hard link, so its permissions are not changed`);
  allowUser(place.path, owner.uid, access);
}

/** As `share`, for a file that this process has just created. */
export function shareOpenFile(fd: number, owner: Owner | undefined, access: number): void {
  if (owner !== undefined && isRoot()) allowUser(`/proc/self/fd/${fd}`, owner.uid, access);
}

/** Creates a directory and its missing parents, which belong to whoever owns the directory above them. */
export function makeDirectories(path: string): void {
  if (existsSync(path)) return;
  makeDirectories(dirname(path));
  using parent = openWithoutLinks(realPath(dirname(path)));
  const { uid, gid } = statSync(parent.path);
  // Other users have to pass through root's, to reach what is shared with them.
  using made = parent.folder(basename(path), uid === 0 ? 0o755 : 0o750);
  if (isRoot()) chownSync(made.path, uid, gid);
}

// The user for whom root runs a cluster. That user has the admin kubeconfig, and
// can use `status`, `logs` and `image` without sudo.
import { chownSync, existsSync, fchownSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { allowUser } from "../../platform/linux/acl.ts";
import { openWithoutLinks } from "../../platform/linux/secure-join.ts";
import { mustRun, runSync } from "../../platform/process.ts";
import { realPath } from "../../platform/real-path.ts";
import { isRoot, type Owner, sudoUser } from "./user.ts";

export { invokingHome, isRealRoot, isRoot, isRootless, type Owner, sudoUser } from "./user.ts";

/** Reads a user name, UID or UID:GID. Throws for a name that the machine does not have. */
export function parseOwner(text: string): Owner {
  const [, uid, gid = uid] = /^(\d{1,10})(?::(\d{1,10}))?$/.exec(text) ?? [];
  if (uid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  const idOf = (flag: string) => {
    const { code, stdout } = runSync(["id", flag, "--", text]);
    if (code !== 0)
      throw new Error("must be the name of a user of this machine, a UID, or UID:GID");
    return Number(stdout);
  };
  return { uid: idOf("-u"), gid: idOf("-g") };
}

export const Access = { search: 1, read: 4, list: 5, connect: 6, all: 7 } as const;

/**
 * Gives the owner access to a root-owned file. Throws for a symbolic link in the path or a
 * hard-linked file, since a user could have planted either.
 */
export function grantAccess(path: string, owner: Owner | undefined, access: number): void {
  if (owner === undefined || !isRoot()) return;
  using handle = openWithoutLinks(path);
  const stats = statSync(handle.path);
  if (!stats.isDirectory() && stats.nlink > 1)
    throw new Error(`${path} has another hard link, so its permissions are not changed`);
  allowUser(handle.path, owner.uid, access);
}

/** As `grantAccess`, for a file that this process has just created. */
export function grantAccessToFd(fd: number, owner: Owner | undefined, access: number): void {
  if (owner !== undefined && isRoot()) allowUser(`/proc/self/fd/${fd}`, owner.uid, access);
}

/**
 * Creates a directory and its missing parents, which belong to whoever owns the directory above
 * them.
 * @param user owns them instead if they are below a shared directory, such as /tmp
 */
export function makeDirectories(path: string, user?: Owner): void {
  if (existsSync(path)) return;
  makeDirectories(dirname(path), user);
  using parent = openWithoutLinks(realPath(dirname(path)));
  const parentStats = statSync(parent.path);
  const isShared = parentStats.mode & 0o002 || (parentStats.mode & 0o020 && parentStats.gid !== 0);
  const { uid, gid } = user && isShared ? user : parentStats;
  // Other users must be able to traverse root's directories to reach the files shared with them.
  using created = parent.ensureDirectory(basename(path), uid === 0 ? 0o755 : 0o750);
  if (isRoot()) chownSync(created.path, uid, gid);
}

/** Under sudo, makes the invoking user the owner of a file that this process has just created. */
export function chownToSudoUser(fd: number): void {
  const user = sudoUser();
  try {
    if (user) fchownSync(fd, user.uid, user.gid);
  } catch (error) {
    // Keep the file even if chown is not possible, as on FAT, or on NFS with root_squash.
    if (!["EPERM", "EINVAL", "ENOTSUP"].includes((error as NodeJS.ErrnoException).code ?? ""))
      throw error;
  }
}

/** Recursively changes a directory's owner to the user, without following symbolic links. */
export async function chownTree(dir: string, user: Owner | undefined): Promise<void> {
  if (user) await mustRun(["chown", "-hR", `${user.uid}:${user.gid}`, "--", dir]);
}

/**
 * Calls `chownToSudoUser` only in directories that the user can write to. Programs and caches in
 * root's directories must stay root's.
 */
export const chownInUsersDirectory =
  (dir: string) =>
  (fd: number): void => {
    const { uid, mode } = statSync(dir);
    if (uid === sudoUser()?.uid || mode & 0o002) chownToSudoUser(fd);
  };

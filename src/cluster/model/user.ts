// Identifies the user who runs this command, also under sudo and in a rootless cluster.

import { homeOf } from "../../platform/accounts.ts";
import { homeDirectory } from "../../platform/home-directory.ts";

export interface Owner {
  uid: number;
  gid: number;
}

export const isRoot = (): boolean => process.getuid?.() === 0;

/** Set for the processes in the namespaces of a rootless cluster. */
export const ROOTLESS_VARIABLE = "KUBUN_ROOTLESS";

/**
 * Whether this process is root only of a rootless cluster's namespaces, and an ordinary user to the
 * machine.
 */
export const isRootless = (): boolean => isRoot() && process.env[ROOTLESS_VARIABLE] === "1";

/** Set for the processes in the namespaces of a cluster that root runs with isolated nodes. */
export const ISOLATED_VARIABLE = "KUBUN_ISOLATED";

/** Whether this process has a cluster's network and mounts instead of the machine's. */
export const isInClusterNamespaces = (): boolean =>
  isRootless() || (isRoot() && process.env[ISOLATED_VARIABLE] === "1");

/**
 * Whether this process is root, and not only in a rootless cluster. Root's clusters are in /var/lib
 * and /run.
 */
export const isRealRoot = (): boolean => isRoot() && !isRootless();

/** The user who became root with sudo, if any. */
export function sudoUser(
  { SUDO_UID = "", SUDO_GID = SUDO_UID }: NodeJS.ProcessEnv = process.env,
): Owner | undefined {
  if (
    !isRealRoot() ||
    ![SUDO_UID, SUDO_GID].every((id) => /^\d+$/.test(id)) ||
    Number(SUDO_UID) === 0
  )
    return undefined;
  return { uid: Number(SUDO_UID), gid: Number(SUDO_GID) };
}

/** The home directory of the person who runs this command: with sudo, not root's. */
export function invokingHome(): string {
  const user = sudoUser();
  return (user && homeOf(user.uid)) || homeDirectory();
}

// Determines which sysctls are namespaced, and so can be set without affecting the host
// (namespaces(7)).

/** The System V IPC parameters that are per IPC namespace. */
const ipc: ReadonlySet<string> = new Set(
  ["msgmax", "msgmnb", "msgmni", "sem", "shmall", "shmmax", "shmmni", "shm_rmid_forced"].map(
    (name) => `kernel.${name}`,
  ),
);

import { dottedSysctl } from "../sysctl-name.ts";

/** The parameter's path. Throws on path traversal. */
export function sysctlFile(name: string, root = "/proc/sys"): string {
  const parts = dottedSysctl(name)
    .split(".")
    .map((part) => part.replaceAll("/", "."));
  if (parts.some((part) => part === "" || part === "." || part === ".." || part.includes("\0")))
    throw new Error(`sysctl ${JSON.stringify(name)} is not a name`);
  return `${root}/${parts.join("/")}`;
}

/** The namespace of a parameter; undefined if it is global. */
export function sysctlNamespace(name: string): "net" | "ipc" | "uts" | "user" | undefined {
  const dotted = dottedSysctl(name);
  if (dotted.startsWith("net.")) return "net";
  if (dotted.startsWith("user.")) return "user";
  if (ipc.has(dotted) || dotted.startsWith("fs.mqueue.")) return "ipc";
  return dotted === "kernel.domainname" ? "uts" : undefined;
}

/** Throws runc's error for a parameter outside the given namespaces. */
export function checkSysctls(
  names: Iterable<string>,
  privateNamespaces: ReadonlySet<string>,
): void {
  for (const name of names) {
    sysctlFile(name);
    const kind = sysctlNamespace(name);
    if (kind === undefined)
      throw new Error(
        `sysctl ${JSON.stringify(dottedSysctl(name))} is not in a separate kernel namespace`,
      );
    if (!privateNamespaces.has(kind))
      throw new Error(
        `sysctl ${JSON.stringify(dottedSysctl(name))} is not allowed in the host's ${kind} namespace`,
      );
  }
}

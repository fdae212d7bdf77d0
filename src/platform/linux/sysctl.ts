// Which kernel parameters belong to a namespace, so that setting them there
// changes nothing for the rest of the machine (namespaces(7)).

/** Those of System V shared memory, semaphores and message queues that the kernel keeps an IPC namespace. */
const ipc: ReadonlySet<string> = new Set(
  ["msgmax", "msgmnb", "msgmni", "sem", "shmall", "shmmax", "shmmni", "shm_rmid_forced"].map((name) => `kernel.${name}`),
);

/**
 * The name with dots between its parts. As in sysctl(8) the first separator
 * says which of the two stands between parts; the other belongs to a part:
 * "net/ipv4/conf/eth0.1/rp_filter" is "net.ipv4.conf.eth0/1.rp_filter".
 */
export function dottedSysctl(name: string): string {
  if (/[./]/.exec(name)?.[0] !== "/") return name;
  return name.replace(/[./]/g, (c) => (c === "/" ? "." : "/"));
}

/** The parameter's file. Throws an Error for a name that would lead elsewhere. */
export function sysctlFile(name: string): string {
  const parts = dottedSysctl(name)
    .split(".")
    .map((part) => part.replaceAll("/", "."));
  if (parts.some((part) => part === "" || part === "." || part === ".." || part.includes("\0")))
    throw new Error(`sysctl ${JSON.stringify(name)} is not a name`);
  return `/proc/sys/${parts.join("/")}`;
}

/** The namespace that a parameter belongs to; undefined where it is the whole machine's. */
export function sysctlNamespace(name: string): "net" | "ipc" | "uts" | "user" | undefined {
  const dotted = dottedSysctl(name);
  if (dotted.startsWith("net.")) return "net";
  if (dotted.startsWith("user.")) return "user";
  if (ipc.has(dotted) || dotted.startsWith("fs.mqueue.")) return "ipc";
  return dotted === "kernel.domainname" ? "uts" : undefined;
}

/** Throws an Error, in runc's words, for a parameter that is not of one of these namespaces. */
export function checkSysctls(names: Iterable<string>, own: ReadonlySet<string>): void {
  for (const name of names) {
    sysctlFile(name);
    const kind = sysctlNamespace(name);
    if (kind === undefined) throw new Error(`sysctl ${JSON.stringify(dottedSysctl(name))} is not in a separate kernel namespace`);
    if (!own.has(kind)) throw new Error(`sysctl ${JSON.stringify(dottedSysctl(name))} is not allowed in the host's ${kind} namespace`);
  }
}

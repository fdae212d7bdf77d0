// Creates namespaces, pins them to files, and enters them briefly. All switches are synchronous and
// undone before returning, so other code never runs in the wrong namespace.
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";
import { dottedSysctl } from "../sysctl-name.ts";
import { bindMount, detachMount } from "./mount.ts";
import { ownSysctlRoot } from "./proc-sys.ts";
import { checkSysctls, sysctlFile } from "./sysctl.ts";

const flags = { net: 0x40000000, ipc: 0x08000000, uts: 0x04000000 } as const;
export type NamespaceKind = keyof typeof flags;

const currentNamespacePath = (kind: NamespaceKind) => `/proc/thread-self/ns/${kind}`;

/**
 * Returns to the original namespace. Aborts the process on failure, because continuing in the wrong
 * namespace is unsafe.
 */
function restoreNamespace(fd: number, kind: NamespaceKind): void {
  if (libc().setns(fd, flags[kind]) === 0) return;
  process.stderr.write(`fatal: can't return to the ${kind} namespace: errno ${errno()}\n`);
  process.abort();
}

/**
 * Creates namespaces and pins each to a new file. The `setup` callback runs in the new namespaces
 * before they are pinned, for example to set the host name. Its argument lists the namespace kinds
 * that were created; all other kinds are still the host's.
 */
export function createNamespaces(
  pinPaths: Partial<Record<NamespaceKind, string>>,
  setup?: (privateKinds: ReadonlySet<NamespaceKind>) => void,
): void {
  const kinds = (Object.keys(flags) as NamespaceKind[]).filter((k) => pinPaths[k] !== undefined);
  const original = kinds.map((kind) => [kind, openSync(currentNamespacePath(kind), "r")] as const);
  const created: string[] = [];
  try {
    checkSyscall(libc().unshare(kinds.reduce((bits, k) => bits | flags[k], 0)), "unshare");
    try {
      setup?.(new Set(kinds));
      for (const kind of kinds) {
        const pinPath = pinPaths[kind]!;
        mkdirSync(dirname(pinPath), { recursive: true });
        writeFileSync(pinPath, "");
        bindMount(currentNamespacePath(kind), pinPath);
        created.push(pinPath);
      }
    } finally {
      for (const [kind, fd] of original) restoreNamespace(fd, kind);
    }
  } catch (error) {
    for (const pinPath of created) removeNamespace(pinPath);
    throw error;
  } finally {
    for (const [, fd] of original) closeSync(fd);
  }
}

/** Unpins a namespace. Idempotent. */
export function removeNamespace(pinPath: string): void {
  detachMount(pinPath);
  rmSync(pinPath, { force: true });
}

function joinNamespace(kind: NamespaceKind, pinPath: string): void {
  const target = openSync(pinPath, "r");
  try {
    checkSyscall(libc().setns(target, flags[kind]), `setns ${pinPath}`);
  } finally {
    closeSync(target);
  }
}

/** Creates a network namespace that ends with the returned descriptor, and with its sockets. */
export function openNetworkNamespace(): number {
  const original = openSync(currentNamespacePath("net"), "r");
  try {
    checkSyscall(libc().unshare(flags.net), "unshare");
    try {
      return openSync(currentNamespacePath("net"), "r");
    } finally {
      restoreNamespace(original, "net");
    }
  } finally {
    closeSync(original);
  }
}

/** Runs a synchronous function inside a pinned namespace. */
export function inNamespace<R>(kind: NamespaceKind, pinPath: string, visit: () => R): R {
  const original = openSync(currentNamespacePath(kind), "r");
  try {
    joinNamespace(kind, pinPath);
    try {
      return visit();
    } finally {
      restoreNamespace(original, kind);
    }
  } finally {
    closeSync(original);
  }
}

/** Sets the host name of the UTS namespace this is called in. */
export function setHostname(name: string): void {
  const bytes = Buffer.from(name);
  if (bytes.length > 0)
    checkSyscall(libc().sethostname(ptr(bytes), BigInt(bytes.length)), "sethostname");
}

/** Moves this process and its future children to a new UTS namespace with the given host name. */
export function unshareHostname(name: string): void {
  checkSyscall(libc().unshare(flags.uts), "unshare");
  setHostname(name);
}

const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const SIOCGIFFLAGS = 0x8913n;
const SIOCSIFFLAGS = 0x8914n;
const IFF_UP = 1;

/** Brings a link up in the current network namespace (netdevice(7)). */
export function linkUp(name: string): void {
  const fd = checkSyscall(libc().socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "socket");
  try {
    const request = Buffer.alloc(40);
    request.write(name, 0, 15);
    checkSyscall(libc().ioctl(fd, SIOCGIFFLAGS, ptr(request)), `SIOCGIFFLAGS ${name}`);
    request.writeUInt16LE(request.readUInt16LE(16) | IFF_UP, 16);
    checkSyscall(libc().ioctl(fd, SIOCSIFFLAGS, ptr(request)), `SIOCSIFFLAGS ${name}`);
  } finally {
    closeDescriptor(fd);
  }
}

function loopbackAddress(family: 4 | 6, port: number): Buffer {
  if (family === 4) {
    const address = Buffer.alloc(16);
    address.writeUInt16LE(AF_INET, 0);
    address.writeUInt16BE(port, 2);
    address.set([127, 0, 0, 1], 4);
    return address;
  }
  const address = Buffer.alloc(28);
  address.writeUInt16LE(AF_INET6, 0);
  address.writeUInt16BE(port, 2);
  address[23] = 1;
  return address;
}

/** The longest poll interval for a pending connect, in milliseconds. */
const MAX_CONNECT_POLL = 50;

/**
 * Opens a TCP connection from a namespace. A socket belongs to the namespace it was made in,
 * wherever it is used later. Resolves with a non-blocking descriptor that the caller owns; rejects
 * with the errno, or with ETIMEDOUT after `timeout` milliseconds.
 * @param address a sockaddr_in or sockaddr_in6
 */
export async function connectFrom(
  pinPath: string,
  address: Uint8Array,
  timeout: number,
): Promise<number> {
  const fd = inNamespace("net", pinPath, () =>
    checkSyscall(
      libc().socket(address[0]!, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
      "socket",
    ),
  );
  const began = performance.now();
  try {
    // Repeating connect(2) returns the result of the first call. Within a machine, the second
    // call usually has it.
    while (libc().connect(fd, ptr(address), address.length) !== 0) {
      const e = errno();
      if (e === Errno.EISCONN) break;
      if (e === Errno.EINPROGRESS) continue;
      const waited = performance.now() - began;
      if (e !== Errno.EALREADY || waited > timeout)
        throw new SystemError(
          `connect to port ${(address[2]! << 8) | address[3]!}`,
          e === Errno.EALREADY ? Errno.ETIMEDOUT : e,
        );
      await delay(Math.min(MAX_CONNECT_POLL, 1 + waited / 4));
    }
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

/** Like `connectFrom`, to a port of the namespace's loopback. */
export const connectLoopback = (
  pinPath: string,
  family: 4 | 6,
  port: number,
  timeout = 10_000,
): Promise<number> => connectFrom(pinPath, loopbackAddress(family, port), timeout);

export interface LinkCounters {
  name: string;
  rxBytes: bigint;
  rxErrors: bigint;
  txBytes: bigint;
  txErrors: bigint;
}

/** Traffic of each link in a namespace, loopback left out (proc(5), /proc/net/dev). */
export function linkCounters(pinPath: string): LinkCounters[] {
  const text = inNamespace("net", pinPath, () => readFileSync("/proc/thread-self/net/dev", "utf8"));
  const links: LinkCounters[] = [];
  for (const line of text.split("\n").slice(2)) {
    const [name, rest] = line.split(":");
    if (rest === undefined || name === undefined) continue;
    const n = rest.trim().split(/\s+/);
    if (name.trim() === "lo") continue;
    links.push({
      name: name.trim(),
      rxBytes: BigInt(n[0] ?? 0),
      rxErrors: BigInt(n[2] ?? 0),
      txBytes: BigInt(n[8] ?? 0),
      txErrors: BigInt(n[10] ?? 0),
    });
  }
  return links;
}

/**
 * Sets sysctls such as {"net.core.somaxconn": "128"} in the current namespaces. Throws before
 * writing anything if one is outside the namespaces in `privateKinds`.
 */
export function setSysctls(
  values: Readonly<Record<string, string>>,
  privateKinds: ReadonlySet<NamespaceKind>,
): void {
  checkSysctls(Object.keys(values), privateKinds);
  for (const [name, value] of Object.entries(values)) {
    try {
      writeFileSync(sysctlFile(name, ownSysctlRoot()), value);
    } catch (error) {
      const [reason] = (error as Error).message.split(", ");
      throw new Error(
        `can't set sysctl ${JSON.stringify(dottedSysctl(name))} to ${JSON.stringify(value)}: ${reason}`,
        { cause: error },
      );
    }
  }
}

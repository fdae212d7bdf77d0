// The machine's listening TCP sockets, from proc_net(5).
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { allPids, ifReadable, procFile } from "../../platform/process-table.ts";
import { runtime } from "../../platform/runtime/runtime.ts";

export interface Listener {
  /** "all" is the wildcard address, and "local" is loopback. */
  scope: "all" | "local" | "other";
  port: number;
  inode: string;
}

const LISTEN = "0A";

/** Parses /proc/net/tcp or tcp6. */
export function parseListeners(table: string): Listener[] {
  return table
    .trim()
    .split("\n")
    .slice(1)
    .flatMap((line) => {
      const fields = line.trim().split(/\s+/);
      const [address = "", port = ""] = (fields[1] ?? "").split(":");
      if (fields[3] !== LISTEN) return [];
      const scope = /^0+$/.test(address)
        ? "all"
        : /^(0100007F|0{24}01000000|0{16}FFFF00000100007F)$/.test(address)
          ? "local"
          : "other";
      return [{ scope, port: Number.parseInt(port, 16), inode: fields[9] ?? "" }];
    });
}

export const listeners = (): Listener[] =>
  ["/proc/net/tcp", "/proc/net/tcp6"]
    .filter((f) => existsSync(f))
    .flatMap((f) => parseListeners(readFileSync(f, "utf8")));

/** The socket that prevents binding this port on all addresses, or on loopback. */
export const conflictingListener = (
  port: number,
  all: readonly Listener[],
  onAllAddresses: boolean,
): Listener | undefined =>
  all.find((l) => l.port === port && (onAllAddresses || l.scope !== "other"));

/**
 * Tests a port by binding it, for systems without /proc. BSD lets 127.0.0.1 and 0.0.0.0 bind the
 * same port, so both are tried.
 */
export function canListen(port: number): boolean {
  try {
    for (const host of ["127.0.0.1", "0.0.0.0"])
      runtime.listen({ host, port }, { data() {} }).stop(true);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "EADDRINUSE";
  }
}

/**
 * Describes the process that owns a socket, as in "nginx, process 123". Undefined if this user may
 * not inspect the process.
 */
export function processOf({ inode }: Listener): string | undefined {
  for (const pid of allPids()) {
    const isSocket = (fd: string): boolean =>
      readlinkSync(`/proc/${pid}/fd/${fd}`) === `socket:[${inode}]`;
    if (!ifReadable(() => readdirSync(`/proc/${pid}/fd`).some(isSocket))) continue;
    const name = ifReadable(() => procFile(pid, "comm"));
    if (name) return `${name.trim()}, process ${pid}`;
  }
  return undefined;
}

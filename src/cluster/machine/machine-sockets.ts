// Asks the kernel what listens on a cluster's ports, and whether it is the cluster.
import { readdirSync, readlinkSync } from "node:fs";
import { familyOf, formatAddress, unmapIPv4 } from "../../api/rules/ip.ts";
import type { StoredSettings } from "../../network/guard/guard.ts";
import { isWithin } from "../../network/model/model.ts";
import { isLoopback, onAddress, type Socket } from "../../network/model/ports.ts";
import { SystemError } from "../../platform/ffi.ts";
import { type ListeningSocket, listeningSockets } from "../../platform/linux/listening-sockets.ts";
import { ifReadable } from "../../platform/process-table.ts";
import { findProcesses } from "../processes/find.ts";
import { DATA_DIR_FLAG_PREFIX } from "../processes/launch.ts";

/** Whether each socket of the last call is the cluster's, by its inode. Finding out is slow. */
let known = new Map<number, boolean>();

function ipOf({ address }: ListeningSocket): string {
  const family = address.length === 8 ? "IPv4" : "IPv6";
  return formatAddress(unmapIPv4({ family, value: BigInt(`0x${address}`) }));
}

/** The targets of the descriptors of the cluster's processes, such as "socket:[123]". */
function openFilesOf({ pid, dataDir }: StoredSettings): Set<string | undefined> {
  const flag = DATA_DIR_FLAG_PREFIX + dataDir;
  const others = findProcesses((args) => (args.includes(flag) ? {} : undefined));
  return new Set(
    [pid, ...others.map(({ process }) => process.pid)].flatMap((each) =>
      (ifReadable(() => readdirSync(`/proc/${each}/fd`)) ?? []).map((fd) =>
        ifReadable(() => readlinkSync(`/proc/${each}/fd/${fd}`)),
      ),
    ),
  );
}

/** Empty on a kernel without CONFIG_INET_DIAG, where the cluster reaches only the node's addresses. */
function listed(): ListeningSocket[] {
  try {
    return listeningSockets();
  } catch (error) {
    if (error instanceof SystemError) return [];
    throw error;
  }
}

export function machineSockets(ports: ReadonlySet<number>, settings: StoredSettings): Socket[] {
  const before = known;
  known = new Map();
  let files: Set<string | undefined> | undefined;
  const holds = (inode: number): boolean => {
    files ??= openFilesOf(settings);
    return files.has(`socket:[${inode}]`);
  };
  return listed().flatMap((socket) => {
    const { port, inode } = socket;
    const ip = ipOf(socket);
    if (!ports.has(port) || isLoopback(ip)) return [];
    // Whatever listens on an address of the cluster alone is there for the cluster.
    const isOwn = before.get(inode) ?? (isWithin(settings.inside, ip) || holds(inode));
    known.set(inode, isOwn);
    const families = ip === "::" ? (["IPv4", "IPv6"] as const) : [familyOf(ip)];
    return { protocol: "tcp", port, ...onAddress(ip), families, isOwn };
  });
}

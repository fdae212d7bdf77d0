// Reads the listening sockets of pods from proc_net(5), without connecting to them.
import { readFile } from "node:fs/promises";
import type * as core from "../../api/gen/core/v1.ts";
import { formatAddress } from "../../api/rules/ip.ts";
import type { ListeningSocket, PodSockets } from "../../api/rules/listening-sockets.ts";
import type { PodContext } from "../pod/context.ts";
import { networkProcessOf } from "../pod/network-process.ts";

/** Rows without a peer, in the state TCP_LISTEN or, for UDP, TCP_CLOSE. */
const rows = { TCP: /: (\w+):(\w+) 0+:0000 0A /g, UDP: /: (\w+):(\w+) 0+:0000 07 /g };
const IPV4_MAPPED = /^0{16}FFFF0000/;

/** The kernel prints an address as 32-bit words in little-endian order. */
function addressOf(hex: string): string {
  const bytes = Buffer.from(hex.replace(IPV4_MAPPED, ""), "hex").swap32();
  return formatAddress({
    family: bytes.length === 4 ? "IPv4" : "IPv6",
    value: BigInt(`0x${bytes.toString("hex")}`),
  });
}

/** Rejects if the process has exited. */
export async function socketsOf(pid: number): Promise<ListeningSocket[]> {
  const sockets: ListeningSocket[] = [];
  for (const protocol of ["TCP", "UDP"] as const) {
    const file = `/proc/${pid}/net/${protocol.toLowerCase()}`;
    // The kernel may lack IPv6.
    const table =
      (await readFile(`${file}6`, "latin1").catch(() => "")) + (await readFile(file, "latin1"));
    for (const [, address, port] of table.matchAll(rows[protocol]))
      sockets.push({ protocol, address: addressOf(address!), port: Number.parseInt(port!, 16) });
  }
  return sockets;
}

/** By PID. Each read walks the kernel's whole table, so requests that come together share it. */
const reads = new Map<number, Promise<ListeningSocket[]>>();

function sharedSocketsOf(pid: number): Promise<ListeningSocket[]> {
  const read = reads.get(pid) ?? socketsOf(pid).finally(() => reads.delete(pid));
  reads.set(pid, read);
  return read;
}

export async function socketsOfPods(
  ctx: PodContext,
  pods: readonly core.Pod[],
  namespace: string | null,
): Promise<PodSockets> {
  const found: Record<string, ListeningSocket[]> = {};
  for (const pod of pods) {
    if (namespace && pod.metadata.namespace !== namespace) continue;
    const pid = await networkProcessOf(ctx, pod);
    const sockets = pid && (await sharedSocketsOf(pid).catch(() => undefined));
    if (sockets) found[pod.metadata.uid!] = sockets;
  }
  return found;
}

// Defines the nftables rules that log new connections, and parses the logged packets.

import { protocols } from "../../api/rules/calico-values.ts";
import { type Family, formatAddress } from "../../api/rules/ip.ts";
import type { NftBase } from "../../network/table.ts";
import type { Flow } from "../felix/graph/verdict.ts";
import { protocolsWithPorts } from "../felix/model/types.ts";

/**
 * A table that logs the first packet of each connection from or to a pod, and never drops a packet.
 * Its chains run after Service DNAT, and before policies can drop the packet.
 * @param links the pods' bridge, or the pattern of their interfaces
 */
export function loggingBase(links: string, group: number, prefix: string): NftBase {
  // A connection stays "new" until it gets a reply, but is confirmed once its first packet has
  // passed.
  const log = `ct state new ct status & confirmed == 0 log prefix "${prefix}" group ${group}`;
  const fromPod = `iifname "${links}" ${log} accept`;
  return {
    chains: [
      {
        name: "log-forward",
        hook: "filter hook forward priority filter - 1",
        rules: [fromPod, `oifname "${links}" ${log}`],
      },
      { name: "log-input", hook: "filter hook input priority filter - 1", rules: [fromPod] },
    ],
  };
}

const [SYN, ACK] = [0x02, 0x10];

function addressAt(packet: Buffer, at: number, family: Family): string {
  if (family === "IPv4") return packet.subarray(at, at + 4).join(".");
  return formatAddress({
    family,
    value: (packet.readBigUInt64BE(at) << 64n) | packet.readBigUInt64BE(at + 8),
  });
}

/**
 * Parses a logged packet. Returns undefined if it is truncated, or is TCP but not an initial SYN,
 * because its direction is unknown.
 */
export function connectionOf(packet: Buffer): Flow | undefined {
  const isV4 = packet[0]! >> 4 === 4;
  const family = isV4 ? "IPv4" : "IPv6";
  const start = isV4 ? Math.max(20, (packet[0]! & 15) * 4) : 40;
  if (packet.length < start + 4) return undefined;
  const protocol = packet[isV4 ? 9 : 6]!;
  if (protocol === protocols.tcp && ((packet[start + 13] ?? 0) & (SYN | ACK)) !== SYN)
    return undefined;
  const isIcmp = protocol === protocols.icmp || protocol === protocols.icmpv6;
  return {
    family,
    protocol,
    source: addressAt(packet, isV4 ? 12 : 8, family),
    destination: addressAt(packet, isV4 ? 16 : 24, family),
    ...(protocolsWithPorts.includes(protocol) && {
      sourcePort: packet.readUInt16BE(start),
      destinationPort: packet.readUInt16BE(start + 2),
    }),
    ...(isIcmp && { icmp: { type: packet[start]!, code: packet[start + 1]! } }),
  };
}

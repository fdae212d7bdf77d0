// The rules by which a FelixConfiguration forbids traffic for all pods, whatever their policies
// allow.
import type { Family } from "../../../api/rules/ip.ts";
import type { NftBase } from "../../../network/table.ts";

export interface PodGuards {
  /** Drops new connections from pods to their own node. */
  readonly dropToHost?: boolean;
  readonly dropIpip?: boolean;
  /** Drops VXLAN packets that pods send to this UDP port. */
  readonly vxlanPort?: number;
  /** Further patterns of workload interfaces, such as "tap*". */
  readonly otherInterfaces?: readonly string[];
}

export const hasGuards = (guards: PodGuards): boolean => Object.values(guards).some(Boolean);

/** @param bridge the pods' bridge, or the pattern of their interfaces */
export function guardChains(
  family: Family,
  ndpMatch: string,
  bridge: string,
  { dropToHost, dropIpip, vxlanPort }: PodGuards,
): NftBase["chains"] {
  const from = `iifname "${bridge}"`;
  const tunnels = [
    ...(dropIpip ? [`${from} meta l4proto 4 drop`] : []),
    ...(vxlanPort ? [`${from} udp dport ${vxlanPort} drop`] : []),
  ];
  const input = [
    ...(family === "IPv6" ? [`${ndpMatch} accept`] : []),
    "ct state established,related accept",
    `${from} drop`,
  ];
  return [
    ...(dropToHost
      ? [{ name: "pods-to-host", hook: "filter hook input priority filter + 1", rules: input }]
      : []),
    ...(tunnels.length > 0
      ? [
          {
            name: "pod-tunnels",
            hook: "filter hook prerouting priority mangle + 1",
            rules: tunnels,
          },
        ]
      : []),
  ];
}

// Opens the host's firewall for Calico. Felix's tables still drop what the policies deny.
import { deepEqual } from "../../api/equal.ts";
import { Firewall } from "../../network/firewall/firewall.ts";
import { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import {
  cidrOpenings,
  linkOpenings,
  type Opening,
  portOpenings,
} from "../../network/model/openings.ts";
import type { Port } from "../../network/model/ports.ts";
import type { Tunnels } from "../felix/rules/hosts.ts";
import { networkText } from "../felix/rules/networks.ts";
import { tunnelSources, tunnelsOf } from "../felix/tunnels.ts";
import type { OverlayState } from "../overlay/overlay.ts";

const TAG = "kubun-calico-node";
const BGP_PORT = 179;

export const tunnelPorts = ({ vxlanPort, wireguardPorts }: Tunnels): Port[] =>
  [...(vxlanPort ? [vxlanPort] : []), ...wireguardPorts].map((port) => ({ protocol: "udp", port }));

/** @param prefixes the prefixes of the interfaces that Felix protects */
export function firewallOpenings(
  { nodes, pools, podCidrs, felix }: OverlayState,
  prefixes: readonly string[],
): Opening[] {
  const ports = [
    { protocol: "tcp", port: BGP_PORT },
    ...tunnelPorts(tunnelsOf(nodes, pools, felix)),
  ];
  const hosts = [...new Set(tunnelSources(nodes, felix).map(networkText))].sort();
  // With Return, the firewall decides what reaches the host.
  const workloads =
    felix.defaultEndpointToHostAction?.toLowerCase() === "return"
      ? podCidrs.flatMap(cidrOpenings)
      : prefixes.flatMap((prefix) => linkOpenings(`${prefix}*`));
  return [...workloads, ...portOpenings(hosts, ports)];
}

/** Keeps the firewall open for exactly what `openings` returns. */
export function hostFirewall(openings: () => readonly Opening[]): FirewallReconciler {
  const firewall = new Firewall(TAG);
  let applied: readonly Opening[] | undefined;
  const following = {
    generation: () =>
      applied && !deepEqual(applied, openings()) ? undefined : firewall.generation(),
    allowOnly(wanted: readonly Opening[]) {
      applied = wanted;
      return firewall.allowOnly(wanted);
    },
    lastChains: [],
  };
  return new FirewallReconciler(following, () => ({ openings: openings() }));
}

export const closeFirewall = (): Promise<unknown> => new Firewall(TAG).removeRules();

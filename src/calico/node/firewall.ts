// Opens the host's firewall for Calico. Felix's tables still drop what the policies deny.
import { deepEqual } from "../../api/equal.ts";
import { formatInputMatch } from "../../network/firewall/chains.ts";
import { Firewall } from "../../network/firewall/firewall.ts";
import { FirewallReconciler } from "../../network/firewall/reconciler.ts";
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
): string[] {
  const ports = [
    { protocol: "tcp", port: BGP_PORT },
    ...tunnelPorts(tunnelsOf(nodes, pools, felix)),
  ];
  const fromHosts = tunnelSources(nodes, felix).flatMap((host) =>
    ports.map((port) => formatInputMatch({ source: networkText(host), ...port })),
  );
  // With Return, the firewall decides what reaches the host. A CIDR opens only forwarding.
  const workloads =
    felix.defaultEndpointToHostAction?.toLowerCase() === "return"
      ? podCidrs
      : prefixes.map((prefix) => `${prefix}*`);
  return [...new Set([...workloads, ...fromHosts])].sort();
}

/** Keeps the firewall open for exactly what `openings` returns. */
export function hostFirewall(openings: () => readonly string[]): FirewallReconciler {
  const firewall = new Firewall(TAG);
  let applied: readonly string[] | undefined;
  return new FirewallReconciler(TAG, () => ({ peers: [] }), {
    firewall: {
      generation: () =>
        applied && !deepEqual(applied, openings()) ? undefined : firewall.generation(),
      allowOnly() {
        applied = openings();
        return firewall.allowOnly(applied);
      },
    },
  });
}

export const closeFirewall = (): Promise<unknown> => new Firewall(TAG).removeRules();

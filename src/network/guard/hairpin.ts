// Lets a Service's packets leave through the bridge that they came from. If br_netfilter sees that
// NAT has changed a packet's destination to a host on the same bridge, it switches the packet instead
// of routing it, and the bridge sends nothing back to the port that it came from.
//
// These rules show br_netfilter the old destination, so that it hands the packet to the machine. The
// bridge's ingress hook comes next, before routing, and puts the new destination back. The hairpin
// mode of the port would need no rules, but it reflects broadcasts into the LAN.
import type { Model } from "../model/model.ts";
import { uplinkBridges } from "../model/rules.ts";
import { type RenderedTable, renderChains, setOf, tableOf } from "./nftables.ts";

/**
 * The priority of a packet that came to the ingress hook first, because br_netfilter is off. Queues
 * treat it as the default, and unlike a mark it does not affect routing.
 */
const UNFILTERED = "0:fff0";

export const HIDING_CHAIN = "hide";

/** Returns no table if no uplink is a bridge. Only the family inet has conntrack at ingress. */
export function hairpinTables(name: string, models: readonly Model[]): RenderedTable[] {
  const bridges = models.slice(0, 1).flatMap(uplinkBridges);
  if (bridges.length === 0) return [];
  const rewrite = (match: string, original: string, reply: string): string[] =>
    models.flatMap(({ family }) => {
      const ip = tableOf(family, name).family;
      const set = (from: string): string => `${ip} daddr set ct ${from.replace(" ", ` ${ip} `)}`;
      return [
        `ct status dnat ct direction original ${match}${set(original)}`,
        `ct status dnat ct direction reply ${match}${set(reply)}`,
      ];
    });
  const hiding = bridges.flatMap(({ name, macs }) =>
    rewrite(
      `iifname "${name}" ether daddr ${setOf(macs)} meta priority != ${UNFILTERED} fib daddr oifname "${name}" `,
      "original daddr",
      "reply daddr",
    ),
  );
  const showing = [
    `ct state invalid meta priority set ${UNFILTERED}`,
    ...rewrite("", "reply saddr", "original saddr"),
  ];
  const chains = [
    { name: HIDING_CHAIN, hook: "prerouting priority 300", rules: hiding },
    ...bridges.map((bridge, index) => ({
      name: `show-${index}`,
      hook: `ingress device "${bridge.name}" priority -500`,
      rules: showing,
    })),
  ];
  return [renderChains({ family: "inet", name }, chains)];
}

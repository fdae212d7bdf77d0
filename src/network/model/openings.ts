// Derives from the model what the machine's own firewall must accept. An accept in kubun's table is
// not enough, because the packet still traverses the other tables.
import type { Family } from "../../api/rules/ip.ts";
import type { NodeFirewall } from "../../api/rules/node-firewall.ts";
import { isWithin, localEndpoints, type Model } from "./model.ts";
import type { Port } from "./ports.ts";
import { ACCEPTED_MARK, ACCEPTED_MASK } from "./rules.ts";

export const HOOKS = ["input", "forward", "output"] as const;
export type Hook = (typeof HOOKS)[number];

/** The packets that one accept rule matches. A link's name may end in "*". */
export interface Opening extends Partial<Port> {
  hook: Hook;
  /** A rule that tested conntrack instead would make iptables refuse its own table. */
  mark?: readonly [value: number, mask: number];
  /** Undefined for both, or for that of the addresses. */
  family?: Family | undefined;
  link?: string;
  outLink?: string;
  /** An IP or CIDR, as is `destination`. */
  source?: string;
  destination?: string | undefined;
}

export const linkOpenings = (link: string): Opening[] => [
  { hook: "input", link },
  { hook: "forward", link },
  { hook: "forward", outLink: link },
  { hook: "output", outLink: link },
];

/** A CIDR gets no access to the machine itself. */
export const cidrOpenings = (cidr: string): Opening[] => [
  { hook: "forward", source: cidr },
  { hook: "forward", destination: cidr },
];

export const portOpenings = (
  sources: readonly string[],
  ports: readonly (Port & { ip?: string })[],
): Opening[] =>
  sources.flatMap((source) =>
    ports.map(
      ({ ip, protocol, port }): Opening => ({
        hook: "input",
        source,
        destination: ip,
        protocol,
        port,
      }),
    ),
  );

const ANYONE = { IPv4: "0.0.0.0/0", IPv6: "::/0" };

function unmarkedOpenings(model: Model): Opening[] {
  const { pods = [], machines = [] } = Object.groupBy(model.peers, (cidr) =>
    isWithin(model.inside, cidr.split("/")[0]!) ? "pods" : "machines",
  );
  return [
    ...model.links.flatMap(linkOpenings),
    ...pods.flatMap(cidrOpenings),
    ...portOpenings([ANYONE[model.family]], [...model.relayedPorts, ...model.relayedEndpoints]),
    ...portOpenings(machines, [...model.ownPorts, ...localEndpoints(model)]),
    ...portOpenings(model.allowed, model.closed),
  ];
}

export interface Openings {
  openings: readonly Opening[];
  /** For a table that only its owner may change, and that cannot test the mark. */
  whereOwned?: readonly Opening[];
}

export function openingsOf(models: readonly Model[]): Openings {
  const mark = [ACCEPTED_MARK, ACCEPTED_MASK] as const;
  // Only the table of a family removes the mark that another program has set.
  const family = models.length === 1 ? models[0]!.family : undefined;
  return {
    // The models of all IP families have the same links.
    openings: models
      .slice(0, 1)
      .flatMap(({ links }) => [
        { hook: "input", mark, family },
        { hook: "forward", mark, family },
        ...links.map((outLink): Opening => ({ hook: "output", outLink })),
      ]),
    whereOwned: models.flatMap(unmarkedOpenings),
  };
}

/** What the cluster's pods and machines reach of a machine whose input chain drops by default. */
export function nodeFirewallOf(models: readonly Model[], chain: string): NodeFirewall {
  const addresses = models.flatMap(({ roles, nodeAddresses }) => [
    ...roles.uplinkAddresses,
    ...nodeAddresses.map((cidr) => cidr.split("/")[0]!),
  ]);
  const open = models.flatMap((model) => [
    ...model.ownPorts.map(({ protocol, port }) => `${port}/${protocol}`),
    ...localEndpoints(model).map(({ ip, protocol, port }) => `${ip} ${port}/${protocol}`),
  ]);
  return { chain, addresses: [...new Set(addresses)], open: [...new Set(open)] };
}

// Derives from the model what the machine's own firewall must accept. An accept in kubun's table is
// not enough, because the packet still traverses the other tables.
import type { NodeFirewall } from "../../api/rules/node-firewall.ts";
import { isWithin, localEndpoints, type Model } from "./model.ts";
import type { Port } from "./ports.ts";

/** Packets to the machine itself, from a source IP or CIDR. */
export interface InputMatch {
  source: string;
  destination?: string | undefined;
  protocol?: string | undefined;
  port?: number | undefined;
}

export interface Openings {
  /** The links to which the machine itself sends. ACCEPTED_MARK covers input and forwarding. */
  links: string[];
  /** For a table that only its owner may change, and that cannot test the mark. */
  unmarked: { trusted: string[]; inputs: InputMatch[] };
}

const ANYONE = { IPv4: "0.0.0.0/0", IPv6: "::/0" };

function inputsOf(model: Model, machines: readonly string[]): InputMatch[] {
  const from = (sources: readonly string[], list: readonly (Port & { ip?: string })[]) =>
    sources.flatMap((source) =>
      list.map(({ ip, protocol, port }) => ({ source, destination: ip, protocol, port })),
    );
  return [
    ...from([ANYONE[model.family]], [...model.relayedPorts, ...model.relayedEndpoints]),
    ...from(machines, [...model.ownPorts, ...localEndpoints(model)]),
    ...from(model.allowed, model.closedSockets),
  ];
}

export function openingsOf(models: readonly Model[]): Openings {
  const links = [...new Set(models.flatMap((model) => model.links))];
  const parts = models.map((model) => {
    const isPods = (cidr: string): boolean => isWithin(model.inside, cidr.split("/")[0]!);
    const machines = model.peers.filter((cidr) => !isPods(cidr));
    return { pods: model.peers.filter(isPods), inputs: inputsOf(model, machines) };
  });
  return {
    links,
    unmarked: {
      trusted: [...links, ...parts.flatMap(({ pods }) => pods)],
      inputs: parts.flatMap(({ inputs }) => inputs),
    },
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

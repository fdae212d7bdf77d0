// Computes a node's peers: the full mesh, the peers that a BGPPeer names or selects, and the nodes
// whose BGPPeer selects this one.

import { matches } from "../../../api/rules/calico-selector.ts";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import { type Address, bytesOf, parseAddress } from "../../../api/rules/ip.ts";
import { type Family, families, familyNames, IPV4, IPV6 } from "../model/family.ts";
import { type BgpNode, parseAs, textOf } from "./node.ts";
import type { ConfigWarnings } from "./problems.ts";
import type { BgpConfiguration, BgpPeer, Password } from "./resources.ts";

export interface Peering {
  /** The protocol name that Calico gives it in BIRD: "Mesh_10_0_0_2", "Global_…" or "Node_…". */
  name: string;
  families: readonly Family[];
  address: Uint8Array;
  port: number;
  /** The local address. */
  source?: Uint8Array;
  as: number;
  /** The peer's cluster ID, if it is a route reflector. */
  clusterId?: string;
  /** Whether this side waits for the peer to connect, which avoids connection collisions. */
  passive: boolean;
  /** Set if the peer is a node of this cluster, from the mesh or a peerSelector. */
  isNode?: true;
  password?: Password;
  peer?: NonNullable<BgpPeer["spec"]>;
}

const selects = (selector: string | undefined, { labels }: BgpNode) =>
  selector !== undefined && matches(parseSelector(selector), [labels]);

/** "10.0.0.1", "10.0.0.1:180", "fd00::1" or "[fd00::1]:180". Throws a RangeError. */
export function parseEndpoint(text: string): { address: Address; port?: number } {
  const [, bracketed, plain, port] =
    /^(?:\[([^\]]+)\]|([^:]+|[^[]*:[^[]*:[^[]*?))(?::(\d+))?$/.exec(text) ?? [];
  const address = parseAddress(text) ?? parseAddress(bracketed ?? plain ?? "");
  if (
    !address ||
    (port !== undefined && !parseAddress(text) && (Number(port) < 1 || Number(port) > 65_535))
  )
    throw new RangeError(`invalid peer address ${JSON.stringify(text)}`);
  return { address, ...(parseAddress(text) || port === undefined ? {} : { port: Number(port) }) };
}

const nameOf = (kind: "Mesh" | "Global" | "Node", address: Address, port?: number) =>
  `${kind}_${textOf(address).replace(/[.:]/g, "_")}${port === undefined ? "" : `_port_${port}`}`;

export interface PeeringContext {
  self: BgpNode;
  nodes: readonly BgpNode[];
  configuration: BgpConfiguration;
  peers: readonly BgpPeer[];
  problems: ConfigWarnings;
  /** Returns a node's BGP port. */
  portOf(node: BgpNode): number;
}

/**
 * A session carries routes of its own address family. An IPv6 session also carries IPv4 if either
 * end has no IPv4 address (RFC 8950).
 */
const sessionFamilies = (family: Family, self: BgpNode, other?: BgpNode): readonly Family[] =>
  family === IPV6 && (!self.addresses[IPV4] || (other && !other.addresses[IPV4]))
    ? families
    : [family];

/** Returns a peering for each family in which both nodes have an address. */
function peeringsWith(
  self: BgpNode,
  node: BgpNode,
  kind: "Mesh" | "Global" | "Node",
  port: number,
): Peering[] {
  return families.flatMap((family) => {
    const [localAddress, other] = [self.addresses[family], node.addresses[family]];
    if (!localAddress || !other) return [];
    return [
      {
        name: nameOf(kind, other),
        families: sessionFamilies(family, self, node),
        address: bytesOf(other),
        port,
        source: bytesOf(localAddress),
        as: node.as,
        ...(node.clusterId ? { clusterId: node.clusterId } : {}),
        passive: other.value > localAddress.value,
        isNode: true,
      },
    ];
  });
}

/** Route reflectors are not part of the mesh. Their clients peer with them explicitly. */
function mesh({ self, nodes, configuration: { spec = {} }, portOf }: PeeringContext): Peering[] {
  if (spec.nodeToNodeMeshEnabled === false || self.clusterId) return [];
  return nodes
    .filter((node) => node.name !== self.name && !node.clusterId)
    .flatMap((node) => peeringsWith(self, node, "Mesh", portOf(node)))
    .map((peering) =>
      spec.nodeMeshPassword ? { ...peering, password: spec.nodeMeshPassword } : peering,
    );
}

const appliesTo = ({ spec = {} }: BgpPeer, node: BgpNode) =>
  spec.node ? spec.node === node.name : spec.nodeSelector ? selects(spec.nodeSelector, node) : true;

function fromPeer(peer: BgpPeer, cluster: PeeringContext): Peering[] {
  const { self, nodes, portOf } = cluster;
  const { spec = {} } = peer;
  const kind = spec.node || spec.nodeSelector ? "Node" : "Global";
  const peerSettings = { ...(spec.password ? { password: spec.password } : {}), peer: spec };
  if (spec.peerSelector) {
    const others = nodes.filter((node) => node.name !== self.name);
    const selected = appliesTo(peer, self)
      ? others.filter((node) => selects(spec.peerSelector, node))
      : [];
    // Reverse peering: also peer with the nodes that select this one.
    const reverse =
      spec.reversePeering !== "Manual" && selects(spec.peerSelector, self)
        ? others.filter((node) => appliesTo(peer, node))
        : [];
    return [...new Set([...selected, ...reverse])].flatMap((node) =>
      peeringsWith(self, node, kind, portOf(node)).map((p) => ({ ...p, ...peerSettings })),
    );
  }
  if (!spec.peerIP || !appliesTo(peer, self)) return [];
  const { address, port } = parseEndpoint(spec.peerIP);
  const family: Family = familyNames[0] === address.family ? 0 : 1;
  const localAddress = self.addresses[family];
  if (localAddress?.value === address.value) return [];
  const node = nodes.find((n) => n.addresses[family]?.value === address.value);
  return [
    {
      name: nameOf(kind, address, port),
      families: sessionFamilies(family, self, node),
      address: bytesOf(address),
      port: port ?? (node ? portOf(node) : 179),
      ...(localAddress && spec.sourceAddress !== "None" ? { source: bytesOf(localAddress) } : {}),
      as: spec.asNumber ? parseAs(spec.asNumber) : (node?.as ?? self.as),
      ...(node?.clusterId ? { clusterId: node.clusterId } : {}),
      passive: false,
      ...peerSettings,
    },
  ];
}

/**
 * Returns a node's peerings. For one peer address, a node-specific BGPPeer overrides a global
 * BGPPeer, which overrides the mesh.
 */
export function computePeerings(cluster: PeeringContext): Peering[] {
  const byAddress = new Map<string, Peering>();
  const found = [
    ...mesh(cluster),
    ...cluster.peers.flatMap((peer) =>
      cluster.problems
        .skipOnError(`BGPPeer ${peer.metadata?.name}`, () => fromPeer(peer, cluster))
        .flat(),
    ),
  ];
  const order = ["Mesh", "Global", "Node"];
  const rank = ({ name }: Peering) => order.indexOf(name.split("_")[0]!);
  for (const peering of found.sort((a, b) => rank(a) - rank(b)))
    byAddress.set(peering.address.join("."), peering);
  return [...byAddress.values()];
}

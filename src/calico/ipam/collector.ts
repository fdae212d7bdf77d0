// Finds addresses that nobody has any more: a machine that died told nobody that its
// pods are gone, and a deleted node gives nothing back.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatAddress, parseNetwork } from "../../api/rules/ip.ts";
import { nodes, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Allocation, allocationsOf } from "./block.ts";
import type { Ipam } from "./ipam.ts";
import { type BlockSpec, blockAffinities, ipamBlocks } from "./model/resources.ts";

export interface Leak {
  block: string;
  allocation: Allocation;
}

/** Addresses whose pod is not there, is elsewhere, or has others by now. Pure. */
export function leaksOf(blocks: readonly BlockSpec[], node: string, own: readonly coreV1.Pod[]): Leak[] {
  const known = new Map(own.map((pod) => [`${pod.metadata.namespace}/${pod.metadata.name}`, pod]));
  const isLeaked = ({ address, attribute: { secondary = {} } }: Allocation) => {
    if (secondary.node !== node || secondary.pod === undefined) return false;
    const pod = known.get(`${secondary.namespace}/${secondary.pod}`);
    const ips = pod?.status?.podIPs ?? [];
    return !pod || (ips.length > 0 && !ips.some(({ ip }) => ip === formatAddress(address)));
  };
  return blocks.flatMap((block) =>
    allocationsOf(block)
      .filter(isLeaked)
      .map((allocation) => ({ block: block.cidr, allocation })),
  );
}

/** Nodes that blocks tell of and the cluster doesn't have. Pure. */
export function vanishedNodes(blocks: readonly BlockSpec[], affine: readonly string[], there: ReadonlySet<string>): string[] {
  const named = blocks.flatMap((block) => allocationsOf(block).flatMap(({ attribute }) => attribute.secondary?.node ?? []));
  return [...new Set([...named, ...affine])].filter((node) => !there.has(node));
}

const keyOf = ({ block, allocation }: Leak) => `${block} ${allocation.address.value} ${JSON.stringify(allocation.attribute)}`;

export class Collector {
  readonly #transport: ApiTransport;
  readonly #ipam: Ipam;
  readonly #node: string;
  /** Of the last look, with when they were first seen. A pod that starts has its address before anybody else knows of it. */
  #suspects: ReadonlyMap<string, number> = new Map();

  constructor(transport: ApiTransport, ipam: Ipam, node: string) {
    this.#transport = transport;
    this.#ipam = ipam;
    this.#node = node;
  }

  /**
   * Takes back what was leaked at the last look already, and for so long. Returns how many addresses.
   * @param now milliseconds of a clock that only goes forward
   * @param grace milliseconds
   */
  async look(now: number, grace = 0): Promise<number> {
    const [blocks, own, all, affinities] = await Promise.all([
      resource(this.#transport, ipamBlocks).list(),
      resource(this.#transport, pods).list({ fieldSelector: `spec.nodeName=${this.#node}` }),
      resource(this.#transport, nodes).list(),
      resource(this.#transport, blockAffinities).list(),
    ]);
    const specs = blocks.items.map(({ spec }) => spec);
    const gone = vanishedNodes(
      specs,
      affinities.items.filter(({ spec }) => spec.type !== "virtual").map(({ spec }) => spec.node),
      new Set(all.items.map(({ metadata }) => metadata.name ?? "")),
    );
    const found = [...leaksOf(specs, this.#node, own.items), ...gone.flatMap((node) => leaksOf(specs, node, []))];
    const confirmed = found.filter((leak) => now - (this.#suspects.get(keyOf(leak)) ?? Number.POSITIVE_INFINITY) >= grace);
    this.#suspects = new Map(found.map((leak) => [keyOf(leak), this.#suspects.get(keyOf(leak)) ?? now]));
    for (const [block, leaks] of Map.groupBy(confirmed, (leak) => leak.block))
      await this.#ipam.releaseAllocations(
        parseNetwork(block),
        leaks.map(({ allocation }) => allocation),
      );
    for (const node of gone) await this.#ipam.releaseNode(node);
    return confirmed.length;
  }
}

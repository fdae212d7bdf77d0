// IPAM garbage collection. It releases the addresses that crashed machines and deleted nodes have
// leaked.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { fieldEquals } from "../../api/rules/selectors.ts";
import { nodes, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { isDatastoreLocked } from "../model/datastore-lock.ts";
import { type Allocation, allocationsOf, allocationsOn, type BlockAllocation } from "./block.ts";
import type { Ipam } from "./ipam.ts";
import { type BlockSpec, blockAffinities, ipamBlocks } from "./model/resources.ts";

/**
 * Returns the allocations whose pod is gone, finished, on another node, or has other addresses. A
 * handle's addresses leak together, because a pod's status may show only one of them.
 */
export function leaksOf(
  blocks: readonly BlockSpec[],
  node: string,
  nodePods: readonly coreV1.Pod[],
): BlockAllocation[] {
  const podsByKey = new Map(
    nodePods.map((pod) => [`${pod.metadata.namespace}/${pod.metadata.name}`, pod]),
  );
  const isLeaked = ({ address, attribute: { secondary = {} } }: Allocation): boolean => {
    // Upstream's plugin keeps a KubeVirt machine's address beyond its pod.
    if (secondary.pod === undefined || "vmi-name" in secondary) return false;
    const pod = podsByKey.get(`${secondary.namespace}/${secondary.pod}`);
    if (!pod) return true;
    const { podIPs = [], phase } = pod.status ?? {};
    if (podIPs.length === 0) return false;
    if (phase === "Succeeded" || phase === "Failed") return true;
    return !podIPs.some(({ ip = "" }) => parseAddress(ip)?.value === address.value);
  };
  const byHandle = Map.groupBy(
    allocationsOn(blocks, node),
    ({ allocation }) => allocation.attribute.handle_id ?? allocation,
  );
  return [...byHandle.values()]
    .filter((group) => group.every(({ allocation }) => isLeaked(allocation)))
    .flat();
}

const isTunnelAddress = ({ allocation }: BlockAllocation): boolean =>
  allocation.attribute.secondary?.type?.endsWith("TunnelAddress") ?? false;

/** Returns the deleted nodes that still have allocations or affinities. */
export function findDeletedNodes(
  blocks: readonly BlockSpec[],
  affinityNodes: readonly string[],
  existing: ReadonlySet<string>,
): string[] {
  const allocationNodes = blocks.flatMap((block) =>
    allocationsOf(block).flatMap(({ attribute }) => attribute.secondary?.node ?? []),
  );
  return [...new Set([...allocationNodes, ...affinityNodes])].filter((node) => !existing.has(node));
}

const keyOf = ({ block, allocation }: BlockAllocation) =>
  `${block} ${allocation.address.value} ${JSON.stringify(allocation.attribute)}`;

export type ListWorkloads = (node: string) => Promise<readonly coreV1.Pod[]>;

export class IpamGarbageCollector {
  readonly #transport: ApiTransport;
  readonly #ipam: Ipam;
  readonly #node: string;
  readonly #workloads: ListWorkloads;
  /**
   * Leak candidates, with when they were first seen. A starting pod has its address before its
   * status shows it.
   */
  #candidates: ReadonlyMap<string, number> = new Map();

  /** @param workloads the cluster's pods by default */
  constructor(transport: ApiTransport, ipam: Ipam, node: string, workloads?: ListWorkloads) {
    this.#workloads =
      workloads ??
      (async (name) =>
        (
          await resource(transport, pods).list({
            fieldSelector: fieldEquals("spec.nodeName", name),
          })
        ).items);
    this.#transport = transport;
    this.#ipam = ipam;
    this.#node = node;
  }

  /**
   * Releases the addresses that the previous call also found leaked, once they have been leaked for
   * `grace`. Returns how many it released.
   * @param now monotonic milliseconds
   * @param grace milliseconds
   */
  async collect(now: number, grace = 0): Promise<number> {
    if (await isDatastoreLocked(this.#transport)) return 0;
    const [blocks, affinities] = await Promise.all([
      resource(this.#transport, ipamBlocks).list(),
      resource(this.#transport, blockAffinities).list(),
    ]);
    // Read the owners last, or a new node's first block would seem to have none.
    const [nodePods, allNodes] = await Promise.all([
      this.#workloads(this.#node),
      resource(this.#transport, nodes).list(),
    ]);
    const specs = blocks.items.map(({ spec }) => spec);
    const deletedNodes = findDeletedNodes(
      specs,
      affinities.items.filter(({ spec }) => spec.type !== "virtual").map(({ spec }) => spec.node),
      new Set(allNodes.items.map(({ metadata }) => metadata.name ?? "")),
    );
    const found = deletedNodes.includes(this.#node) ? [] : leaksOf(specs, this.#node, nodePods);
    // A deleted Node may register again, so it keeps its blocks for as long as it has workloads.
    const unusedNodes: string[] = [];
    for (const node of deletedNodes) {
      const leaks = leaksOf(specs, node, await this.#workloads(node));
      const held = allocationsOn(specs, node);
      const tunnels = held.filter(isTunnelAddress);
      found.push(...leaks);
      if (leaks.length + tunnels.length < held.length) continue;
      found.push(...tunnels);
      unusedNodes.push(node);
    }
    const confirmed = found.filter(
      (leak) => now - (this.#candidates.get(keyOf(leak)) ?? Number.POSITIVE_INFINITY) >= grace,
    );
    this.#candidates = new Map(
      found.map((leak) => [keyOf(leak), this.#candidates.get(keyOf(leak)) ?? now]),
    );
    for (const [block, leaks] of Map.groupBy(confirmed, (leak) => leak.block))
      await this.#ipam.releaseAllocations(
        parseNetwork(block),
        leaks.map(({ allocation }) => allocation),
      );
    for (const node of unusedNodes) await this.#ipam.releaseNode(node);
    await this.#ipam.releaseBlocksOutsidePools();
    return confirmed.length;
  }
}

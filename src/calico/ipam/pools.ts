// Selects the pools for a request, and finds free blocks in them.

import type { KubeObject } from "../../api/object.ts";
import { defaultBlockSize } from "../../api/rules/calico-defaults.ts";
import { matches } from "../../api/rules/calico-selector.ts";
import { parseSelector } from "../../api/rules/calico-selector-text.ts";
import { network as parseAddressOrCidr } from "../../api/rules/calico-values.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import {
  addressBits,
  addressCount,
  type Family,
  formatNetwork,
  type Network,
  networkOf,
  nthSubnet,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import type { AllowedUse, IpPool, IpReservation } from "./model/resources.ts";

export interface Pool {
  name: string;
  network: Network;
  /** Prefix length of its blocks. */
  blockSize: number;
}

export interface PoolRequest {
  family: Family;
  /** Pool names or CIDRs, which override the pools' selectors. */
  requested?: readonly string[];
  nodeLabels: Readonly<Record<string, string>>;
  /** Undefined unless the request is for a pod. */
  namespaceLabels?: Readonly<Record<string, string>> | undefined;
  use: AllowedUse;
}

/** The pools of a request have no address for it. */
export class PoolsFullError extends Error {}

export function poolOf({ metadata, spec }: IpPool): Pool {
  const network = parseNetwork(spec.cidr);
  return {
    name: metadata.name ?? "",
    network,
    blockSize: spec.blockSize || defaultBlockSize(spec.cidr),
  };
}

const selects = (selector: string | undefined, labels: Readonly<Record<string, string>>) =>
  !selector || matches(parseSelector(selector), [labels]);

export const selectsNode = ({ spec }: IpPool, labels: Readonly<Record<string, string>>): boolean =>
  selects(spec.nodeSelector, labels);

export const allows = ({ spec }: IpPool, use: AllowedUse): boolean =>
  (spec.allowedUses?.length ? spec.allowedUses : ["Workload", "Tunnel"]).includes(use);

/** Whether new addresses may come from a pool. */
export const isAllocatable = ({ metadata, spec, status }: IpPool): boolean =>
  !spec.disabled &&
  !metadata.deletionTimestamp &&
  // The condition's other reasons repeat the fields above, and may be out of date.
  !status?.conditions?.some(({ reason }) => reason === "CIDROverlap");

const enabledOf = (pools: readonly IpPool[], family: Family) =>
  pools.filter((pool) => isAllocatable(pool) && parseNetwork(pool.spec.cidr).family === family);

/** Whether an annotation's entry is the pool's name, or its CIDR in any spelling. */
export function isNamedBy({ metadata, spec }: IpPool, text: string): boolean {
  if (!text.includes("/")) return metadata.name === text;
  return formatNetwork(parseNetwork(text)) === formatNetwork(parseNetwork(spec.cidr));
}

export const isForLoadBalancers = (pool: IpPool): boolean => allows(pool, "LoadBalancer");

/**
 * Whether any pod may get an address from a pool. Users also make pools that only exempt another
 * network from NAT, by disabling them or by selecting no node.
 */
export const isOpenToPods = (pool: IpPool, nodes: readonly KubeObject[]): boolean =>
  isAllocatable(pool) &&
  pool.spec.assignmentMode !== "Manual" &&
  nodes.some(({ metadata }) => selectsNode(pool, metadata.labels ?? {}));

/** Returns the eligible pools for a request that does not specify any pools. */
export const automaticPools = (
  pools: readonly IpPool[],
  { family, nodeLabels, namespaceLabels, use }: PoolRequest,
): Pool[] =>
  enabledOf(pools, family)
    .filter(
      (pool) =>
        pool.spec.assignmentMode !== "Manual" &&
        allows(pool, use) &&
        selectsNode(pool, nodeLabels) &&
        selects(pool.spec.namespaceSelector, namespaceLabels ?? {}),
    )
    .map(poolOf);

/**
 * Returns the pools for a request in order of preference. Throws a descriptive error if no pool is
 * usable.
 */
export function choosePools(pools: readonly IpPool[], request: PoolRequest): Pool[] {
  const { family, requested = [], use } = request;
  if (requested.length > 0) {
    const usable = requested
      .map((wanted) => {
        const found = enabledOf(pools, family).find((pool) => isNamedBy(pool, wanted));
        if (!found) throw new Error(`the given pool (${wanted}) does not exist, or is not enabled`);
        return found;
      })
      .filter((pool) => allows(pool, use));
    if (usable.length === 0)
      throw new Error(`the given pool (${requested.join(", ")}) does not allow the use ${use}`);
    return usable.map(poolOf);
  }
  const found = automaticPools(pools, request);
  if (found.length === 0)
    throw new Error(`no configured Calico pools of ${family} select the node and the namespace`);
  return found;
}

/** Hashes the node name (FNV-1a) to a start index, so that nodes rarely compete for a block. */
function startOf(node: string, blocks: bigint): bigint {
  return BigInt(fnv32a(node)) % blocks;
}

/**
 * Returns the first block from the node's start index that overlaps none of `taken`, or undefined
 * if the pool is full.
 */
export function findFreeBlock(
  { network, blockSize }: Pool,
  node: string,
  taken: readonly Network[],
): Network | undefined {
  const blocks = addressCount(network) / (1n << BigInt(addressBits(network.family) - blockSize));
  const names = new Set(taken.filter((t) => t.prefix === blockSize).map(formatNetwork));
  const others = taken.filter((t) => t.prefix !== blockSize);
  const isLarger = (t: Network) => t.prefix < blockSize;
  const first = startOf(node, blocks);
  for (let offset = 0n; offset < blocks;) {
    const index = (first + offset) % blocks;
    const block = nthSubnet(network, blockSize, index);
    const larger = others.find((t) => isLarger(t) && overlaps(t, block));
    if (!larger && !names.has(formatNetwork(block)) && !others.some((t) => overlaps(t, block)))
      return block;
    // Skip a large network in one step, because an IPv6 pool can have too many blocks to iterate.
    const end = larger ? larger.base + addressCount(larger) : undefined;
    const step =
      end === undefined
        ? 1n
        : (end - block.base) >> BigInt(addressBits(network.family) - blockSize);
    offset += step < blocks - index ? step : blocks - index;
  }
  return undefined;
}

/** The block of a pool that an address lies in. */
export const blockOf = ({ network, blockSize }: Pool, value: bigint): Network =>
  networkOf({ family: network.family, value }, blockSize);

export const reservedNetworks = (reservations: readonly IpReservation[]): Network[] =>
  reservations
    .flatMap(({ spec }) => spec?.reservedCIDRs ?? [])
    // Upstream's older CRDs store any text, and its IPAM allows for blanks.
    .map((text) => text.trim())
    .filter((text) => text !== "")
    .map(parseAddressOrCidr);

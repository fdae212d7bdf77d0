// Computes pool utilization and consistency checks, for `calicoctl ipam show` and `ipam check`.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  addressCount,
  contains,
  formatAddress,
  formatNetwork,
  type Network,
  overlaps,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { allocationsOf } from "./block.ts";
import { handleName } from "./model/names.ts";
import type { IpamBlock, IpamHandle, IpPool } from "./model/resources.ts";

export interface Utilization {
  grouping: "IP Pool" | "Block";
  cidr: string;
  total: bigint;
  used: bigint;
  reserved: bigint;
}

/**
 * Counts the addresses of `network` that are in any of the CIDRs in `others`. Nested CIDRs are not
 * counted twice.
 */
function coveredBy(network: Network, others: readonly Network[]): bigint {
  const inside = others.filter((o) => overlaps(o, network));
  if (inside.some((o) => o.prefix <= network.prefix)) return addressCount(network);
  const outermost = inside.filter(
    (o, i) =>
      !inside.some(
        (p, j) => overlaps(o, p) && (p.prefix < o.prefix || (p.prefix === o.prefix && j < i)),
      ),
  );
  return outermost.reduce((sum, o) => sum + addressCount(o), 0n);
}

/** Returns the utilization of each pool, followed by that of its blocks. */
export function utilization(
  pools: readonly IpPool[],
  blocks: readonly IpamBlock[],
  reserved: readonly Network[],
): Utilization[] {
  const useOf = (
    grouping: Utilization["grouping"],
    network: Network,
    used: number,
  ): Utilization => ({
    grouping,
    cidr: formatNetwork(network),
    total: addressCount(network),
    used: BigInt(used),
    reserved: coveredBy(network, reserved),
  });
  return pools.flatMap(({ spec }) => {
    const pool = parseNetwork(spec.cidr);
    const poolBlocks = blocks
      .map((b) => b.spec)
      .filter((b) => overlaps(pool, parseNetwork(b.cidr)));
    const uses = poolBlocks.map((b) => ({
      network: parseNetwork(b.cidr),
      used: allocationsOf(b).length,
    }));
    return [
      useOf(
        "IP Pool",
        pool,
        uses.reduce((sum, u) => sum + u.used, 0),
      ),
      ...uses.map((u) => useOf("Block", u.network, u.used)),
    ];
  });
}

export interface CheckInput {
  pools: readonly IpPool[];
  blocks: readonly IpamBlock[];
  handles: readonly IpamHandle[];
  pods: readonly coreV1.Pod[];
  /** Whether `pods` also stands for the containers outside Kubernetes. */
  hasContainers?: boolean;
}

export interface Findings {
  allocations: number;
  podAddresses: number;
  /** Addresses that are allocated to pods that do not use them. */
  leaked: string[];
  /** Pod addresses that are within a pool but not allocated. */
  unallocated: string[];
  /** Addresses that several workloads have. */
  duplicates: string[];
  /** Handles without an address. */
  emptyHandles: string[];
  /** Handles that blocks refer to, but that do not exist. */
  missingHandles: string[];
}

export function checkAddresses({
  pools,
  blocks,
  handles,
  pods,
  hasContainers,
}: CheckInput): Findings {
  const networks = pools.map(({ spec }) => parseNetwork(spec.cidr));
  const live = pods.filter(
    ({ spec, status }) =>
      !spec.hostNetwork && status?.phase !== "Succeeded" && status?.phase !== "Failed",
  );
  const addresses = live.flatMap(({ status }) => (status?.podIPs ?? []).map(({ ip }) => ip ?? ""));
  const used = new Set(addresses);
  const allocations = blocks.flatMap(({ spec }) => allocationsOf(spec));
  const allocatedIps = new Set(allocations.map(({ address }) => formatAddress(address)));
  const referencedHandles = new Set(
    allocations.flatMap(({ attribute }) =>
      attribute.handle_id ? [handleName(attribute.handle_id)] : [],
    ),
  );
  const existing = new Set(handles.map(({ metadata }) => metadata.name!));
  const isPooled = (ip: string) => {
    const address = parseAddress(ip);
    return address !== undefined && networks.some((network) => contains(network, address));
  };
  return {
    allocations: allocations.length,
    podAddresses: used.size,
    leaked: allocations
      .filter(
        ({ attribute: { secondary = {} } }) =>
          secondary.pod || (hasContainers && secondary.node && !secondary.type),
      )
      .map(({ address }) => formatAddress(address))
      .filter((ip) => !used.has(ip)),
    unallocated: [...used].filter((ip) => isPooled(ip) && !allocatedIps.has(ip)),
    duplicates: [...Map.groupBy(addresses, (ip) => ip)].flatMap(([ip, uses]) =>
      uses.length > 1 ? [ip] : [],
    ),
    emptyHandles: [...existing].filter((name) => !referencedHandles.has(name)),
    missingHandles: [...referencedHandles].filter((name) => !existing.has(name)),
  };
}

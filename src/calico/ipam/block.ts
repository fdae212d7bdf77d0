// Pure functions that allocate and release addresses in an IPAMBlock.
import {
  type Address,
  addressCount,
  contains,
  formatAddress,
  formatNetwork,
  type Network,
  nthAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { timestamp } from "../../api/rules/time.ts";
import type { AllocationAttribute, BlockSpec } from "./model/resources.ts";

/** The handle of addresses that Windows keeps for itself in each block of a node. */
const WINDOWS_HANDLE = "windows-reserved-ipam-handle";
/** The increment for sequence numbers above 2^53, where adding 1 would be lost to rounding. */
const LARGE_INCREMENT = 1024;

export interface BlockOptions {
  affinity: string;
  /** Milliseconds since the epoch. */
  now: number;
  /** Whether the node runs Windows, which needs the first three addresses and the last. */
  windows?: boolean;
}

export function newBlock(
  block: Network,
  { affinity, now, windows = false }: BlockOptions,
): BlockSpec {
  const size = Number(addressCount(block));
  const isReservedForWindows = (ordinal: number) =>
    windows && (ordinal < 3 || ordinal === size - 1);
  const ordinals = Array.from({ length: size }, (_, i) => i);
  return {
    cidr: formatNetwork(block),
    affinity,
    affinityClaimTime: timestamp(now),
    strictAffinity: false,
    allocations: ordinals.map((i) => (isReservedForWindows(i) ? 0 : null)),
    unallocated: ordinals.filter((i) => !isReservedForWindows(i)),
    attributes: windows
      ? [{ handle_id: WINDOWS_HANDLE, secondary: { note: "windows host rsvd" } }]
      : [],
    // A recreated block starts with a different sequence number.
    sequenceNumber: now * 1000,
    sequenceNumberForAllocation: {},
  };
}

const ordinalOf = ({ cidr }: BlockSpec, { value }: Address) =>
  Number(value - parseNetwork(cidr).base);
const addressOf = ({ cidr }: BlockSpec, ordinal: number) => nthAddress(parseNetwork(cidr), ordinal);
/** The API accepts a block whose lists do not fit its CIDR, and all pods of a node read every block. */
const isOrdinalOf = ({ cidr }: BlockSpec, ordinal: number): boolean =>
  ordinal >= 0 && ordinal < addressCount(parseNetwork(cidr));
const isReserved = (address: Address, reserved: readonly Network[]) =>
  reserved.some((network) => contains(network, address));

/** Returns the unreserved free addresses in allocation order. */
export const freeAddresses = (block: BlockSpec, reserved: readonly Network[]): Address[] =>
  block.unallocated
    .filter((ordinal) => isOrdinalOf(block, ordinal))
    .map((ordinal) => addressOf(block, ordinal))
    .filter((address) => !isReserved(address, reserved));

const nextSequenceNumber = (sequence: number | undefined) => {
  // An in-process API server returns a bigint for the large values that upstream writes.
  const current = Number(sequence ?? 0);
  return current + (Number.isSafeInteger(current + 1) ? 1 : LARGE_INCREMENT);
};

const sameAttribute = (a: AllocationAttribute, b: AllocationAttribute) =>
  a.handle_id === b.handle_id &&
  a.releasedAt === b.releasedAt &&
  JSON.stringify(a.secondary) === JSON.stringify(b.secondary);

/** Throws if an address is not free. */
export function allocate(
  block: BlockSpec,
  addresses: readonly Address[],
  owner: AllocationAttribute,
): BlockSpec {
  const known = block.attributes.findIndex((attribute) => sameAttribute(attribute, owner));
  const index = known < 0 ? block.attributes.length : known;
  const allocations = [...block.allocations];
  const sequences = { ...block.sequenceNumberForAllocation };
  const taken = new Set<number>();
  for (const address of addresses) {
    const ordinal = ordinalOf(block, address);
    if (!block.unallocated.includes(ordinal))
      throw new Error(`${formatAddress(address)} is already assigned`);
    allocations[ordinal] = index;
    sequences[ordinal] = block.sequenceNumber ?? 0;
    taken.add(ordinal);
  }
  return {
    ...block,
    allocations,
    sequenceNumberForAllocation: sequences,
    sequenceNumber: nextSequenceNumber(block.sequenceNumber),
    attributes: known < 0 ? [...block.attributes, owner] : block.attributes,
    unallocated: block.unallocated.filter((ordinal) => !taken.has(ordinal)),
  };
}

export interface Allocation {
  address: Address;
  attribute: AllocationAttribute;
}

export const allocationsOf = (block: BlockSpec): Allocation[] =>
  block.allocations.flatMap((index, ordinal) => {
    const attribute = index === null ? undefined : block.attributes[index];
    return attribute && attribute.releasedAt === undefined && isOrdinalOf(block, ordinal)
      ? [{ address: addressOf(block, ordinal), attribute }]
      : [];
  });

/** Whether a block has no allocations other than the addresses reserved for Windows. */
export const isEmpty = (block: BlockSpec): boolean =>
  block.allocations.every(
    (index) =>
      index === null || block.attributes[index]?.handle_id?.toLowerCase() === WINDOWS_HANDLE,
  );

/** Releases the matching addresses. They can be reused after `cooldown` seconds. */
export function release(
  block: BlockSpec,
  matches: (allocation: Allocation) => boolean,
  cooldown: number,
  now: number,
): BlockSpec {
  const releasedOrdinals = new Set(
    allocationsOf(block)
      .filter(matches)
      .map(({ address }) => ordinalOf(block, address)),
  );
  if (releasedOrdinals.size === 0) return block;
  const cooldownIndex = block.attributes.length;
  return expireCooldowns(
    {
      ...block,
      allocations: block.allocations.map((index, ordinal) =>
        releasedOrdinals.has(ordinal) ? cooldownIndex : index,
      ),
      attributes: [...block.attributes, { releasedAt: timestamp(now) }],
      sequenceNumber: nextSequenceNumber(block.sequenceNumber),
    },
    cooldown,
    now,
  );
}

/** Frees the addresses whose cooldown has passed, and drops unused attributes. */
export function expireCooldowns(block: BlockSpec, cooldown: number, now: number): BlockSpec {
  const hasCooledDown = ({ releasedAt }: AllocationAttribute) =>
    releasedAt !== undefined && Date.parse(releasedAt) + cooldown * 1000 <= now;
  const free = block.allocations.flatMap((index, ordinal) =>
    index !== null && hasCooledDown(block.attributes[index] ?? {}) ? [ordinal] : [],
  );
  const used = new Set(
    block.allocations.filter((index, ordinal) => index !== null && !free.includes(ordinal)),
  );
  if (free.length === 0 && used.size === block.attributes.length) return block;
  const kept = block.attributes.flatMap((_, index) => (used.has(index) ? [index] : []));
  const sequences = Object.entries(block.sequenceNumberForAllocation ?? {}).filter(
    ([ordinal]) => !free.includes(Number(ordinal)),
  );
  return {
    ...block,
    allocations: block.allocations.map((index, ordinal) =>
      index === null || free.includes(ordinal) ? null : kept.indexOf(index),
    ),
    attributes: kept.map((index) => block.attributes[index]!),
    unallocated: [...block.unallocated, ...free],
    sequenceNumberForAllocation: Object.fromEntries(sequences),
  };
}

export interface BlockAllocation {
  block: string;
  allocation: Allocation;
}

export const allocationsOn = (blocks: readonly BlockSpec[], node: string): BlockAllocation[] =>
  blocks.flatMap((block) =>
    allocationsOf(block)
      .filter(({ attribute }) => attribute.secondary?.node === node)
      .map((allocation) => ({ block: block.cidr, allocation })),
  );

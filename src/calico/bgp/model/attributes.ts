// A route's path attributes. They are immutable, because many routes share them.

export const AttributeType = {
  origin: 1,
  asPath: 2,
  nextHop: 3,
  med: 4,
  localPref: 5,
  atomicAggregate: 6,
  aggregator: 7,
  communities: 8,
  originatorId: 9,
  clusterList: 10,
  mpReach: 14,
  mpUnreach: 15,
  extendedCommunities: 16,
  as4Path: 17,
  as4Aggregator: 18,
  largeCommunities: 32,
} as const;

export const Origin = { igp: 0, egp: 1, incomplete: 2 } as const;

/** AS_PATH segment types. Confederations are not supported. */
export const Segment = { set: 1, sequence: 2 } as const;

export interface AsSegment {
  type: number;
  /** The segment's AS numbers. There are between 1 and 255. */
  ases: readonly number[];
}

/** An unrecognized attribute, which is passed on. */
export interface OpaqueAttribute {
  flags: number;
  type: number;
  value: Uint8Array;
}

export interface Attributes {
  readonly origin: number;
  readonly asPath: readonly AsSegment[];
  /**
   * An address of 4 or 16 bytes, or 32 for a global and a link-local address. Empty for a local
   * route.
   */
  readonly nextHop: Uint8Array;
  readonly med?: number;
  readonly localPref?: number;
  readonly atomicAggregate?: boolean;
  readonly aggregator?: { as: number; address: number };
  /** Standard communities, each with the AS number in its upper 16 bits. */
  readonly communities?: readonly number[];
  /** Each large community is three consecutive numbers. */
  readonly largeCommunities?: readonly number[];
  readonly extendedCommunities?: Uint8Array;
  readonly originatorId?: number;
  readonly clusterList?: readonly number[];
  /** Sorted by type. */
  readonly unrecognized?: readonly OpaqueAttribute[];
  /** The kernel route priority, if a filter has set it. It is never sent. */
  readonly priority?: number;
}

/** Well-known communities (RFC 1997). */
export const Community = {
  noExport: 0xffffff01,
  noAdvertise: 0xffffff02,
  noExportSubconfed: 0xffffff03,
} as const;

/**
 * Returns the AS_PATH length for best path selection. A whole AS_SET counts as one AS (RFC 4271
 * section 9.1.2.2).
 */
export function pathLength(path: readonly AsSegment[]): number {
  let length = 0;
  for (const { type, ases } of path) length += type === Segment.sequence ? ases.length : 1;
  return length;
}

/** Returns the neighbouring AS that the route came from, or 0 for the local AS. */
export const neighborAs = (path: readonly AsSegment[]): number =>
  path[0]?.type === Segment.sequence ? path[0].ases[0]! : 0;

/** Counts how often an AS appears in a path. */
export function countAsInPath(path: readonly AsSegment[], as: number): number {
  let count = 0;
  for (const { ases } of path) for (const one of ases) if (one === as) count++;
  return count;
}

const MAX_SEGMENT_LENGTH = 255;

export function prependAsPath(
  path: readonly AsSegment[],
  ases: readonly number[],
): readonly AsSegment[] {
  const [first, ...rest] = path;
  if (first?.type !== Segment.sequence || first.ases.length + ases.length > MAX_SEGMENT_LENGTH)
    return [{ type: Segment.sequence, ases }, ...path];
  return [{ type: Segment.sequence, ases: [...ases, ...first.ases] }, ...rest];
}

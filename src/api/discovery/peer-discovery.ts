// Aggregated discovery with the resources of a cluster's other API servers (KEP-4020).
import { compareVersions } from "./discovery.ts";

/** The fields of an APIGroupDiscoveryList item that merging needs. */
export interface GroupDiscovery {
  readonly metadata?: { readonly name?: string };
  readonly versions?: readonly VersionDiscovery[];
}

interface VersionDiscovery {
  readonly version: string;
  readonly freshness?: string;
  readonly resources?: readonly { readonly resource: string }[];
}

export const groupNameOf = (group: GroupDiscovery): string => group.metadata?.name ?? "";

/**
 * Merges two lists by key. The items of `local` keep their order, and items that exist only in
 * `others` are appended.
 */
function union<T>(
  local: readonly T[] = [],
  others: readonly T[] = [],
  keyOf: (item: T) => string,
  merge = (a: T, _: T): T => a,
): T[] {
  const items = new Map(local.map((item) => [keyOf(item), item]));
  for (const other of others) {
    const known = items.get(keyOf(other));
    items.set(keyOf(other), known ? merge(known, other) : other);
  }
  return [...items.values()];
}

const mergeVersion = (local: VersionDiscovery, other: VersionDiscovery): VersionDiscovery => ({
  ...local,
  resources: union(local.resources, other.resources, ({ resource }) => resource).sort((a, b) =>
    a.resource < b.resource ? -1 : 1,
  ),
});

function mergeGroup(local: GroupDiscovery, other: GroupDiscovery): GroupDiscovery {
  const versions = union(local.versions, other.versions, ({ version }) => version, mergeVersion);
  // The first version is the preferred one.
  if (versions.length !== local.versions?.length)
    versions.sort((a, b) => compareVersions(a.version, b.version));
  return { ...local, versions };
}

/**
 * Merges a peer's discovery into this API server's. If both serve a resource, this server's entry
 * is used.
 */
export const mergeDiscovery = (
  local: readonly GroupDiscovery[],
  others: readonly GroupDiscovery[],
): GroupDiscovery[] => union(local, others, groupNameOf, mergeGroup);

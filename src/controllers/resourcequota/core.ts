// Calculates a ResourceQuota's usage and status.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { compareQuantity, type Quantity, sumOf } from "../../api/quantity.ts";
import {
  type DeviceLookup,
  type Evaluator,
  evaluatorOf,
  type GroupResource,
  inScopes,
  objectCountQuotaName,
  resourceForQuotaName,
  toResourceList,
} from "../../api/rules/quota/mod.ts";
import type { Quantities } from "../../api/rules/resources.ts";

const zero: Quantity = { nano: 0n, format: "DecimalSI" };

type List = Readonly<Record<string, string>>;

/** Shared objects are frozen and most are counted many times, so their usage is cached. */
const usageCache = new WeakMap<KubeObject, Quantities>();

function cachedUsage(evaluator: Evaluator, object: KubeObject, now: number): Quantities {
  // A terminating object's usage depends on the time.
  if (object.metadata.deletionTimestamp || evaluator.dependsOnOtherObjects)
    return evaluator.usage(object, now);
  return usageCache.getOrInsertComputed(object, () => evaluator.usage(object, now));
}

/** The resources that a quota limits, each once. */
export function limitedResources(
  { spec }: core.ResourceQuota,
  devices?: DeviceLookup,
): GroupResource[] {
  const names = Object.keys(spec.hard ?? {});
  const found = names.flatMap((name) => resourceForQuotaName(name) ?? []);
  const claims = { group: "resource.k8s.io", resource: "resourceclaims" };
  if (names.some(evaluatorOf(claims, devices)!.matchesResourceName)) found.push(claims);
  return [
    ...new Map(
      found.map((groupResource) => [objectCountQuotaName(groupResource), groupResource]),
    ).values(),
  ];
}

/**
 * Sums the usage for each of the quota's limits.
 * @param objects The namespace's objects by resource. Limits on other resources are omitted.
 */
export function calculateUsage(
  { spec }: core.ResourceQuota,
  objects: ReadonlyMap<GroupResource, readonly KubeObject[]>,
  now: number,
  devices?: DeviceLookup,
): List {
  const used: Quantities = new Map();
  for (const [groupResource, all] of objects) {
    const evaluator = evaluatorOf(groupResource, devices);
    if (!evaluator) continue;
    const names = Object.keys(spec.hard ?? {}).filter(evaluator.matchesResourceName);
    for (const name of names) if (!used.has(name)) used.set(name, zero);
    for (const object of all) {
      if (!inScopes(evaluator, spec, object)) continue;
      const usage = cachedUsage(evaluator, object, now);
      for (const name of names)
        if (usage.has(name)) used.set(name, sumOf(used.get(name)!, usage.get(name)!));
    }
  }
  return toResourceList(used);
}

const isSame = (a: List = {}, b: List = {}): boolean =>
  Object.keys(a).length === Object.keys(b).length &&
  Object.entries(a).every(
    ([name, value]) => b[name] !== undefined && compareQuantity(value, b[name]) === 0,
  );

/** Whether `status.hard`, which admission enforces, differs from the spec. */
export const hardLimitsChanged = ({ spec, status }: core.ResourceQuota): boolean =>
  !isSame(spec.hard, status?.hard);

/**
 * Whether a resource in `status.hard` is missing from `status.used`. Admission rejects requests for
 * it until it is counted.
 */
export const hasMissingUsage = ({ status }: core.ResourceQuota): boolean =>
  Object.keys(status?.hard ?? {}).some((name) => status?.used?.[name] === undefined);

/** Returns undefined if the status is up to date. */
export function nextStatus(
  quota: core.ResourceQuota,
  used: List,
): core.ResourceQuotaStatus | undefined {
  const { spec, status } = quota;
  const hard = spec.hard ?? {};
  // Usage that could not be counted keeps its previous value.
  const all = Object.fromEntries(
    Object.entries({ ...status?.used, ...used }).filter(([name]) => hard[name] !== undefined),
  );
  return hardLimitsChanged(quota) || !isSame(all, status?.used) ? { hard, used: all } : undefined;
}

/** Whether an object uses more or less of the quota than before. */
export function usageChanged(
  quota: core.ResourceQuota,
  groupResource: GroupResource,
  before: KubeObject,
  after: KubeObject,
  now: number,
): boolean {
  const usage = (object: KubeObject) =>
    calculateUsage(quota, new Map([[groupResource, [object]]]), now);
  return !isSame(usage(before), usage(after));
}

/**
 * The next sync waits this many times as long as the last one took, which batches deletions in
 * large namespaces.
 */
const DELAY_FACTOR = 20;
/**
 * Caps the delay between syncs, in milliseconds. However, the delay is always at least twice the
 * last sync's duration.
 */
const MAX_DELAY = 2000;

/** The delay after a sync that took `duration` milliseconds. */
export const syncDelay = (duration: number): number =>
  Math.max(2 * duration, Math.min(DELAY_FACTOR * duration, MAX_DELAY));

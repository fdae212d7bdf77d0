// What a quota's status has to say of what there is.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { compareQuantity, type Quantity, sumOf } from "../../api/quantity.ts";
import {
  countName,
  type DeviceLookup,
  type Evaluator,
  evaluatorOf,
  type GroupResource,
  inScopes,
  limitedBy,
  listOf,
} from "../../api/rules/quota/mod.ts";
import type { Quantities } from "../../api/rules/resources.ts";

const none: Quantity = { nano: 0n, format: "DecimalSI" };

type List = Readonly<Record<string, string>>;

/** What objects use that stay as they are: those that are shared are frozen, and most are counted many times. */
const known = new WeakMap<KubeObject, Quantities>();

function usageOfOne(evaluator: Evaluator, object: KubeObject, now: number): Quantities {
  // One that is being deleted uses nothing from some time on.
  if (object.metadata.deletionTimestamp || evaluator.dependsOnOthers) return evaluator.usage(object, now);
  let usage = known.get(object);
  if (!usage) {
    usage = evaluator.usage(object, now);
    known.set(object, usage);
  }
  return usage;
}

/** The resources that a quota limits, each once. */
export function limitedResources({ spec }: core.ResourceQuota, devices?: DeviceLookup): GroupResource[] {
  const names = Object.keys(spec.hard ?? {});
  const found = names.flatMap((name) => limitedBy(name) ?? []);
  const claims = { group: "resource.k8s.io", resource: "resourceclaims" };
  if (names.some(evaluatorOf(claims, devices)!.counts)) found.push(claims);
  return [...new Map(found.map((of) => [countName(of), of])).values()];
}

/**
 * What objects use, by the quota's limits.
 * @param objects those of its namespace, by resource; limits of others are left out
 */
export function usageOf(
  { spec }: core.ResourceQuota,
  objects: ReadonlyMap<GroupResource, readonly KubeObject[]>,
  now: number,
  devices?: DeviceLookup,
): List {
  const used: Quantities = new Map();
  for (const [of, all] of objects) {
    const evaluator = evaluatorOf(of, devices);
    if (!evaluator) continue;
    const names = Object.keys(spec.hard ?? {}).filter(evaluator.counts);
    for (const name of names) if (!used.has(name)) used.set(name, none);
    for (const object of all) {
      if (!inScopes(evaluator, spec, object)) continue;
      const usage = usageOfOne(evaluator, object, now);
      for (const name of names) if (usage.has(name)) used.set(name, sumOf(used.get(name)!, usage.get(name)!));
    }
  }
  return listOf(used);
}

const isSame = (a: List = {}, b: List = {}): boolean =>
  Object.keys(a).length === Object.keys(b).length &&
  Object.entries(a).every(([name, value]) => b[name] !== undefined && compareQuantity(value, b[name]) === 0);

/** Whether the apiserver charges by other limits than the quota now has. */
export const isOutdated = ({ spec, status }: core.ResourceQuota): boolean => !status?.hard || !isSame(spec.hard, status.hard);

/** Whether a limit has no usage yet; until it has, the apiserver refuses what it is about. */
export const isUncounted = ({ status }: core.ResourceQuota): boolean =>
  Object.keys(status?.hard ?? {}).some((name) => status?.used?.[name] === undefined);

/** The status to write; undefined where it says all that already. */
export function nextStatus(quota: core.ResourceQuota, used: List): core.ResourceQuotaStatus | undefined {
  const { spec, status } = quota;
  const hard = spec.hard ?? {};
  // What could not be counted stays as it was.
  const all = Object.fromEntries(Object.entries({ ...status?.used, ...used }).filter(([name]) => hard[name] !== undefined));
  return isOutdated(quota) || !status?.used || !isSame(all, status.used) ? { hard, used: all } : undefined;
}

/** Whether an object uses more or less of the quota than before. */
export function usesOther(quota: core.ResourceQuota, of: GroupResource, before: KubeObject, after: KubeObject, now: number): boolean {
  const usage = (object: KubeObject) => usageOf(quota, new Map([[of, [object]]]), now);
  return !isSame(usage(before), usage(after));
}

/** A quota is not counted again for so many times as long as that took: large namespaces lose many objects at once. */
const REST = 20;
/** But no longer than this many milliseconds, unless counting took half of them. */
const LONGEST_REST = 2000;

/** Milliseconds that a quota is left alone after a count that took so many. */
export const restAfter = (took: number): number => Math.max(2 * took, Math.min(REST * took, LONGEST_REST));

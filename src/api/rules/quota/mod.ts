// ResourceQuota evaluators, shared by admission and the quota controller
// (k8s.io/apiserver/pkg/quota/v1). Start at evaluator.ts.
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { formatQuantity } from "../../quantity.ts";
import type { Quantities } from "../resources.ts";
import { claimsWithExtendedResources, type DeviceLookup, resourceClaims } from "./devices.ts";
import { type Evaluator, type GroupResource, quantityOne, type Scope } from "./evaluator.ts";
import { pods } from "./pods.ts";
import { services } from "./services.ts";
import { persistentVolumeClaims } from "./storage.ts";

export type { DeviceLookup } from "./devices.ts";
export type { Evaluator, GroupResource } from "./evaluator.ts";

/** Returns the name of a resource's object count quota, such as "count/deployments.apps". */
export const objectCountQuotaName = ({ group, resource }: GroupResource): string =>
  `count/${resource}${group && `.${group}`}`;

const specificEvaluators = new Map<string, [GroupResource, Evaluator]>(
  (
    [
      [{ group: "", resource: "pods" }, pods],
      [{ group: "", resource: "services" }, services],
      [{ group: "", resource: "persistentvolumeclaims" }, persistentVolumeClaims],
      [{ group: "resource.k8s.io", resource: "resourceclaims" }, resourceClaims],
    ] as [GroupResource, Evaluator][]
  ).map((row) => [objectCountQuotaName(row[0]), row]),
);

/** Resources of the core group that a limit can also name without "count/". */
const legacyCountResources = ["configmaps", "resourcequotas", "replicationcontrollers", "secrets"];

/** A resource's evaluator; undefined if it is exempt from quota. */
export function evaluatorOf(
  groupResource: GroupResource,
  devices?: DeviceLookup,
): Evaluator | undefined {
  if (
    groupResource.resource === "events" &&
    (groupResource.group === "" || groupResource.group === "events.k8s.io")
  )
    return undefined;
  const name = objectCountQuotaName(groupResource);
  const entry = specificEvaluators.get(name);
  if (entry)
    return devices && entry[1] === (resourceClaims as Evaluator)
      ? (claimsWithExtendedResources(devices) as Evaluator)
      : entry[1];
  const names =
    groupResource.group === "" && legacyCountResources.includes(groupResource.resource)
      ? [name, groupResource.resource]
      : [name];
  const usage: Quantities = new Map(names.map((n) => [n, quantityOne]));
  return { matchesResourceName: (n) => names.includes(n), usage: () => usage };
}

/** The API resource that a quota resource name limits, if any. */
export function resourceForQuotaName(name: string): GroupResource | undefined {
  for (const [groupResource, { matchesResourceName }] of specificEvaluators.values())
    if (matchesResourceName(name)) return groupResource;
  if (legacyCountResources.includes(name)) return { group: "", resource: name };
  const [, resource, group = ""] = /^count\/([^.]+)(?:\.(.+))?$/.exec(name) ?? [];
  return resource === undefined ? undefined : { group, resource };
}

/** Whether an object is in all of a quota's scopes. */
export const inScopes = (
  { matchesScope }: Evaluator,
  { scopes, scopeSelector }: core.ResourceQuotaSpec,
  object: KubeObject,
): boolean =>
  [
    ...(scopes ?? []).map((scopeName): Scope => ({ scopeName, operator: "Exists" })),
    ...(scopeSelector?.matchExpressions ?? []),
  ].every((scope) => matchesScope?.(scope, object) ?? false);

/** Formats quantities as a sorted ResourceList. */
export const toResourceList = (quantities: Quantities): Record<string, string> =>
  Object.fromEntries(
    [...quantities]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, quantity]) => [name, formatQuantity(quantity)]),
  );

// Creates the objects that a cluster needs before it serves requests.

import { deepFreeze } from "../api/equal.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import type * as rbac from "../api/gen/rbac/v1.ts";
import { kindOf } from "../api/kinds/mod.ts";
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import { aggregatedRules } from "../api/rules/aggregation.ts";
import type { ControllerRules } from "../api/rules/rbac.ts";
import { timestamp } from "../api/rules/time.ts";
import { SYSTEM_CLUSTER_CRITICAL, SYSTEM_NODE_CRITICAL } from "../api/rules/well-known.ts";
import { logger } from "../platform/log.ts";
import { randomUUID } from "../platform/uuid.ts";
import { builtinServices, isBuiltinService } from "./aggregation/registration.ts";
import { bootstrapRbac } from "./auth/bootstrap-roles.ts";
import { inheritBinding, reconcileRbacObject } from "./auth/reconcile.ts";
import {
  AUTOUPDATE,
  bootstrapFlowControlObjects,
  earlierSchemas,
  reconcileFlowControlObject,
} from "./fairness/defaults.ts";
import type { MutableObject } from "./model/object.ts";
import { loopbackUser } from "./model/request.ts";
import type { Resource, Resources } from "./registry/registry.ts";
import type { Entry } from "./storage/entry.ts";
import { objectKey } from "./storage/keys.ts";

export const systemNamespaces = ["default", "kube-system", "kube-public", "kube-node-lease"];

const priorityClasses: [name: string, value: number, description: string][] = [
  [
    "system-cluster-critical",
    SYSTEM_CLUSTER_CRITICAL,
    "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
  ],
  [
    "system-node-critical",
    SYSTEM_NODE_CRITICAL,
    "Used for system critical pods that must not be moved from their current node.",
  ],
];

/**
 * Objects that are recreated at run time if deleted. All other bootstrap objects are only recreated
 * at the next start.
 */
const systemObjects = (creationTimestamp: string, gates: FeatureGates): KubeObject[] => [
  ...systemNamespaces.map((name) => ({ kind: "Namespace", apiVersion: "v1", metadata: { name } })),
  ...bootstrapFlowControlObjects(creationTimestamp, gates),
];

function startupObjects(
  gates: FeatureGates,
  controllers: ControllerRules | undefined,
): KubeObject[] {
  return [
    ...priorityClasses.map(([name, value, description]) => ({
      kind: "PriorityClass",
      apiVersion: "scheduling.k8s.io/v1",
      metadata: { name },
      value,
      description,
      preemptionPolicy: "PreemptLowerPriority",
    })),
    ...bootstrapRbac(gates, controllers),
  ];
}

function resourceFor({ apiVersion = "", kind = "" }: KubeObject, resources: Resources): Resource {
  const { group, version, plural } = kindOf({ ...parseApiVersion(apiVersion), kind })!;
  return resources.mustFind(group, version, plural);
}

/** As upstream, a missing system:public-info-viewer binding starts as a copy of system:discovery. */
function withInheritedSubjects(wanted: KubeObject, resources: Resources): KubeObject {
  const name = "system:public-info-viewer";
  if (wanted.kind !== "ClusterRoleBinding" || wanted.metadata.name !== name) return wanted;
  const { watchCache } = resourceFor(wanted, resources);
  const source = watchCache.get("system:discovery");
  return source && !watchCache.get(name) ? inheritBinding(source.object, wanted) : wanted;
}

/** Creates missing objects in bulk, and reconciles the roles. The cache must be loaded. */
export async function bootstrap(
  resources: Resources,
  now: number,
  gates: FeatureGates,
  controllers?: ControllerRules,
): Promise<void> {
  const services = builtinServices(now, resources.disabled);
  const all = [
    ...systemObjects(timestamp(now), gates),
    ...startupObjects(gates, controllers).map((o) => withInheritedSubjects(o, resources)),
    ...services,
  ];
  // An aggregated role comes after the roles that it aggregates, and works before its controller runs.
  const roles = all.filter((o) => o.kind === "ClusterRole") as rbac.ClusterRole[];
  for (const role of roles) if (role.aggregationRule) role.rules = aggregatedRules(role, roles);
  await ensureObjects(resources, all, now, gates);
  await deleteUnservedServices(resources, services);
}

/** Deletes the APIServices of built-in versions that only an earlier API server served. */
async function deleteUnservedServices(
  resources: Resources,
  served: readonly KubeObject[],
): Promise<void> {
  const { storage, watchCache } = resources.mustFind("apiregistration.k8s.io", "v1", "apiservices");
  const servedNames = new Set(served.map(({ metadata }) => metadata.name));
  const unserved = watchCache
    .all()
    .filter(({ key, object }) => isBuiltinService(object) && !servedNames.has(key))
    .map(({ key }) => key);
  if (unserved.length === 0) return;
  for (const name of unserved)
    await storage.update(watchCache, name, (current) =>
      isBuiltinService(current?.object) ? { delete: true } : { keep: true },
    );
  logger("kube-apiserver").warn(
    "Deleted the APIServices of versions that are disabled or not supported; their objects stay in etcd",
    { apiServices: unserved.join() },
  );
}

/** Ensures that the system namespaces and the flow control configuration exist. */
export const ensureSystemObjects = (
  resources: Resources,
  now: number,
  gates: FeatureGates,
): Promise<void> => ensureObjects(resources, systemObjects(timestamp(now), gates), now, gates);

async function ensureObjects(
  resources: Resources,
  all: readonly KubeObject[],
  now: number,
  gates: FeatureGates,
): Promise<void> {
  const creationTimestamp = timestamp(now);
  await update(resources, all);
  if (gates.has("NoWorkloadLeaderElection")) await deleteEarlierSchemas(resources);
  const missing = all.flatMap((o) => {
    const resource = resourceFor(o, resources);
    const key = objectKey(o.metadata.namespace, o.metadata.name!);
    if (resource.watchCache.get(key)) return [];
    const { kind, apiVersion, metadata, ...rest } = o;
    const object = {
      kind,
      apiVersion,
      metadata: { ...metadata, uid: randomUUID(), creationTimestamp },
      ...rest,
    } as MutableObject;
    if (resource.info.generation && resource.info.setGenerationOnCreate)
      object.metadata.generation = 1;
    resource.strategy.prepareCreate?.(object, { user: loopbackUser }, gates);
    return [
      {
        storage: resource.storage,
        watchCache: resource.watchCache,
        key,
        object: deepFreeze(object),
      },
    ];
  });
  for (const [storage, part] of Map.groupBy(missing, (o) => o.storage))
    await storage.createAll(part);
}

/** Deletes the FlowSchemas that 1.33 created, unless an administrator has taken them over. */
async function deleteEarlierSchemas(resources: Resources): Promise<void> {
  const isMaintained = (entry: Entry | undefined): boolean =>
    entry?.object.metadata.annotations?.[AUTOUPDATE] === "true";
  for (const schema of earlierSchemas) {
    const { storage, watchCache } = resourceFor(schema, resources);
    const name = schema.metadata.name!;
    if (!isMaintained(watchCache.get(name))) continue;
    await storage.update(watchCache, name, (current) =>
      isMaintained(current) ? { delete: true } : { keep: true },
    );
  }
}

/** The reconciled object, or undefined if it needs no update. */
function reconciledObject(live: KubeObject, wanted: KubeObject): KubeObject | undefined {
  if (wanted.kind === "FlowSchema" || wanted.kind === "PriorityLevelConfiguration")
    return reconcileFlowControlObject(live as never, wanted as never);
  return reconcileRbacObject(live, wanted);
}

async function update(resources: Resources, wanted: readonly KubeObject[]): Promise<void> {
  for (const o of wanted) {
    const { storage, watchCache } = resourceFor(o, resources);
    const key = objectKey(o.metadata.namespace, o.metadata.name!);
    const live = watchCache.get(key);
    if (!live || !reconciledObject(live.object, o)) continue;
    await storage.update(watchCache, key, (current) => {
      const put = current && reconciledObject(current.object, o);
      return put ? { put } : { keep: true };
    });
  }
}

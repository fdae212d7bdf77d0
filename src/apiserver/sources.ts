// Adapts the watch cache for RBAC, token authentication, flow control and admission.
import type { FeatureGates } from "../api/features/gates.ts";
import type * as flowcontrol from "../api/gen/flowcontrol/v1.ts";
import type * as rbac from "../api/gen/rbac/v1.ts";
import { apiVersion, type KubeObject } from "../api/object.ts";
import { timestamp } from "../api/rules/time.ts";
import { isAlreadyExists } from "../api/status.ts";
import type { AdmissionSource } from "./admission/model/admission.ts";
import type { EscalationOptions } from "./auth/escalation.ts";
import type { RbacSource } from "./auth/rbac.ts";
import type { ServiceAccountTokenOptions } from "./auth/service-account-tokens.ts";
import type { FairnessSource } from "./fairness/fairness.ts";
import type { AdmissionMetrics } from "./model/admission-metrics.ts";
import { loopbackUser } from "./model/request.ts";
import { get } from "./registry/read.ts";
import type { Registry, Resources } from "./registry/registry.ts";
import { create } from "./registry/write.ts";
import { isSimulatedWebhook } from "./simulated/services.ts";
import { PipelinedUpdates } from "./storage/chain.ts";
import { objectKey } from "./storage/keys.ts";
import { namespaceKeySpan } from "./storage/watch-cache.ts";
import { callWebhook } from "./webhooks/client.ts";

const RBAC_GROUP = "rbac.authorization.k8s.io";

export function rbacSource(resources: Resources): RbacSource {
  const watchCache = (plural: string) => resources.mustFind(RBAC_GROUP, "v1", plural).watchCache;
  const [clusterRoles, roles, clusterBindings, bindings] = [
    watchCache("clusterroles"),
    watchCache("roles"),
    watchCache("clusterrolebindings"),
    watchCache("rolebindings"),
  ];
  return {
    clusterRole: (name) => clusterRoles.get(name)?.object as rbac.ClusterRole | undefined,
    role: (namespace, name) =>
      roles.get(objectKey(namespace, name))?.object as rbac.Role | undefined,
    generation: () => clusterBindings.generation + bindings.generation,
    clusterRoleBindings: () =>
      clusterBindings.all().map((e) => e.object as rbac.ClusterRoleBinding),
    roleBindings: (namespace) =>
      bindings.inNamespace(namespace).map((e) => e.object as rbac.RoleBinding),
  };
}

export function roleGetter(resources: Resources): EscalationOptions["getRole"] {
  return async (resource, namespace, name) =>
    (await get(resources.mustFind(RBAC_GROUP, "v1", resource), namespace, name))
      .object as rbac.ClusterRole;
}

export function tokenLookup(resources: Resources): ServiceAccountTokenOptions["lookup"] {
  const lookup = (plural: string) => {
    const { watchCache } = resources.mustFind("", "v1", plural);
    return (namespace: string, name: string): KubeObject | undefined =>
      watchCache.get(objectKey(namespace, name))?.object;
  };
  const nodes = resources.mustFind("", "v1", "nodes").watchCache;
  const plurals = ["serviceaccounts", "pods", "secrets", "nodes"];
  const storages = new Set(plurals.map((plural) => resources.mustFind("", "v1", plural).storage));
  return {
    serviceAccount: lookup("serviceaccounts"),
    pod: lookup("pods"),
    secret: lookup("secrets"),
    node: (name) => nodes.get(name)?.object,
    whenFresh: () => Promise.all(Array.from(storages, (storage) => storage.waitUntilFresh())),
  };
}

export function fairnessSource(resources: Resources, now: () => number): FairnessSource {
  const resourceOf = (plural: string) =>
    resources.mustFind("flowcontrol.apiserver.k8s.io", "v1", plural);
  const { watchCache: levels } = resourceOf("prioritylevelconfigurations");
  const { watchCache: schemas, storage } = resourceOf("flowschemas");
  const all = (watchCache: typeof levels) => watchCache.all().map((e) => e.object);
  return {
    levels: () => all(levels) as Iterable<flowcontrol.PriorityLevelConfiguration>,
    schemas: () => all(schemas) as Iterable<flowcontrol.FlowSchema>,
    generation: () => levels.generation + schemas.generation,
    setCondition({ metadata }, condition) {
      const updating = storage.update(schemas, metadata.name!, (current) => {
        const live = current?.object as flowcontrol.FlowSchema | undefined;
        // Every change triggers another sync.
        if (!live || live.metadata.resourceVersion !== metadata.resourceVersion)
          return { keep: true };
        const others = live.status?.conditions?.filter(({ type }) => type !== condition.type) ?? [];
        const conditions = [...others, { ...condition, lastTransitionTime: timestamp(now()) }];
        return { put: { ...live, status: { ...live.status, conditions } } };
      });
      // The next change, or another API server, retries the update.
      updating.catch(() => undefined);
    },
  };
}

/**
 * @param registry returns the registry, which is used to create namespaces. It is a function
 *   because the registry is built later.
 */
export function admissionSource(
  resources: Resources,
  authorizer: Pick<AdmissionSource, "allowed" | "authorize">,
  gates: FeatureGates,
  metrics: AdmissionMetrics,
  registry: () => Registry,
): AdmissionSource {
  const pipelinedUpdates = new PipelinedUpdates();
  return {
    gates,
    metrics,
    // An object that is missing from the cache may have just been created.
    async get(group, resource, namespace, name) {
      const key = objectKey(namespace, name);
      const { storage, watchCache } = resources.mustFind(group, "v1", resource);
      return (watchCache.get(key) ?? (await storage.get(watchCache, key)))?.object;
    },
    list(group, resource, namespace) {
      const { watchCache } = resources.mustFind(group, "v1", resource);
      // Fail closed: admission must not skip a webhook configuration or a quota that cannot be
      // read.
      watchCache.checkReadable(namespaceKeySpan(namespace));
      if (watchCache.size === 0) return [];
      return (namespace === undefined ? watchCache.all() : watchCache.inNamespace(namespace)).map(
        (e) => e.object,
      );
    },
    async updateInTxn(primary, group, resource, objects, change) {
      const { storage, watchCache } = resources.mustFind(group, "v1", resource);
      const keys = objects.map(({ metadata }) => objectKey(metadata.namespace, metadata.name!));
      if (storage !== primary.storage) {
        for (const key of keys)
          await storage.update(watchCache, key, (latest) => {
            const put = latest && change(latest.object);
            return put
              ? { put: { ...put, metadata: { ...put.metadata, resourceVersion: undefined } } }
              : { keep: true };
          });
        return [];
      }
      // Compute all changes before adding any, so that a denial has no side effects.
      const changed = keys.map((key) => {
        const latest = pipelinedUpdates.latest(watchCache, key);
        return latest && change(latest);
      });
      return changed.flatMap((next, i) =>
        next ? [pipelinedUpdates.add(storage, watchCache, keys[i]!, next)] : [],
      );
    },
    resourceForKind: (version, kind) =>
      [...resources.all()].find(({ info }) => info.kind === kind && apiVersion(info) === version),
    equivalentResources: (resource) => [
      ...[...resources.all()].filter(
        (r) =>
          r !== resource && r.watchCache === resource.watchCache && !resources.disabled.has(r.info),
      ),
      ...(resource.strategy.unservedVersions?.() ?? []).map((kind) => ({ ...resource, ...kind })),
    ],
    async ensureNamespace(name) {
      const object = { kind: "Namespace", apiVersion: "v1", metadata: { name }, spec: {} };
      const namespaces = resources.mustFind("", "v1", "namespaces");
      namespaces.info.defaults?.(object, registry().gates);
      await create(
        registry(),
        namespaces,
        { user: loopbackUser, fieldManager: "kube-apiserver" },
        undefined,
        object,
      ).catch((error) => {
        if (!isAlreadyExists(error)) throw error;
      });
    },
    isSimulatedWebhook: (address) => isSimulatedWebhook(resources, address),
    callWebhook: (...args) => callWebhook(resources, ...args),
    allowed: authorizer.allowed,
    authorize: (attributes) => authorizer.authorize(attributes),
  };
}

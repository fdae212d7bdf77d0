// Typed wrappers around ApiTransport: each kind's collection, and the verbs on a collection.
import kinds from "../api/gen/kinds.json" with { type: "json" };
import type { Kinds } from "../api/gen/kinds.ts";
import {
  type GroupVersionResource,
  type KubeList,
  type KubeObject,
  nameOfKind,
} from "../api/object.ts";
import { closestMatch } from "../api/options/nearest.ts";
import { checkArgument } from "./check-arguments.ts";
import type {
  ApiTransport,
  DeleteOptions,
  ListOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./transport.ts";

/** A collection whose items are of type T. */
export interface Collection<T = KubeObject> extends GroupVersionResource {
  readonly kind: string;
  readonly namespaced: boolean;
  /** Carries the type only; never set. */
  readonly item?: T;
}

/**
 * Describes the collection of a kind that is not in proto/. `scope` is "Namespaced" or "Cluster".
 *
 * ```ts
 * const websites = collection<Website>("example.com", "v1", "websites", "Website");
 * const { items } = await client.in(websites, "default").list();
 * ```
 */
export function collection<T = KubeObject>(
  group: string,
  version: string,
  resource: string,
  kind: string,
  scope: "Namespaced" | "Cluster" = "Namespaced",
): Collection<T> {
  checkArgument("collection", "version", version, "string");
  checkArgument("collection", "resource", resource, "string");
  if (scope !== "Namespaced" && scope !== "Cluster")
    console.warn(`kubun: collection: scope must be "Namespaced" or "Cluster": got ${scope}`);
  return { group, version, resource, kind, namespaced: scope === "Namespaced" };
}

const byName = new Map(kinds.map((k) => [nameOfKind(k), k]));

function unknownKindError(name: string): TypeError {
  const last = name.split("/").at(-1)!.toLowerCase();
  const sameKind = kinds
    .filter(({ kind, plural }) => kind.toLowerCase() === last || plural === last)
    .map(nameOfKind);
  const suggestions =
    sameKind.length > 0 ? sameKind : [closestMatch(name, [...byName.keys()]) ?? []].flat();
  const hint =
    suggestions.length > 0
      ? `did you mean ${suggestions.join(" or ")}?`
      : "for a custom resource, use collection()";
  return new TypeError(`${JSON.stringify(name)} is not a built-in kind (${hint})`);
}

/**
 * The collection of a built-in kind, such as "apps/v1/Deployment".
 * @throws TypeError for any other name
 */
export function builtin<N extends keyof Kinds>(name: N): Collection<Kinds[N]> {
  const found = byName.get(name);
  if (!found) throw unknownKindError(String(name));
  const { group, version, plural, kind, namespaced } = found;
  return { group, version, resource: plural, kind, namespaced };
}

/** @internal */
export const builtinCollections = (): Collection[] =>
  Array.from(byName.keys(), (name) => builtin(name as keyof Kinds));

export const pods = builtin("v1/Pod");
export const services = builtin("v1/Service");
export const endpoints = builtin("v1/Endpoints");
export const configMaps = builtin("v1/ConfigMap");
export const secrets = builtin("v1/Secret");
export const serviceAccounts = builtin("v1/ServiceAccount");
export const coreEvents = builtin("v1/Event");
export const replicationControllers = builtin("v1/ReplicationController");
export const persistentVolumeClaims = builtin("v1/PersistentVolumeClaim");
export const persistentVolumes = builtin("v1/PersistentVolume");
export const volumeAttributesClasses = builtin("storage.k8s.io/v1/VolumeAttributesClass");
export const storageClasses = builtin("storage.k8s.io/v1/StorageClass");
export const resourceQuotas = builtin("v1/ResourceQuota");
export const nodes = builtin("v1/Node");
export const namespaces = builtin("v1/Namespace");
export const deployments = builtin("apps/v1/Deployment");
export const replicaSets = builtin("apps/v1/ReplicaSet");
export const daemonSets = builtin("apps/v1/DaemonSet");
export const statefulSets = builtin("apps/v1/StatefulSet");
export const controllerRevisions = builtin("apps/v1/ControllerRevision");
export const jobs = builtin("batch/v1/Job");
export const cronJobs = builtin("batch/v1/CronJob");
export const horizontalPodAutoscalers = builtin("autoscaling/v2/HorizontalPodAutoscaler");
export const endpointSlices = builtin("discovery.k8s.io/v1/EndpointSlice");
export const clusterRoles = builtin("rbac.authorization.k8s.io/v1/ClusterRole");
export const certificateSigningRequests = builtin(
  "certificates.k8s.io/v1/CertificateSigningRequest",
);
export const clusterTrustBundles = builtin("certificates.k8s.io/v1/ClusterTrustBundle");
export const podCertificateRequests = builtin("certificates.k8s.io/v1/PodCertificateRequest");
export const storageVersionMigrations = builtin(
  "storagemigration.k8s.io/v1beta1/StorageVersionMigration",
);
/** From Kubernetes 1.37 on. */
export const storageVersionMigrationsV1 = builtin(
  "storagemigration.k8s.io/v1/StorageVersionMigration",
);
export const leases = builtin("coordination.k8s.io/v1/Lease");
export const events = builtin("events.k8s.io/v1/Event");
export const serviceCidrs = builtin("networking.k8s.io/v1/ServiceCIDR");
export const ipAddresses = builtin("networking.k8s.io/v1/IPAddress");
export const networkPolicies = builtin("networking.k8s.io/v1/NetworkPolicy");
export const runtimeClasses = builtin("node.k8s.io/v1/RuntimeClass");
export const podDisruptionBudgets = builtin("policy/v1/PodDisruptionBudget");
export const resourceClaims = builtin("resource.k8s.io/v1/ResourceClaim");
export const resourceClaimTemplates = builtin("resource.k8s.io/v1/ResourceClaimTemplate");
export const deviceClasses = builtin("resource.k8s.io/v1/DeviceClass");
export const deviceTaintRules = builtin("resource.k8s.io/v1/DeviceTaintRule");
export const podGroups = builtin("scheduling.k8s.io/v1beta1/PodGroup");
export const resourceSlices = builtin("resource.k8s.io/v1/ResourceSlice");
export const volumeAttachments = builtin("storage.k8s.io/v1/VolumeAttachment");
export const csiDrivers = builtin("storage.k8s.io/v1/CSIDriver");
export const csiStorageCapacities = builtin("storage.k8s.io/v1/CSIStorageCapacity");
export const csiNodes = builtin("storage.k8s.io/v1/CSINode");
export const priorityClasses = builtin("scheduling.k8s.io/v1/PriorityClass");

/**
 * Adds apiVersion and kind to a custom resource, as the server requires. `of` has the kind if it is
 * a {@link Collection}.
 */
export function withTypeMeta(of: GroupVersionResource & { kind?: string }, object: object): object {
  const { group, version, kind } = of;
  return !kind || byName.has(nameOfKind({ group, version, kind }))
    ? object
    : { apiVersion: `${group}/${version}`, kind, ...object };
}

/**
 * A typed client for one resource, in one namespace or all namespaces. Methods throw StatusError if
 * the server rejects the request.
 */
export class Resource<T = KubeObject> {
  readonly #transport: ApiTransport;
  readonly #collection: GroupVersionResource;
  readonly #target: GroupVersionResource & { namespace?: string };

  constructor(
    transport: ApiTransport,
    of: GroupVersionResource & { item?: T },
    namespace?: string,
  ) {
    this.#transport = transport;
    this.#collection = of;
    this.#target = {
      group: of.group,
      version: of.version,
      resource: of.resource,
      ...(namespace === undefined ? {} : { namespace }),
    };
  }

  get(name: string): Promise<T> {
    return this.#transport.get<T>({ ...this.#target, name });
  }
  list(options?: ListOptions): Promise<KubeList<T>> {
    return this.#transport.list<T>(this.#target, options);
  }
  create(object: T & object, options?: WriteOptions): Promise<T> {
    return this.#transport.create<T>(this.#target, withTypeMeta(this.#collection, object), options);
  }
  update(object: T & KubeObject, options?: WriteOptions): Promise<T> {
    return this.#transport.update<T>(
      { ...this.#target, name: object.metadata.name ?? "" },
      withTypeMeta(this.#collection, object),
      options,
    );
  }
  updateStatus(object: T & KubeObject, options?: WriteOptions): Promise<T> {
    return this.#transport.update<T>(
      { ...this.#target, name: object.metadata.name ?? "", subresource: "status" },
      withTypeMeta(this.#collection, object),
      options,
    );
  }
  patch(
    name: string,
    type: PatchType,
    patch: unknown,
    options?: WriteOptions & { subresource?: string },
  ): Promise<T> {
    const { subresource, ...rest } = options ?? {};
    return this.#transport.patch<T>(
      { ...this.#target, name, ...(subresource ? { subresource } : {}) },
      type,
      patch,
      rest,
    );
  }
  delete(name: string, options?: DeleteOptions): Promise<T> {
    return this.#transport.delete<T>({ ...this.#target, name }, options);
  }
  watch(options: WatchOptions, signal: AbortSignal): AsyncIterable<WatchEvent<T>> {
    return this.#transport.watch<T>(this.#target, options, signal);
  }
}

/** `resource(transport, pods, "default").get("web-0")`. */
export function resource<T>(
  transport: ApiTransport,
  of: GroupVersionResource & { item?: T },
  namespace?: string,
): Resource<T> {
  return new Resource<T>(transport, of, namespace);
}

/**
 * Returns an object's key in caches and work queues: "namespace/name", or just the name for a
 * cluster-scoped object.
 */
export function keyOf(object: KubeObject): string {
  const { namespace, name } = object.metadata;
  return namespace ? `${namespace}/${name}` : (name ?? "");
}

/** The inverse of keyOf. */
export function splitKey(key: string): { namespace?: string; name: string } {
  const at = key.indexOf("/");
  return at < 0 ? { name: key } : { namespace: key.slice(0, at), name: key.slice(at + 1) };
}

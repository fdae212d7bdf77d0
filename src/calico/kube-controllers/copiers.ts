// The controllers that copy Kubernetes' objects to an etcd datastore.

import { decodeReply } from "../../api/codec/reply.ts";
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { type Handler, InformerFactory } from "../../client/informer.ts";
import {
  type Collection,
  collection,
  keyOf,
  namespaces,
  networkPolicies,
  nodes,
  pods,
  resource,
  serviceAccounts,
  splitKey,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { POLICY_PREFIX, policyCopy } from "../kubernetes/policies.ts";
import {
  namespaceProfile,
  podEndpointLabels,
  serviceAccountProfile,
} from "../kubernetes/workloads.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import {
  ACCOUNT_PROFILE_PREFIX,
  calicoNodes,
  NAMESPACE_PROFILE_PREFIX,
  type NodeResource,
  profiles,
  type WorkloadEndpoint,
  workloadEndpoints,
} from "../resources/workloads.ts";

type WithSpec = KubeObject & { spec?: unknown };

interface Sides {
  cluster: InformerFactory;
  datastore: InformerFactory;
  clock: Clock;
  syncNodeLabels: boolean | undefined;
  queueAfter(key: string, milliseconds: number): void;
  /** Returns a handler that queues the keys of each changed object. */
  queueing<T>(keysOf: (object: T) => string[]): Handler<T>;
}

/** Subscribes to both sides, and returns the function that reconciles a key. */
type Copier = (sides: Sides) => (key: string) => Promise<void>;

const INDEX = "counterpart";
/** The labels that came from Kubernetes, so that those of `calicoctl label` can stay. */
const KUBE_LABELS = "projectcalico.org/kube-labels";

const calicoPolicies = collection<WithSpec>(
  "projectcalico.org",
  "v3",
  "networkpolicies",
  "NetworkPolicy",
  "Namespaced",
);

/** Keeps exactly one copy of each original, among the objects whose names have the prefix. */
function mirror<T extends KubeObject>(
  from: Collection<T>,
  to: Collection<WithSpec>,
  prefix: string,
  convert: (original: T) => WithSpec,
): Copier {
  return ({ cluster, datastore, queueing }) => {
    const copyKeys = (original: T): string[] => [keyOf(convert(original))];
    const originals = cluster.for(from).addIndex(INDEX, copyKeys);
    const copies = datastore.for(to);
    originals.on(queueing(copyKeys));
    copies.on(queueing((copy) => (copy.metadata.name!.startsWith(prefix) ? [keyOf(copy)] : [])));
    return async (key) => {
      const { name, namespace } = splitKey(key);
      const api = resource(datastore.transport, to, namespace);
      const [desired] = originals.lister.byIndex(INDEX, key).map(convert);
      const current = copies.lister.get(key);
      if (!desired) {
        if (current) await api.delete(name);
      } else if (!current) await api.create(desired);
      else if (!deepEqual(current.spec, desired.spec))
        await api.update({
          ...desired,
          metadata: { ...current.metadata, resourceVersion: undefined },
        });
    };
  };
}

/** Milliseconds for which a deleted pod's endpoint waits for the CNI plugin to remove it. */
const ORPHAN_GRACE = 120_000;

/** Copies labels, and deletes leaked endpoints, whose nodes then release their addresses. */
const podEndpoints: Copier = ({ cluster, datastore, clock, queueing, queueAfter }) => {
  const podKeys = ({ metadata, spec }: WorkloadEndpoint): string[] =>
    spec?.orchestrator === "k8s" ? [`${metadata.namespace}/${spec.pod}`] : [];
  const allPods = cluster.for(pods);
  const endpoints = datastore.for(workloadEndpoints).addIndex(INDEX, podKeys);
  allPods.on(queueing((pod) => [keyOf(pod)]));
  endpoints.on(queueing(podKeys));
  const deadlines = new WeakMap<WorkloadEndpoint, number>();
  async function deleteOrphans(key: string): Promise<void> {
    const { name, namespace } = splitKey(key);
    for (const endpoint of endpoints.lister.byIndex(INDEX, key)) {
      // Other runtimes, such as Podman, also pass pod names to the plugin.
      if (!endpoint.spec.profiles?.includes(NAMESPACE_PROFILE_PREFIX + namespace)) continue;
      const deadline = deadlines.getOrInsert(endpoint, clock.elapsed() + ORPHAN_GRACE);
      const remaining = deadline - clock.elapsed();
      if (remaining > 0) return queueAfter(key, remaining);
      if (await resource(cluster.transport, pods, namespace).get(name).catch(ignoreNotFound))
        return;
      const preconditions = { resourceVersion: endpoint.metadata.resourceVersion };
      await resource(datastore.transport, workloadEndpoints, namespace).delete(
        endpoint.metadata.name!,
        { preconditions },
      );
    }
  }
  return async (key) => {
    const pod = allPods.lister.get(key);
    if (!pod) return deleteOrphans(key);
    const labels = podEndpointLabels(pod);
    const api = resource(datastore.transport, workloadEndpoints, pod.metadata.namespace);
    for (const endpoint of endpoints.lister.byIndex(INDEX, key))
      if (!deepEqual(endpoint.metadata.labels, labels))
        await api.update({ ...endpoint, metadata: { ...endpoint.metadata, labels } });
  };
};

function withKubernetesLabels(
  node: NodeResource,
  copied: Record<string, string> = {},
): NodeResource {
  const labels = { ...node.metadata.labels };
  const before = decodeReply<object>(node.metadata.annotations?.[KUBE_LABELS] ?? "{}", {
    "*": "string",
  });
  for (const key of Object.keys(before)) delete labels[key];
  const annotations = { ...node.metadata.annotations, [KUBE_LABELS]: JSON.stringify(copied) };
  return { ...node, metadata: { ...node.metadata, labels: { ...labels, ...copied }, annotations } };
}

/** Follows the labels and the deletion of nodes. Hosts outside Kubernetes are left alone. */
const kubernetesNodes: Copier = ({ cluster, datastore, queueing, queueAfter, syncNodeLabels }) => {
  const namesOf = ({ spec }: NodeResource): string[] =>
    (spec?.orchRefs ?? []).flatMap(({ orchestrator, nodeName }) =>
      orchestrator === "k8s" && nodeName ? [nodeName] : [],
    );
  const originals = cluster.for(nodes);
  const copies = datastore.for(calicoNodes).addIndex(INDEX, namesOf);
  // A node may register before its kubelet. So, as upstream, stale nodes are looked for only at the
  // start, and after a deletion in Kubernetes.
  const suspects = new Set<string>();
  function suspect(node: NodeResource): void {
    for (const name of namesOf(node)) {
      if (originals.lister.get(name)) continue;
      suspects.add(name);
      queueAfter(name, 0);
    }
  }
  copies.on({ add: (node, initial) => initial && suspect(node) });
  originals.on({ delete: () => copies.lister.list().forEach(suspect) });
  originals.on(queueing((node) => [keyOf(node)]));
  copies.on(queueing(namesOf));
  const configurations = datastore.for(kubeControllersConfigurations);
  configurations.on(queueing(() => originals.lister.list().map(keyOf)));
  const syncsLabels = (): boolean =>
    syncNodeLabels ??
    configurations.lister.get("default")?.spec?.controllers?.node?.syncLabels !== "Disabled";
  const api = resource(datastore.transport, calicoNodes);
  return async (name) => {
    if (!originals.lister.get(name) && !suspects.has(name)) return;
    // Deleting a node releases its addresses, so a cache that may be behind must not decide it.
    const original =
      originals.lister.get(name) ??
      (await resource(cluster.transport, nodes).get(name).catch(ignoreNotFound));
    for (const node of copies.lister.byIndex(INDEX, name)) {
      if (original && !syncsLabels()) continue;
      const desired = original && withKubernetesLabels(node, original.metadata.labels);
      if (!desired) await api.delete(node.metadata.name!);
      else if (!deepEqual(desired, node)) await api.update(desired);
    }
    suspects.delete(name);
  };
};

const namespaceProfiles = mirror(namespaces, profiles, NAMESPACE_PROFILE_PREFIX, namespaceProfile);

/** By their names in upstream's ENABLED_CONTROLLERS. */
export const copiers: Readonly<Record<string, Copier>> = {
  policy: mirror(networkPolicies, calicoPolicies, POLICY_PREFIX, policyCopy),
  namespace: namespaceProfiles,
  profile: namespaceProfiles,
  serviceaccount: mirror(serviceAccounts, profiles, ACCOUNT_PROFILE_PREFIX, serviceAccountProfile),
  workloadendpoint: podEndpoints,
  node: kubernetesNodes,
};

export interface CopiersOptions {
  /** Names of `copiers`. All by default. */
  enabled?: readonly string[] | undefined;
  clock?: Clock;
  /** Overrides the KubeControllersConfiguration's `syncLabels`, as SYNC_NODE_LABELS does. */
  syncNodeLabels?: boolean | undefined;
}

export class Copiers implements Component {
  readonly name = "calico-kube-controllers";
  readonly #cluster: InformerFactory;
  readonly #datastore: InformerFactory;
  readonly #queues: WorkQueue[];
  #notReadyReason: string | undefined = "waiting for the caches to sync";

  constructor(
    cluster: ApiTransport,
    datastore: ApiTransport,
    { enabled = Object.keys(copiers), clock = realClock, syncNodeLabels }: CopiersOptions = {},
  ) {
    this.#cluster = new InformerFactory(cluster);
    this.#datastore = new InformerFactory(datastore);
    const names = new Map(
      enabled.filter((name) => name in copiers).map((name) => [copiers[name]!, name]),
    );
    this.#queues = Array.from(names, ([copier, name]) =>
      this.#queueOf(name, copier, { clock, syncNodeLabels }),
    );
  }

  #queueOf(
    name: string,
    copier: Copier,
    { clock, syncNodeLabels }: Pick<Sides, "clock" | "syncNodeLabels">,
  ): WorkQueue {
    const queue = new WorkQueue(name, (key) => reconcile(key), {
      clock,
      log: logger(this.name),
    });
    const reconcile = copier({
      cluster: this.#cluster,
      datastore: this.#datastore,
      clock,
      syncNodeLabels,
      queueAfter: (key, milliseconds) => queue.addAfter(key, milliseconds),
      queueing<T>(keysOf: (object: T) => string[]): Handler<T> {
        const add = (object: T): void => {
          for (const key of keysOf(object)) queue.add(key);
        };
        return { add, update: (_, object) => add(object), delete: add };
      },
    });
    return queue;
  }

  async start(): Promise<void> {
    this.#cluster.start();
    this.#datastore.start();
    await Promise.all([this.#cluster.synced(), this.#datastore.synced()]);
    for (const queue of this.#queues) queue.start();
    this.#notReadyReason = undefined;
  }

  notReady(): string | undefined {
    return this.#cluster.trouble ?? this.#datastore.trouble ?? this.#notReadyReason;
  }

  async stop(): Promise<void> {
    this.#notReadyReason = "stopped";
    await Promise.all([this.#cluster, this.#datastore, ...this.#queues].map((part) => part.stop()));
  }
}

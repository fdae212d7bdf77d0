// Feeds pods (upstream's WorkloadEndpoints) and network sets into the graph, with their inherited
// labels.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { keyOf, namespaces, pods, serviceAccounts } from "../../client/resources.ts";
import { hostVethName } from "../model/veth-name.ts";
import { type CalicoNetworkSet, networkSetMember } from "./convert/calico.ts";
import {
  memberOfPod,
  namespaceLabels,
  podAddresses,
  serviceAccountLabelsOf,
} from "./convert/kubernetes.ts";
import type { Graph } from "./graph/graph.ts";

const memberKey = (pod: coreV1.Pod) => `pod ${keyOf(pod)}`;

export class Endpoints {
  readonly #informers: InformerFactory;
  readonly #graph: Graph;
  readonly #nodeName: string | undefined;
  readonly #linkPrefix: string | undefined;
  readonly #onChange: () => void;
  readonly #unsubscribers: (() => void)[] = [];
  readonly #namespaces = new Map<string, Readonly<Record<string, string>>>();
  /** The labels that pods inherit from each ServiceAccount, keyed by "namespace/name". */
  readonly #accounts = new Map<string, Readonly<Record<string, string>>>();
  readonly #networkSets = new Map<string, CalicoNetworkSet>();
  /** Addresses from the runtime that are not in the pod's status yet. */
  readonly #runtimeAddresses = new Map<string, readonly string[]>();

  /**
   * @param nodeName the node whose pods are the graph's endpoints; undefined for all nodes
   * @param linkPrefix that of the pods' interfaces, if Calico's CNI plugin names them
   */
  constructor(
    informers: InformerFactory,
    graph: Graph,
    nodeName: string | undefined,
    changed: () => void,
    linkPrefix?: string,
  ) {
    this.#informers = informers;
    this.#graph = graph;
    this.#nodeName = nodeName;
    this.#onChange = changed;
    this.#linkPrefix = linkPrefix;
  }

  /** Resolves after the initial sync. */
  async start(): Promise<void> {
    const namespaceInformer = this.#informers.for(namespaces);
    const accountInformer = this.#informers.for(serviceAccounts);
    const podInformer = this.#informers.for(pods);
    await Promise.all([namespaceInformer.synced, accountInformer.synced]);
    const isRelabelled = (before: KubeObject, updated: KubeObject) =>
      JSON.stringify(before.metadata.labels) !== JSON.stringify(updated.metadata.labels);
    const relabel = (namespace: coreV1.Namespace) => {
      const name = namespace.metadata.name!;
      this.#namespaces.set(name, namespaceLabels(name, namespace.metadata.labels));
      for (const pod of podInformer.lister.list(name)) this.#put(pod);
      for (const [key, set] of this.#networkSets)
        if (set.metadata.namespace === name) this.#putNetworkSet(key, set);
      this.#onChange();
    };
    const relabelAccount = (account: coreV1.ServiceAccount) => {
      const { name, namespace, labels } = account.metadata;
      this.#accounts.set(keyOf(account), serviceAccountLabelsOf(name!, labels));
      for (const pod of podInformer.lister.list(namespace))
        if ((pod.spec.serviceAccountName || "default") === name) this.#put(pod);
      this.#onChange();
    };
    this.#unsubscribers.push(
      namespaceInformer.on({
        add: relabel,
        update: (before, updated) => isRelabelled(before, updated) && relabel(updated),
        delete: (namespace) => void this.#namespaces.delete(namespace.metadata.name!),
      }),
      accountInformer.on({
        add: (account) => account.metadata.labels && relabelAccount(account),
        update: (before, updated) => isRelabelled(before, updated) && relabelAccount(updated),
        delete: (account) => {
          if (account.metadata.labels)
            relabelAccount({ metadata: { ...account.metadata, labels: {} } });
          this.#accounts.delete(keyOf(account));
        },
      }),
      podInformer.on({
        add: (pod) => this.#update(pod),
        update: (_, pod) => this.#update(pod),
        delete: (pod) => this.#remove(pod),
      }),
    );
    await podInformer.synced;
  }

  setNetworkSet(key: string, set: CalicoNetworkSet | undefined): void {
    if (set) this.#networkSets.set(key, set);
    else this.#networkSets.delete(key);
    this.#putNetworkSet(key, set);
    this.#onChange();
  }

  /** Sets the labels that a namespace's network sets inherit from its stored profile. */
  setNamespaceProfile(
    namespace: string,
    labelsToApply: Readonly<Record<string, string>> = {},
  ): void {
    this.#namespaces.set(namespace, { ...namespaceLabels(namespace), ...labelsToApply });
    for (const [key, set] of this.#networkSets)
      if (set.metadata.namespace === namespace) this.#putNetworkSet(key, set);
  }

  #putNetworkSet(key: string, set: CalicoNetworkSet | undefined): void {
    const namespace = set?.metadata.namespace;
    const inherited = namespace
      ? [this.#namespaces.get(namespace) ?? namespaceLabels(namespace)]
      : [];
    this.#graph.setMember(key, set && networkSetMember(set, inherited));
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
  }

  /** Adds a local pod as soon as it has addresses, so that its policies apply before it starts. No addresses remove it. */
  admit(pod: coreV1.Pod, addresses: readonly string[]): void {
    this.#runtimeAddresses.set(
      keyOf(pod),
      podAddresses({ ...pod, status: { podIPs: addresses.map((ip) => ({ ip })) } }),
    );
    this.#update(pod);
  }

  #update(pod: coreV1.Pod): void {
    this.#put(pod);
    this.#onChange();
  }

  #put(pod: coreV1.Pod): void {
    const key = keyOf(pod);
    const statusAddresses = podAddresses(pod);
    const fromRuntime = this.#runtimeAddresses.get(key);
    if (
      fromRuntime &&
      (fromRuntime.every((a) => statusAddresses.includes(a)) ||
        pod.status?.phase === "Succeeded" ||
        pod.status?.phase === "Failed")
    )
      this.#runtimeAddresses.delete(key);
    const addresses = this.#runtimeAddresses.get(key) ?? statusAddresses;
    const isLocal = this.#nodeName === undefined || pod.spec.nodeName === this.#nodeName;
    let member = memberOfPod(pod, this.#inheritedLabels(pod), addresses);
    if (member && isLocal && this.#linkPrefix) {
      const { namespace = "", name = "" } = pod.metadata;
      member = { ...member, interfaceName: hostVethName(this.#linkPrefix, namespace, name) };
    }
    this.#graph.setWorkload(memberKey(pod), member, isLocal);
  }

  #remove(pod: coreV1.Pod): void {
    this.#runtimeAddresses.delete(keyOf(pod));
    this.#graph.setWorkload(memberKey(pod), undefined);
    this.#onChange();
  }

  /**
   * Returns the labels that a pod inherits from its namespace and ServiceAccount. The objects are
   * cached and shared between pods.
   */
  #inheritedLabels({ metadata, spec }: coreV1.Pod) {
    const namespace = metadata.namespace!;
    const account = spec.serviceAccountName || "default";
    const labels = this.#namespaces.getOrInsertComputed(namespace, () =>
      namespaceLabels(namespace),
    );
    const key = `${namespace}/${account}`;
    const serviceAccountLabels = this.#accounts.getOrInsertComputed(key, () =>
      serviceAccountLabelsOf(account),
    );
    return [labels, serviceAccountLabels];
  }
}

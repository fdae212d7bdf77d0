// Watches Kubernetes NetworkPolicies, and Calico's policy resources while their CRDs exist.
import type { KubeObject } from "../../api/object.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { type Collection, collection, keyOf, networkPolicies } from "../../client/resources.ts";
import type { Logger } from "../../platform/log.ts";
import { followObjects, type ObjectHandler } from "../model/either-group.ts";
import { type ClusterNetworkPolicy, clusterPolicyDefinition } from "../resources/cluster-policy.ts";
import { type FelixConfiguration, felixConfigurations } from "../resources/felix.ts";
import { policyDefinitions } from "../resources/policies.ts";
import {
  type CalicoHostEndpoint,
  type CalicoNetworkSet,
  type CalicoPolicy,
  type CalicoTier,
  calicoPolicy,
  calicoPolicyName,
  checkHostEndpoint,
  tierOf,
} from "./convert/calico.ts";
import { clusterNetworkPolicy, clusterPolicyName } from "./convert/cluster-policy.ts";
import { networkPolicy, networkPolicyName } from "./convert/kubernetes.ts";
import type { Policy, Tier } from "./model/types.ts";

export interface PolicySink {
  policy(name: string, policy: Policy | undefined): void;
  tier(name: string, tier: Tier | undefined): void;
  hostEndpoint(key: string, endpoint: CalicoHostEndpoint | undefined): void;
  networkSet(key: string, set: CalicoNetworkSet | undefined): void;
  configuration(name: string, configuration: FelixConfiguration | undefined): void;
}

const policyKinds = [...policyDefinitions, clusterPolicyDefinition].map(({ spec: { group, versions, names, scope } }) =>
  collection(group, versions[0]!.name, names.plural, names.kind, scope as "Namespaced" | "Cluster"),
);
const kinds: readonly Collection[] = [...policyKinds, felixConfigurations];

export class PolicySources {
  readonly #informers: InformerFactory;
  readonly #sink: PolicySink;
  readonly #log: Logger;
  /** The unsupported fields that were last logged, by object. */
  readonly #warnedFields = new Map<string, string>();

  constructor(informers: InformerFactory, sink: PolicySink, log: Logger) {
    this.#informers = informers;
    this.#sink = sink;
    this.#log = log;
  }

  /** Resolves once the sink has received all existing objects. */
  async start(): Promise<void> {
    const kubernetesPolicies = this.#informers.for(networkPolicies);
    const put = (p: Parameters<typeof networkPolicy>[0]) => this.#put(networkPolicyName(p), () => networkPolicy(p));
    kubernetesPolicies.on({ add: put, update: (_, p) => put(p), delete: (p) => this.#sink.policy(networkPolicyName(p), undefined) });
    const calico = followObjects(this.#informers, kinds, (of) => this.#follow(of));
    this.#informers.start();
    await Promise.all([kubernetesPolicies.synced, calico]);
  }

  /** An invalid policy that passed validation is logged and ignored. */
  #put(name: string, read: () => Policy): void {
    try {
      this.#sink.policy(name, read());
    } catch (error) {
      this.#log.error("Ignoring invalid network policy", error, { policy: name });
      this.#sink.policy(name, undefined);
    }
  }

  /** Logs an object's unsupported fields once. */
  async #warnUnsupported(object: KubeObject): Promise<void> {
    // This import loads all of Calico's schemas, which clusters without such objects do not need.
    const { unsupportedFields } = await import("../resources/unsupported-fields.ts");
    const fields = unsupportedFields(object).join(", ");
    const key = `${object.kind} ${keyOf(object)}`;
    if (fields !== "" && this.#warnedFields.get(key) !== fields) this.#log.warn("Ignoring unsupported fields", { object: key, fields });
    if (fields === "") this.#warnedFields.delete(key);
    else this.#warnedFields.set(key, fields);
  }

  #handlerOf(of: Collection): ObjectHandler {
    const sink = this.#sink;
    if (of.kind === "Tier")
      return { put: (o) => sink.tier(o.metadata.name!, tierOf(o as CalicoTier)), remove: (o) => sink.tier(o.metadata.name!, undefined) };
    if (of.kind === "FelixConfiguration")
      return { put: (o) => sink.configuration(o.metadata.name!, o), remove: (o) => sink.configuration(o.metadata.name!, undefined) };
    if (of.kind === "HostEndpoint") {
      const key = (o: KubeObject) => `HostEndpoint ${o.metadata.name}`;
      const put = (o: KubeObject) => {
        try {
          checkHostEndpoint(o as CalicoHostEndpoint);
        } catch (error) {
          this.#log.error("Ignoring invalid host endpoint", error, { name: o.metadata.name });
          return sink.hostEndpoint(key(o), undefined);
        }
        sink.hostEndpoint(key(o), o as CalicoHostEndpoint);
      };
      return { put, remove: (o) => sink.hostEndpoint(key(o), undefined) };
    }
    if (of.kind.endsWith("NetworkSet")) {
      const key = (o: KubeObject) => `${of.kind} ${keyOf(o)}`;
      return { put: (o) => sink.networkSet(key(o), o as CalicoNetworkSet), remove: (o) => sink.networkSet(key(o), undefined) };
    }
    if (of.kind === "ClusterNetworkPolicy")
      return {
        put: (o) => this.#put(clusterPolicyName(o), () => clusterNetworkPolicy(o as ClusterNetworkPolicy)),
        remove: (o) => sink.policy(clusterPolicyName(o), undefined),
      };
    return {
      put: (o) => this.#put(calicoPolicyName(o), () => calicoPolicy(o as CalicoPolicy)),
      remove: (o) => sink.policy(calicoPolicyName(o), undefined),
    };
  }

  #follow(of: Collection): ObjectHandler {
    const { put, remove } = this.#handlerOf(of);
    const take = (o: KubeObject) => {
      void this.#warnUnsupported({ ...o, apiVersion: `${of.group}/${of.version}`, kind: of.kind });
      put(o);
    };
    return { put: take, remove };
  }
}

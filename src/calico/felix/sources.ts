// Watches Kubernetes NetworkPolicies, and Calico's policy resources while their CRDs exist.

import type { KubeObject } from "../../api/object.ts";
import { calicoValueErrors } from "../../api/rules/calico-validation.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { type Collection, collection, keyOf, networkPolicies } from "../../client/resources.ts";
import type { Logger } from "../../platform/log.ts";
import { type ObjectHandler, watchCalicoObjects } from "../model/either-group.ts";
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
  setPolicy(name: string, policy: Policy | undefined): void;
  setTier(name: string, tier: Tier | undefined): void;
  setHostEndpoint(key: string, endpoint: CalicoHostEndpoint | undefined): void;
  setNetworkSet(key: string, set: CalicoNetworkSet | undefined): void;
  setConfiguration(name: string, configuration: FelixConfiguration | undefined): void;
}

export const policyKinds = [...policyDefinitions, clusterPolicyDefinition].map(
  ({ spec: { group, versions, names, scope } }) =>
    collection(
      group,
      versions[0]!.name,
      names.plural,
      names.kind,
      scope as "Namespaced" | "Cluster",
    ),
);
const kinds: readonly Collection[] = [...policyKinds, felixConfigurations];

export class PolicySources {
  followsInterfacePrefix = false;
  /** Why a stored object is not in force as it is written, by its kind and name. */
  readonly invalidObjects = new Map<string, string>();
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
    const put = (p: Parameters<typeof networkPolicy>[0]) =>
      this.#put(networkPolicyName(p), () => networkPolicy(p));
    kubernetesPolicies.on({
      add: put,
      update: (_, p) => put(p),
      delete: (p) => this.#remove(networkPolicyName(p)),
    });
    const calico = watchCalicoObjects(this.#informers, kinds, (resource) =>
      this.#handlerWithWarnings(resource),
    );
    this.#informers.start();
    await Promise.all([kubernetesPolicies.synced, calico]);
  }

  /** An invalid policy that passed validation is logged, and its last valid version stays. */
  #put(name: string, read: (onInvalidRule: (reason: string) => void) => Policy): void {
    this.invalidObjects.delete(name);
    try {
      const policy = read((err) => {
        this.#log.warn("Network policy has an invalid rule, which fails closed", {
          policy: name,
          err,
        });
        this.invalidObjects.set(name, err);
      });
      this.#sink.setPolicy(name, policy);
    } catch (error) {
      this.#log.error("Ignoring invalid network policy", error, { policy: name });
      this.invalidObjects.set(name, (error as Error).message);
    }
  }

  #remove(name: string): void {
    this.invalidObjects.delete(name);
    this.#sink.setPolicy(name, undefined);
  }

  /** Reports a value that Felix skips, while it applies the rest of the object. */
  #checkValues(key: string, kind: string, object: KubeObject): void {
    this.invalidObjects.delete(key);
    const [error] = calicoValueErrors(kind, object);
    if (!error) return;
    const err = `${error.field}: ${error.message}`;
    this.#log.warn("Ignoring invalid field", { object: key, err });
    this.invalidObjects.set(key, err);
  }

  /** Logs an object's unsupported fields once. */
  async #warnUnsupported(object: KubeObject): Promise<void> {
    // This import loads all of Calico's schemas, which clusters without such objects do not need.
    const { unsupportedFields } = await import("../resources/unsupported-fields.ts");
    // Stored workload endpoints may have interfaces of any name.
    const followed = this.followsInterfacePrefix ? "interfacePrefix" : undefined;
    const fields = unsupportedFields(object)
      .filter((field) => field !== followed)
      .join(", ");
    const key = `${object.kind} ${keyOf(object)}`;
    if (fields !== "" && this.#warnedFields.get(key) !== fields)
      this.#log.warn("Ignoring unsupported fields", { object: key, fields });
    if (fields === "") this.#warnedFields.delete(key);
    else this.#warnedFields.set(key, fields);
  }

  #handlerOf(resource: Collection): ObjectHandler {
    const sink = this.#sink;
    const key = (o: KubeObject): string => `${resource.kind} ${keyOf(o)}`;
    if (resource.kind === "Tier")
      return {
        put: (o) => sink.setTier(o.metadata.name!, tierOf(o as CalicoTier)),
        remove: (o) => sink.setTier(o.metadata.name!, undefined),
      };
    if (resource.kind === "FelixConfiguration")
      return {
        put: (o) => {
          this.#checkValues(key(o), resource.kind, o);
          sink.setConfiguration(o.metadata.name!, o);
        },
        remove: (o) => {
          this.invalidObjects.delete(key(o));
          sink.setConfiguration(o.metadata.name!, undefined);
        },
      };
    if (resource.kind === "HostEndpoint") {
      const put = (o: KubeObject) => {
        try {
          checkHostEndpoint(o as CalicoHostEndpoint);
        } catch (error) {
          this.#log.error("Ignoring invalid host endpoint", error, { name: o.metadata.name });
          this.invalidObjects.set(key(o), (error as Error).message);
          return sink.setHostEndpoint(key(o), undefined);
        }
        this.#checkValues(key(o), resource.kind, o);
        sink.setHostEndpoint(key(o), o as CalicoHostEndpoint);
      };
      const remove = (o: KubeObject) => {
        this.invalidObjects.delete(key(o));
        sink.setHostEndpoint(key(o), undefined);
      };
      return { put, remove };
    }
    if (resource.kind.endsWith("NetworkSet")) {
      return {
        put: (o) => sink.setNetworkSet(key(o), o as CalicoNetworkSet),
        remove: (o) => sink.setNetworkSet(key(o), undefined),
      };
    }
    if (resource.kind === "ClusterNetworkPolicy")
      return {
        put: (o) =>
          this.#put(clusterPolicyName(o), (onInvalidRule) =>
            clusterNetworkPolicy(o as ClusterNetworkPolicy, onInvalidRule),
          ),
        remove: (o) => this.#remove(clusterPolicyName(o)),
      };
    return {
      put: (o) => this.#put(calicoPolicyName(o), () => calicoPolicy(o as CalicoPolicy)),
      remove: (o) => this.#remove(calicoPolicyName(o)),
    };
  }

  #handlerWithWarnings(resource: Collection): ObjectHandler {
    const { put, remove } = this.#handlerOf(resource);
    const warnAndPut = (o: KubeObject) => {
      void this.#warnUnsupported({
        ...o,
        apiVersion: `${resource.group}/${resource.version}`,
        kind: resource.kind,
      });
      put(o);
    };
    return { put: warnAndPut, remove };
  }
}

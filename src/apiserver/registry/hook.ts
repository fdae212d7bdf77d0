// Hooks that allocate resources for a write, and the server components that strategies use.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { Kinds } from "../../api/gen/kinds.ts";
import type { GroupVersionKind, KubeObject } from "../../api/object.ts";
import type { EscalationOptions } from "../auth/escalation.ts";
import type { ServiceAccountTokens } from "../auth/service-account-tokens.ts";
import type { ApiObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { TxnPart } from "../storage/txn-part.ts";

/** The resources that a hook allocated for a write. */
export interface Reservation {
  /** Extra etcd operations that are committed in the same transaction as the object. */
  readonly txnPart?: TxnPart;
  /**
   * Called once with whether the write was stored (undefined if unknown). Resolves when unused
   * resources are released.
   */
  settle(stored: boolean | undefined): Promise<void>;
}

/** Allocates resources before an object is written, such as a Service's cluster IP. */
export interface AllocationHook<T = ApiObject> {
  /**
   * Sets the fields that decide what is allocated. Called before a create or update is validated.
   * Throws a StatusError to reject it.
   */
  prepare?(object: T, old: T | undefined, gates: FeatureGates): void;
  /** May mutate the object. Called again with the original object after a conflict. */
  create?(object: T, context: RequestContext): Promise<Reservation>;
  update?(next: T, old: T, context: RequestContext): Promise<Reservation>;
  /** Called before the object is removed from storage. */
  delete?(object: T): Promise<Reservation>;
}

/** The server components that strategies depend on. */
export interface StrategyDependencies {
  /** Allocates the cluster IPs and node ports of Services. */
  readonly services: AllocationHook<Kinds["v1/Service"]>;
  readonly tokens: ServiceAccountTokens;
  readonly escalation: EscalationOptions;
  /** How long objects of a kind that `expires` are kept; 0 is forever. */
  readonly eventTtlSeconds: number;
  /**
   * A watch without timeoutSeconds is closed after a random time between one and two times this
   * value.
   */
  readonly minWatchSeconds: number;
  getCrd(name: string): Kinds["apiextensions.k8s.io/v1/CustomResourceDefinition"] | undefined;
  /** The resource that serves a kind, if this server has one. */
  pluralOf(kind: GroupVersionKind): string | undefined;
  /** A consistent read of an admission policy. */
  getPolicy(plural: string, name: string): Promise<KubeObject | undefined>;
  /** A namespace's labels, or undefined if it does not exist. */
  getNamespaceLabels(namespace: string): Readonly<Record<string, string>> | undefined;
}

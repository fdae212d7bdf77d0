// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type UnhealthyPodEvictionPolicyType = "IfHealthyBudget" | "AlwaysAllow";

/** The pods and how many of them must stay up. Set either minAvailable or maxUnavailable. */
export interface PodDisruptionBudgetSpec {
  /** How many of the selected pods must remain ready after an eviction: a number, or a percentage that is rounded up. Not allowed together with maxUnavailable. */
  minAvailable?: (number | string);
  /** Selects pods in this namespace. Empty selects all, and unset selects none. */
  selector?: metaV1.LabelSelector;
  /** How many of the selected pods can be unavailable after an eviction: a number, or a percentage that is rounded up. With 0, no ready pod can be evicted, which blocks node drains. Running pods that are not ready follow unhealthyPodEvictionPolicy, and pods that are pending, finished or terminating can always be evicted. Not allowed together with minAvailable. */
  maxUnavailable?: (number | string);
  /** When running pods that are not ready can be evicted: with IfHealthyBudget only while the budget is met, and with AlwaysAllow at any time. Defaults to IfHealthyBudget. Allowed values: AlwaysAllow, IfHealthyBudget. */
  unhealthyPodEvictionPolicy?: UnhealthyPodEvictionPolicyType;
}

/** How much of a budget is left. */
export interface PodDisruptionBudgetStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Pods whose eviction was granted and whose deletion the controller has not seen yet, with the time. */
  disruptedPods?: Record<string, string>;
  /** How many pods may be evicted now. */
  disruptionsAllowed: number;
  /** Pods that are ready. */
  currentHealthy: number;
  /** Pods that must be ready. */
  desiredHealthy: number;
  /** Pods that the budget covers. */
  expectedPods: number;
  /** Aspects of the current state, one for each type. */
  conditions?: metaV1.Condition[];
}

/** Limits how many pods of an application can be evicted at once, for example by kubectl drain. */
export interface PodDisruptionBudget {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: PodDisruptionBudgetSpec;
  /** The observed state, written by the system. */
  status?: PodDisruptionBudgetStatus;
}

/** A list of PodDisruptionBudget objects. */
export interface PodDisruptionBudgetList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PodDisruptionBudget[];
}

/** Deletes a pod if its PodDisruptionBudget allows it. It is posted to the pod's eviction subresource. */
export interface Eviction {
  apiVersion?: string;
  kind?: string;
  /** The pod's name and namespace. */
  metadata: metaV1.ObjectMeta;
  /** Options for the deletion. */
  deleteOptions?: metaV1.DeleteOptions;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** A priority that pods choose with priorityClassName. */
export interface PriorityClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** Higher priorities are scheduled first and can preempt lower ones. At most 1000000000 for your own classes. Immutable. */
  value: number;
  /** Whether pods that name no class get this one. */
  globalDefault?: boolean;
  /** Free text about when to use the class. */
  description?: string;
  /** Whether pods of this class can evict pods of lower priority, or wait for room (Never). Allowed values: Never, PreemptLowerPriority. Defaults to "PreemptLowerPriority". Immutable. */
  preemptionPolicy?: coreV1.PreemptionPolicy;
}

/** A list of PriorityClass objects. */
export interface PriorityClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PriorityClass[];
}

/** How a group of pods is scheduled. Exactly one field is set. */
export interface WorkloadPodGroupSchedulingPolicy {
  /** Each pod is scheduled by itself. */
  basic?: WorkloadPodGroupBasicSchedulingPolicy;
  /** No pod is bound until enough of them fit. */
  gang?: WorkloadPodGroupGangSchedulingPolicy;
}

/** Scheduling of one pod at a time. */
export interface WorkloadPodGroupBasicSchedulingPolicy {
}

/** Scheduling of several pods or none. */
export interface WorkloadPodGroupGangSchedulingPolicy {
  /** How many pods must fit together. */
  minCount?: number;
}

/** Limits on the placement of a group of pods. */
export interface WorkloadPodGroupSchedulingConstraints {
  /** The topology domains that all pods must share. */
  topology?: WorkloadTopologyConstraint[];
}

/** A topology domain that all pods of a group must share. */
export interface WorkloadTopologyConstraint {
  /** The node label that defines the domain. */
  key: string;
}

/** How a group of pods is disrupted. Exactly one field is set. */
export interface WorkloadPodGroupDisruptionMode {
  /** Each pod can be disrupted by itself. */
  single?: WorkloadPodGroupSingleDisruptionMode;
  /** The pods are only disrupted together. */
  all?: WorkloadPodGroupAllDisruptionMode;
}

/** Disruption of one pod at a time. */
export interface WorkloadPodGroupSingleDisruptionMode {
}

/** Disruption of all pods together. */
export interface WorkloadPodGroupAllDisruptionMode {
}

/** A ResourceClaim that a group of pods shares. */
export interface WorkloadPodGroupResourceClaim {
  /** The name by which the pods refer to the claim. */
  name: string;
  /** A ResourceClaim in the same namespace. */
  resourceClaimName?: string;
  /** A ResourceClaimTemplate in the same namespace, from which the claim is made. */
  resourceClaimTemplateName?: string;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** Pods that are scheduled together. A pod joins with spec.schedulingGroup.podGroupName. */
export interface PodGroup {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** How the pods are scheduled. */
  spec: PodGroupSpec;
  /** What the scheduler has decided. */
  status?: PodGroupStatus;
}

/** A list of PodGroup objects. */
export interface PodGroupList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PodGroup[];
}

/** The settings of a PodGroup. */
export interface PodGroupSpec {
  /** The CompositePodGroup that contains this group. Needs the feature gate CompositePodGroup (since 1.37, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  parentCompositePodGroupName?: string;
  /** The template from which the group was made. Immutable. */
  workloadRef?: WorkloadReference;
  /** How the group is scheduled. */
  schedulingPolicy: PodGroupSchedulingPolicy;
  /** Where the group may run. Needs the feature gate TopologyAwareWorkloadScheduling (since 1.36, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  schedulingConstraints?: PodGroupSchedulingConstraints;
  /** The ResourceClaims that the pods share. Needs the feature gate DRAWorkloadResourceClaims (since 1.36, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  resourceClaims?: PodGroupResourceClaim[];
  /** Whether preemption can take a part of the group, or only all of it. Defaults to {"single":{}}. */
  disruptionMode?: DisruptionMode;
  /** The PriorityClass of the group. Its pods must have the same priority. Immutable. */
  priorityClassName?: string;
  /** The value of that PriorityClass. Immutable. */
  priority?: number;
  /** Whether the group can evict pods of lower priority. Allowed values: Never, PreemptLowerPriority. Needs the feature gate PodGroupPreemptionPolicy (since 1.37, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  preemptionPolicy?: coreV1.PreemptionPolicy;
}

/** The state of a PodGroup. */
export interface PodGroupStatus {
  /** PodGroupInitiallyScheduled becomes True once enough pods have been placed, and stays so. */
  conditions?: metaV1.Condition[];
  /** The ResourceClaims that were made from templates. Needs the feature gate DRAWorkloadResourceClaims (since 1.36, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  resourceClaimStatuses?: PodGroupResourceClaimStatus[];
}

/** Names a template in a Workload of the same namespace. */
export interface WorkloadReference {
  /** The Workload. */
  workloadName: string;
  /** One of its podGroupTemplates. */
  templateName: string;
}

/** How the pods of a group are scheduled. Exactly one field is set. */
export interface PodGroupSchedulingPolicy {
  /** Each pod is placed if it fits. */
  basic?: BasicSchedulingPolicy;
  /** No pod is placed until enough of them fit. */
  gang?: GangSchedulingPolicy;
}

/** Scheduling of as many pods as fit. */
export interface BasicSchedulingPolicy {
}

/** Scheduling of several pods or none. */
export interface GangSchedulingPolicy {
  /** How many pods must fit together. At least 1. */
  minCount: number;
}

/** Limits the nodes of all pods of a group. */
export interface PodGroupSchedulingConstraints {
  /** At most one domain, in which all of them run. */
  topology?: TopologyConstraint[];
}

/** How preemption treats the pods of a group. Exactly one field is set. */
export interface DisruptionMode {
  /** Each pod can be preempted alone. */
  single?: SingleDisruptionMode;
  /** All pods are preempted, or none. */
  all?: AllDisruptionMode;
}

/** Preemption of single pods. */
export interface SingleDisruptionMode {
}

/** Preemption of all pods at once. */
export interface AllDisruptionMode {
}

/** How the child groups of a group are scheduled. Exactly one field is set. */
export interface CompositePodGroupSchedulingPolicy {
  /** Each child group is placed if it fits. */
  basic?: CompositeBasicSchedulingPolicy;
  /** No child group is placed until enough of them fit. */
  gang?: CompositeGangSchedulingPolicy;
}

/** Scheduling of as many child groups as fit. */
export interface CompositeBasicSchedulingPolicy {
}

/** Scheduling of several child groups or none. */
export interface CompositeGangSchedulingPolicy {
  /** How many child groups must fit together. At least 1. */
  minGroupCount: number;
}

/** Limits the nodes of all child groups of a group. */
export interface CompositePodGroupSchedulingConstraints {
  /** At most one domain, in which all of them run. */
  topology?: TopologyConstraint[];
}

/** How preemption treats the child groups of a group. Exactly one field is set. */
export interface CompositeDisruptionMode {
  /** Each child group can be preempted alone. */
  single?: SingleCompositeDisruptionMode;
  /** All child groups are preempted, or none. */
  all?: AllCompositeDisruptionMode;
}

/** Preemption of single child groups. */
export interface SingleCompositeDisruptionMode {
}

/** Preemption of all child groups at once. */
export interface AllCompositeDisruptionMode {
}

/** A kind of topology domain. */
export interface TopologyConstraint {
  /** The node label whose values are the domains. */
  key: string;
}

/** A ResourceClaim of a group. Exactly one of its sources is set. */
export interface PodGroupResourceClaim {
  /** The name by which pods refer to it. */
  name: string;
  /** A ResourceClaim in the same namespace. */
  resourceClaimName?: string;
  /** A ResourceClaimTemplate in the same namespace. */
  resourceClaimTemplateName?: string;
}

/** The ResourceClaim that a group got from a template. */
export interface PodGroupResourceClaimStatus {
  /** An entry of spec.resourceClaims. */
  name: string;
  /** The ResourceClaim. */
  resourceClaimName?: string;
}

/** The templates of an application's PodGroups. Its controller creates the groups. */
export interface Workload {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The templates. */
  spec: WorkloadSpec;
}

/** A list of Workload objects. */
export interface WorkloadList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Workload[];
}

/** The contents of a Workload. */
export interface WorkloadSpec {
  /** The object that this Workload describes, such as a Job. Immutable. */
  controllerRef?: TypedLocalObjectReference;
  /** At most 8 templates. None can be added or removed later. */
  podGroupTemplates?: PodGroupTemplate[];
  /** Templates of nested groups, in place of podGroupTemplates. Needs the feature gate CompositePodGroup (since 1.37, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  compositePodGroupTemplates?: CompositePodGroupTemplate[];
}

/** Names an object in the same namespace. */
export interface TypedLocalObjectReference {
  /** Its API group. Empty for the core group. */
  apiGroup?: string;
  /** Its kind. */
  kind: string;
  /** Its name. */
  name: string;
}

/** The settings of the PodGroups that are made from it. */
export interface PodGroupTemplate {
  /** Unique in the Workload. */
  name: string;
  /** How the group is scheduled. */
  schedulingPolicy: PodGroupSchedulingPolicy;
  /** Where the group may run. Needs the feature gate TopologyAwareWorkloadScheduling (since 1.36, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  schedulingConstraints?: PodGroupSchedulingConstraints;
  /** The ResourceClaims that the pods share. Needs the feature gate DRAWorkloadResourceClaims (since 1.36, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  resourceClaims?: PodGroupResourceClaim[];
  /** Whether preemption can take a part of the group, or only all of it. */
  disruptionMode?: DisruptionMode;
  /** The PriorityClass of the group. Its pods must have the same priority. */
  priorityClassName?: string;
  /** The value of that PriorityClass. */
  priority?: number;
  /** Whether the group can evict pods of lower priority. Allowed values: Never, PreemptLowerPriority. Needs the feature gate PodGroupPreemptionPolicy (since 1.37, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  preemptionPolicy?: coreV1.PreemptionPolicy;
}

/** The settings of a group of groups. */
export interface CompositePodGroupTemplate {
  /** Unique in the Workload. */
  name: string;
  /** How the group is scheduled. */
  schedulingPolicy: CompositePodGroupSchedulingPolicy;
  /** Where the group may run. */
  schedulingConstraints?: CompositePodGroupSchedulingConstraints;
  /** Whether preemption can take a part of the group, or only all of it. */
  disruptionMode?: CompositeDisruptionMode;
  /** The PriorityClass of the group. Its pods must have the same priority. */
  priorityClassName?: string;
  /** The value of that PriorityClass. */
  priority?: number;
  /** Whether the group can evict pods of lower priority. Allowed values: Never, PreemptLowerPriority. Needs the feature gate PodGroupPreemptionPolicy (since 1.37, off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  preemptionPolicy?: coreV1.PreemptionPolicy;
  /** The groups of pods in it. */
  podGroupTemplates?: PodGroupTemplate[];
  /** The groups of groups in it. */
  compositePodGroupTemplates?: CompositePodGroupTemplate[];
}

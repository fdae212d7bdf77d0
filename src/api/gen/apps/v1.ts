// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";
import type * as schedulingV1 from "../scheduling/v1.ts";

export type PodManagementPolicyType = "OrderedReady" | "Parallel";

export type StatefulSetUpdateStrategyType = "RollingUpdate" | "OnDelete" | "Recreate";

export type PersistentVolumeClaimRetentionPolicyType = "Retain" | "Delete" | (string & {});

export type DeploymentStrategyType = "Recreate" | "RollingUpdate";

export type DeploymentConditionType = "Available" | "Progressing" | "ReplicaFailure" | (string & {});

export type DaemonSetUpdateStrategyType = "RollingUpdate" | "OnDelete";

export type ReplicaSetConditionType = "ReplicaFailure" | (string & {});

/** Runs pods that each keep their name, DNS name and PVCs when they are replaced. */
export interface StatefulSet {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the StatefulSet. */
  spec: StatefulSetSpec;
  /** The observed state of the StatefulSet, written by its controller. */
  status?: StatefulSetStatus;
}

/** How a StatefulSet's pods get a new template. */
export interface StatefulSetUpdateStrategy {
  /** RollingUpdate replaces pods from the highest ordinal down. OnDelete replaces a pod only when you delete it. Recreate deletes all old pods before it creates new ones. Allowed values: OnDelete, Recreate (since 1.37), RollingUpdate. Defaults to "RollingUpdate". Recreate needs the feature gate StatefulSetRecreateStrategy (since 1.37, off by default before 1.38). */
  type?: StatefulSetUpdateStrategyType;
  /** Settings for type RollingUpdate. If type is omitted too, it defaults to partition 0. */
  rollingUpdate?: RollingUpdateStatefulSetStrategy;
}

/** Options for the rolling update of a StatefulSet. */
export interface RollingUpdateStatefulSetStrategy {
  /** How many pods, counted from the lowest ordinal, keep the old template. Only pods whose ordinal is at least ordinals.start + partition are updated, which allows a staged rollout. Defaults to 0. */
  partition?: number;
  /** How many pods can be unavailable during a rolling update: a number, or a percentage of replicas. It cannot be 0. Defaults to 1. Needs the feature gate MaxUnavailableStatefulSet (off by default before 1.37). Otherwise, the API server silently drops the field when it is first set. */
  maxUnavailable?: (number | string);
}

/** What happens to the PVCs made from volumeClaimTemplates. */
export interface StatefulSetPersistentVolumeClaimRetentionPolicy {
  /** Whether the PVCs are kept (Retain) or deleted (Delete) when the StatefulSet is deleted. Defaults to "Retain". */
  whenDeleted?: PersistentVolumeClaimRetentionPolicyType;
  /** Whether the PVCs of pods that a scale-down removes are kept (Retain) or deleted (Delete). Defaults to "Retain". */
  whenScaled?: PersistentVolumeClaimRetentionPolicyType;
}

/** How a StatefulSet numbers its pods. */
export interface StatefulSetOrdinals {
  /** The first pod's ordinal; 0 by default. */
  start?: number;
}

/** The desired state of a StatefulSet. */
export interface StatefulSetSpec {
  /** The desired number of pods. Scaling down removes the highest ordinals first. Defaults to 1. */
  replicas?: number;
  /** Selects the pods that belong to the StatefulSet. It must match the template's labels. Immutable. */
  selector: metaV1.LabelSelector;
  /** The pod to create. Pods are named NAME-ORDINAL, and restartPolicy must be Always. */
  template: coreV1.PodTemplateSpec;
  /** The PVCs to create for each pod, named TEMPLATE-POD. Containers mount them by the template's name. A replaced pod gets the same PVCs again. Immutable. */
  volumeClaimTemplates?: coreV1.PersistentVolumeClaim[];
  /** The headless Service that gives each pod the DNS name POD.SERVICE.NAMESPACE.svc. You create it yourself. Immutable. */
  serviceName?: string;
  /** OrderedReady creates pods in order, each after the previous one is ready, and removes them in reverse. Parallel creates and removes them all at once. Allowed values: OrderedReady, Parallel. Defaults to "OrderedReady". Immutable. */
  podManagementPolicy?: PodManagementPolicyType;
  /** How existing pods are replaced when the template changes. */
  updateStrategy?: StatefulSetUpdateStrategy;
  /** The number of old ControllerRevisions to keep for kubectl rollout undo. Defaults to 10. */
  revisionHistoryLimit?: number;
  /** The seconds that a new pod must stay ready before it counts as available. Defaults to 0. */
  minReadySeconds?: number;
  /** Whether the PVCs from volumeClaimTemplates are deleted when the StatefulSet is deleted or scaled down. Defaults to {"whenDeleted":"Retain","whenScaled":"Retain"}. */
  persistentVolumeClaimRetentionPolicy?: StatefulSetPersistentVolumeClaimRetentionPolicy;
  /** How pods are numbered. */
  ordinals?: StatefulSetOrdinals;
}

/** The observed state of a StatefulSet. */
export interface StatefulSetStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Pods that exist. */
  replicas: number;
  /** Pods that are ready. */
  readyReplicas?: number;
  /** Pods of currentRevision. */
  currentReplicas?: number;
  /** Pods of updateRevision. */
  updatedReplicas?: number;
  /** The ControllerRevision that pods had before the update in progress. */
  currentRevision?: string;
  /** The ControllerRevision of the current template. */
  updateRevision?: string;
  /** Increases when a generated name is already taken, so that the next attempt gets another hash. */
  collisionCount?: number;
  /** Aspects of the current state, one for each type. */
  conditions?: StatefulSetCondition[];
  /** Pods that have been ready for minReadySeconds. */
  availableReplicas?: number;
}

/** One aspect of a StatefulSet's state. */
export interface StatefulSetCondition {
  /** The condition's name, in CamelCase. */
  type: string;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A list of StatefulSet objects. */
export interface StatefulSetList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: StatefulSet[];
}

/** Runs a number of identical pods through ReplicaSets, and rolls out changes to their template. */
export interface Deployment {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the Deployment. */
  spec: DeploymentSpec;
  /** The observed state of the Deployment, written by its controller. */
  status?: DeploymentStatus;
}

/** The desired state of a Deployment. */
export interface DeploymentSpec {
  /** The desired number of pods. Omit it from a manifest if a HorizontalPodAutoscaler manages it. Defaults to 1. */
  replicas?: number;
  /** Selects the pods and ReplicaSets that belong to the Deployment. It must match the template's labels. Immutable. */
  selector: metaV1.LabelSelector;
  /** The pod to create. Any change to it starts a rollout. Its restartPolicy must be Always. */
  template: coreV1.PodTemplateSpec;
  /** How existing pods are replaced when the template changes. */
  strategy?: DeploymentStrategy;
  /** The seconds that a new pod must stay ready before it counts as available. Defaults to 0. */
  minReadySeconds?: number;
  /** The number of old ReplicaSets to keep for kubectl rollout undo. Defaults to 10. */
  revisionHistoryLimit?: number;
  /** While true, changes to the template start no rollout, and a running one halts. Scaling still works. Defaults to false. */
  paused?: boolean;
  /** The seconds without progress after which the Progressing condition becomes False, with the reason ProgressDeadlineExceeded. The controller keeps trying, and does not roll back. Must exceed minReadySeconds. Defaults to 600. */
  progressDeadlineSeconds?: number;
  /** Schedules the pods as a group. Needs the feature gate WorkloadWithDeployment (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  scheduling?: DeploymentSchedulingConfiguration;
}

/** How a Deployment replaces its pods. */
export interface DeploymentStrategy {
  /** RollingUpdate replaces pods gradually, within maxSurge and maxUnavailable. Recreate terminates all old pods before it creates new ones. Allowed values: Recreate, RollingUpdate. Defaults to "RollingUpdate". */
  type?: DeploymentStrategyType;
  /** The limits of a rolling update. Allowed only with type RollingUpdate, where both default to 25%. */
  rollingUpdate?: RollingUpdateDeployment;
}

/** Controls the pace of a Deployment's rolling update. */
export interface RollingUpdateDeployment {
  /** How many of the desired pods can be unavailable during a rolling update: a number, or a percentage of replicas that is rounded down. It cannot be 0 if maxSurge is 0. Defaults to 25%. */
  maxUnavailable?: (number | string);
  /** How many pods can exist above the desired number during a rolling update: a number, or a percentage of replicas that is rounded up. It cannot be 0 if maxUnavailable is 0. Defaults to 25%. */
  maxSurge?: (number | string);
}

/** The observed state of a Deployment. */
export interface DeploymentStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** The number of the Deployment's pods, old and new, that are not terminating. */
  replicas?: number;
  /** The number of those pods that have the current template. */
  updatedReplicas?: number;
  /** The number of pods that are Ready. */
  readyReplicas?: number;
  /** The number of pods that have been Ready for at least minReadySeconds. */
  availableReplicas?: number;
  /** The number of pods that still have to be created or become available. */
  unavailableReplicas?: number;
  /** Pods that are being deleted and have not ended yet. Needs the feature gate DeploymentReplicaSetTerminatingReplicas (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  terminatingReplicas?: number;
  /** The Deployment's conditions: Available, Progressing and ReplicaFailure. */
  conditions?: DeploymentCondition[];
  /** Increases when a generated name is already taken, so that the next attempt gets another hash. */
  collisionCount?: number;
}

/** One aspect of a Deployment's state. */
export interface DeploymentCondition {
  /** Available, Progressing or ReplicaFailure. */
  type: DeploymentConditionType;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When the condition was last written. */
  lastUpdateTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A list of Deployment objects. */
export interface DeploymentList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Deployment[];
}

/** How a DaemonSet's pods get a new template. */
export interface DaemonSetUpdateStrategy {
  /** RollingUpdate replaces pods node by node. OnDelete replaces a pod only when you delete it. Allowed values: OnDelete, RollingUpdate. Defaults to "RollingUpdate". */
  type?: DaemonSetUpdateStrategyType;
  /** Settings for type RollingUpdate, with which it defaults to maxUnavailable 1 and maxSurge 0. */
  rollingUpdate?: RollingUpdateDaemonSet;
}

/** Options for the rolling update of a DaemonSet. Exactly one of the two must be 0. */
export interface RollingUpdateDaemonSet {
  /** How many nodes can be without an available pod during a rolling update: a number, or a percentage that is rounded up. Exactly one of this and maxSurge must be 0. Defaults to 1 for type RollingUpdate, and otherwise to 0. */
  maxUnavailable?: (number | string);
  /** How many nodes can run the new pod beside the old one during a rolling update: a number, or a percentage that is rounded up. Exactly one of this and maxUnavailable must be 0. Defaults to 0. */
  maxSurge?: (number | string);
}

/** The desired state of a DaemonSet. */
export interface DaemonSetSpec {
  /** Selects the pods that belong to the DaemonSet. It must match the template's labels. Immutable. */
  selector: metaV1.LabelSelector;
  /** The pod to run on each node that its node selector, affinity and tolerations allow. */
  template: coreV1.PodTemplateSpec;
  /** How existing pods are replaced when the template changes. */
  updateStrategy?: DaemonSetUpdateStrategy;
  /** The seconds that a new pod must stay ready before it counts as available. Defaults to 0. */
  minReadySeconds?: number;
  /** The number of old ControllerRevisions to keep for kubectl rollout undo. Defaults to 10. */
  revisionHistoryLimit?: number;
}

/** The observed state of a DaemonSet. */
export interface DaemonSetStatus {
  /** Eligible nodes that have a pod. */
  currentNumberScheduled: number;
  /** Nodes that have a pod but are not eligible. */
  numberMisscheduled: number;
  /** Eligible nodes. */
  desiredNumberScheduled: number;
  /** Eligible nodes whose pod is ready. */
  numberReady: number;
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Nodes whose pod has the current template. */
  updatedNumberScheduled?: number;
  /** Eligible nodes whose pod has been ready for minReadySeconds. */
  numberAvailable?: number;
  /** Eligible nodes without an available pod. */
  numberUnavailable?: number;
  /** Increases when a generated name is already taken, so that the next attempt gets another hash. */
  collisionCount?: number;
  /** Aspects of the current state, one for each type. */
  conditions?: DaemonSetCondition[];
}

/** One aspect of a DaemonSet's state. */
export interface DaemonSetCondition {
  /** The condition's name, in CamelCase. */
  type: string;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** Runs one pod on each eligible node, including nodes that join later. */
export interface DaemonSet {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the DaemonSet. */
  spec: DaemonSetSpec;
  /** The observed state of the DaemonSet, written by its controller. */
  status?: DaemonSetStatus;
}

/** A list of DaemonSet objects. */
export interface DaemonSetList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: DaemonSet[];
}

/** Keeps a number of identical pods running. Usually a Deployment manages it. */
export interface ReplicaSet {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the ReplicaSet. */
  spec: ReplicaSetSpec;
  /** The observed state of the ReplicaSet, written by its controller. */
  status?: ReplicaSetStatus;
}

/** A list of ReplicaSet objects. */
export interface ReplicaSetList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ReplicaSet[];
}

/** The desired state of a ReplicaSet. */
export interface ReplicaSetSpec {
  /** The desired number of pods. Defaults to 1. */
  replicas?: number;
  /** The seconds that a new pod must stay ready before it counts as available. Defaults to 0. */
  minReadySeconds?: number;
  /** Selects the pods that count toward replicas. The ReplicaSet adopts matching pods that have no controller. It must match the template's labels. Immutable. */
  selector: metaV1.LabelSelector;
  /** The pod to create when there are too few. A change does not affect existing pods. */
  template?: coreV1.PodTemplateSpec;
}

/** The observed state of a ReplicaSet. */
export interface ReplicaSetStatus {
  /** Pods that exist and are neither finished nor being deleted. */
  replicas: number;
  /** Pods that have all labels of the template. */
  fullyLabeledReplicas?: number;
  /** Pods that are ready. */
  readyReplicas?: number;
  /** Pods that have been ready for minReadySeconds. */
  availableReplicas?: number;
  /** Pods that are being deleted and have not ended yet. Needs the feature gate DeploymentReplicaSetTerminatingReplicas (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  terminatingReplicas?: number;
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Aspects of the current state, one for each type. */
  conditions?: ReplicaSetCondition[];
}

/** One aspect of a ReplicaSet's state. */
export interface ReplicaSetCondition {
  /** ReplicaFailure, when pods cannot be created or deleted. */
  type: ReplicaSetConditionType;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A saved template of a DaemonSet or StatefulSet, for updates and rollbacks. */
export interface ControllerRevision {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The saved state. Immutable. */
  data?: unknown;
  /** Orders the revisions of one owner. */
  revision: number;
}

/** A list of ControllerRevision objects. */
export interface ControllerRevisionList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ControllerRevision[];
}

/** How the pods of a Deployment are scheduled as a group. */
export interface DeploymentSchedulingConfiguration {
  /** Whether the pods are scheduled one by one or all at once. */
  schedulingPolicy?: schedulingV1.WorkloadPodGroupSchedulingPolicy;
  /** Where the group can be placed. */
  schedulingConstraints?: schedulingV1.WorkloadPodGroupSchedulingConstraints;
  /** Whether the pods are disrupted one by one or all at once. */
  disruptionMode?: schedulingV1.WorkloadPodGroupDisruptionMode;
  /** The ResourceClaims that the pods share. */
  resourceClaims?: schedulingV1.WorkloadPodGroupResourceClaim[];
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type ScalingPolicySelect = "Max" | "Min" | "Disabled" | (string & {});

export type HPAScalingPolicyType = "Pods" | "Percent" | (string & {});

export type MetricSourceType = "Object" | "Pods" | "Resource" | "ContainerResource" | "External" | (string & {});

export type MetricTargetType = "Utilization" | "Value" | "AverageValue" | (string & {});

export type HorizontalPodAutoscalerConditionType = "ScalingActive" | "AbleToScale" | "ScalingLimited" | "ScaledToZero" | (string & {});

/** Adjusts the replicas of a workload to its metrics. */
export interface HorizontalPodAutoscaler {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: HorizontalPodAutoscalerSpec;
  /** The observed state, written by the system. */
  status?: HorizontalPodAutoscalerStatus;
}

/** What to scale, within which bounds, and by which metrics. */
export interface HorizontalPodAutoscalerSpec {
  /** The workload, which must have a scale subresource. */
  scaleTargetRef: CrossVersionObjectReference;
  /** The fewest replicas. 0 needs an Object or External metric, and the feature gate HPAScaleToZero (off by default before 1.37). Defaults to 1. */
  minReplicas?: number;
  /** The most replicas. */
  maxReplicas: number;
  /** Each metric proposes a number of replicas, and the highest wins. Defaults to [{"type":"Resource","resource":{"name":"cpu","target":{"type":"Utilization","averageUtilization":80}}}]. */
  metrics?: MetricSpec[];
  /** Limits how fast the replicas change. */
  behavior?: HorizontalPodAutoscalerBehavior;
}

/** An object in the autoscaler's namespace. */
export interface CrossVersionObjectReference {
  /** Such as Deployment. */
  kind: string;
  /** The object's name. */
  name: string;
  /** The object's API group and version, such as apps/v1. Required in scaleTargetRef, unless the kind is ReplicationController. Before 1.34, an autoscaler without it is accepted, but does not find its target. */
  apiVersion?: string;
}

/** A metric and its target. Set the one field that type names. */
export interface MetricSpec {
  /** Resource, ContainerResource, Pods, Object or External. */
  type: MetricSourceType;
  /** A custom metric of one object, such as an Ingress. */
  object?: ObjectMetricSource;
  /** A custom metric of each pod, averaged. */
  pods?: PodsMetricSource;
  /** The CPU or memory usage of the pods. */
  resource?: ResourceMetricSource;
  /** The CPU or memory usage of one container in each pod. */
  containerResource?: ContainerResourceMetricSource;
  /** A metric from outside the cluster, such as a queue's length. */
  external?: ExternalMetricSource;
}

/** Limits on scaling in each direction. */
export interface HorizontalPodAutoscalerBehavior {
  /** By default, immediate, and by up to 4 pods or 100% every 15 seconds, whichever is more. Defaults to {"stabilizationWindowSeconds":0,"selectPolicy":"Max","policies":[{"type":"Pods","value":4,"periodSeconds":15},{"type":"Percent","value":100,"periodSeconds":15}]}. */
  scaleUp?: HPAScalingRules;
  /** By default, to the highest proposal of the last 300 seconds, in one step. Defaults to {"selectPolicy":"Max","policies":[{"type":"Percent","value":100,"periodSeconds":15}]}. */
  scaleDown?: HPAScalingRules;
}

/** Limits on scaling in one direction. */
export interface HPAScalingRules {
  /** The most cautious proposal of this many seconds is used, up to 3600. By default, 0 up and 300 down. */
  stabilizationWindowSeconds?: number;
  /** Max uses the policy that allows the largest change, Min the smallest; Disabled prevents scaling in this direction. Defaults to "Max". */
  selectPolicy?: ScalingPolicySelect;
  /** Limits on the rate of change. Defaults to 4 pods or 100% every 15 seconds for scaleUp, and to 100% every 15 seconds for scaleDown. */
  policies?: HPAScalingPolicy[];
  /** How far a metric may be from its target without scaling, such as 0.05 for 5%. By default, the cluster's setting, usually 0.1. Needs the feature gate HPAConfigurableTolerance (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  tolerance?: string;
}

/** A limit on the change within a period. */
export interface HPAScalingPolicy {
  /** Pods or Percent: the unit of value. */
  type: HPAScalingPolicyType;
  /** The largest change; above 0. */
  value: number;
  /** The period, from 1 to 1800. */
  periodSeconds: number;
}

/** A custom metric of one object. */
export interface ObjectMetricSource {
  /** The object that the metric is about. */
  describedObject: CrossVersionObjectReference;
  /** The value to aim for. */
  target: MetricTarget;
  /** The metric's name and labels. */
  metric: MetricIdentifier;
}

/** A custom metric, averaged over the workload's pods. */
export interface PodsMetricSource {
  /** The metric's name and labels. */
  metric: MetricIdentifier;
  /** The value to aim for. */
  target: MetricTarget;
}

/** The pods' usage of a resource. */
export interface ResourceMetricSource {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The value to aim for. */
  target: MetricTarget;
}

/** One container's usage of a resource. */
export interface ContainerResourceMetricSource {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The value to aim for. */
  target: MetricTarget;
  /** The container's name. */
  container: string;
}

/** A metric that belongs to no Kubernetes object. */
export interface ExternalMetricSource {
  /** The metric's name and labels. */
  metric: MetricIdentifier;
  /** The value to aim for. */
  target: MetricTarget;
}

/** Names a metric. */
export interface MetricIdentifier {
  /** The metric's name. */
  name: string;
  /** Selects series by their labels. */
  selector?: metaV1.LabelSelector;
}

/** The value that an autoscaler aims for. */
export interface MetricTarget {
  /** Utilization, Value or AverageValue: which of the other fields is set. */
  type: MetricTargetType;
  /** The metric's total. */
  value?: string;
  /** The metric per pod. */
  averageValue?: string;
  /** Usage as a percentage of the pods' requests. Only for CPU and memory. */
  averageUtilization?: number;
}

/** The autoscaler's last calculation. */
export interface HorizontalPodAutoscalerStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** When it last changed the replicas. */
  lastScaleTime?: string;
  /** The workload's replicas at that time. */
  currentReplicas?: number;
  /** The replicas that it calculated. */
  desiredReplicas: number;
  /** The last value of each metric. */
  currentMetrics?: MetricStatus[] | null;
  /** Aspects of the current state, one for each type. */
  conditions?: HorizontalPodAutoscalerCondition[];
}

/** One aspect of an autoscaler's state. */
export interface HorizontalPodAutoscalerCondition {
  /** AbleToScale, ScalingActive or ScalingLimited. */
  type: HorizontalPodAutoscalerConditionType;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
  /** The metadata.generation that the condition refers to. */
  observedGeneration?: number;
}

/** The last value of a metric, in the one field that type names. */
export interface MetricStatus {
  /** Resource, ContainerResource, Pods, Object or External. */
  type: MetricSourceType;
  /** A custom metric of one object, such as an Ingress. */
  object?: ObjectMetricStatus;
  /** A custom metric of each pod, averaged. */
  pods?: PodsMetricStatus;
  /** The CPU or memory usage of the pods. */
  resource?: ResourceMetricStatus;
  /** The CPU or memory usage of one container in each pod. */
  containerResource?: ContainerResourceMetricStatus;
  /** A metric from outside the cluster, such as a queue's length. */
  external?: ExternalMetricStatus;
}

/** The last value of a custom metric of one object. */
export interface ObjectMetricStatus {
  /** The metric's name and labels. */
  metric: MetricIdentifier;
  /** The value. */
  current: MetricValueStatus;
  /** The object that the metric is about. */
  describedObject: CrossVersionObjectReference;
}

/** The last average of a custom metric of pods. */
export interface PodsMetricStatus {
  /** The metric's name and labels. */
  metric: MetricIdentifier;
  /** The value. */
  current: MetricValueStatus;
}

/** The pods' last usage of a resource. */
export interface ResourceMetricStatus {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The value. */
  current: MetricValueStatus;
}

/** One container's last usage of a resource. */
export interface ContainerResourceMetricStatus {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The value. */
  current: MetricValueStatus;
  /** The container's name. */
  container: string;
}

/** The last value of an external metric. */
export interface ExternalMetricStatus {
  /** The metric's name and labels. */
  metric: MetricIdentifier;
  /** The value. */
  current: MetricValueStatus;
}

/** A measured value. */
export interface MetricValueStatus {
  /** The metric's total. */
  value?: string;
  /** The metric per pod. */
  averageValue?: string;
  /** Usage as a percentage of the pods' requests. Only for CPU and memory. */
  averageUtilization?: number;
}

/** A list of HorizontalPodAutoscaler objects. */
export interface HorizontalPodAutoscalerList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: HorizontalPodAutoscaler[];
}

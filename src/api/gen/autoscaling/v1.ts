// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type MetricSourceType = "Object" | "Pods" | "Resource" | "ContainerResource" | "External";

export type HorizontalPodAutoscalerConditionType = "ScalingActive" | "AbleToScale" | "ScalingLimited" | "ScaledToZero" | (string & {});

/** An object in the autoscaler's namespace. */
export interface CrossVersionObjectReference {
  /** Such as Deployment. */
  kind: string;
  /** The object's name. */
  name: string;
  /** The object's API group and version, such as apps/v1. Required in scaleTargetRef, unless the kind is ReplicationController. Before 1.34, an autoscaler without it is accepted, but does not find its target. */
  apiVersion?: string;
}

/** What to scale, and within which bounds. */
export interface HorizontalPodAutoscalerSpec {
  /** The workload, which must have a scale subresource. */
  scaleTargetRef: CrossVersionObjectReference;
  /** The fewest replicas. 0 needs an Object or External metric, and the feature gate HPAScaleToZero (off by default before 1.37). Defaults to 1. */
  minReplicas?: number;
  /** The most replicas. */
  maxReplicas: number;
  /** The CPU usage to aim for, as a percentage of the pods' requests; 80 by default. */
  targetCPUUtilizationPercentage?: number;
}

/** The autoscaler's last calculation. */
export interface HorizontalPodAutoscalerStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** When it last changed the replicas. */
  lastScaleTime?: string;
  /** The workload's replicas at that time. */
  currentReplicas: number;
  /** The replicas that it calculated. */
  desiredReplicas: number;
  /** The CPU usage as a percentage of the pods' requests. */
  currentCPUUtilizationPercentage?: number;
}

/** Adjusts the replicas of a workload to its CPU usage. autoscaling/v2 supports other metrics. */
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

/** A list of HorizontalPodAutoscaler objects. */
export interface HorizontalPodAutoscalerList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: HorizontalPodAutoscaler[];
}

/** The number of replicas of a workload: its scale subresource. */
export interface Scale {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ScaleSpec;
  /** The observed state, written by the system. */
  status?: ScaleStatus;
}

/** The desired size. */
export interface ScaleSpec {
  /** The number of replicas. */
  replicas?: number;
}

/** The actual size. */
export interface ScaleStatus {
  /** Replicas that exist. */
  replicas: number;
  /** The label selector of the pods, in string form. */
  selector?: string;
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

/** A custom metric of one object. */
export interface ObjectMetricSource {
  /** The object that the metric is about. */
  target: CrossVersionObjectReference;
  /** The metric's name. */
  metricName: string;
  /** The total to aim for. */
  targetValue: string;
  /** Selects series by their labels. */
  selector?: metaV1.LabelSelector;
  /** The value per pod. */
  averageValue?: string;
}

/** A custom metric, averaged over the workload's pods. */
export interface PodsMetricSource {
  /** The metric's name. */
  metricName: string;
  /** The value per pod to aim for. */
  targetAverageValue: string;
  /** Selects series by their labels. */
  selector?: metaV1.LabelSelector;
}

/** The pods' usage of a resource. */
export interface ResourceMetricSource {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The usage to aim for, as a percentage of the pods' requests. */
  targetAverageUtilization?: number;
  /** The value per pod to aim for. */
  targetAverageValue?: string;
}

/** One container's usage of a resource. */
export interface ContainerResourceMetricSource {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The usage to aim for, as a percentage of the pods' requests. */
  targetAverageUtilization?: number;
  /** The value per pod to aim for. */
  targetAverageValue?: string;
  /** The container's name. */
  container: string;
}

/** A metric that belongs to no Kubernetes object. */
export interface ExternalMetricSource {
  /** The metric's name. */
  metricName: string;
  /** Selects series by their labels. */
  metricSelector?: metaV1.LabelSelector;
  /** The total to aim for. */
  targetValue?: string;
  /** The value per pod to aim for. */
  targetAverageValue?: string;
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

/** The last value of a custom metric of one object. */
export interface ObjectMetricStatus {
  /** The object that the metric is about. */
  target: CrossVersionObjectReference;
  /** The metric's name. */
  metricName: string;
  /** The total. */
  currentValue: string;
  /** Selects series by their labels. */
  selector?: metaV1.LabelSelector;
  /** The value per pod. */
  averageValue?: string;
}

/** The last average of a custom metric of pods. */
export interface PodsMetricStatus {
  /** The metric's name. */
  metricName: string;
  /** The value per pod. */
  currentAverageValue: string;
  /** Selects series by their labels. */
  selector?: metaV1.LabelSelector;
}

/** The pods' last usage of a resource. */
export interface ResourceMetricStatus {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The usage as a percentage of the pods' requests. */
  currentAverageUtilization?: number;
  /** The value per pod. */
  currentAverageValue: string;
}

/** One container's last usage of a resource. */
export interface ContainerResourceMetricStatus {
  /** cpu or memory. */
  name: coreV1.ResourceName;
  /** The usage as a percentage of the pods' requests. */
  currentAverageUtilization?: number;
  /** The value per pod. */
  currentAverageValue: string;
  /** The container's name. */
  container: string;
}

/** The last value of an external metric. */
export interface ExternalMetricStatus {
  /** The metric's name. */
  metricName: string;
  /** Selects series by their labels. */
  metricSelector?: metaV1.LabelSelector;
  /** The total. */
  currentValue: string;
  /** The value per pod. */
  currentAverageValue?: string;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as metricsV1 from "../metrics/v1.ts";

/** What a node used in a span of time. */
export interface NodeMetrics {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** When the span ended. */
  timestamp: string;
  /** How long it was. */
  window: string;
  /** CPU is the average of the span, memory the working set at its end. */
  usage: Record<string, string>;
}

/** A list of NodeMetrics objects. */
export interface NodeMetricsList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: NodeMetrics[];
}

/** What the containers of a pod used in a span of time. */
export interface PodMetrics {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** When the span ended. */
  timestamp: string;
  /** How long it was. */
  window: string;
  /** The usage of each container. */
  containers: metricsV1.ContainerMetrics[];
}

/** A list of PodMetrics objects. */
export interface PodMetricsList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PodMetrics[];
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export interface NodeMetrics {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  timestamp: string;
  window: string;
  usage: Record<string, string>;
}

export interface NodeMetricsList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: NodeMetrics[];
}

export interface PodMetrics {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  timestamp: string;
  window: string;
  containers: ContainerMetrics[];
}

export interface PodMetricsList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: PodMetrics[];
}

export interface ContainerMetrics {
  name: string;
  usage: Record<string, string>;
}

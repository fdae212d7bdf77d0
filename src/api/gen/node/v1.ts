// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** A configuration of the container runtime that pods choose with runtimeClassName. */
export interface RuntimeClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The runtime's name for the configuration, such as runc. Immutable. */
  handler: string;
  /** What each pod needs besides its containers. */
  overhead?: Overhead;
  /** Keeps such pods on nodes that support the handler. */
  scheduling?: Scheduling;
}

/** The resources that a runtime needs for a pod. */
export interface Overhead {
  /** Added to each pod's requests for scheduling and quotas. */
  podFixed?: Record<string, string>;
}

/** Constraints that are added to the pods of a RuntimeClass. */
export interface Scheduling {
  /** Merged into the pod's nodeSelector. A pod with a conflicting value is rejected. */
  nodeSelector?: Record<string, string>;
  /** Added to the pod's tolerations. */
  tolerations?: coreV1.Toleration[];
}

/** A list of RuntimeClass objects. */
export interface RuntimeClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: RuntimeClass[];
}

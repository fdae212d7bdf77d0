// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

export type APIServiceConditionType = "Available" | (string & {});

/** A list of APIService objects. */
export interface APIServiceList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: APIService[];
}

/** A port of a Service. */
export interface ServiceReference {
  /** The Service's namespace. */
  namespace?: string;
  /** The Service's name. */
  name?: string;
  /** The Service's port. Defaults to 443. */
  port?: number;
}

/** Which server handles a group version. */
export interface APIServiceSpec {
  /** The Service of an extension API server. Without it, the API server handles the group version itself. */
  service?: ServiceReference;
  /** The API group. */
  group?: string;
  /** The version, such as v1beta1. */
  version?: string;
  /** Accepts any serving certificate. Prefer caBundle. */
  insecureSkipTLSVerify?: boolean;
  /** PEM certificates that verify the server's certificate. */
  caBundle?: string;
  /** Orders groups in discovery, highest first. A group has the highest value of its versions. */
  groupPriorityMinimum: number;
  /** Orders the versions of a group, highest first. Must be above 0. */
  versionPriority: number;
}

/** One aspect of an APIService's state. */
export interface APIServiceCondition {
  /** Available. */
  type: APIServiceConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** Whether the server of an APIService can be reached. */
export interface APIServiceStatus {
  /** Aspects of the current state, one for each type. */
  conditions?: APIServiceCondition[];
}

/** Registers the server of a group version. Its name is VERSION.GROUP. */
export interface APIService {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: APIServiceSpec;
  /** The observed state, written by the system. */
  status?: APIServiceStatus;
}

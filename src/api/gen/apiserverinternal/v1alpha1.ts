// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type StorageVersionConditionType = "AllEncodingVersionsEqual" | (string & {});

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

/** The versions in which API servers store one resource. */
export interface StorageVersion {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: StorageVersionSpec;
  /** The observed state, written by the system. */
  status: StorageVersionStatus;
}

/** What each API server reports for the resource. */
export interface StorageVersionStatus {
  /** One entry for each API server. */
  storageVersions?: ServerStorageVersion[];
  /** The version that all of them write, if they agree. */
  commonEncodingVersion?: string;
  /** Aspects of the current state, one for each type. */
  conditions?: StorageVersionCondition[];
}

/** What one API server can do with a resource. */
export interface ServerStorageVersion {
  /** The server's identity. */
  apiServerID?: string;
  /** The version that it writes to etcd. */
  encodingVersion?: string;
  /** The versions that it can read from etcd. */
  decodableVersions?: string[];
  /** The versions that it offers to clients. */
  servedVersions?: string[];
}

/** One aspect of a StorageVersion's state. */
export interface StorageVersionCondition {
  /** AllEncodingVersionsEqual. */
  type: StorageVersionConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** Outdated if this is lower than metadata.generation. */
  observedGeneration?: number;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason: string;
  /** An explanation for people. */
  message?: string;
}

/** A list of StorageVersion objects. */
export interface StorageVersionList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: StorageVersion[];
}

/** Has no fields. */
export interface StorageVersionSpec {
}

// A cluster's objects as etcd has them.

import { Buffer } from "../../platform/buffer.ts";
import type { ClusterFile } from "./cluster-file.ts";

/** A key of the store with its value as stored, which may be encrypted. */
export interface StoredObject {
  key: Uint8Array;
  value: Uint8Array;
  createRevision: number;
  modRevision: number;
  version: number;
  /** Whether the key has an etcd lease, as Events do. */
  isLeased: boolean;
}

/** A batch of objects. All batches have the same revision. */
export interface ObjectBatch {
  type: "objects";
  revision: number;
  objects: StoredObject[];
}

/** The key, below the prefix, at which a move to or from an external etcd keeps its record. */
export const MOVE_RECORD_KEY = "kubun-move";

export const isEncrypted = ({ value }: StoredObject): boolean =>
  Buffer.from(value.subarray(0, 8)).toString() === "k8s:enc:";

/** Returns an object's etcd key without the prefix, such as "pods/default/web". */
export const relativeKeyOf = ({ key }: Pick<StoredObject, "key">, prefix: string): string =>
  Buffer.from(key).toString().slice(prefix.length);

export const storePrefixOf = ({
  etcd,
  storePrefix = "/registry",
}: Pick<ClusterFile, "etcd" | "storePrefix">): string =>
  `${(etcd?.prefix ?? storePrefix).replace(/\/$/, "")}/`;

/** A running cluster writes its leases to a wiped etcd, but these only when it starts. */
export const BOOTSTRAPPED_RESOURCES: readonly string[] = ["priorityclasses", "clusterroles"];

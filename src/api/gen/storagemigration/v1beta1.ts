// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as storagemigrationV1 from "../storagemigration/v1.ts";

/** Rewrites all objects of a resource, so that they are stored in the current version and with the current encryption key. */
export interface StorageVersionMigration {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. Immutable. */
  spec: storagemigrationV1.StorageVersionMigrationSpec;
  /** The observed state, written by the system. */
  status?: storagemigrationV1.StorageVersionMigrationStatus;
}

/** A list of StorageVersionMigration objects. */
export interface StorageVersionMigrationList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: StorageVersionMigration[];
}

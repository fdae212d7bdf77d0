// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

/** Rewrites all objects of a resource, so that they are stored in the current version and with the current encryption key. */
export interface StorageVersionMigration {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. Immutable. */
  spec: StorageVersionMigrationSpec;
  /** The observed state, written by the system. */
  status?: StorageVersionMigrationStatus;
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

/** What to migrate. */
export interface StorageVersionMigrationSpec {
  /** The resource. It cannot be changed. */
  resource: metaV1.GroupResource;
}

/** The progress of a migration. */
export interface StorageVersionMigrationStatus {
  /** Running, then Succeeded or Failed. */
  conditions?: metaV1.Condition[];
  /** Where the migration started. Objects written later need no rewrite. */
  resourceVersion?: string;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export interface StorageVersionMigration {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: StorageVersionMigrationSpec;
  status?: StorageVersionMigrationStatus;
}

export interface StorageVersionMigrationList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: StorageVersionMigration[];
}

export interface StorageVersionMigrationSpec {
  resource: metaV1.GroupResource;
}

export interface StorageVersionMigrationStatus {
  conditions?: metaV1.Condition[];
  resourceVersion?: string;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as storagemigrationV1 from "../storagemigration/v1.ts";

export interface StorageVersionMigration {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: storagemigrationV1.StorageVersionMigrationSpec;
  status?: storagemigrationV1.StorageVersionMigrationStatus;
}

export interface StorageVersionMigrationList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: StorageVersionMigration[];
}

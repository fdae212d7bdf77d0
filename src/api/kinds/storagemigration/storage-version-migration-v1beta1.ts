import { storageVersionMigration } from "./storage-version-migration.ts";

export const storageVersionMigrationV1beta1: typeof storageVersionMigration = {
  ...storageVersionMigration,
  replaced: { deprecatedSince: "1.37", namesReplacement: true },
};

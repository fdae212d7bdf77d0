export { storageVersionMigration as storageVersionMigrationV1beta1 } from "./storage-version-migration.ts";

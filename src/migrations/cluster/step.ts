import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { ClusterSpec, SpecValues } from "../../cluster/model/spec.ts";

/** The settings that the record, `attempted` and `working` all store under the same name. */
export type SavedSettings = Partial<
  Pick<ClusterSpec, Exclude<keyof ClusterSpec & keyof SpecValues, "network" | "runtime">>
>;

/** A cluster's `DataDir` is one. */
export interface MigratedDir {
  readonly path: string;
  update(change: (record: ClusterFile) => ClusterFile): ClusterFile;
}

/**
 * Converts a cluster's record and files. A kill or a rollback repeats a step, and the previous
 * release must still be able to read its result.
 */
export interface ClusterMigration {
  /** The step runs for a record whose format is lower. */
  readonly format: number;
  /** Returns the settings to replace: in the saved ones, and in those of an unfinished start. */
  settings?(saved: SavedSettings, record: ClusterFile): SavedSettings;
  /**
   * Converts other fields. Every command runs it, so it neither writes nor throws.
   * @param dataDir undefined for a record without its files, such as a backup's header
   */
  record?(record: ClusterFile, dataDir: string | undefined): ClusterFile;
  /** The values that absent settings had, where the cluster now gets another default. */
  formerDefaults?(record: ClusterFile): SavedSettings;
  /** Why the cluster must not start, with the remedy. It writes nothing. */
  refusal?(record: ClusterFile, dataDir: string): string | undefined | Promise<string | undefined>;
  /** Converts files at a start, before its checks if the cluster is stopped, and before any component. */
  files?(record: ClusterFile, dir: MigratedDir): void | Promise<void>;
  /** Deletes what only an earlier release needs, after the first good start. */
  cleanUp?(record: ClusterFile, dataDir: string): void;
}

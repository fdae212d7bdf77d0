// Converts a cluster's record and files. The record keeps its format until the first good start, so
// that the release which wrote it can still open it after a failed one.

import { createHash } from "node:crypto";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { FORMAT, stepsAfter } from "../format.ts";
import type { ClusterMigration } from "./step.ts";
import { steps } from "./steps.ts";

/** cluster.json as any release has written it. */
export type StoredRecord = ClusterFile & {
  /**
   * Set between the first write after the steps and the first good start. An earlier release that
   * changes the record leaves a wrong digest, and the steps then run again.
   */
  migrated?: { format: number; digest: string };
};

const digestOf = (record: ClusterFile): string =>
  createHash("sha256").update(JSON.stringify(record)).digest("hex");

function withSettings(record: ClusterFile, { settings }: ClusterMigration): ClusterFile {
  if (!settings) return record;
  const next = { ...record, ...settings(record, record) };
  const converted = <T extends { settings: object }>(state: T): T => ({
    ...state,
    settings: { ...state.settings, ...settings(state.settings, record) },
  });
  if (record.attempted) next.attempted = converted(record.attempted);
  if (record.working) next.working = converted(record.working);
  return next;
}

/**
 * Returns the record as today's code expects it. It changes no file.
 * @param dataDir has the cluster's files, if they are at hand
 */
export function migrateRecord(stored: StoredRecord, dataDir?: string): ClusterFile {
  const { migrated, ...record } = stored;
  const done = migrated && migrated.digest === digestOf(record) ? migrated.format : record.format;
  return stepsAfter(steps, done).reduce<ClusterFile>(
    (before, step) => withSettings(step.record?.(before, dataDir) ?? before, step),
    record,
  );
}

/** What to store for a record from `migrateRecord`, so that no step runs twice. */
export const toStoredRecord = (record: ClusterFile): StoredRecord =>
  record.format < FORMAT
    ? { ...record, migrated: { format: FORMAT, digest: digestOf(record) } }
    : record;

/** The record with the settings that its release gave it, for showing what a start changes. */
export const withFormerDefaults = (record: ClusterFile): ClusterFile =>
  Object.assign(
    {},
    ...stepsAfter(steps, record.format).map((step) => step.formerDefaults?.(record)),
    record,
  );

/** Why the cluster must not start, with the remedy. It writes nothing. */
export async function migrationRefusal(
  record: ClusterFile,
  dataDir: string,
): Promise<string | undefined> {
  for (const step of stepsAfter(steps, record.format)) {
    const refusal = await step.refusal?.(record, dataDir);
    if (refusal) return refusal;
  }
  return undefined;
}

/** Closes the way back after a good start. The caller stores the result. */
export function finishMigration(record: ClusterFile, dataDir: string): ClusterFile {
  for (const step of stepsAfter(steps, record.format)) step.cleanUp?.(record, dataDir);
  return { ...record, format: FORMAT };
}

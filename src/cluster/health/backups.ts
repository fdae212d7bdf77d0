// The results of backups and restores, as recorded in the data directory.
import { s3FileError } from "../credentials/s3-settings.ts";
import { isS3 } from "../model/backup-settings.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { DELIVERIES_FILE, INCOMPLETE_BACKUP_FILE, RESTORED_VOLUMES_DIR } from "../model/layout.ts";
import { type Problem, problem } from "../model/problems.ts";
import { tryReadDir, tryReadJson } from "../model/state-dir.ts";

export const BACKUP_RECORD = "backup-status.json";

/** Times are milliseconds since the epoch. */
export interface BackupRecord {
  /** Where the backups go. The other fields describe only this location. */
  to: string;
  /**
   * The next backup is scheduled relative to this time: the last attempt, or else the time when the
   * schedule was configured.
   */
  since: number;
  lastSuccess?: number | undefined;
  /** Why the last attempt failed. */
  error?: string | undefined;
  /** How many attempts have failed in a row. */
  failures?: number;
}

export const readBackupRecord = (dir: DataDir): BackupRecord | undefined =>
  tryReadJson(dir.file(BACKUP_RECORD));

/** Says why the next scheduled backup will fail for its S3 settings, if it will. */
export const scheduledS3Error = ({
  backupSchedule,
  backupTo = "",
  backupS3Config,
}: ClusterFile): string | undefined =>
  backupSchedule && isS3(backupTo) && backupS3Config ? s3FileError(backupS3Config) : undefined;

export function backupProblems(cluster: ClusterFile, record: BackupRecord | undefined): Problem[] {
  const error = scheduledS3Error(cluster) ?? record?.error;
  if (!cluster.backupSchedule || !error) return [];
  const last = record?.lastSuccess
    ? `the last that succeeded is from ${new Date(record.lastSuccess).toISOString()}`
    : "none has succeeded yet";
  return [problem("BackupFailing", record?.to ?? cluster.backupTo ?? "", `${error}; ${last}`)];
}

/** The content of INCOMPLETE_BACKUP_FILE. */
export interface IncompleteBackup {
  file: string;
  /** The volumes and images that it lacks, and why. */
  missing: string;
  /** Whether it was to include volumes. */
  hasVolumes: boolean;
}

export const readIncompleteBackup = (dir: DataDir): IncompleteBackup | undefined =>
  tryReadJson(dir.file(INCOMPLETE_BACKUP_FILE));

export function incompleteBackupProblems(dir: DataDir): Problem[] {
  const last = readIncompleteBackup(dir);
  return last ? [problem("BackupIncomplete", last.file, last.missing)] : [];
}

export interface Delivery {
  node: string;
  /** The directory on that node which gets its newer data, if it has any. */
  setAside?: string | undefined;
}

/** By the name of the volume. */
export const readDeliveries = (dir: DataDir): Record<string, Delivery> =>
  tryReadJson(dir.file(DELIVERIES_FILE)) ?? {};

/** The restored volumes of other machines that still wait, and those that replaced newer data. */
export function waitingVolumeProblems(dir: DataDir): Problem[] {
  const names = tryReadDir(dir.file(RESTORED_VOLUMES_DIR)).filter((name) => !name.startsWith("."));
  const places = Object.entries(readDeliveries(dir)).flatMap(([name, { node, setAside }]) =>
    setAside && !names.includes(name) ? `${setAside} on node ${node}` : [],
  );
  const record = dir.file(DELIVERIES_FILE);
  return [
    ...(names.length > 0 ? [problem("VolumeWaiting", names.join(", "))] : []),
    ...(places.length > 0 ? [problem("VolumeSetAside", record, places.join(", "))] : []),
  ];
}

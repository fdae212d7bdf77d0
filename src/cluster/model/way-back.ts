// The copy of a cluster's objects and settings from before a step that cannot be undone.
import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type FeatureSpec, versionOf } from "../../components/model/features.ts";
import { FORMAT } from "../../migrations/format.ts";
import { logger } from "../../platform/log.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { UPGRADE_BACKUP } from "./layout.ts";

export const wayBackFile = (dir: { path: string }): string => join(dir.path, UPGRADE_BACKUP);

/**
 * Whether the start of `spec` changes the format or the Kubernetes version, which cannot be undone,
 * with objects of which there is no other copy. A restored cluster has its backup.
 */
export const needsWayBack = (cluster: ClusterFile, spec: FeatureSpec): boolean =>
  (cluster.format < FORMAT || versionOf(cluster) !== versionOf(spec)) &&
  cluster.server !== undefined &&
  !cluster.worker;

/** Days after which that copy is deleted. It has the Secrets and keys of its time. */
const WAY_BACK_DAYS = 14;

export const oldSecretsNote = (file: string): string =>
  `${file}, the copy from before an upgrade, has the Secrets and keys of that time: delete it, or kubun does so ${WAY_BACK_DAYS} days after the upgrade`;

const HOUR = 3_600_000;

/** Deletes the copy once it is too old: now, or while this process runs. */
export function expireWayBack(dir: { path: string }): void {
  const file = wayBackFile(dir);
  try {
    const saved = statSync(file, { throwIfNoEntry: false });
    if (!saved) return;
    if (Date.now() - saved.mtimeMs > WAY_BACK_DAYS * 24 * HOUR) return rmSync(file);
  } catch (error) {
    logger("kubun").error("Failed to delete the copy from before an upgrade", error, { file });
  }
  setTimeout(() => expireWayBack(dir), HOUR).unref();
}

// The disk quotas of volumes whose directories were copied, as by a restore or a clone.
import { existsSync, statSync } from "node:fs";
import {
  assignTreeToProject,
  directoryQuota,
  setDirectoryQuota,
} from "../platform/linux/project-quota.ts";
import { quotaProjectId } from "./core.ts";

/** A copy has a project of its own, because its original may be on the same file system. */
export function projectOfVolume(path: string, volume: string): number {
  const original = quotaProjectId(volume);
  const isOriginal = (directoryQuota(path)?.project ?? original) === original;
  return isOriginal
    ? original
    : quotaProjectId(`${volume}/${statSync(path, { bigint: true }).ino}`);
}

/**
 * Limits a volume that has no quota yet, with the files that it already has. Returns the reason if
 * the file system has quotas, and the volume still gets none.
 */
export async function adoptVolume(
  path: string,
  volume: string,
  bytes: number,
): Promise<string | undefined> {
  const found = existsSync(path) ? directoryQuota(path) : undefined;
  if (!found) return undefined;
  const project = projectOfVolume(path, volume);
  if (found.project === project && found.limit >= bytes) return undefined;
  // The limit comes last, so that the next start finishes an assignment that was interrupted.
  await assignTreeToProject(path, project);
  // A limit would make every write of a working application fail.
  if (directoryQuota(path)!.used > bytes) return "it already holds more; expand the PVC";
  return setDirectoryQuota(path, project, bytes);
}

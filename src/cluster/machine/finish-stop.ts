// The last step of stopping a cluster, with or without namespaces of its own.
import { UsageError } from "../../api/options/usage-error.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { isLinux } from "../../platform/system.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { recordStop } from "../model/transitions.ts";
import { isRoot } from "../model/user.ts";
import { restoreHostSettings } from "./machine.ts";
import { removeShutdownUnit } from "./systemd.ts";

/**
 * Removes what is left on the machine once the cluster's processes have exited, and records that it
 * is stopped. It works on a full disk, because deleting a cluster is how a user frees space.
 *
 * @param state further fields to record
 */
export async function finishStop(
  dir: DataDir,
  cluster: ClusterFile,
  state: Partial<ClusterFile> = {},
): Promise<void> {
  await removeShutdownUnit(cluster);
  if (isLinux) detachAllUnder(cluster.runDir);
  await removeTree(cluster.runDir);
  if (isRoot()) restoreHostSettings();
  try {
    dir.update((record) => ({ ...recordStop(record), ...state }));
  } catch (error) {
    // The stale PIDs stay recorded, as after a power cut. `isRunning` and `namespacesExist`
    // detect that.
    if (!(error instanceof UsageError)) throw error;
  }
}

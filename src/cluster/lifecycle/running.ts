// Waits until the main process serves or has ended, so that the record says which.
import { UsageError } from "../../api/options/usage-error.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { isResponding } from "../main-process.ts";
import { changingProcessOf } from "../model/change.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { alreadyStartingError, type DataDir, isRunning } from "../model/data-dir.ts";
import { isStarting } from "../model/transitions.ts";
import { isRestarting } from "../processes/supervisor.ts";

/** Milliseconds. It covers a change that times out, and its undoing. */
const CHANGE_WAIT = 240_000;

/**
 * Whether the main process is running and responds. If it is stopping, as after `kill PID`, waits
 * for its exit and returns false.
 */
export const isRunningAndResponsive = async (cluster: ClusterFile): Promise<boolean> =>
  isRunning(cluster) && !isRestarting(cluster) && (await isResponding(cluster));

/**
 * Waits for a start in progress, such as that of a killed command. The spec is saved only when a
 * start ends.
 */
export async function waitForStart(dir: DataDir): Promise<void> {
  const first = dir.read();
  if (first && changingProcessOf(first)) {
    process.stdout.write("waiting for a change of the settings that is in progress\n");
    const isOver = await pollUntil(() => !changingProcessOf(first), {
      interval: 20,
      timeout: CHANGE_WAIT,
    });
    if (!isOver) throw new UsageError(alreadyStartingError(dir).message);
  }
  const cluster = dir.read();
  if (isRunning(cluster) && isStarting(cluster)) await isRunningAndResponsive(cluster);
}

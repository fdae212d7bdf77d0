// Whether this kubun can open a cluster that another version has written, or still runs.

import { UsageError } from "../../api/options/usage-error.ts";
import { migrationRefusal } from "../../migrations/cluster/mod.ts";
import {
  hasTooOldNamespaces,
  isTooOldToTakeOver,
  TOO_OLD_TO_TAKE_OVER,
} from "../../migrations/cluster/running.ts";
import { FORMAT } from "../../migrations/format.ts";
import { runningKubunVersion } from "../health/version.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { clusterTitle } from "../model/title.ts";
import { fetchStatus } from "../processes/status-socket.ts";

async function runsTooOldKubun(record: ClusterFile): Promise<boolean> {
  if (hasTooOldNamespaces(record)) return true;
  // A main process that does not respond is replaced, like one that has crashed.
  const status = isRunning(record) && (await fetchStatus(record.runDir).catch(() => undefined));
  const version = status ? runningKubunVersion(status.components) : undefined;
  return version !== undefined && isTooOldToTakeOver(version);
}

/**
 * Writes nothing.
 * @throws UsageError, with the remedy, if this kubun must not start the cluster in `dir`
 */
export async function checkOpenable(dir: DataDir): Promise<void> {
  const record = dir.read();
  if (!record || record.format === FORMAT || record.operation?.kind === "delete") return;
  if (await runsTooOldKubun(record))
    throw new UsageError(`${clusterTitle(dir)} ${TOO_OLD_TO_TAKE_OVER}`);
  const refusal = await migrationRefusal(record, dir.path);
  if (refusal) throw new UsageError(refusal);
}

// `kubun restore --namespace`: puts one namespace of a backup into a running cluster.

import type { BackupLocation } from "../../backup/location.ts";
import { findBackupWith, NamespaceNotSaved } from "../../backup/namespace/other-backups.ts";
import { restoreNamespace } from "../../backup/namespace/restore.ts";
import { RunningCluster } from "../../backup/running-cluster.ts";
import type { BackupPart } from "../../backup/state.ts";
import { isRunning } from "../../cluster/model/data-dir.ts";
import { isRoot } from "../../cluster/model/owner.ts";
import { startRemedy } from "../../cluster/model/remedy.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { plural } from "../../platform/plural.ts";
import { openAllNodes } from "../image/targets.ts";
import { type ClusterSelector, findCluster } from "../model/find-cluster.ts";
import { UsageError } from "../model/flags.ts";
import { runAsMappedRoot } from "../model/mapped-root.ts";

const note = (line: string): void => void process.stderr.write(`${line}\n`);

export interface BackupSource {
  /** @param waits is aborted by a signal that arrives while the parts are read */
  open(waits: AbortController): Promise<AsyncIterable<BackupPart>>;
  /** Where the file is. Undefined for standard input. */
  location(): BackupLocation | undefined;
}

/** Returns the exit code. */
export async function restoreIntoCluster(
  backup: BackupSource,
  selector: ClusterSelector,
  name: string,
  emptyVolumes: boolean,
): Promise<number> {
  const { dir, cluster } = await findCluster(selector, { writes: true, lockMode: "shared" });
  if (cluster.worker)
    throw new UsageError("this machine is a worker node: restore on a control plane's machine");
  if (!isRunning(cluster))
    throw new UsageError(`${clusterTitle(dir)} is not running; start it with ${startRemedy(dir)}`);
  if (cluster.owner && !isRoot()) throw needsRoot("only root can write this cluster's volumes");
  checkMayChange(cluster);
  if (cluster.rootless && !isRoot()) return runAsMappedRoot(process.argv.slice(2), selector.lock!);
  using running = await RunningCluster.connect(dir, cluster);
  await using stores =
    cluster.runtime === "none" ? undefined : await openAllNodes({ "data-dir": dir.path });
  const nodes = [...(stores?.byName.values() ?? [])];
  const waits = new AbortController();
  const options = { name, emptyVolumes, nodes, signal: waits.signal, note };
  const result = await restoreNamespace(await backup.open(waits), running, options).catch(
    async (error: unknown) => {
      if (!(error instanceof NamespaceNotSaved)) throw error;
      const location = backup.location();
      const other =
        location && (await findBackupWith(location, name, [cluster.id, error.clusterId]));
      throw other ? new UsageError(`${error.fact}: restore ${other}, which has it`) : error;
    },
  );
  const counts = `${plural(result.objects, "object")}, ${plural(result.images, "image")} and ${plural(result.volumes, "volume")}`;
  process.stdout.write(
    `Restored ${counts} to the namespace ${name} of ${clusterTitle(dir)}, as of ${result.takenAt}\n`,
  );
  if (result.existing > 0) note(`Left ${plural(result.existing, "existing object")} unchanged.`);
  if (result.problems.length === 0) return 0;
  throw new Error(
    `these were not restored; fix the causes and repeat the command:\n  ${result.problems.join("\n  ")}`,
  );
}

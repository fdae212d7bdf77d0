// `kubun down`: undoes all that `up` did to the machine.

import { existsSync } from "node:fs";
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import { isUnmounted, missingClusterAt, missingDirMessage } from "../../cluster/catalog/missing.ts";
import { hasData, recreateDataDir } from "../../cluster/catalog/orphan.ts";
import { otherContextWarning } from "../../cluster/catalog/select.ts";
import { currentContext } from "../../cluster/credentials/kubeconfig/user-config.ts";
import {
  checkDeletion,
  deletionImpactOf,
  describeTarget,
  leaveAdvice,
  removeMachineAdvice,
} from "../../cluster/deletion.ts";
import { checkNotHalfDeleted } from "../../cluster/model/change.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { remedy, storedCluster } from "../../cluster/model/remedy.ts";
import { type IndexEntry, namedClusterDir, readIndex } from "../../cluster/model/state-dir.ts";
import {
  addToIndex,
  removeEmptyStateDirs,
  removeFromIndex,
} from "../../cluster/model/state-index.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { isInClusterNamespaces, isRoot } from "../../cluster/model/user.ts";
import { interactiveStopOptions } from "../../cluster/node/stop-pods.ts";
import { deleteCluster } from "../../cluster/purge.ts";
import { takeDown } from "../../cluster/take-down.ts";
import { isSamePath } from "../../platform/real-path.ts";
import { removeDirIfEmpty } from "../../platform/remove-tree.ts";
import {
  clusterFlags,
  type LocatedCluster,
  locateCluster,
  missingClusterMessage,
} from "../model/find-cluster.ts";
import { bool, command, integer, UsageError } from "../model/flags.ts";
import { stopService } from "./install/stop-service.ts";

/** The text to append to the "stopped" message. */
const describeDeletion = (dir: DataDir, others: readonly string[]): string =>
  `, data deleted${others.length > 0 ? ` except for files that do not belong to the cluster: ${others.join(", ")} in ${dir.path}` : ""}`;

/** Deletes what a killed command has left before it wrote a record. Returns a message about it. */
async function purgeWithoutRecord({ dir, name }: LocatedCluster): Promise<string | undefined> {
  if (dir.lock?.isHeld === false) return undefined;
  const { purgeUnfinished } = await import("../../backup/write-state.ts");
  if (await purgeUnfinished(dir)) return `deleted the interrupted restore or clone in ${dir.path}`;
  await dir.removeLeftovers();
  if (!name || !isSamePath(dir.path, namedClusterDir(name))) return undefined;
  removeDirIfEmpty(dir.path);
  removeEmptyStateDirs();
  return undefined;
}

/** Drops a cluster whose data directory is absent from the index. Deletes no data. */
async function forget(dir: DataDir, { id, name, path }: IndexEntry): Promise<void> {
  await stopService(dir);
  removeFromIndex(id);
  if (missingClusterAt(path)?.id === id) throw needsRoot("only root can forget this cluster");
  process.stdout.write(
    `forgot the cluster ${name ?? id}; if its data directory comes back, ${remedy("up --detach", { path })} starts it\n`,
  );
}

export default command({
  name: "down",
  progressMessage: "stopping the cluster",
  suggestions: { "-v": "--purge", "--volumes": "--purge", "--timeout": "--grace-period" },
  examples: [
    ["kubun down --name dev", "Stop the cluster dev and keep its data for the next 'kubun up'"],
    [
      "kubun down --name dev --purge --grace-period 0",
      "Kill all pods at once and delete the cluster dev",
    ],
  ],
  flags: {
    ...clusterFlags,
    "grace-period": integer(
      "SECONDS",
      -1,
      "maximum number of seconds that pods get to stop; -1 uses each pod's terminationGracePeriodSeconds",
      [-1, 86_400],
    ),
    purge: bool(
      false,
      "also delete the data directory, with all objects, volumes and images; needs --name, --data-dir, $KUBUN_CLUSTER or ./.kubun",
    ),
  },
  async run(values) {
    const located = await locateCluster(values, { stops: true, deletes: values.purge });
    const { orphan, missing, inferredSelector } = located;
    if (missing && values.purge && !inferredSelector) return forget(located.dir, missing);
    const seconds = values["grace-period"];
    const gracePeriod = seconds < 0 ? undefined : seconds;
    // An orphan's directory may have another cluster by now.
    if (orphan && !storedCluster(located.dir))
      await values.lock!.take(located.dir, { gracePeriod, creates: true });
    const cluster = orphan ?? (await values.lock!.read(located.dir, { gracePeriod }));
    if (!cluster) {
      const deleted = values.purge ? await purgeWithoutRecord(located) : undefined;
      return void process.stdout.write(
        `${deleted ?? missingClusterMessage(located, values.purge)}\n`,
      );
    }
    if (values.purge && inferredSelector)
      throw new UsageError(
        `--purge deletes only a cluster that you name; to delete ${clusterTitle(located.dir)}, add ${inferredSelector}`,
      );
    checkMayChange(cluster);
    if (cluster.hasSeparateComponents && !isRoot() && existsSync(located.dir.file("node")))
      throw needsRoot("this cluster's node ran as root");
    const warning =
      inferredSelector &&
      otherContextWarning(knownClusters(), await currentContext(), located.dir.path);
    if (warning) process.stderr.write(`${warning}\n`);
    const isDeleting = cluster.operation?.kind === "delete";
    if (values.purge && !orphan && !isDeleting)
      checkDeletion(await deletionImpactOf(located.dir, cluster), {
        peers: leaveAdvice(located.dir),
      });
    process.stdout.write(
      values.purge && isDeleting
        ? `finishing the interrupted deletion of ${clusterTitle(located.dir)}\n`
        : `stopping ${describeTarget(located.dir, cluster)}\n`,
    );
    const unmounted = orphan && readIndex().find((e) => e.id === orphan.id && isUnmounted(e));
    const dir = orphan ? recreateDataDir(located.dir.path, orphan) : located.dir;
    const unmountMoved =
      orphan?.runtime === "embedded" && isRoot()
        ? (await import("../../cluster/node/moved-mounts.ts")).findMovedMounts(dir, orphan)
        : undefined;
    const options = {
      ...interactiveStopOptions(),
      ...(gracePeriod === undefined ? {} : { gracePeriod }),
      stopMainProcess: () => stopService(located.dir),
    };
    let outcome = `; the data stays in ${dir.path}`;
    if (values.purge) outcome = describeDeletion(dir, await deleteCluster(dir, options));
    else await takeDown(dir, { ...options, purges: orphan !== undefined && !hasData(dir) });
    unmountMoved?.();
    // Inside the namespaces, this command is the first step of that deletion.
    if (!values.purge && !orphan && !isInClusterNamespaces()) checkNotHalfDeleted(dir);
    if (!values.purge && orphan && !hasData(dir)) {
      await dir.purge();
      outcome = `; its data directory ${located.dir.path} had been deleted or moved`;
      if (unmounted) {
        addToIndex(unmounted);
        outcome = `; ${missingDirMessage(unmounted)}`;
      }
    }
    const { etcd } = cluster;
    process.stdout.write(
      `stopped${outcome}${etcd ? `; the objects stay in the etcd at ${etcd.servers.join(",")} below ${etcd.prefix}` : ""}\n`,
    );
    if (values.purge && cluster.worker)
      process.stdout.write(`The Node is still in its cluster: ${removeMachineAdvice(cluster)}\n`);
  },
});

// `kubun down`: undoes all that `up` did to the machine.

import { isUnmounted, missingClusterAt, missingDirMessage } from "../../cluster/catalog/missing.ts";
import { hasData, recreateDataDir } from "../../cluster/catalog/orphan.ts";
import { removeFromKubeconfigs } from "../../cluster/credentials/kubeconfig/kubeconfig.ts";
import {
  checkDeletion,
  deletionImpactOf,
  describeTarget,
  leaveAdvice,
  removeMachineAdvice,
} from "../../cluster/deletion.ts";
import { settle, takeTurn } from "../../cluster/lifecycle/settle.ts";
import { stepFor } from "../../cluster/model/change.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { type IndexEntry, readIndex } from "../../cluster/model/state-dir.ts";
import { addToIndex, removeFromIndex } from "../../cluster/model/state-index.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { interactiveStopOptions } from "../../cluster/node/stop-pods.ts";
import { deleteData } from "../../cluster/purge.ts";
import { takeDown } from "../../cluster/take-down.ts";
import { clusterFlags, locateCluster, missingClusterMessage } from "../model/find-cluster.ts";
import { bool, command, integer, UsageError } from "../model/flags.ts";
import { stopService } from "./install/stop-service.ts";

/**
 * Deletes the cluster's data and kubeconfig entries. Returns the text to append to the "stopped"
 * message.
 */
async function purge(dir: DataDir): Promise<string> {
  for (const problem of await removeFromKubeconfigs(dir))
    process.stderr.write(`failed to remove the cluster from a kubeconfig: ${problem}\n`);
  const others = await deleteData(dir);
  return `, data deleted${others.length > 0 ? ` except for files that do not belong to the cluster: ${others.join(", ")} in ${dir.path}` : ""}`;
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
    using _ = await takeTurn(located.dir, seconds < 0 ? undefined : seconds);
    const cluster = orphan ?? located.dir.read();
    if (!cluster && values.purge) {
      const { purgeUnfinished } = await import("../../backup/write-state.ts");
      if (await purgeUnfinished(located.dir))
        return void process.stdout.write(
          `deleted the interrupted restore or clone in ${located.dir.path}\n`,
        );
    }
    if (!cluster)
      return void process.stdout.write(`${missingClusterMessage(located, values.purge)}\n`);
    if (values.purge && inferredSelector)
      throw new UsageError(
        `--purge deletes only a cluster that you name; to delete ${clusterTitle(located.dir)}, add ${inferredSelector}`,
      );
    checkMayChange(cluster);
    if (
      !orphan &&
      stepFor(located.dir, { kind: values.purge ? "delete" : "use" }).action !== "proceed"
    ) {
      await settle(located.dir, { kind: "delete" });
      return void process.stdout.write("stopped, data deleted\n");
    }
    if (values.purge && !orphan)
      checkDeletion(await deletionImpactOf(located.dir, cluster), {
        peers: leaveAdvice(located.dir),
      });
    process.stdout.write(`stopping ${describeTarget(located.dir, cluster)}\n`);
    const unmounted = orphan && readIndex().find((e) => e.id === orphan.id && isUnmounted(e));
    using recreatedDir = orphan && (await recreateDataDir(located.dir.path, orphan));
    const { dir } = recreatedDir ?? located;
    await takeDown(dir, {
      ...interactiveStopOptions(),
      ...(seconds < 0 ? {} : { gracePeriod: seconds }),
      purges: values.purge || (orphan !== undefined && !hasData(dir)),
      stopMainProcess: () => stopService(located.dir),
    });
    let outcome = `; the data stays in ${dir.path}`;
    if (values.purge) outcome = await purge(dir);
    else if (orphan && !hasData(dir)) {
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

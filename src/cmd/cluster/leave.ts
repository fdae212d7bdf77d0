// `kubun leave`: undoes `kubun join`.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import { findSuccessor } from "../../cluster/control-plane/machines/fence.ts";
import { MEMBERSHIP_FILE } from "../../cluster/control-plane/machines/membership.ts";
import { removeFromKubeconfigs } from "../../cluster/credentials/kubeconfig/kubeconfig.ts";
import {
  checkDeletion,
  describeTarget,
  localVolumes,
  removeMachineAdvice,
} from "../../cluster/deletion.ts";
import { purgeWithLayers } from "../../cluster/images/layer-cache.ts";
import { deregister, isConnected } from "../../cluster/join/leave.ts";
import { isWorker, type WorkerFile } from "../../cluster/join/worker-dir.ts";
import { initSystems } from "../../cluster/lifecycle/service/init.ts";
import { findInstalledServices, workingDirOf } from "../../cluster/lifecycle/service/service.ts";
import { type ClusterFile, roleOf } from "../../cluster/model/cluster-file.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { remedy, setTargetCluster } from "../../cluster/model/remedy.ts";
import { stateDir } from "../../cluster/model/state-dir.ts";
import { checkMayChange } from "../../cluster/model/sudo.ts";
import { interactiveStopOptions } from "../../cluster/node/stop-pods.ts";
import { takeDown } from "../../cluster/take-down.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { clusterNameFlag, selectedCluster } from "../model/find-cluster.ts";
import { bool, command, optionalText, UsageError } from "../model/flags.ts";

/**
 * Returns the default data directory of `join`. A node in another directory is only suggested in an
 * error, since `leave` deletes data.
 */
function defaultDir(): DataDir {
  const dir = new DataDir(join(stateDir(), "join"));
  const others = knownClusters().filter(
    ({ cluster, path }) => isWorker(cluster) || existsSync(join(path, MEMBERSHIP_FILE)),
  );
  if (dir.read() || others.length === 0) return dir;
  throw new UsageError(
    `no node in ${dir.path}: add ${others.map(({ path }) => `--data-dir ${shellQuote(path)}`).join(" or ")}`,
  );
}

const isInstalled = (dir: DataDir): boolean =>
  dir.path === workingDirOf("join") &&
  Object.values(initSystems).some(
    ({ unitFile }) => findInstalledServices([{ name: "join" }], "", unitFile).length > 0,
  );

/** Returns whether the node was also removed from the cluster. */
async function leaveAsWorker(dir: DataDir, cluster: WorkerFile, force: boolean): Promise<boolean> {
  const connected = await isConnected(dir, cluster);
  // Without a certificate, the directory is left from an interrupted join or leave.
  if (!connected && !force && existsSync(dir.file("node/pki/kubelet-client.pem")))
    throw new Error(
      `the API server at ${cluster.server} does not answer or refuses this node: try again later, or add --force`,
    );
  await takeDown(dir, interactiveStopOptions());
  if (connected) await deregister(dir, cluster);
  return connected;
}

async function leaveAsControlPlane(
  dir: DataDir,
  cluster: ClusterFile,
  force: boolean,
): Promise<boolean> {
  const { leaveControlPlane, otherControlPlaneMachines } = await import(
    "../../cluster/join/control-plane-leave.ts"
  );
  const isMember = existsSync(dir.file(MEMBERSHIP_FILE)) && !(await findSuccessor(dir, cluster));
  const withoutQuorum = (error: Error): undefined => {
    if (force) return;
    throw new Error(
      `no API server with a quorum responds (${error.message}): start the control plane machines, this one too, or add --force, after which the others may need 'kubun machines recover'`,
    );
  };
  const others = isMember
    ? await otherControlPlaneMachines(dir, cluster).catch(withoutQuorum)
    : undefined;
  const stop = () => takeDown(dir, interactiveStopOptions());
  await (others ? leaveControlPlane(dir, cluster, others, stop) : stop());
  for (const problem of await removeFromKubeconfigs(dir))
    process.stderr.write(`failed to remove the cluster from a kubeconfig: ${problem}\n`);
  // Delete the membership file before the keys, so that rerunning an interrupted `leave` does not
  // need the keys.
  if (roleOf(cluster) !== "first") rmSync(dir.file(MEMBERSHIP_FILE), { force: true });
  return others !== undefined;
}

export default command({
  name: "leave",
  progressMessage: "leaving the cluster",
  examples: [
    [
      "kubun leave",
      "Stop this node's pods, remove it from the cluster, and undo its changes to the machine",
    ],
    ["kubun leave --keep-volumes", "The same, but keep the data of its volumes"],
    [
      "kubun leave --force --purge",
      "The same if the cluster is gone, and even if the node holds volumes",
    ],
  ],
  flags: {
    name: clusterNameFlag("name or ID that 'kubun list' shows, instead of --data-dir"),
    "data-dir": optionalText("DIR", "data directory of the node (default: /var/lib/kubun/join)"),
    purge: bool(false, "leave even if the node holds PersistentVolumes, and delete their data"),
    "keep-volumes": bool(
      false,
      "leave even if the node holds PersistentVolumes, and keep their data for a later join",
    ),
    force: bool(
      false,
      "leave even if the API server does not answer; the Node then stays in the cluster",
    ),
  },
  async run(values) {
    const keepsVolumes = values["keep-volumes"];
    if (keepsVolumes && values.purge)
      throw new UsageError("--purge deletes the volumes that --keep-volumes keeps: choose one");
    const dir =
      (values.name ?? values["data-dir"]) === undefined
        ? defaultDir()
        : selectedCluster(values).dir;
    setTargetCluster(dir);
    const cluster = dir.read();
    if (!cluster)
      return void process.stdout.write(
        `no node in ${dir.path}: this machine has not joined a cluster\n`,
      );
    if (roleOf(cluster) === "first" && !existsSync(dir.file(MEMBERSHIP_FILE)))
      throw new UsageError(
        `${dir.path} holds a cluster of its own: ${remedy("down --purge")} deletes it`,
      );
    checkMayChange(cluster);
    // The service has the token, and would join again.
    if (isWorker(cluster) && isInstalled(dir))
      throw new UsageError(
        "this node is a system service: 'kubun uninstall join' removes that and leaves the cluster",
      );
    const volumes = localVolumes(dir, cluster);
    if (!keepsVolumes && !values.purge)
      checkDeletion(
        { machine: "this node", peers: [], volumes },
        { volumes: "add --keep-volumes to keep it, or add --purge to delete it" },
      );
    process.stdout.write(
      `leaving ${isWorker(cluster) ? `the cluster at ${cluster.server}` : describeTarget(dir, cluster)}\n`,
    );
    const connected = await (isWorker(cluster)
      ? leaveAsWorker(dir, cluster, values.force)
      : leaveAsControlPlane(dir, cluster, values.force));
    await purgeWithLayers(dir, () => dir.purge({ keepsVolumes }));
    const { nodeName } = cluster;
    process.stdout.write(
      `node ${nodeName} ${connected ? "has left the cluster" : `is stopped: ${removeMachineAdvice(cluster)}`}\n`,
    );
    if (keepsVolumes && volumes.length > 0)
      process.stdout.write(
        `Its volumes stay in ${dir.path}. A join with this --data-dir and the node name ${nodeName} uses them again.\n`,
      );
    if (isInstalled(dir)) process.stdout.write("'kubun uninstall join' removes its service\n");
  },
});

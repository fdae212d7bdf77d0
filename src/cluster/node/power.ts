// Stops and starts one isolated node of a running cluster, as `docker stop` and `docker start` do.
import { rmSync, writeFileSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { setHostLink } from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { nodeHome, nodeName } from "../model/node-layout.ts";
import { remedy, startRemedy } from "../model/remedy.ts";
import { terminateProcesses } from "../processes/find.ts";
import { processesOf } from "../processes/process-group.ts";
import { shutDownNodes } from "./isolated-hosts.ts";
import { initOf } from "./node-init.ts";
import { stoppedFile } from "./node-programs.ts";

/** Seconds, as for `docker stop`. */
const GRACE_PERIOD = 10;
/** Milliseconds. */
const BOOT_TIMEOUT = 120_000;

/** The node stays off until `powerOn`, or the cluster's next start. Idempotent. */
export async function powerOff(dir: DataDir, cluster: ClusterFile, index: number): Promise<void> {
  writeFileSync(stoppedFile(cluster, index), "");
  // The kubelet ends first, or it would restart the pods.
  const kubelets = processesOf(dir, "node").filter((each) => each.index === index);
  const controlPlanes = index === 0 ? processesOf(dir, "control-plane") : [];
  for (const group of [kubelets, controlPlanes]) {
    const processes = group.map(({ process }) => process);
    await terminateProcesses(processes, GRACE_PERIOD * 1000);
  }
  await shutDownNodes(dir, cluster, [nodeHome(dir, cluster, index)], { gracePeriod: GRACE_PERIOD });
  await setHostLink(cluster, index, "down");
}

/** Resolves once the main process has booted the node. Its components are then starting. */
export async function powerOn(dir: DataDir, cluster: ClusterFile, index: number): Promise<void> {
  if (!isRunning(cluster))
    throw new UsageError(`the cluster is not running; start it with ${startRemedy(dir)}`);
  rmSync(stoppedFile(cluster, index), { force: true });
  if (!(await pollUntil(() => initOf(cluster, index), { interval: 20, timeout: BOOT_TIMEOUT })))
    throw new Error(`node ${nodeName(cluster, index)} did not boot: see ${remedy("logs", dir)}`);
}

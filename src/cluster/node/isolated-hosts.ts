// Keeps isolated nodes running, switches one off and on, and shuts them down.
import { rmSync, writeFileSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { setHostLink } from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { type NodeHome, nodeHome, nodeName } from "../model/node-layout.ts";
import { remedy, startRemedy } from "../model/remedy.ts";
import { terminateProcesses } from "../processes/find.ts";
import { HostStoppedError, processesOf } from "../processes/process-group.ts";
import type { EnterOptions, NodeHosts } from "./node-hosts.ts";
import { bootNode, enterNodeCommand, haltNode, initOf, stoppedNotice } from "./node-init.ts";
import { stoppedFile } from "./node-programs.ts";
import { remountKubunFiles } from "./node-root.ts";
import { type PodStopOptions, stopInOrder } from "./stop-pods.ts";

const log = logger("kubun");

/** Milliseconds after which the user learns why a stop takes long. */
const WAIT_NOTICE_DELAY = 2000;

export class IsolatedHosts implements NodeHosts {
  readonly sharesMounts = false;
  readonly #dir: DataDir;
  readonly #cluster: ClusterFile;
  readonly #addressOf: (index: number) => string;
  readonly #booting = new Map<number, Promise<void>>();
  readonly #booted = new Set<number>();
  readonly #unplugged = new Map<number, Promise<void>>();

  constructor(dir: DataDir, cluster: ClusterFile, addressOf: (index: number) => string) {
    this.#dir = dir;
    this.#cluster = cluster;
    this.#addressOf = addressOf;
  }

  boot(index: number): Promise<void> {
    return this.#booting.getOrInsertComputed(index, () =>
      this.#boot(index).finally(() => this.#booting.delete(index)),
    );
  }

  async #boot(index: number): Promise<void> {
    const cluster = this.#cluster;
    await this.#unplugged.get(index);
    this.#unplugged.delete(index);
    // Before the first boot, the link may not exist yet.
    const isReboot = this.#booted.has(index) && !initOf(cluster, index);
    if (isReboot || stoppedNotice(cluster, index)) await setHostLink(cluster, index, "up");
    rmSync(stoppedFile(cluster, index), { force: true });
    await bootNode(this.#dir, cluster, index, this.#addressOf(index));
    this.#booted.add(index);
  }

  /**
   * A node's processes end with its PID 1, as when a pod reboots it. So the attempt to restart one
   * of them boots the node again, unless it was switched off.
   */
  enterCommand(index: number, options?: EnterOptions): string[] {
    const cluster = this.#cluster;
    const node = nodeName(cluster, index);
    const isUp = initOf(cluster, index) !== undefined;
    const notice = stoppedNotice(cluster, index);
    if (notice && !isUp) this.#unplug(index);
    if (notice) throw new HostStoppedError(notice, node);
    if (isUp) remountKubunFiles(index);
    else
      this.boot(index).catch((error: unknown) =>
        log.error("Failed to boot a node", error, { node }),
      );
    return enterNodeCommand(cluster, index, options);
  }

  /** The node's network namespace outlasts it, and would go on forwarding to Services. */
  #unplug(index: number): void {
    this.#unplugged.getOrInsertComputed(index, () =>
      setHostLink(this.#cluster, index, "down").catch((error: unknown) =>
        log.error("Failed to disconnect a stopped node", error),
      ),
    );
  }

  stop(homes: readonly NodeHome[]): Promise<void> {
    return shutDownNodes(this.#dir, this.#cluster, homes, {});
  }

  /** Resolves when no node is booting. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#booting.values());
  }
}

/** The runtime knows its containers by their PIDs in the node, so it has to run there. */
async function stopPodsInNode(
  dir: DataDir,
  cluster: ClusterFile,
  home: NodeHome,
  options: PodStopOptions,
): Promise<void> {
  const { gracePeriod = -1, skipWait, onWaiting } = options;
  if (!initOf(cluster, home.index)) return;
  const node = nodeName(cluster, home.index);
  const command = selfCommand(
    "stop-pods",
    `--data-dir=${dir.path}`,
    `--index=${home.index}`,
    `--grace-period=${gracePeriod}`,
    ...(options.sparesCritical ? ["--spare-critical"] : []),
  );
  const notice = setTimeout(
    () => onWaiting?.(`waiting for the pods of ${node} to stop`),
    WAIT_NOTICE_DELAY,
  );
  try {
    await mustRun(
      [...enterNodeCommand(cluster, home.index), ...command],
      skipWait && { signal: skipWait },
    );
  } catch (err) {
    if (!skipWait?.aborted)
      log.warn("Failed to stop a node's pods gracefully; killing them", { node, err });
  } finally {
    clearTimeout(notice);
  }
}

export const stopPodsInNodes = (
  dir: DataDir,
  cluster: ClusterFile,
  homes: readonly NodeHome[],
  options: PodStopOptions,
): Promise<void> =>
  stopInOrder(homes, options, (home, each) => stopPodsInNode(dir, cluster, home, each));

/**
 * Stops the pods, and then halts the nodes. Their kubelets clean up at the next start, as after any
 * reboot.
 */
export async function shutDownNodes(
  dir: DataDir,
  cluster: ClusterFile,
  homes: readonly NodeHome[],
  options: PodStopOptions,
): Promise<void> {
  await stopPodsInNodes(dir, cluster, homes, options);
  await Promise.all(homes.map((home) => haltNode(cluster, home)));
}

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

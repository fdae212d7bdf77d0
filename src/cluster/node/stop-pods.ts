// Stops a cluster's pods gracefully before their containers are removed: each gets its stop signal
// and grace period.

import { join } from "node:path";
import { versionOf } from "../../components/model/features.ts";
import { stoppedPodEntries } from "../../kubelet/model/stopped-pod.ts";
import { logger } from "../../platform/log.ts";
import { canConnect } from "../../platform/runtime/can-connect.ts";
import { layerSharing } from "../images/layer-sharing.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { podNetwork } from "../model/network-choice.ts";
import type { NodeHome } from "../model/node-layout.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { makeRuntime } from "./runtime.ts";

const log = logger("kubun");

export interface PodStopOptions {
  /** Caps each pod's grace period, in seconds. 0 kills immediately. */
  gracePeriod?: number;
  /** Whether the node's data is deleted next, so that no record of its pods has to stay. */
  purges?: boolean;
  /** Leaves the critical pods running. */
  sparesCritical?: boolean;
  /** Aborts the wait. */
  skipWait?: AbortSignal;
  /** Receives a progress message if the wait is long. */
  onWaiting?(text: string): void;
}

/** Whether a pod may have started since the node was last taken down. */
export function hasPods(home: NodeHome): boolean {
  const pods = join(home.dir, "kubelet/pods");
  return tryReadDir(pods).some((uid) =>
    tryReadDir(join(pods, uid)).some((name) => !stoppedPodEntries.includes(name)),
  );
}

/**
 * Stops one node's pods, after its kubelet. If the runtime has exited with the node's process, this
 * starts it temporarily.
 */
export async function stopNodePods(
  home: NodeHome,
  cluster: ClusterFile,
  options: PodStopOptions,
): Promise<void> {
  if (!hasPods(home)) return;
  const rootDir = join(home.dir, "kubelet");
  const { terminatePods } = await import("../../kubelet/mod.ts");
  const { endpoint, component } = await makeRuntime(
    {
      ...home,
      clusterId: cluster.id,
      // A cluster that was killed during its start has not recorded its runtime.
      runtime:
        cluster.runtime === undefined || cluster.runtime === "none" ? "embedded" : cluster.runtime,
      externalEndpoint: cluster.runtimeEndpoint ?? "",
      sharing: layerSharing(home, cluster.imageCacheSize),
      // This process is not in a worker node's network namespace, and cannot see its pods' links.
      repairsNetwork: false,
    },
    (await podNetwork(cluster)).teardownPlugins,
  );
  const onWaiting = (names: string[], seconds: number) =>
    options.onWaiting?.(`waiting up to ${seconds} s for pods to stop: ${names.join(", ")}`);
  const temporary = (await canConnect({ unix: endpoint })) ? undefined : component;
  try {
    await temporary?.start();
    await terminatePods({
      rootDir,
      kubernetesVersion: versionOf(cluster.worker?.settings ?? cluster),
      runtimeEndpoint: endpoint,
      maxGraceSeconds: options.gracePeriod,
      sparesCritical: options.sparesCritical,
      skipWait: options.skipWait,
      onWaiting,
    });
  } finally {
    await temporary?.stop();
  }
}

/**
 * Stops the ordinary pods of all nodes, and then the critical ones, such as a DNS server, which
 * serve the pods of other nodes too.
 */
export async function stopInOrder(
  homes: readonly NodeHome[],
  options: PodStopOptions,
  stopNode: (home: NodeHome, options: PodStopOptions) => Promise<void>,
): Promise<void> {
  if (options.gracePeriod === 0) return;
  const started = performance.now();
  const withPods = homes.filter(hasPods);
  if (withPods.length > 1)
    await Promise.all(withPods.map((home) => stopNode(home, { ...options, sparesCritical: true })));
  const elapsed = Math.floor((performance.now() - started) / 1000);
  const gracePeriod = options.gracePeriod && Math.max(1, options.gracePeriod - elapsed);
  await Promise.all(withPods.map((home) => stopNode(home, { ...options, gracePeriod })));
}

/** After a failure, the pods are killed when their containers are removed. */
export const stopPods = (
  homes: readonly NodeHome[],
  cluster: ClusterFile,
  options: PodStopOptions = {},
): Promise<void> =>
  stopInOrder(homes, options, (home, each) =>
    stopNodePods(home, cluster, each).catch((err: unknown) =>
      log.warn("Failed to stop a node's pods gracefully; killing them", { node: home.dir, err }),
    ),
  );

/** Options for interactive commands: prints progress, and lets Ctrl-C end the wait. */
export function interactiveStopOptions(): Required<Pick<PodStopOptions, "skipWait" | "onWaiting">> {
  const skipWait = new AbortController();
  process.once("SIGINT", () => skipWait.abort());
  return {
    skipWait: skipWait.signal,
    onWaiting: (text) => void process.stdout.write(`${text}\nCtrl-C kills them now.\n`),
  };
}

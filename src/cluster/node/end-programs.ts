// Lets the programs in a cluster's pods end before their containers are taken
// away: each hears its stop signal and has the time that its pod promised.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { podNetwork } from "../model/network-choice.ts";
import type { NodeHome } from "../model/node-layout.ts";
import { makeRuntime } from "./runtime.ts";

const log = logger("kubun");

export interface Ending {
  /** Seconds that no pod gets more than; 0 ends all by force at once. */
  gracePeriod?: number;
  /** Aborts when somebody does not want to wait any longer. */
  hurry?: AbortSignal;
  /** Told after a while what is waited for. */
  waiting?(text: string): void;
}

/** The runtime went with the cluster's process; containers are ended through one of their own node's, started for that. */
async function endProgramsOf(home: NodeHome, cluster: ClusterFile, ending: Ending): Promise<void> {
  const rootDir = join(home.dir, "kubelet");
  const pods = join(rootDir, "pods");
  if (!existsSync(pods) || readdirSync(pods).length === 0) return;
  const { endPods } = await import("../../kubelet/mod.ts");
  const { endpoint, component } = await makeRuntime(
    {
      ...home,
      clusterId: cluster.id,
      cniConfDir: join(home.dir, "cni/net.d"),
      // One that was killed while it started had not written it down.
      runtime: cluster.runtime === undefined || cluster.runtime === "none" ? "embedded" : cluster.runtime,
      externalEndpoint: cluster.runtimeEndpoint ?? "",
    },
    (await podNetwork(cluster)).teardownPrograms,
    () => {},
  );
  const waiting = (names: string[], seconds: number) =>
    ending.waiting?.(`waiting up to ${seconds} s for pods to stop: ${names.join(", ")}`);
  try {
    await component?.start();
    await endPods({ rootDir, runtimeEndpoint: endpoint, limit: ending.gracePeriod, hurry: ending.hurry, waiting });
  } finally {
    await component?.stop();
  }
}

/** Ends the programs of these nodes side by side. What can't be asked is ended by force with its container later. */
export async function endPrograms(homes: readonly NodeHome[], cluster: ClusterFile, ending: Ending = {}): Promise<void> {
  if (ending.gracePeriod === 0) return;
  const ends = await Promise.allSettled(homes.map((home) => endProgramsOf(home, cluster, ending)));
  for (const [i, end] of ends.entries())
    if (end.status === "rejected")
      log.warn("Failed to stop a node's pods gracefully; killing them", { node: homes[i]!.dir, err: end.reason });
}

/** What a command that people run has to say while it waits; their Ctrl-C ends the wait. */
export function impatient(): Required<Pick<Ending, "hurry" | "waiting">> {
  const hurry = new AbortController();
  process.once("SIGINT", () => hurry.abort());
  return { hurry: hurry.signal, waiting: (text) => void process.stdout.write(`${text}\nCtrl-C kills them now.\n`) };
}

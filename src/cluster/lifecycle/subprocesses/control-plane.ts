// The process of a control plane replica, or of an isolated node's only control plane.

import { readFileSync } from "node:fs";
import { deferJitDuringBursts } from "../../../platform/runtime/jit.ts";
import { lowerOomScore, oomScores } from "../../../platform/runtime/oom-score.ts";
import {
  type ReplicaSettings,
  replicaRunDir,
  replicaSettingsFile,
} from "../../control-plane/high-availability.ts";
import { loadControlPlane } from "../../control-plane/load.ts";
import { startReplica } from "../../control-plane/replica.ts";
import { distributionOf } from "../../model/distribution.ts";
import type { RunningSubprocess, SubprocessContext } from "../../processes/launch.ts";

export const loadCode = loadControlPlane;

export default async function start(context: SubprocessContext): Promise<RunningSubprocess> {
  const { dir, cluster, index, progress, shutdownRequested } = context;
  lowerOomScore(oomScores.controlPlane);
  const plane = JSON.parse(
    readFileSync(replicaSettingsFile(cluster, index), "utf8"),
  ) as ReplicaSettings;
  // The pods of add-ons start in a burst.
  if ((await distributionOf(cluster)).hasAddonPods) deferJitDuringBursts();
  if (cluster.apiServerArgs?.length)
    await (await import("../../change/reloads.ts")).guardApiServerFiles(dir, cluster);
  const running = await startReplica(dir, cluster, plane, progress, shutdownRequested);
  return {
    ...running,
    server: `https://${plane.hosts[plane.index]}:${plane.port}`,
    runDir: replicaRunDir(cluster, plane.index),
    statuses: running.componentStatuses,
  };
}

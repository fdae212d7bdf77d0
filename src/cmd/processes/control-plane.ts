// `kubun control-plane`: one control plane of a highly available cluster on this
// machine. `up --control-planes` runs it inside the plane's network namespace.

import { readFileSync } from "node:fs";
import {
  type ReplicaSettings,
  replicaRunDir,
  replicaSettingsFile,
} from "../../cluster/control-plane/high-availability.ts";
import { startReplica } from "../../cluster/control-plane/replica.ts";
import { serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import { deferJitDuringBursts } from "../../platform/runtime/jit.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import { subprocessCommand } from "./subprocess.ts";

export default subprocessCommand({
  name: "control-plane",
  summary: "Runs one replica of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the control plane replica, from 0", [0, 6]],
  async start({ dir, cluster, index, progress, shutdownRequested }) {
    lowerOomScore(oomScores.controlPlane);
    const plane = JSON.parse(
      readFileSync(replicaSettingsFile(cluster, index), "utf8"),
    ) as ReplicaSettings;
    if (cluster.kindAddons) deferJitDuringBursts();
    if (cluster.apiServerArgs?.length)
      await (await import("../../cluster/change/reloads.ts")).guardApiServerFiles(dir, cluster);
    const running = await startReplica(dir, cluster, plane, progress, shutdownRequested);
    const statusServer = serveStatusSocket(
      replicaRunDir(cluster, plane.index),
      running.componentStatuses,
    );
    return {
      server: `https://${plane.hosts[plane.index]}:${plane.port}`,
      fatalError: running.fatalError,
      async stop() {
        statusServer.stop();
        await running.stop();
      },
    };
  },
});

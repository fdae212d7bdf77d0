// Stops a cluster whose data directory was deleted while it ran.
import { existsSync, mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir, processStartTime } from "../model/data-dir.ts";
import { nodeHome } from "../model/node-layout.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { fetchStatus } from "../processes/status-socket.ts";

/**
 * Fills in the PID, runtime and node counts from the running cluster. 0.2.0 and earlier kept no
 * cluster.json copy in the run directory.
 */
async function withProcess(cluster: ClusterFile): Promise<ClusterFile> {
  if (cluster.pid !== undefined) return cluster;
  const { components = [], nodes = [] } =
    (await fetchStatus(cluster.runDir).catch(() => undefined)) ?? {};
  const pid = components.find((c) => c.name === "kubelet")?.pid;
  const planes = tryReadDir(cluster.runDir).filter((name) => /^c\d+$/.test(name)).length;
  const runtime = existsSync(join(cluster.runDir, "containerd")) ? "containerd" : "embedded";
  const process = pid ? { pid, startTime: processStartTime(pid) } : {};
  return {
    ...cluster,
    ...process,
    runtime,
    nodes: Math.max(nodes.length, 1),
    controlPlanes: Math.max(planes, 1),
  };
}

/** Whether keys, objects or volumes are left in what remains of a data directory. */
export function hasData(dir: DataDir): boolean {
  const dataPaths = tryReadDir(dir.path).flatMap((name) =>
    ["volumes", "etcd/wal", "wal", "ca.key"].map((part) => dir.file(name, part)),
  );
  return dataPaths.some((path) =>
    path.endsWith(".key") ? existsSync(path) : tryReadDir(path).length > 0,
  );
}

/**
 * Recreates the parts of a data directory that `takeDown` reads. Processes and mounts are found by
 * the directory's path, so it is recreated there. If that path now holds another cluster, a
 * temporary directory is used instead.
 */
export async function recreateDataDir(path: string, orphan: ClusterFile): Promise<DataDir> {
  const dir = new DataDir(
    existsSync(join(path, "cluster.json")) ? mkdtempSync(join(tmpdir(), "kubun-")) : path,
  );
  const cluster = await withProcess(orphan);
  mkdirSync(dir.path, { recursive: true, mode: 0o700 });
  const nodes = cluster.runtime === "none" ? 0 : (cluster.nodes ?? 1);
  for (let index = 0; index < nodes; index++)
    mkdirSync(nodeHome(dir, cluster, index).dir, { recursive: true, mode: 0o700 });
  dir.initialize(cluster);
  return dir;
}

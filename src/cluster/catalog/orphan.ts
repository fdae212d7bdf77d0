// A cluster whose data directory was deleted while it ran.
import { existsSync, mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir, isRunning } from "../model/data-dir.ts";
import { nodeHome } from "../model/node-layout.ts";
import { remedy, storedCluster } from "../model/remedy.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { orphansAt } from "./catalog.ts";

export function orphanMessage(path: string, { id }: ClusterFile): string {
  // The directory may have another cluster by now.
  const down = remedy("down", { path, name: storedCluster({ path }) ? id : undefined });
  return `the data directory ${path} was deleted or moved while its cluster was running: stop the cluster with ${down}`;
}

const isOneProcess = ({ runtime, controlPlanes = 1 }: ClusterFile): boolean =>
  runtime === "none" && controlPlanes === 1;

/**
 * Throws UsageError if anything is left of a cluster that has lost this directory. Its pods, mounts
 * and rules outlive its main process, and would answer in place of those of a new cluster.
 */
export function checkNoOrphan(path: string): void {
  for (const { cluster } of orphansAt(path))
    if (isRunning(cluster) || !isOneProcess(cluster!))
      throw new UsageError(orphanMessage(path, cluster!));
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
export function recreateDataDir(path: string, cluster: ClusterFile): DataDir {
  const dir = new DataDir(
    existsSync(join(path, "cluster.json")) ? mkdtempSync(join(tmpdir(), "kubun-")) : path,
  );
  mkdirSync(dir.path, { recursive: true, mode: 0o700 });
  const nodes = cluster.runtime === "none" ? 0 : (cluster.nodes ?? 1);
  for (let index = 0; index < nodes; index++)
    mkdirSync(nodeHome(dir, cluster, index).dir, { recursive: true, mode: 0o700 });
  dir.initialize(cluster);
  return dir;
}

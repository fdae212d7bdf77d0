// The mounts of a cluster's pods follow a data directory that is moved, and so are not found by the
// path that the cluster has recorded.
import { join } from "node:path";
import { detachAllUnder, mountsUnder } from "../../platform/linux/mount.ts";
import { runcRoot } from "../../runtime/model/layout.ts";
import { unmountRuntimeFs } from "../machine/runtime-fs.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { nodeHomes } from "../model/node-layout.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { embeddedPaths } from "./runtime.ts";

const ROOTFS = /^(.+?)(?:\/runtime-fs)?\/node\d*\/runtime\/containers\/(\w+)\/rootfs$/;

/**
 * Asks the kernel where the root file systems of the cluster's containers are. Call it before they
 * are removed. Returns a function that unmounts what the pods have in that data directory.
 */
export function findMovedMounts(dir: DataDir, cluster: ClusterFile): () => void {
  const containers = nodeHomes(dir, cluster).flatMap((home) =>
    tryReadDir(runcRoot(embeddedPaths(home))),
  );
  const [, path] =
    mountsUnder("/")
      .map((point) => ROOTFS.exec(point))
      .find((match) => match && containers.includes(match[2]!)) ?? [];
  return () => {
    if (path === undefined) return;
    const moved = new DataDir(path);
    for (const home of nodeHomes(moved, cluster)) {
      detachAllUnder(join(home.dir, "kubelet/pods"));
      detachAllUnder(embeddedPaths(home).root);
    }
    unmountRuntimeFs(moved);
  };
}

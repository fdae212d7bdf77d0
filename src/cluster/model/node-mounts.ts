// The mounts that a user has configured for one isolated node.
import { dirname, join, relative, resolve } from "node:path";
import type { ClusterFile } from "./cluster-file.ts";
import { nodeName } from "./node-layout.ts";
import type { NodeMount } from "./per-node.ts";

export const POD_LOGS_DIR = "/var/log/pods";

/** Directories that kubun keeps in the data directory, unless they or their parents are mounted. */
const redirectedDirs: readonly string[] = [
  POD_LOGS_DIR,
  "/var/log/containers",
  "/etc/cni/net.d",
  "/opt/cni/bin",
];

export interface ResolvedMount extends NodeMount {
  /** Whether it follows from the mount of its parent. Its directory may not exist yet. */
  isImplied?: true;
}

/**
 * Returns the node's mounts. A mount such as /var/log is followed by one for each directory in it
 * that the node's components use.
 */
export function mountsOfNode(cluster: ClusterFile, index: number): ResolvedMount[] {
  const own = (cluster.nodeMounts ?? []).filter(
    ({ node }) => node === undefined || node === nodeName(cluster, index),
  );
  const isMounted = (path: string): boolean =>
    own.some(({ nodePath }) => resolve(nodePath) === path);
  const subdirectoriesOf = ({ hostPath, nodePath }: NodeMount): ResolvedMount[] =>
    redirectedDirs
      .filter((path) => dirname(path) === resolve(nodePath) && !isMounted(path))
      .map((path) => ({
        hostPath: join(hostPath, relative(nodePath, path)),
        nodePath: path,
        isImplied: true,
      }));
  return own.flatMap((mount) => (mount.readOnly ? [mount] : [mount, ...subdirectoriesOf(mount)]));
}

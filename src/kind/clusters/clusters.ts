// Finds the clusters that `kubun kind` created. Other kubun clusters are excluded, so
// `kind delete clusters --all` does not delete them.
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import { nodeName } from "../../cluster/model/node-layout.ts";
import { startRemedy } from "../../cluster/model/remedy.ts";

export const DEFAULT_NAME = "kind";

export interface KindCluster {
  name: string;
  dir: DataDir;
  cluster: ClusterFile;
}

export const kindClusters = (): KindCluster[] =>
  knownClusters().flatMap(({ name, path, cluster }) =>
    name && cluster?.contextPrefix === "kind" ? { name, dir: new DataDir(path), cluster } : [],
  );

export const findKindCluster = (name: string): KindCluster | undefined =>
  kindClusters().find((each) => each.name === name);

/**
 * Says how to start a cluster that is stopped. Users of kind do not expect that state, because
 * Docker starts its nodes after a reboot.
 */
export function stoppedNotice({ name, dir, cluster }: KindCluster): string | undefined {
  // `up` would finish the deletion, and create a cluster that is not kind's.
  if (cluster.operation?.kind === "delete")
    return `cluster "${name}" is partly deleted: 'kind delete cluster --name ${name}' deletes the rest`;
  return isRunning(cluster)
    ? undefined
    : `cluster "${name}" is stopped: start it with ${startRemedy(dir)}`;
}

export const nodeNames = ({ cluster }: KindCluster): string[] =>
  Array.from({ length: cluster.nodes ?? 1 }, (_, i) => nodeName(cluster, i));

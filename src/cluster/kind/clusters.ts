// Finds the clusters that `kubun kind` created. Other kubun clusters are excluded, so `kind delete clusters --all` does not delete them.
import { knownClusters } from "../catalog/catalog.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { nodeName } from "../model/node-layout.ts";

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

export const findKindCluster = (name: string): KindCluster | undefined => kindClusters().find((each) => each.name === name);

export const nodeNames = ({ cluster }: KindCluster): string[] => Array.from({ length: cluster.nodes ?? 1 }, (_, i) => nodeName(cluster, i));

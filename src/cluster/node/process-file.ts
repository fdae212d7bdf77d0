import { join } from "node:path";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHome } from "../model/node-layout.ts";
import type { NodeSettings } from "../model/node-settings.ts";

/** What `up` passes to the process of one of its nodes. */
export interface NodeProcessFile {
  ip: string;
  /** See `Host.addressV6`. */
  ipV6?: string | undefined;
  /** Where the node reaches the API server. */
  server: string;
  settings: NodeSettings;
  /** Set for the first node: see `Host`. */
  hostNetworks?: readonly string[];
  /** Set for the other nodes: a bearer token that is bound to the node's name. */
  token?: string | undefined;
}

export const nodeFile = (cluster: Pick<ClusterFile, "runDir">, index: number): string =>
  join(cluster.runDir, `node${index + 1}.json`);

/**
 * The directory of the process's status socket. The first node uses a subdirectory, to avoid the
 * main process's socket.
 */
export const processDir = (dir: DataDir, cluster: ClusterFile, index: number): string =>
  index === 0 ? join(cluster.runDir, "n1") : nodeHome(dir, cluster, index).runDir;

import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { firstHost, type Host, isolatedHost, namespaceHost } from "./host.ts";
import { machineHost } from "./machine-host.ts";
import type { NodeProcessFile } from "./process-file.ts";

/** The host in which the process of one of `up`'s nodes runs. */
export async function hostOf(
  dir: DataDir,
  cluster: ClusterFile,
  index: number,
  file: NodeProcessFile,
): Promise<Host> {
  if (cluster.isolateNodes)
    return isolatedHost(dir, cluster, index, { address: file.ip, addressV6: file.ipV6 });
  if (index > 0) return namespaceHost(dir, cluster, index, file.ip);
  return roleOf(cluster) === "control-plane"
    ? machineHost(dir, cluster, file.ip)
    : firstHost(dir, cluster, file.hostNetworks ?? []);
}

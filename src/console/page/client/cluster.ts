// Which cluster the page shows.
import { CLUSTER_INFO_PATH, type ClusterInfo } from "../../protocol.ts";
import { getJson } from "./api.ts";

/**
 * Information about the cluster, loaded before the first view renders. The name defaults to the
 * server's address.
 */
export const cluster: ClusterInfo & { name: string } = { name: location.host };

export async function loadClusterFacts(): Promise<void> {
  const facts = await getJson<ClusterInfo>(CLUSTER_INFO_PATH).catch((): ClusterInfo => ({}));
  Object.assign(cluster, facts);
}

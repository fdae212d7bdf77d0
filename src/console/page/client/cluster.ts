// Which cluster the page shows.
import { type ClusterFacts, FACTS_PATH } from "../../protocol.ts";
import { getJson } from "./api.ts";

/** The cluster's facts, which are loaded before the first view. An unnamed cluster is shown by its address. */
export const cluster: ClusterFacts & { name: string } = { name: location.host };

export async function loadClusterFacts(): Promise<void> {
  const facts = await getJson<ClusterFacts>(FACTS_PATH).catch((): ClusterFacts => ({}));
  Object.assign(cluster, facts);
}

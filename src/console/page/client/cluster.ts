// Which cluster the page shows.
import { type ClusterFacts, FACTS_PATH } from "../../protocol.ts";
import { getJson } from "./api.ts";

/** Information about the cluster, loaded before the first view renders. The name defaults to the server's address. */
export const cluster: ClusterFacts & { name: string } = { name: location.host };

export async function loadClusterFacts(): Promise<void> {
  const facts = await getJson<ClusterFacts>(FACTS_PATH).catch((): ClusterFacts => ({}));
  Object.assign(cluster, facts);
}

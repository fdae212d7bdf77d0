import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { isAddonEnabled } from "../../cluster/model/spec.ts";

/** Where a cluster's web console is, as `up` and `status` print it. Empty if there is none. */
export const consoleLine = (cluster: ClusterFile, server = cluster.server): string =>
  server && isAddonEnabled(cluster, "console")
    ? `Web console: ${server}/console/ (${remedy("console")} opens it signed in)\n`
    : "";

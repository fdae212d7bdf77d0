/** The etcd release whose API the store implements. Clients select features by it. */
export const VERSION = "3.6.0";
/** The cluster version that /version reports by default. */
export const CLUSTER_VERSION = "3.6.0";

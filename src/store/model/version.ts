/** The etcd release whose API this speaks; clients choose features by it. */
export const VERSION = "3.6.0";
/** The cluster version that /version reports by default. */
export const CLUSTER_VERSION = "3.6.0";

// What the page calls its cluster.

/** A cluster without a name reports its ID in place of one. */
const CLUSTER_ID = /^[0-9a-f]{8}$/;

/** Returns the cluster's name for the tab and the header, where a bare ID would mean nothing. */
export const clusterTitle = (name: string): string =>
  CLUSTER_ID.test(name) ? `Cluster ${name}` : name;

import type { KubeObject } from "../object.ts";

const MANAGED_BY = "ipaddress.kubernetes.io/managed-by";

/** The label of the IPAddresses that the API server allocates to Services. */
export const clusterIpLabel = { [MANAGED_BY]: "ipallocator.k8s.io" };

export const isClusterIp = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[MANAGED_BY] === clusterIpLabel[MANAGED_BY];

import type * as coreV1 from "../gen/core/v1.ts";

type ClusterIPFields = Pick<coreV1.ServiceSpec, "clusterIPs" | "clusterIP">;

/**
 * A Service's cluster IPs, the primary first. Empty if it is headless or has none allocated yet.
 */
export const clusterIPsOf = ({ clusterIPs, clusterIP = "" }: ClusterIPFields = {}): string[] =>
  (clusterIPs?.length ? clusterIPs : [clusterIP]).filter((ip) => ip !== "" && ip !== "None");

import type * as coreV1 from "../gen/core/v1.ts";

type Addressed = Pick<coreV1.ServiceSpec, "clusterIPs" | "clusterIP">;

/** A Service's cluster IPs, the primary first. Empty if it is headless or has none allocated yet. */
export const clusterIPsOf = ({ clusterIPs, clusterIP = "" }: Addressed = {}): string[] =>
  (clusterIPs?.length ? clusterIPs : [clusterIP]).filter((ip) => ip !== "" && ip !== "None");

import type * as certificates from "../../gen/certificates/v1.ts";
import type { Rules } from "../model/kind.ts";

export const clusterTrustBundle: Rules<certificates.ClusterTrustBundle> = {
  gate: "ClusterTrustBundle",
  storageVersion: "v1beta1",
};

import type * as certificates from "../../gen/certificates/v1.ts";
import type { Rules } from "../model/kind.ts";

export const podCertificateRequest: Rules<certificates.PodCertificateRequest> = {
  gate: "PodCertificateRequest",
  storageVersion: "v1beta1",
};

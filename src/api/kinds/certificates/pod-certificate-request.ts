import type * as certificates from "../../gen/certificates/v1.ts";
import { name, nameColumn, text } from "../../printers/column.ts";
import {
  terminalConditionOf,
  validateRequestSpec,
  validateRequestStatus,
} from "../../validation/pod-certificate-request.ts";
import type { Rules } from "../model/kind.ts";

export const podCertificateRequest: Rules<certificates.PodCertificateRequest> = {
  generation: ["spec"],
  generationSince: "1.38",
  gate: "PodCertificateRequest",
  storageVersion: "v1beta1",
  unconditionalUpdate: false,
  statusUpdatePreserves: "metadata",
  immutable: ["spec"],
  fields: {
    "spec.signerName": (r) => r.spec?.signerName,
    "spec.podName": (r) => r.spec?.podName,
    "spec.nodeName": (r) => r.spec?.nodeName,
  },
  indexes: ["spec.nodeName"],
  defaults(r) {
    if (r.spec) r.spec.maxExpirationSeconds ??= 86_400;
  },
  validate(r, errors, old, subresource) {
    if (!old) validateRequestSpec(r.spec ?? {}, errors);
    else if (subresource === "status")
      validateRequestStatus(r.status ?? {}, old, Date.now(), errors);
  },
  table: {
    columns: [
      nameColumn,
      ...[
        "PodName",
        "ServiceAccountName",
        "NodeName",
        "SignerName",
        "State",
        "UnverifiedUserAnnotations",
      ].map((column) => text(column)),
    ],
    cells: (r) => [
      name(r),
      r.spec.podName,
      r.spec.serviceAccountName,
      r.spec.nodeName,
      r.spec.signerName,
      terminalConditionOf(r.status)?.type ?? "Pending",
      Object.entries(r.spec.unverifiedUserAnnotations ?? {})
        .map((pair) => pair.join("="))
        .sort()
        .join() || "<none>",
    ],
  },
};

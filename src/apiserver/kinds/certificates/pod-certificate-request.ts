import { deepEqual } from "../../../api/equal.ts";
import type * as certificates from "../../../api/gen/certificates/v1.ts";
import { invalid } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { isAllowedForSigner } from "../../auth/signers.ts";
import type { Strategy } from "../../registry/registry.ts";

export const podCertificateRequest: Strategy<certificates.PodCertificateRequest> = {
  /** Only the request's signer may change the status. */
  async authorizeStatusWrite({ object, old, context: { user } }, { escalation }) {
    const { metadata, spec, status } = old!;
    if (
      deepEqual(object.status ?? {}, status ?? {}) ||
      (await isAllowedForSigner(escalation.allowed, user, "sign", spec.signerName))
    )
      return;
    const errors = new ErrorList();
    errors.forbidden(
      "spec.signerName",
      `User ${JSON.stringify(user.name)} is not permitted to "sign" for signer ${JSON.stringify(spec.signerName)}`,
    );
    throw invalid(
      { group: "certificates.k8s.io", kind: "PodCertificateRequest" },
      metadata.name!,
      errors.list,
    );
  },
};

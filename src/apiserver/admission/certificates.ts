// The admission plugins CertificateApproval, CertificateSigning, ClusterTrustBundleAttest and
// CertificateSubjectRestriction.

import { deepEqual } from "../../api/equal.ts";
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { forbidden } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { parseCsr } from "../../platform/crypto/certificate-request.ts";
import { isAllowedForSigner } from "../auth/signers.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "./model/admission.ts";

type Request = certificates.CertificateSigningRequest;

const GROUP = "certificates.k8s.io";
const CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client";
const MASTERS = "system:masters";

const isCsr = ({ kind }: AdmissionRequest): boolean =>
  kind.group === GROUP && kind.kind === "CertificateSigningRequest";

const forbiddenError = ({ object }: AdmissionRequest, why: string) =>
  forbidden(
    { group: GROUP, resource: "certificatesigningrequests" },
    object.metadata.name ?? "",
    why,
  );

async function requireSignerPermission(
  verb: "approve" | "sign",
  request: AdmissionRequest,
  source: AdmissionSource,
): Promise<void> {
  const { signerName } = (request.old as Request).spec;
  if (await isAllowedForSigner(source.allowed, request.context.user, verb, signerName)) return;
  throw forbiddenError(
    request,
    `user not permitted to ${verb} requests with signerName ${JSON.stringify(signerName)}`,
  );
}

export const certificateApproval: AdmissionPluginFactory = (source) => ({
  validate(request) {
    if (isCsr(request) && request.subresource === "approval")
      return requireSignerPermission("approve", request, source);
  },
});

export const certificateSigning: AdmissionPluginFactory = (source) => ({
  validate(request) {
    if (!isCsr(request) || request.subresource !== "status") return;
    const signerFields = ({ status }: Request) => [status?.certificate, status?.conditions ?? []];
    if (!deepEqual(signerFields(request.object as Request), signerFields(request.old as Request)))
      return requireSignerPermission("sign", request, source);
  },
});

/**
 * Returns the fields that require the signer's `attest` permission to change. Omits the fields that
 * the garbage collector updates.
 */
function attestedFields({ metadata, spec }: certificates.ClusterTrustBundle): object {
  const { ownerReferences: _o, finalizers: _f, managedFields: _m, ...rest } = metadata;
  return { metadata: rest, spec };
}

export const clusterTrustBundleAttest: AdmissionPluginFactory = (source) => {
  async function attest(
    bundle: certificates.ClusterTrustBundle,
    { old, context }: AdmissionRequest,
  ): Promise<void> {
    const { signerName } = bundle.spec;
    if (
      !signerName ||
      (old &&
        deepEqual(attestedFields(bundle), attestedFields(old as certificates.ClusterTrustBundle)))
    )
      return;
    if (await isAllowedForSigner(source.allowed, context.user, "attest", signerName)) return;
    const why = `user not permitted to attest for signerName ${JSON.stringify(signerName)}`;
    throw forbidden(
      { group: GROUP, resource: "clustertrustbundles" },
      bundle.metadata.name ?? "",
      why,
    );
  }
  return {
    validate(request) {
      if (
        request.kind.group === GROUP &&
        request.kind.kind === "ClusterTrustBundle" &&
        request.operation !== "delete"
      )
        return attest(request.object as certificates.ClusterTrustBundle, request);
    },
  };
};

export const certificateSubjectRestriction: AdmissionPluginFactory = () => ({
  async validate(request) {
    if (!isCsr(request) || request.operation !== "create") return;
    const { signerName, request: pem } = (request.object as Request).spec;
    if (signerName !== CLIENT_SIGNER) return;
    let organizations: readonly string[];
    try {
      ({ organizations } = parseCsr(Buffer.from(pem, "base64").toString()));
    } catch (error) {
      throw forbiddenError(request, `failed to parse CSR: ${(error as Error).message}`);
    }
    if (organizations.includes(MASTERS))
      throw forbiddenError(
        request,
        `use of ${CLIENT_SIGNER} signer with ${MASTERS} group is not allowed`,
      );
  },
});

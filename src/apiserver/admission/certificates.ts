// Who may approve and sign requests for certificates, and what nobody may ask
// for: the plugins CertificateApproval, CertificateSigning and
// CertificateSubjectRestriction.

import { deepEqual } from "../../api/equal.ts";
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { forbidden } from "../../api/status.ts";
import { readRequest } from "../../platform/crypto/certificate-request.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionSource, MakePlugin } from "./model/admission.ts";

type Request = certificates.CertificateSigningRequest;

const GROUP = "certificates.k8s.io";
const CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client";
const MASTERS = "system:masters";

const isRequest = ({ kind }: AdmissionRequest): boolean => kind.group === GROUP && kind.kind === "CertificateSigningRequest";

const refusal = ({ object }: AdmissionRequest, why: string) =>
  forbidden({ group: GROUP, resource: "certificatesigningrequests" }, object.metadata.name ?? "", why);

/** A right to a signer is one by its name, or to all of its domain. */
async function need(verb: "approve" | "sign", request: AdmissionRequest, source: AdmissionSource): Promise<void> {
  const { user } = request.context;
  const { signerName } = (request.old as Request).spec;
  const names = [signerName, `${signerName.split("/")[0]}/*`];
  for (const name of names)
    if (await source.allowed({ user, verb, path: "", resource: { group: GROUP, version: "*", resource: "signers", name } })) return;
  throw refusal(request, `user not permitted to ${verb} requests with signerName ${JSON.stringify(signerName)}`);
}

export const certificateApproval: MakePlugin = (source) => ({
  validate(request) {
    if (isRequest(request) && request.subresource === "approval") return need("approve", request, source);
  },
});

export const certificateSigning: MakePlugin = (source) => ({
  validate(request) {
    if (!isRequest(request) || request.subresource !== "status") return;
    const signed = ({ status }: Request) => [status?.certificate, status?.conditions?.filter((c) => c.type === "Failed") ?? []];
    if (!deepEqual(signed(request.object as Request), signed(request.old as Request))) return need("sign", request, source);
  },
});

export const certificateSubjectRestriction: MakePlugin = () => ({
  async validate(request) {
    if (!isRequest(request) || request.operation !== "create") return;
    const { signerName, request: pem } = (request.object as Request).spec;
    if (signerName !== CLIENT_SIGNER) return;
    let organizations: readonly string[];
    try {
      ({ organizations } = readRequest(Buffer.from(pem, "base64").toString()));
    } catch (error) {
      throw refusal(request, `failed to parse CSR: ${(error as Error).message}`);
    }
    if (organizations.includes(MASTERS)) throw refusal(request, `use of ${CLIENT_SIGNER} signer with ${MASTERS} group is not allowed`);
  },
});

// Asks the cluster for a node's certificate, by a CertificateSigningRequest.
import type { CertificateSigningRequest } from "../../api/gen/certificates/v1.ts";
import { certificateSigningRequests, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { waitFor } from "../../client/wait-for.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { newRequest } from "../../platform/crypto/certificate-request.ts";
import { logger } from "../../platform/log.ts";

/** Milliseconds that somebody has to approve it. */
const PATIENCE = 900_000;

const refusalOf = ({ status }: CertificateSigningRequest) => status?.conditions?.find((c) => c.type === "Denied" || c.type === "Failed");

/**
 * Throws where the request is refused, or not answered in time.
 * @param hosts names and addresses of the kubelet's API, for a certificate to serve with; without them it is a client's
 */
export async function requestCertificate(
  transport: ApiTransport,
  nodeName: string,
  signal: AbortSignal,
  hosts?: readonly string[],
): Promise<KeyPair> {
  const { request, key } = newRequest({ commonName: `system:node:${nodeName}`, organizations: ["system:nodes"] }, hosts);
  const signerName = hosts ? "kubernetes.io/kubelet-serving" : "kubernetes.io/kube-apiserver-client-kubelet";
  const { metadata } = await resource(transport, certificateSigningRequests).create({
    metadata: { generateName: "csr-" },
    spec: { request: btoa(request), signerName, usages: ["digital signature", hosts ? "server auth" : "client auth"] },
  });
  const name = metadata.name!;
  logger("kubelet").info("Created a CertificateSigningRequest; if it is not approved automatically, run 'kubectl certificate approve'", {
    csr: name,
    signerName,
  });
  const isAnswered = (csr: CertificateSigningRequest) => Boolean(csr.status?.certificate || refusalOf(csr));
  const answered = await waitFor(transport, certificateSigningRequests, name, isAnswered, { timeout: PATIENCE, signal });
  const refusal = refusalOf(answered);
  if (refusal) throw new Error(`CertificateSigningRequest ${name} is ${refusal.type}: ${refusal.message ?? refusal.reason}`);
  return { cert: atob(answered.status!.certificate!), key };
}

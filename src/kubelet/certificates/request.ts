// Requests a node's certificate with a CertificateSigningRequest.
import type { CertificateSigningRequest } from "../../api/gen/certificates/v1.ts";
import { certificateSigningRequests, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { waitFor } from "../../client/wait-for.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { generateCsr } from "../../platform/crypto/certificate-request.ts";
import { logger } from "../../platform/log.ts";

/** Milliseconds to wait for the request's approval. */
const APPROVAL_TIMEOUT = 900_000;

const failureConditionOf = ({ status }: CertificateSigningRequest) =>
  status?.conditions?.find((c) => c.type === "Denied" || c.type === "Failed");

export interface CertificateRequest {
  subject: { commonName: string; organizations: string[] };
  signerName: string;
  /**
   * The names and addresses of a serving certificate. Without them, a client certificate is
   * requested.
   */
  hosts?: readonly string[] | undefined;
  /** Labels for the CertificateSigningRequest. */
  labels?: Record<string, string>;
}

/** The CertificateSigningRequest was denied, or the signer failed. */
export class CsrFailedError extends Error {
  readonly reason: string;

  constructor(
    name: string,
    { type, reason = "", message = reason }: { type: string; reason?: string; message?: string },
  ) {
    super(`CertificateSigningRequest ${name} is ${type}: ${message}`);
    this.reason = message;
  }
}

/**
 * @param hosts the node's names and addresses, for a serving certificate; omitted for a client
 *   certificate
 */
export const kubeletRequest = (
  nodeName: string,
  hosts?: readonly string[],
): CertificateRequest => ({
  subject: { commonName: `system:node:${nodeName}`, organizations: ["system:nodes"] },
  signerName: hosts
    ? "kubernetes.io/kubelet-serving"
    : "kubernetes.io/kube-apiserver-client-kubelet",
  hosts,
});

/** Throws if the request is denied or times out. */
export async function requestCertificate(
  transport: ApiTransport,
  { subject, signerName, hosts, labels }: CertificateRequest,
  signal: AbortSignal,
): Promise<KeyPair> {
  const { request, key } = generateCsr(subject, hosts);
  const { metadata } = await resource(transport, certificateSigningRequests).create({
    metadata: { generateName: "csr-", ...(labels ? { labels } : {}) },
    spec: {
      request: btoa(request),
      signerName,
      usages: ["digital signature", hosts ? "server auth" : "client auth"],
    },
  });
  const name = metadata.name!;
  logger("kubelet").info(
    "Created a CertificateSigningRequest; if it is not approved automatically, run 'kubectl certificate approve'",
    {
      csr: name,
      signerName,
    },
  );
  const isIssuedOrDenied = (csr: CertificateSigningRequest) =>
    Boolean(csr.status?.certificate || failureConditionOf(csr));
  const result = await waitFor(transport, certificateSigningRequests, name, isIssuedOrDenied, {
    timeout: APPROVAL_TIMEOUT,
    signal,
  });
  const failure = failureConditionOf(result);
  if (failure) throw new CsrFailedError(name, failure);
  return { cert: atob(result.status!.certificate!), key };
}

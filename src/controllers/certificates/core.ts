// The policy of the built-in signers: which CSRs they accept, what they issue, and when a CSR
// expires (k8s.io/kubernetes/pkg/controller/certificates).
import type * as certificates from "../../api/gen/certificates/v1.ts";
import {
  extendedUsages,
  isExtendedUsage,
  isKeyUsage,
  keyUsages,
} from "../../api/rules/certificate-usages.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { CsrIdentity, SigningOptions } from "../../platform/crypto/certificate-request.ts";

type Request = certificates.CertificateSigningRequest;

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** Certificates are backdated to tolerate clock skew. */
export const BACKDATE = 5 * MINUTE;
const MIN_DURATION = 10 * MINUTE;
/** Backdating does not count against the lifetime of a certificate shorter than this. */
const SHORT_DURATION = 8 * HOUR;

const expirations = { issued: HOUR, denied: HOUR, failed: HOUR, pending: 24 * HOUR };

export const pemOf = ({ spec }: Request): string => Buffer.from(spec.request, "base64").toString();

export const hasCondition = ({ status }: Request, type: string): boolean =>
  status?.conditions?.some((c) => c.type === type && c.status === "True") ?? false;

const NODE_GROUP = "system:nodes";
const NODE_PREFIX = "system:node:";

const sameUsages = (actual: readonly string[], ...required: string[]) => {
  const usages = new Set(actual);
  usages.delete("key encipherment");
  return usages.size === required.length && required.every((u) => usages.has(u));
};

/** Returns why the CSR is not valid for a kubelet, or undefined if it is valid. */
function validateKubeletCsr(
  csr: CsrIdentity,
  usages: readonly string[],
  purpose: "client auth" | "server auth",
): string | undefined {
  const { organizations, commonName, dnsNames, emailAddresses, ipAddresses, uris } = csr;
  if (organizations.length !== 1 || organizations[0] !== NODE_GROUP)
    return `subject organization is not ${NODE_GROUP}`;
  if (purpose === "server auth" && dnsNames.length + ipAddresses.length === 0)
    return "DNS or IP subjectAltName is required";
  if (purpose === "client auth" && dnsNames.length) return "DNS subjectAltNames are not allowed";
  if (emailAddresses.length) return "Email subjectAltNames are not allowed";
  if (purpose === "client auth" && ipAddresses.length) return "IP subjectAltNames are not allowed";
  if (uris.length) return "URI subjectAltNames are not allowed";
  const problems = [
    !commonName.startsWith(NODE_PREFIX) && `subject common name does not begin with ${NODE_PREFIX}`,
    !sameUsages(usages, "digital signature", purpose) &&
      `usages did not match [${[purpose, "digital signature", "key encipherment"].sort().join(" ")}]`,
  ].filter((problem) => problem !== false);
  return purpose === "client auth" ? problems[0] : problems.at(-1);
}

function validateClientUsages(usages: readonly string[]): string | undefined {
  const other = usages.find(
    (u) => !["digital signature", "key encipherment", "client auth"].includes(u),
  );
  if (other) return `invalid usage for client certificate: ${other}`;
  return usages.includes("client auth")
    ? undefined
    : "missing required usage for client certificate: client auth";
}

/** Each signer's validation, which returns an error message or undefined. */
export const signerValidators = {
  "kubernetes.io/kubelet-serving": (csr: CsrIdentity, usages: readonly string[]) =>
    validateKubeletCsr(csr, usages, "server auth"),
  "kubernetes.io/kube-apiserver-client-kubelet": (csr: CsrIdentity, usages: readonly string[]) =>
    validateKubeletCsr(csr, usages, "client auth"),
  "kubernetes.io/kube-apiserver-client": (_: CsrIdentity, usages: readonly string[]) =>
    validateClientUsages(usages),
  "kubernetes.io/legacy-unknown": () => undefined,
} as const;

export const isSigner = (name: string): name is keyof typeof signerValidators =>
  name in signerValidators;

/** The usages and validity period of the certificate to issue. `maxDuration` is in milliseconds. */
export function signingPolicy(
  { usages = [], expirationSeconds }: Request["spec"],
  maxDuration: number,
  now: number,
): SigningOptions {
  const duration =
    expirationSeconds === undefined
      ? maxDuration
      : Math.min(maxDuration, Math.max(MIN_DURATION, expirationSeconds * 1000));
  return {
    keyUsages: usages.filter(isKeyUsage).map((u) => keyUsages[u]),
    extendedUsages: [...new Set(usages.filter(isExtendedUsage).map((u) => extendedUsages[u]))],
    notBefore: new Date(now - BACKDATE),
    notAfter: new Date(now + duration - (duration < SHORT_DURATION ? 0 : BACKDATE)),
  };
}

/** The subresource that authorizes a kubelet's client CSR, or undefined for other CSRs. */
export function recognizeNodeClient(
  { spec }: Request,
  csr: CsrIdentity,
): "selfnodeclient" | "nodeclient" | undefined {
  if (
    spec.signerName !== "kubernetes.io/kube-apiserver-client-kubelet" ||
    validateKubeletCsr(csr, spec.usages ?? [], "client auth")
  )
    return undefined;
  return spec.username === csr.commonName ? "selfnodeclient" : "nodeclient";
}

/**
 * Whether the CSR can be deleted. `notAfter` is the expiry of its certificate, if one was issued.
 */
export function isExpired(
  { metadata, status }: Request,
  notAfter: Date | undefined,
  now: number,
): boolean {
  const isOlderThan = (time: string | undefined, age: number) =>
    time !== undefined && now - Date.parse(time) > age;
  const { conditions = [], certificate } = status ?? {};
  if (conditions.length === 0) return isOlderThan(metadata.creationTimestamp, expirations.pending);
  return conditions.some(({ type, lastUpdateTime }) => {
    if (type === "Denied") return isOlderThan(lastUpdateTime, expirations.denied);
    if (type === "Failed") return isOlderThan(lastUpdateTime, expirations.failed);
    if (type !== "Approved") return false;
    if (!certificate) return isOlderThan(lastUpdateTime, expirations.pending);
    return (
      isOlderThan(lastUpdateTime, expirations.issued) ||
      (notAfter !== undefined && now > notAfter.getTime())
    );
  });
}

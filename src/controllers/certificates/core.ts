// Which requests for certificates Kubernetes' own signers answer, with what, and
// how long requests stay (k8s.io/kubernetes/pkg/controller/certificates).
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { extendedUsages, isExtendedUsage, isKeyUsage, keyUsages } from "../../api/rules/certificate-usages.ts";
import type { Granted, Requested } from "../../platform/crypto/certificate-request.ts";

type Request = certificates.CertificateSigningRequest;

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** How far back a certificate begins, for clocks that are behind. */
const BACKDATE = 5 * MINUTE;
const SHORTEST = 10 * MINUTE;
/** One of less ends that much after it was asked for, without taking off what it began earlier. */
const SHORT = 8 * HOUR;

const stays = { issued: HOUR, denied: HOUR, failed: HOUR, pending: 24 * HOUR };

export const pemOf = ({ spec }: Request): string => Buffer.from(spec.request, "base64").toString();

export const hasCondition = ({ status }: Request, type: string): boolean =>
  status?.conditions?.some((c) => c.type === type && c.status === "True") ?? false;

const NODE_GROUP = "system:nodes";
const NODE_PREFIX = "system:node:";

const sameUsages = (given: readonly string[], ...wanted: string[]) => {
  const usages = new Set(given);
  usages.delete("key encipherment");
  return usages.size === wanted.length && wanted.every((u) => usages.has(u));
};

/** What keeps a request from being one for a kubelet's certificate; undefined where nothing does. */
function kubeletFault(asked: Requested, usages: readonly string[], purpose: "client auth" | "server auth"): string | undefined {
  const { organizations, commonName, dnsNames, emailAddresses, ipAddresses, uris } = asked;
  if (organizations.length !== 1 || organizations[0] !== NODE_GROUP) return `subject organization is not ${NODE_GROUP}`;
  if (purpose === "server auth" && dnsNames.length + ipAddresses.length === 0) return "DNS or IP subjectAltName is required";
  if (purpose === "client auth" && dnsNames.length) return "DNS subjectAltNames are not allowed";
  if (emailAddresses.length) return "Email subjectAltNames are not allowed";
  if (purpose === "client auth" && ipAddresses.length) return "IP subjectAltNames are not allowed";
  if (uris.length) return "URI subjectAltNames are not allowed";
  if (!commonName.startsWith(NODE_PREFIX)) return `subject common name does not begin with ${NODE_PREFIX}`;
  if (!sameUsages(usages, "digital signature", purpose))
    return `usages did not match [${[purpose, "digital signature", "key encipherment"].sort().join(" ")}]`;
  return undefined;
}

function clientFault(usages: readonly string[]): string | undefined {
  const other = usages.find((u) => !["digital signature", "key encipherment", "client auth"].includes(u));
  if (other) return `invalid usage for client certificate: ${other}`;
  return usages.includes("client auth") ? undefined : "missing required usage for client certificate: client auth";
}

/** By signer, why it refuses a request; undefined where it does not. */
export const signers = {
  "kubernetes.io/kubelet-serving": (asked: Requested, usages: readonly string[]) => kubeletFault(asked, usages, "server auth"),
  "kubernetes.io/kube-apiserver-client-kubelet": (asked: Requested, usages: readonly string[]) =>
    kubeletFault(asked, usages, "client auth"),
  "kubernetes.io/kube-apiserver-client": (_: Requested, usages: readonly string[]) => clientFault(usages),
  "kubernetes.io/legacy-unknown": () => undefined,
} as const;

export const isSigner = (name: string): name is keyof typeof signers => name in signers;

/**
 * What the certificate is for, and from when to when.
 * @param longest milliseconds that a certificate may last
 */
export function grant({ usages = [], expirationSeconds }: Request["spec"], longest: number, now: number): Granted {
  const lasts = expirationSeconds === undefined ? longest : Math.min(longest, Math.max(SHORTEST, expirationSeconds * 1000));
  return {
    keyUsages: usages.filter(isKeyUsage).map((u) => keyUsages[u]),
    extendedUsages: [...new Set(usages.filter(isExtendedUsage).map((u) => extendedUsages[u]))],
    notBefore: new Date(now - BACKDATE),
    notAfter: new Date(now + lasts - (lasts < SHORT ? 0 : BACKDATE)),
  };
}

/** Whether a new kubelet asks for its client certificate, for itself or for another node. */
export function nodeClient({ spec }: Request, asked: Requested): "selfnodeclient" | "nodeclient" | undefined {
  if (spec.signerName !== "kubernetes.io/kube-apiserver-client-kubelet" || kubeletFault(asked, spec.usages ?? [], "client auth"))
    return undefined;
  return spec.username === asked.commonName ? "selfnodeclient" : "nodeclient";
}

/**
 * Whether nobody needs the request any more.
 * @param end when its certificate ends, where it has one
 */
export function isOver({ metadata, status }: Request, end: Date | undefined, now: number): boolean {
  const older = (time: string | undefined, age: number) => time !== undefined && now - Date.parse(time) > age;
  const { conditions = [], certificate } = status ?? {};
  if (conditions.length === 0) return older(metadata.creationTimestamp, stays.pending);
  return conditions.some(({ type, lastUpdateTime }) => {
    if (type === "Denied") return older(lastUpdateTime, stays.denied);
    if (type === "Failed") return older(lastUpdateTime, stays.failed);
    if (type !== "Approved") return false;
    if (!certificate) return older(lastUpdateTime, stays.pending);
    return older(lastUpdateTime, stays.issued) || (end !== undefined && now > end.getTime());
  });
}

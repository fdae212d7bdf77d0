// PodCertificateRequests (KEP-4317; pkg/apis/certificates/validation).
import type { KeyObject } from "node:crypto";
import { Buffer } from "../../platform/buffer.ts";
import { publicKeyOfCsr } from "../../platform/crypto/certificate-request.ts";
import { spkiOf } from "../../platform/crypto/x509/certificate.ts";
import { type PemBlock, pemBlocks } from "../../platform/crypto/x509/pem.ts";
import { type Certificate, parseCertificate } from "../../platform/tls/x509/certificate.ts";
import { deepEqual } from "../equal.ts";
import type * as certificates from "../gen/certificates/v1.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { dns1123Subdomain } from "../names.ts";
import { validateConditions } from "./conditions.ts";
import type { Errors } from "./errors.ts";
import { expirationRange, validateSignerName, validateUserAnnotations } from "./signers.ts";

type Spec = certificates.PodCertificateRequestSpec;
type Status = certificates.PodCertificateRequestStatus;

const MAX_UID = 128;
const MAX_REQUEST_BYTES = 10 * 1024;
const MAX_CHAIN_BYTES = 100 * 1024;
const MINUTE = 60_000;
const STUB_REQUEST_FIELD = "spec.stubPKCS10Request";
const CHAIN_FIELD = "status.certificateChain";
const outcomes = ["Issued", "Denied", "Failed"];

/** Returns the request's terminal condition, if any: Issued, Denied or Failed. */
export const terminalConditionOf = (status: Status | undefined): metaV1.Condition | undefined =>
  status?.conditions?.find((c) => outcomes.includes(c.type) && c.status === "True");

function isSupportedKey(
  { asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject,
  errors: Errors,
): boolean {
  const before = errors.list.length;
  const { namedCurve = "", modulusLength = 0 } = details ?? {};
  const bits = Math.ceil(modulusLength / 8) * 8;
  if (type === "ec") {
    if (!["prime256v1", "secp384r1", "secp521r1"].includes(namedCurve))
      errors.invalid(
        STUB_REQUEST_FIELD,
        `curve ${namedCurve.replace(/^secp(\d+)r1$/, "P-$1")}`,
        "elliptic public keys must use curve P256, P384, or P521",
      );
  } else if (type === "rsa") {
    if (bits !== 3072 && bits !== 4096)
      errors.invalid(
        STUB_REQUEST_FIELD,
        `${bits}-bit modulus`,
        "RSA keys must have modulus size 3072 or 4096",
      );
  } else if (type !== "ed25519")
    errors.invalidOmitted(
      STUB_REQUEST_FIELD,
      "unknown public key type; supported types are Ed25519, ECDSA, and RSA",
    );
  return errors.list.length === before;
}

function validateStubRequest(der: Buffer, errors: Errors): void {
  if (der.length > MAX_REQUEST_BYTES) return errors.tooLong(STUB_REQUEST_FIELD, MAX_REQUEST_BYTES);
  let request: ReturnType<typeof publicKeyOfCsr>;
  try {
    request = publicKeyOfCsr(der);
  } catch {
    return errors.invalidOmitted(STUB_REQUEST_FIELD, "must be a valid PKCS#10 CSR");
  }
  if (isSupportedKey(request.key, errors) && !request.isSelfSigned())
    errors.invalidOmitted(STUB_REQUEST_FIELD, "invalid signature");
}

export function validateRequestSpec(spec: Partial<Spec>, errors: Errors): void {
  validateSignerName(spec.signerName, "spec.signerName", errors);
  validateUserAnnotations(spec.unverifiedUserAnnotations, "spec.unverifiedUserAnnotations", errors);
  for (const subject of ["pod", "serviceAccount", "node"] as const) {
    const [name, uid] = [spec[`${subject}Name`] ?? "", spec[`${subject}UID`] ?? ""];
    errors.invalidEach(`spec.${subject}Name`, name, dns1123Subdomain(name));
    if (!uid) errors.invalid(`spec.${subject}UID`, uid, "must not be empty");
    if (Buffer.byteLength(uid) > MAX_UID) errors.tooLong(`spec.${subject}UID`, MAX_UID);
  }
  const { maxExpirationSeconds: seconds, stubPKCS10Request } = spec;
  const { min, max } = expirationRange(spec.signerName);
  if (seconds !== undefined && (seconds < min || seconds > max))
    errors.invalid("spec.maxExpirationSeconds", seconds, `must be in the range [${min}, ${max}]`);
  if (stubPKCS10Request) validateStubRequest(Buffer.from(stubPKCS10Request, "base64"), errors);
  else
    errors.invalidOmitted(
      "spec",
      "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set",
    );
}

function tryParseCertificate({ bytes }: PemBlock): Certificate | undefined {
  try {
    return parseCertificate(bytes);
  } catch {
    return undefined;
  }
}

function validateLeafNames({ altNames }: Certificate, errors: Errors): void {
  for (const name of altNames?.dnsNames ?? []) {
    if (!name)
      errors.invalid(CHAIN_FIELD, name, "leaf certificate should not contain empty DNSName");
    if (name.includes(".."))
      errors.invalid(CHAIN_FIELD, name, "leaf certificate's DNSName should not contain '..'");
    if (/^\.|\.$/.test(name))
      errors.invalid(
        CHAIN_FIELD,
        name,
        "leaf certificate's DNSName should not start or end with '.'",
      );
  }
  for (const address of altNames?.emails ?? [])
    if (!/^[^\s@]+@[^\s@]+$/.test(address))
      errors.invalid(
        CHAIN_FIELD,
        address,
        "leaf certificate should not contain invalid EmailAddress",
      );
}

/**
 * Validates notBefore, notAfter and beginRefreshAt against the leaf certificate, and its lifetime.
 * Reports only the first error.
 */
function validateTimes(
  status: Status,
  { notBefore, notAfter }: Certificate,
  maxSeconds: number,
  now: number,
  errors: Errors,
): void {
  const invalid = (field: "notBefore" | "notAfter" | "beginRefreshAt", why: string) =>
    errors.invalid(`status.${field}`, status[field], why);
  const [lifetime, refresh] = [notAfter - notBefore, Date.parse(status.beginRefreshAt!)];
  if (Date.parse(status.notBefore!) !== notBefore)
    invalid("notBefore", "must be set to the NotBefore time encoded in the leaf certificate");
  else if (Math.abs(notBefore - now) >= 5 * MINUTE)
    invalid("notBefore", "must be set to within 5 minutes of kube-apiserver's current time");
  else if (Date.parse(status.notAfter!) !== notAfter)
    invalid("notAfter", "must be set to the NotAfter time encoded in the leaf certificate");
  else if (lifetime < 60 * MINUTE)
    errors.invalid(CHAIN_FIELD, lifetime * 1e6, "leaf certificate lifetime must be >= 1 hour");
  else if (lifetime > maxSeconds * 1000)
    errors.invalid(
      CHAIN_FIELD,
      lifetime * 1e6,
      `leaf certificate lifetime must be <= spec.maxExpirationSeconds (${maxSeconds})`,
    );
  else if (refresh < notBefore + 10 * MINUTE)
    invalid("beginRefreshAt", "must be at least 10 minutes after status.notBefore");
  else if (refresh > notAfter - 10 * MINUTE)
    invalid("beginRefreshAt", "must be at least 10 minutes before status.notAfter");
}

function validateIssuedCertificate(status: Status, spec: Spec, now: number, errors: Errors): void {
  const { certificateChain: chain = "" } = status;
  const before = errors.list.length;
  const invalid = (why: string) => errors.invalid(CHAIN_FIELD, chain, why);
  if (Buffer.byteLength(chain) > MAX_CHAIN_BYTES)
    return errors.tooLong(CHAIN_FIELD, MAX_CHAIN_BYTES);
  const blocks = pemBlocks(chain);
  if (blocks.length === 0)
    return invalid("issued certificate chain must contain at least one certificate");
  if (blocks.some(({ type }) => type !== "CERTIFICATE"))
    return invalid("issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
  const [leaf, ...intermediates] = blocks.map(tryParseCertificate);
  if (!leaf) return invalid("leaf certificate does not parse as valid X.509");
  validateLeafNames(leaf, errors);
  if (
    !spkiOf(publicKeyOfCsr(Buffer.from(spec.stubPKCS10Request!, "base64")).key).equals(
      leaf.publicKey.encoded,
    )
  )
    return invalid("leaf certificate was not issued to the requested public key");
  for (const field of ["notBefore", "notAfter"] as const)
    if (!status[field])
      errors.required(
        `status.${field}`,
        "must be present and consistent with the issued certificate",
      );
  if (!status.beginRefreshAt)
    errors.required(
      "status.beginRefreshAt",
      "must be present and in the range [notbefore+10min, notafter-10min]",
    );
  if (errors.list.length === before)
    validateTimes(status, leaf, spec.maxExpirationSeconds!, now, errors);
  if (errors.list.length === before && intermediates.includes(undefined))
    invalid("intermediate certificate does not parse as valid X.509");
}

/**
 * Validates a status update. The status is immutable once a signer has set it. `now` is in
 * milliseconds since the epoch.
 */
export function validateRequestStatus(
  status: Status,
  old: certificates.PodCertificateRequest,
  now: number,
  errors: Errors,
): void {
  const before = errors.list.length;
  let outcomeCount = 0;
  status.conditions?.forEach(({ type, status: value }, i) => {
    const at = `status.conditions${errors.gates.has("PodCertificateErrorPath") ? "" : "."}[${i}]`;
    if (!outcomes.includes(type)) return errors.notSupported(`${at}.type`, type, outcomes, true);
    if (++outcomeCount > 1)
      errors.invalid(
        `${at}.type`,
        type,
        'There may be at most one condition with type "Issued", "Denied", or "Failed"',
      );
    if (value !== "True") errors.notSupported(`${at}.status`, value, ["True"]);
  });
  validateConditions(status.conditions, "status.conditions", errors);
  if (errors.list.length > before) return;
  const mustEqual = (wanted: Status | undefined, why: string) => {
    if (!deepEqual(status, wanted ?? {})) errors.invalidOmitted("status", why);
  };
  const outcome = terminalConditionOf(status)?.type;
  if (terminalConditionOf(old.status))
    mustEqual(old.status, "immutable after PodCertificateRequest is issued, denied, or failed");
  else if (outcome === "Issued") validateIssuedCertificate(status, old.spec, now, errors);
  else if (outcome)
    mustEqual(
      { conditions: status.conditions },
      "non-condition status fields must be empty when denying or failing the PodCertificateRequest",
    );
  else
    mustEqual(
      old.status,
      'status is immutable unless transitioning to "Issued", "Denied", or "Failed"',
    );
}

// Decides which certificate an operator's webhooks use. The replicas share a Secret with the
// current certificate and the one before. Each has a CA of its own, whose key is not kept.
import {
  certificatesIn,
  issueCertificate,
  type KeyPair,
} from "../../platform/crypto/certificate.ts";
import { createPrivateKey, X509Certificate } from "../../platform/crypto/x509/keys.ts";

const DAY = 86_400_000;
const LIFETIME = 365 * DAY;
const RENEW_BEFORE = 120 * DAY;
/** Allows for API servers whose clocks are behind. */
const BACKDATE = DAY;
/** The time that every API server gets to see a new CA, before its certificate is used. */
const PROPAGATION = 600_000;

/** The files of the Secret, as text. */
export type Files = Readonly<Record<string, string | undefined>>;

export interface Credential extends KeyPair {
  readonly ca: string;
  readonly issuedAt: number;
  readonly expiresAt: number;
}

function credentialIn(
  files: Files,
  prefix: string,
  host: string,
  now: number,
): Credential | undefined {
  const [cert = "", key = "", ca = ""] = ["tls.crt", "tls.key", "ca.crt"].map(
    (name) => files[prefix + name],
  );
  try {
    const parsed = new X509Certificate(cert);
    const validFrom = Date.parse(parsed.validFrom);
    const expiresAt = Date.parse(parsed.validTo);
    const isUsable =
      validFrom <= now &&
      now < expiresAt &&
      parsed.checkHost(host) !== undefined &&
      parsed.checkPrivateKey(createPrivateKey(key)) &&
      parsed.verify(new X509Certificate(ca).publicKey);
    return isUsable ? { cert, key, ca, issuedAt: validFrom + BACKDATE, expiresAt } : undefined;
  } catch {
    // Missing or damaged files are replaced.
    return undefined;
  }
}

/** The usable credentials, newest first. */
export const credentialsIn = (files: Files, host: string, now: number): Credential[] =>
  ["", "previous-"].flatMap((prefix) => credentialIn(files, prefix, host, now) ?? []);

export const needsRenewal = ([newest]: readonly Credential[], now: number): boolean =>
  !newest || newest.expiresAt - now < RENEW_BEFORE;

/** The Secret's files with a new certificate. */
export function renewedFiles([previous]: readonly Credential[], host: string, now: number): Files {
  const validity = { notBefore: new Date(now - BACKDATE), notAfter: new Date(now + LIFETIME) };
  const ca = issueCertificate({ commonName: `webhook-ca@${now}`, isCa: true, ...validity });
  const { cert, key } = issueCertificate(
    { commonName: "webhooks", usages: ["serverAuth"], hosts: [host], ...validity },
    ca,
  );
  return {
    "tls.crt": cert,
    "tls.key": key,
    "ca.crt": ca.cert,
    "previous-tls.crt": previous?.cert,
    "previous-tls.key": previous?.key,
    "previous-ca.crt": previous?.ca,
  };
}

/** The newest credential that API servers must trust by now. */
export const credentialToServe = (all: readonly Credential[], now: number): Credential =>
  all.find(({ issuedAt }) => now - issuedAt >= PROPAGATION) ?? all.at(-1)!;

/**
 * A bundle with the wanted CAs. It keeps others for a while, because the replicas do not see a new
 * certificate at the same moment. Without wanted CAs, another program sets the bundle.
 * @param age for how many milliseconds `current` has not changed
 */
export function bundleWith(cas: string, current: string, age: number): string {
  const wanted = certificatesIn(cas);
  const present = certificatesIn(current);
  const others = present.filter((ca) => !wanted.includes(ca));
  const isComplete = wanted.every((ca) => present.includes(ca));
  const keepsOthers = wanted.length === 0 || age < PROPAGATION;
  if (isComplete && (keepsOthers || others.length === 0)) return current;
  return `${[...wanted, ...(isComplete ? [] : others)].join("\n")}\n`;
}

// The cluster's certificates and keys, in kubeadm's layout (pki/ca.crt, pki/apiserver.crt, …). They
// are created on the first start and renewed before they expire.
import { generateKeyPair, generateKeyPairSync, hash, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import {
  type CertificateSpec,
  findIssuer,
  generateEcKeys,
  issueCertificate,
  type KeyPair,
  privatePem,
  publicPem,
} from "../../platform/crypto/certificate.ts";
import { findKeyPair, isValidKeyPair } from "../../platform/crypto/key-pair.ts";
import { readText, writeAtomic, writeDurable } from "../../platform/files.ts";
import { isIP } from "../../platform/ip-version.ts";
import { EARLIEST_PLAUSIBLE_TIME } from "../../platform/time/wall-clock.ts";
import { generateSigningKeys, type KeyAlgorithm } from "./key-algorithms.ts";

const DAY = 86_400_000;

export type { KeyPair };

export interface LeafSpec {
  /** File name under pki/, without the extension. */
  name: string;
  commonName: string;
  organizations?: string[];
  /**
   * The SANs (DNS names and IP addresses) of a serving certificate. Absent for a client
   * certificate.
   */
  hosts?: string[];
  /** Valid for both server and client authentication, as etcd peers need. */
  peer?: boolean;
  /**
   * An RSA key instead of an EC key. It takes about 70 ms to generate: see
   * {@link Pki.pregenerateRsaLeaf}.
   */
  rsa?: boolean;
}

const rsaOptions = { modulusLength: 2048 };

type Keys = ReturnType<typeof generateEcKeys>;

const PRIVATE = 0o600;

/**
 * The file with the chain of cross-signed CAs, each signed by the CA that it replaced. Servers send
 * this chain for clients in running pods, which load their CA only once. It does not make clients
 * of the new CA trust the old ones.
 */
export const CROSS_SIGNED_FILE = "cross-signed.pem";

/** Milliseconds before its expiry at which a certificate is renewed. */
export const RENEW_BEFORE = 30 * DAY;

/**
 * Returns a certificate's expiry in milliseconds since the epoch. Throws if the certificate is
 * damaged.
 */
export const expiryOf = (cert: string): number => Date.parse(new X509Certificate(cert).validTo);

/** A CA is never renewed by itself, so it must stay valid when a wrong clock is corrected. */
const caValidity = (now: number) => ({
  notBefore: new Date(Math.min(now - DAY, EARLIEST_PLAUSIBLE_TIME)),
  notAfter: new Date(Math.max(now, EARLIEST_PLAUSIBLE_TIME) + 3650 * DAY),
});

export const caSpec = (commonName: string): CertificateSpec => ({
  commonName,
  isCa: true,
  hosts: [commonName],
  ...caValidity(Date.now()),
});

/** A hash of the CA's files, which changes with each stage of a rotation. */
export const caFingerprint = (dir: string): string =>
  hash("sha256", ["ca.crt", "ca.key"].map((name) => readText(join(dir, name))).join());

/** A CA and the certificates that it signed, in one directory. */
export class Pki {
  readonly #dir: string;
  /** The CA that signs new certificates. */
  readonly ca: KeyPair;
  /** PEM of all CAs whose certificates are accepted. */
  readonly caBundle: string;

  private constructor(dir: string, ca: KeyPair) {
    this.#dir = dir;
    this.ca = findKeyPair(ca.cert, ca.key) ?? ca;
    this.caBundle = ca.cert;
  }

  /** Loads the CA, or creates one. Throws if ca.crt exists without ca.key. */
  static open(dir: string, commonName = "kubernetes"): Pki {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const [certFile, keyFile] = [join(dir, "ca.crt"), join(dir, "ca.key")];
    if (existsSync(certFile) && existsSync(keyFile)) {
      return new Pki(dir, {
        cert: readFileSync(certFile, "utf8"),
        key: readFileSync(keyFile, "utf8"),
      });
    }
    if (existsSync(certFile))
      throw new Error(
        `${keyFile} is missing, but ${certFile} exists: restore the key, or delete the pki directory to create a new CA`,
      );
    const pair = issueCertificate(caSpec(commonName));
    writeDurable(keyFile, pair.key, PRIVATE);
    writeDurable(certFile, pair.cert);
    return new Pki(dir, pair);
  }

  /**
   * Like `open`, for a CA that is safe to replace: skips fsync, and recreates files that a power
   * cut damaged.
   */
  static openReplaceable(dir: string, commonName: string): Pki {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const [certFile, keyFile] = [join(dir, "ca.crt"), join(dir, "ca.key")];
    const stored = { cert: readText(certFile) ?? "", key: readText(keyFile) ?? "" };
    if (findKeyPair(stored.cert, stored.key)) return new Pki(dir, stored);
    const pair = issueCertificate(caSpec(commonName));
    writeAtomic(keyFile, pair.key, PRIVATE);
    writeAtomic(certFile, pair.cert);
    return new Pki(dir, pair);
  }

  /** See CROSS_SIGNED_FILE. Empty before the first rotation. */
  crossSignedChain(): string {
    const chain = readText(join(this.#dir, CROSS_SIGNED_FILE)) ?? "";
    const own = findKeyPair(chain, this.ca.key);
    return own ? chain.slice(chain.indexOf(own.cert)) : "";
  }

  certFile(name: string): string {
    return join(this.#dir, `${name}.crt`);
  }

  /** Reads a certificate that was issued earlier. */
  readLeaf(name: string): KeyPair {
    const read = (extension: string) =>
      readFileSync(join(this.#dir, `${name}.${extension}`), "utf8");
    return { cert: read("crt"), key: read("key") };
  }

  /**
   * Returns the stored certificate if it is intact, has 30 days left and covers all hosts.
   * Otherwise issues one for a year.
   */
  leaf(spec: LeafSpec, keys?: Keys): KeyPair {
    const [certFile, keyFile] = [this.certFile(spec.name), join(this.#dir, `${spec.name}.key`)];
    if (existsSync(certFile) && existsSync(keyFile)) {
      const stored = { cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
      if (this.#isReusable(stored, spec)) return stored;
    }
    const pair = this.#sign(
      spec,
      keys ?? (spec.rsa ? generateKeyPairSync("rsa", rsaOptions) : generateEcKeys()),
    );
    mkdirSync(join(certFile, ".."), { recursive: true, mode: 0o700 });
    writeAtomic(keyFile, pair.key, PRIVATE);
    writeAtomic(certFile, pair.cert);
    return pair;
  }

  /**
   * Issues a missing RSA certificate in advance. The key is generated off the main thread, so that
   * `leaf` does not block later.
   */
  async pregenerateRsaLeaf(spec: LeafSpec): Promise<void> {
    if (spec.rsa && !existsSync(this.certFile(spec.name)))
      this.leaf(spec, await promisify(generateKeyPair)("rsa", rsaOptions));
  }

  #isReusable(pair: KeyPair, spec: LeafSpec): boolean {
    if (!isValidKeyPair(pair)) return false;
    const cert = new X509Certificate(pair.cert);
    if (Date.parse(cert.validTo) - Date.now() < RENEW_BEFORE) return false;
    if (!findIssuer(this.ca.cert, pair.cert)) return false;
    // A server's key must fit its cipher suites, which the user can change.
    if (
      spec.hosts &&
      spec.rsa !== undefined &&
      spec.rsa !== (cert.publicKey.asymmetricKeyType === "rsa")
    )
      return false;
    const subject = cert.subject.split("\n");
    if (spec.organizations?.some((name) => !subject.includes(`O=${name}`))) return false;
    const names = new Set(
      (cert.subjectAltName ?? "").split(", ").map((n) => n.replace(/^(DNS|IP Address):/, "")),
    );
    // A certificate spells out the zeros of an IPv6 address.
    return (spec.hosts ?? []).every((h) => names.has(h) || (isIP(h) === 6 && cert.checkIP(h)));
  }

  #sign({ commonName, organizations, hosts, peer }: LeafSpec, keys: Keys): KeyPair {
    const usages = peer
      ? (["serverAuth", "clientAuth"] as const)
      : ([hosts ? "serverAuth" : "clientAuth"] as const);
    // Start at the CA's notBefore, as kubeadm does. A certificate that was renewed while the clock
    // was ahead stays valid once the clock is corrected.
    const notBefore = new Date(new X509Certificate(this.ca.cert).validFrom);
    const notAfter = new Date(Date.now() + 365 * DAY);
    const { cert, key } = issueCertificate(
      { commonName, organizations, hosts, usages, notBefore, notAfter },
      this.ca,
      keys,
    );
    return { cert: hosts ? cert + this.crossSignedChain() : cert, key };
  }

  /** Creates missing service account keys of this type, where the default would be P-256. */
  async pregenerateServiceAccountKeys(algorithm: KeyAlgorithm): Promise<void> {
    if (!existsSync(join(this.#dir, "sa.pub")))
      this.serviceAccountKeys(await generateSigningKeys(algorithm));
  }

  /**
   * The key pair that signs service account tokens. During a rotation, `publicKey` has several
   * keys.
   */
  serviceAccountKeys(newKeys?: Keys): { privateKey: string; publicKey: string } {
    const [keyFile, pubFile] = [join(this.#dir, "sa.key"), join(this.#dir, "sa.pub")];
    if (!existsSync(keyFile) || !existsSync(pubFile)) {
      const keys = newKeys ?? generateEcKeys();
      writeDurable(keyFile, privatePem(keys.privateKey), PRIVATE);
      writeDurable(pubFile, publicPem(keys.publicKey));
    }
    return { privateKey: readFileSync(keyFile, "utf8"), publicKey: readFileSync(pubFile, "utf8") };
  }
}

// The new keys of a rotation, and what each stage writes to a data directory.
import { randomBytes } from "node:crypto";
import {
  certificatesIn,
  generateEcKeys,
  issueCertificate,
  type KeyPair,
  privatePem,
  publicPem,
} from "../../platform/crypto/certificate.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { generateKeysLike } from "../credentials/key-algorithms.ts";
import { CROSS_SIGNED_FILE, caSpec, type Pki } from "../credentials/pki.ts";
import { caHashesOf } from "../credentials/tokens/text.ts";
import type { DataDir } from "../model/data-dir.ts";
import { addEncryptionKey, type EncryptionKey, newEncryptionKey } from "../spec/encryption.ts";
import { type Stage, trustedAfter } from "./plan.ts";

/**
 * A client's old CA keeps working for this many rotations. Each adds a cross-signed certificate to
 * every TLS handshake.
 */
const MAX_CROSS_SIGNED = 4;

/**
 * The files of the trusted keys and of the signing keys. The cluster's CA comes last, because a
 * machine's state is read from it.
 */
const files = [
  ["etcd", "etcd/ca.crt", "etcd/ca.key"],
  ["frontProxy", "front-proxy/ca.crt", "front-proxy/ca.key"],
  ["serviceAccount", "sa.pub", "sa.key"],
  ["ca", "ca.crt", "ca.key"],
] as const;

/** The `cert` of `serviceAccount` is a public key. */
export interface ClusterKeys extends Record<(typeof files)[number][0], KeyPair> {
  /** The content of CROSS_SIGNED_FILE. */
  crossSigned: string;
  encryption: EncryptionKey;
}

export function generateKeys(current: Pki): ClusterKeys {
  // Each new CA gets a unique name, because some TLS libraries try only the first trusted CA whose
  // subject matches the issuer.
  const suffix = randomBytes(4).toString("hex");
  const spec = caSpec(`kubernetes-${suffix}`);
  const caKeys = generateEcKeys();
  // A verifier may accept only the algorithm that it has seen so far.
  const account = generateKeysLike(current.serviceAccountKeys().privateKey);
  const chain = certificatesIn(
    issueCertificate(spec, current.ca, caKeys).cert + current.crossSignedChain(),
  );
  return {
    ca: issueCertificate(spec, undefined, caKeys),
    crossSigned: `${chain.slice(0, MAX_CROSS_SIGNED).join("\n")}\n`,
    etcd: issueCertificate(caSpec(`etcd-ca-${suffix}`)),
    frontProxy: issueCertificate(caSpec(`front-proxy-ca-${suffix}`)),
    serviceAccount: { cert: publicPem(account.publicKey), key: privatePem(account.privateKey) },
    encryption: newEncryptionKey(),
  };
}

function rememberCas(dir: DataDir, trusted: string): void {
  dir.update((cluster) => ({
    ...cluster,
    rotating: true,
    formerCas: [...new Set([...(cluster.formerCas ?? []), ...caHashesOf(trusted)])],
  }));
}

/**
 * Each stage changes either the trust bundle or the signing key, never both, so a crash after any
 * write is safe. Idempotent.
 */
export function writeControlPlaneKeys(dir: DataDir, stage: Stage, keys: ClusterKeys): void {
  if (stage === "trust") rememberCas(dir, readText(dir.file("pki/ca.crt"))!);
  if (stage === "switch") writeDurable(dir.file("pki", CROSS_SIGNED_FILE), keys.crossSigned);
  addEncryptionKey(dir, keys.encryption, stage !== "trust");
  for (const [name, trustFile, keyFile] of files) {
    const trusted = readText(dir.file("pki", trustFile));
    // An etcd without peers has no CA.
    if (trusted === undefined) continue;
    if (stage === "switch") writeDurable(dir.file("pki", keyFile), keys[name].key, 0o600);
    else writeDurable(dir.file("pki", trustFile), trustedAfter(stage, trusted, keys[name].cert));
  }
  if (stage === "retire") dir.set({ rotating: undefined });
}

export function writeWorkerCa(dir: DataDir, stage: Stage, ca: string): void {
  if (stage === "trust") rememberCas(dir, dir.read()!.worker!.ca);
  const rotating = stage === "retire" ? undefined : true;
  dir.update((record) => {
    const worker = record.worker!;
    return { ...record, rotating, worker: { ...worker, ca: trustedAfter(stage, worker.ca, ca) } };
  });
}

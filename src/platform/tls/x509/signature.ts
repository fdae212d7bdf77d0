// The signature algorithms that Go accepts. node:crypto does the arithmetic.
import type { KeyObject } from "node:crypto";
import type { Signed } from "./certificate.ts";
import { constructedTag, type Element, oidOf, parseElements, Tag } from "./der.ts";
import { CertificateError } from "./error.ts";
import { ED25519, type KeyType, MIN_RSA_BITS, type PublicKey } from "./public-key.ts";
import { childrenOf, expectTag, integerOf, takeOptional } from "./values.ts";

interface Algorithm {
  readonly keyType: KeyType;
  readonly hash: string | null;
  /** In bytes. Only RSASSA-PSS has a salt. */
  readonly saltLength?: number;
}

const algorithms: Readonly<Record<string, Algorithm>> = {
  "1.2.840.113549.1.1.11": { keyType: "RSA", hash: "sha256" },
  "1.2.840.113549.1.1.12": { keyType: "RSA", hash: "sha384" },
  "1.2.840.113549.1.1.13": { keyType: "RSA", hash: "sha512" },
  "1.2.840.10045.4.3.2": { keyType: "ECDSA", hash: "sha256" },
  "1.2.840.10045.4.3.3": { keyType: "ECDSA", hash: "sha384" },
  "1.2.840.10045.4.3.4": { keyType: "ECDSA", hash: "sha512" },
};

const insecureAlgorithms: Readonly<Record<string, string>> = {
  "1.2.840.113549.1.1.4": "MD5-RSA",
  "1.2.840.113549.1.1.5": "SHA1-RSA",
  "1.3.14.3.2.29": "SHA1-RSA",
  "1.2.840.10045.4.1": "ECDSA-SHA1",
};

const RSA_PSS = "1.2.840.113549.1.1.10";
const MGF1 = "1.2.840.113549.1.1.8";

/** By the object identifier of the hash, which the mask must use too. */
const pssAlgorithms: Readonly<Record<string, Algorithm>> = {
  "2.16.840.1.101.3.4.2.1": { keyType: "RSA", hash: "sha256", saltLength: 32 },
  "2.16.840.1.101.3.4.2.2": { keyType: "RSA", hash: "sha384", saltLength: 48 },
  "2.16.840.1.101.3.4.2.3": { keyType: "RSA", hash: "sha512", saltLength: 64 },
};

function hashOf(identifier: Element | undefined): string {
  const [id, parameters] = childrenOf(identifier);
  if (parameters) expectTag(parameters, Tag.null);
  return oidOf(expectTag(id, Tag.oid));
}

/** Reads RSASSA-PSS-params (RFC 4055, section 3.1). An absent field would mean SHA-1. */
function pssAlgorithmOf(parameters: Element | undefined): Algorithm | undefined {
  const fields = childrenOf(parameters);
  const [hash, mask, salt, trailer] = [0, 1, 2, 3].map((number) => {
    const field = takeOptional(fields, constructedTag(number));
    return field && parseElements(field.content)[0];
  });
  if (!hash || !mask || !salt) return undefined;
  const [maskId, maskHash] = childrenOf(mask);
  const algorithm = pssAlgorithms[hashOf(hash)];
  const isUsual =
    oidOf(expectTag(maskId, Tag.oid)) === MGF1 &&
    hashOf(maskHash) === hashOf(hash) &&
    Number(integerOf(salt)) === algorithm?.saltLength &&
    (!trailer || integerOf(trailer) === 1n);
  return isUsual ? algorithm : undefined;
}

function algorithmOf(identifier: Element): Algorithm {
  const [first, parameters] = childrenOf(identifier);
  const id = oidOf(expectTag(first, Tag.oid));
  if (id === ED25519 && !parameters) return { keyType: "Ed25519", hash: null };
  const algorithm = id === RSA_PSS ? pssAlgorithmOf(parameters) : algorithms[id];
  if (algorithm) return algorithm;
  const insecure = insecureAlgorithms[id];
  const reason = insecure ? `insecure algorithm ${insecure}` : "algorithm unimplemented";
  throw new CertificateError(`x509: cannot verify signature: ${reason}`);
}

/** A CA's key verifies many certificates, and importing it costs more than a signature. */
const importedKeys = new WeakMap<PublicKey, KeyObject>();

/** Throws unless the key made the signature. */
export function checkSignature(signed: Signed, publicKey: PublicKey): void {
  const { keyType, hash, saltLength } = algorithmOf(signed.algorithm);
  if (keyType !== publicKey.type)
    throw new CertificateError(`x509: signature algorithm specifies an ${keyType} public key`);
  if (publicKey.bits !== undefined && publicKey.bits < MIN_RSA_BITS)
    throw new CertificateError(`crypto/rsa: ${publicKey.bits}-bit keys are insecure`);
  const { constants, createPublicKey, verify } = process.getBuiltinModule("node:crypto");
  const key =
    importedKeys.get(publicKey) ??
    createPublicKey({ key: Buffer.from(publicKey.encoded), format: "der", type: "spki" });
  importedKeys.set(publicKey, key);
  const input = saltLength ? { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength } : key;
  if (verify(hash, signed.content, input, signed.signature)) return;
  throw new CertificateError(
    keyType === "RSA" ? "crypto/rsa: verification error" : `x509: ${keyType} verification failure`,
  );
}

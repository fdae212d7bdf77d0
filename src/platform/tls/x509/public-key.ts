// The public keys that Go accepts.
import { type Element, oidOf, parseElements, Tag } from "./der.ts";
import { bitsOf, childrenOf, expectTag, integerOf } from "./values.ts";

export type KeyType = "RSA" | "ECDSA" | "Ed25519";

export interface PublicKey {
  /** Undefined for a key that can verify nothing. */
  readonly type: KeyType | undefined;
  /** The size of an RSA key. */
  readonly bits?: number;
  /** The SubjectPublicKeyInfo in DER. */
  readonly encoded: Uint8Array;
}

export const MIN_RSA_BITS = 1024;

export const ED25519 = "1.3.101.112";
/** P-224, P-256, P-384 and P-521. */
const curves = new Set(["1.3.132.0.33", "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"]);
const UNCOMPRESSED_POINT = 4;

function rsaBitsOf(key: Uint8Array, parameters: Element | undefined): number {
  if (parameters?.tag !== Tag.null) throw new Error("RSA key missing NULL parameters");
  const [modulus = 0n, exponent = 0n] = childrenOf(parseElements(key)[0]).map((n) => integerOf(n));
  if (modulus <= 0n || exponent < 3n || exponent >= 2n ** 31n)
    throw new Error("invalid RSA public key");
  return modulus.toString(2).length;
}

/** Parses a SubjectPublicKeyInfo. Throws if it is malformed. */
export function parsePublicKey(info: Element): PublicKey {
  const [algorithm, key] = childrenOf(info);
  const [id, parameters] = childrenOf(algorithm);
  const { bytes } = bitsOf(key);
  const encoded = info.fullBytes;
  switch (oidOf(expectTag(id, Tag.oid))) {
    case "1.2.840.113549.1.1.1":
      return { type: "RSA", bits: rsaBitsOf(bytes, parameters), encoded };
    case "1.2.840.10045.2.1":
      if (parameters?.tag !== Tag.oid) throw new Error("invalid ECDSA parameters");
      if (!curves.has(oidOf(parameters))) throw new Error("unsupported elliptic curve");
      if (bytes[0] !== UNCOMPRESSED_POINT) throw new Error("compressed elliptic curve point");
      return { type: "ECDSA", encoded };
    case ED25519:
      if (parameters || bytes.length !== 32) throw new Error("invalid Ed25519 public key");
      return { type: "Ed25519", encoded };
    default:
      return { type: undefined, encoded };
  }
}

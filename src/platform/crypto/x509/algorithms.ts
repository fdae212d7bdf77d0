// How certificates are signed (RFC 5758, RFC 4055, RFC 8410).
import { der, type Element, oid, oidOf, parseChildren, sequence, Tag } from "./der.ts";
import { constants, type KeyObject, sign, verify } from "./keys.ts";

interface Algorithm {
  readonly id: string;
  readonly hash: string | null;
  /** RSA algorithm identifiers have a NULL parameter. */
  readonly isRsa?: true;
}

const rsa = (n: number, hash: string): Algorithm => ({
  id: `1.2.840.113549.1.1.${n}`,
  hash,
  isRsa: true,
});
const ecdsa = (n: number, hash: string): Algorithm => ({ id: `1.2.840.10045.4.3.${n}`, hash });
const rsaSha256 = rsa(11, "sha256");

/** The ECDSA algorithms, by OpenSSL's name for the curve. */
const curves: Readonly<Record<string, Algorithm>> = {
  prime256v1: ecdsa(2, "sha256"),
  secp384r1: ecdsa(3, "sha384"),
  secp521r1: ecdsa(4, "sha512"),
};
/** The algorithms that are accepted in CSRs. */
const acceptedAlgorithms = [
  rsa(5, "sha1"),
  rsaSha256,
  rsa(12, "sha384"),
  rsa(13, "sha512"),
  { id: "1.2.840.10045.4.1", hash: "sha1" },
  ...Object.values(curves),
];
const RSA_PSS = "1.2.840.113549.1.1.10";
const ed25519: Algorithm = { id: "1.3.101.112", hash: null };

export interface Signer {
  /** An AlgorithmIdentifier. */
  readonly algorithm: Buffer;
  sign(bytes: Uint8Array): Uint8Array;
}

/** Returns the signer for a CA key. Throws if the key type is unsupported. */
export function signerOf(key: KeyObject): Signer {
  const found =
    key.asymmetricKeyType === "rsa"
      ? rsaSha256
      : curves[key.asymmetricKeyDetails?.namedCurve ?? ""];
  if (!found)
    throw new Error(
      `certificates are signed with an RSA key or one of the curves P-256, P-384 and P-521, not with ${key.asymmetricKeyType}`,
    );
  return {
    algorithm: sequence(oid(found.id), ...(found.isRsa ? [der(Tag.null)] : [])),
    sign: (bytes) => sign(found.hash, bytes, key),
  };
}

/** Like signerOf, for a CSR's key, which may also be Ed25519. */
export const requestSignerOf = (key: KeyObject): Signer =>
  key.asymmetricKeyType === "ed25519"
    ? { algorithm: sequence(oid(ed25519.id)), sign: (bytes) => sign(null, bytes, key) }
    : signerOf(key);

/** @param algorithm an AlgorithmIdentifier @param signature a BIT STRING */
export function isSignedBy(
  key: KeyObject,
  bytes: Uint8Array,
  algorithm: Element,
  signature: Element,
): boolean {
  const id = oidOf(parseChildren(algorithm, 1)[0]!);
  if (id === RSA_PSS) {
    const pss = {
      key,
      padding: constants.RSA_PKCS1_PSS_PADDING,
      saltLength: constants.RSA_PSS_SALTLEN_DIGEST,
    };
    return ["sha256", "sha384", "sha512"].some((hash) =>
      verify(hash, bytes, pss, signature.content.subarray(1)),
    );
  }
  const found = [...acceptedAlgorithms, ed25519].find((a) => a.id === id);
  if (!found) throw new Error(`a signature by the algorithm ${id} can't be verified`);
  return verify(found.hash, bytes, key, signature.content.subarray(1));
}

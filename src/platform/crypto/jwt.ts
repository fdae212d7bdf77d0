// The signing algorithms of service account tokens (RFC 7518).
import type { KeyObject } from "node:crypto";

const curves: Readonly<Record<string, string>> = {
  prime256v1: "ES256",
  secp384r1: "ES384",
  secp521r1: "ES512",
};

/** The JWS algorithm for a key. Throws if the key type is unsupported. */
export function signingAlgorithm(key: KeyObject): string {
  if (key.asymmetricKeyType === "rsa") return "RS256";
  const algorithm = curves[key.asymmetricKeyDetails?.namedCurve ?? ""];
  if (algorithm) return algorithm;
  throw new Error(
    `tokens are signed with an RSA key or one of the curves P-256, P-384 and P-521, not with ${key.asymmetricKeyType}`,
  );
}

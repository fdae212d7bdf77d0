// The signing algorithms and key IDs of service account tokens (RFC 7518).
import { createHash } from "../hash.ts";
import { createPublicKey, type KeyObject } from "./x509/keys.ts";

const curves: Readonly<Record<string, string>> = {
  prime256v1: "ES256",
  secp384r1: "ES384",
  secp521r1: "ES512",
};

/** The JWS algorithm for a key. Throws if the key type is unsupported. */
function signingAlgorithm(key: KeyObject): string {
  if (key.asymmetricKeyType === "rsa") return "RS256";
  const algorithm = curves[key.asymmetricKeyDetails?.namedCurve ?? ""];
  if (algorithm) return algorithm;
  throw new Error(
    `tokens are signed with an RSA key or one of the curves P-256, P-384 and P-521, not with ${key.asymmetricKeyType}`,
  );
}

/** The `kid` under which a public key is published, derived as upstream does. */
export const publicKeyId = (key: KeyObject): string =>
  createHash("sha256")
    .update(key.export({ type: "spki", format: "der" }))
    .digest("base64url");

/** The header of the tokens that a private key signs. */
export const jwtHeader = (privateKey: KeyObject): { alg: string; kid: string } => ({
  alg: signingAlgorithm(privateKey),
  kid: publicKeyId(createPublicKey(privateKey)),
});

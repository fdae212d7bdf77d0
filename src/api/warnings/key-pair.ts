// Warnings for a TLS Secret whose certificate and key are not a valid pair, with the error messages
// of Go's tls.X509KeyPair.
import {
  createPrivateKey,
  type KeyObject,
  X509Certificate,
} from "../../platform/crypto/x509/keys.ts";

const blockTypes = (pem: string): string[] =>
  Array.from(pem.matchAll(/^-----BEGIN ([^\n-]+)-----/gm), ([, type]) => type!);
const isKey = (type: string): boolean => type.endsWith("PRIVATE KEY");

function missingBlock(
  certificateTypes: readonly string[],
  keyTypes: readonly string[],
): string | undefined {
  const skipping = (types: readonly string[]): string =>
    `after skipping PEM blocks of the following types: [${types.join(" ")}]`;
  if (!certificateTypes.includes("CERTIFICATE")) {
    if (certificateTypes.length === 0) return "failed to find any PEM data in certificate input";
    if (certificateTypes.length === 1 && isKey(certificateTypes[0]!))
      return "failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched";
    return `failed to find "CERTIFICATE" PEM block in certificate input ${skipping(certificateTypes)}`;
  }
  if (keyTypes.some(isKey)) return undefined;
  if (keyTypes.length === 0) return "failed to find any PEM data in key input";
  if (keyTypes.join() === "CERTIFICATE")
    return "found a certificate rather than a key in the PEM for the private key";
  return `failed to find PEM block with type ending in "PRIVATE KEY" in key input ${skipping(keyTypes)}`;
}

export function keyPairWarnings(certificatePem: string, keyPem: string): string[] {
  const missing = missingBlock(blockTypes(certificatePem), blockTypes(keyPem));
  if (missing) return [`tls: ${missing}`];
  let certificate: X509Certificate | undefined;
  let publicKey: KeyObject | undefined;
  try {
    certificate = new X509Certificate(certificatePem);
    publicKey = certificate.publicKey;
    // Without a passphrase, OpenSSL would ask for one if the key is encrypted.
    const key = createPrivateKey({ key: keyPem, passphrase: "" });
    if (key.asymmetricKeyType !== publicKey.asymmetricKeyType)
      return ["tls: private key type does not match public key type"];
    return certificate.checkPrivateKey(key) ? [] : ["tls: private key does not match public key"];
  } catch {
    return [publicKey ? "tls: failed to parse private key" : "x509: malformed certificate"];
  }
}

import { createPrivateKey, X509Certificate } from "node:crypto";
import { certificatesIn, type KeyPair } from "./certificate.ts";

/** Whether the certificate and the key are intact and match. */
export function isValidKeyPair({ cert, key }: KeyPair): boolean {
  try {
    // The key and the certificate do not match if a start was killed between writing them.
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  } catch {
    // A file can be empty after a power failure.
    return false;
  }
}

/** Finds the certificate that matches a key. During a rotation, ca.crt is a bundle of several. */
export function findKeyPair(bundle: string, key: string): KeyPair | undefined {
  return certificatesIn(bundle)
    .map((cert) => ({ cert: `${cert}\n`, key }))
    .find(isValidKeyPair);
}

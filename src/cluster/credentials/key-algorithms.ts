// The types of the key that signs service account tokens.
import {
  createPrivateKey,
  generateKeyPair,
  generateKeyPairSync,
  type KeyObject,
} from "node:crypto";
import { promisify } from "node:util";

/** The values of kubeadm's `encryptionAlgorithm`. */
export const keyAlgorithms = {
  "RSA-2048": { modulusLength: 2048 },
  "RSA-3072": { modulusLength: 3072 },
  "RSA-4096": { modulusLength: 4096 },
  "ECDSA-P256": { namedCurve: "prime256v1" },
  "ECDSA-P384": { namedCurve: "secp384r1" },
} as const;

export type KeyAlgorithm = keyof typeof keyAlgorithms;

export const isKeyAlgorithm = (name: unknown): name is KeyAlgorithm =>
  Object.hasOwn(keyAlgorithms, String(name));

const generate = promisify(generateKeyPair);

export interface SigningKeys {
  publicKey: KeyObject;
  privateKey: KeyObject;
}

/** Works off the main thread, because an RSA key can take seconds. */
export function generateSigningKeys(algorithm: KeyAlgorithm): Promise<SigningKeys> {
  const options = keyAlgorithms[algorithm];
  return "namedCurve" in options ? generate("ec", options) : generate("rsa", options);
}

/** Generates keys of the same type and size as a private key in PEM. */
export function generateKeysLike(pem: string): SigningKeys {
  const { modulusLength, namedCurve } = createPrivateKey(pem).asymmetricKeyDetails!;
  return modulusLength
    ? generateKeyPairSync("rsa", { modulusLength })
    : generateKeyPairSync("ec", { namedCurve: namedCurve! });
}

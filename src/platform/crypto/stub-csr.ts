// Generates the key and the CSR of a podCertificate projection.
import { generateKeyPair, type KeyObject } from "node:crypto";
import { promisify } from "node:util";
import { requestSignerOf } from "./x509/algorithms.ts";
import { signedDer, spkiOf } from "./x509/certificate.ts";
import { constructedTag, der, sequence, Tag } from "./x509/der.ts";

const generate = promisify(generateKeyPair);

/**
 * Key generators by the keyType of a podCertificate projection. They are asynchronous, because an
 * RSA key can take seconds.
 */
const keyGenerators: Readonly<
  Record<string, () => Promise<{ publicKey: KeyObject; privateKey: KeyObject }>>
> = {
  RSA3072: () => generate("rsa", { modulusLength: 3072 }),
  RSA4096: () => generate("rsa", { modulusLength: 4096 }),
  ECDSAP256: () => generate("ec", { namedCurve: "P-256" }),
  ECDSAP384: () => generate("ec", { namedCurve: "P-384" }),
  ECDSAP521: () => generate("ec", { namedCurve: "P-521" }),
  ED25519: () => generate("ed25519", {}),
};

/**
 * Generates a private key (PKCS #8 PEM) and a CSR (DER) with an empty subject, which only proves
 * possession of the key.
 */
export async function generateStubCsr(keyType: string): Promise<{ key: string; request: Buffer }> {
  if (!Object.hasOwn(keyGenerators, keyType))
    throw new Error(`unknown key type ${JSON.stringify(keyType)}`);
  const { publicKey, privateKey } = await keyGenerators[keyType]!();
  const info = sequence(
    der(Tag.integer, Uint8Array.of(0)),
    sequence(),
    spkiOf(publicKey),
    der(constructedTag(0)),
  );
  return {
    key: String(privateKey.export({ type: "pkcs8", format: "pem" })),
    request: signedDer(info, requestSignerOf(privateKey)),
  };
}

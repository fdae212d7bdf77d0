// The KMS v2 envelope, which is stored with each value. It holds the encrypted data encryption key
// (DEK) or DEK seed.
import { createHash } from "node:crypto";
import { dns1123Subdomain } from "../../api/names.ts";
import { EncryptedDEKSourceType, type EncryptedObject } from "../../rpc/gen/kms/v2_pb.ts";
import { aesGcm, type Cipher, derivedGcm } from "./ciphers.ts";

export type Envelope = Pick<
  EncryptedObject,
  "keyID" | "encryptedDEKSource" | "encryptedDEKSourceType" | "annotations"
>;

/** The length of a DEK seed in bytes. */
export const SEED_LENGTH = 32;
const MAX_FIELD_SIZE = 1024;
const MAX_ANNOTATIONS_SIZE = 32 * 1024;

export function cacheKeyOf({
  encryptedDEKSource: source,
  encryptedDEKSourceType: type,
  keyID,
  annotations,
}: Envelope): string {
  const pairs = Object.entries(annotations).map(([name, value]) => [
    name,
    Buffer.from(value).toString("base64"),
  ]);
  return createHash("sha256")
    .update(JSON.stringify([type, keyID, pairs.sort()]))
    .update(source)
    .digest("base64");
}

/** Throws if the plugin's plaintext cannot be a DEK source of this type. */
export function cipherOf(type: EncryptedDEKSourceType, source: Uint8Array): Cipher {
  if (
    type === EncryptedDEKSourceType.HKDF_SHA256_XNONCE_AES_GCM_SEED &&
    source.length >= SEED_LENGTH
  )
    return derivedGcm(source);
  if (type === EncryptedDEKSourceType.AES_GCM_KEY && [16, 24, 32].includes(source.length))
    return aesGcm(source);
  throw new Error(`invalid DEK source of type ${type} and ${source.length} bytes`);
}

function checkSize(what: string, size: number, max: number): void {
  if (size === 0) throw new Error(`${what} is empty`);
  if (size > max) throw new Error(`${what} is ${size} bytes, which exceeds the max size of ${max}`);
}

export const checkKeyId = (keyId: string): void =>
  checkSize("keyID", Buffer.byteLength(keyId), MAX_FIELD_SIZE);

/** Throws for an envelope that kube-apiserver would refuse to read. */
export function checkEnvelope({ keyID, encryptedDEKSource, annotations }: Envelope): void {
  checkKeyId(keyID);
  checkSize("encrypted DEK source", encryptedDEKSource.length, MAX_FIELD_SIZE);
  let size = 0;
  for (const [name, value] of Object.entries(annotations)) {
    const domain = name.replace(/\.$/, "");
    if (!domain.includes(".") || /[^.]{64}/.test(domain) || dns1123Subdomain(domain).length > 0)
      throw new Error(`annotation ${JSON.stringify(name)} is not a fully qualified domain name`);
    size += name.length + value.length;
    checkSize("the total of the annotations", size, MAX_ANNOTATIONS_SIZE);
  }
}

// Verifies RSA signatures (RFC 8017) for keys.web.ts. All inputs are public, so nothing here needs
// to take constant time.
import { pow } from "@noble/curves/abstract/modular.js";
import { bitLen, bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { Buffer } from "../../buffer.ts";
import { createHash, type HashName } from "../../hash.ts";
import { der, oid, sequence, Tag } from "./der.ts";

export interface RsaPublicKey {
  readonly modulus: bigint;
  readonly exponent: bigint;
}

/** BoringSSL's limits on keys. They also bound the time that one verification takes. */
const MIN_MODULUS_BITS = 512;
const MAX_MODULUS_BITS = 16_384;
const MAX_EXPONENT_BITS = 33;

const MIN_PKCS1_PADDING_BYTES = 8;
const PSS_TRAILER = 0xbc;

const hashIds: Readonly<Record<HashName, string>> = {
  sha1: "1.3.14.3.2.26",
  sha256: "2.16.840.1.101.3.4.2.1",
  sha384: "2.16.840.1.101.3.4.2.2",
  sha512: "2.16.840.1.101.3.4.2.3",
  "sha3-256": "2.16.840.1.101.3.4.2.8",
};

/**
 * Recovers the encoded message from a signature (RSAVP1). Returns undefined if the key or the
 * signature is out of range.
 */
function recoverMessage(
  { modulus, exponent }: RsaPublicKey,
  signature: Uint8Array,
): bigint | undefined {
  const bits = bitLen(modulus);
  if (
    bits < MIN_MODULUS_BITS ||
    bits > MAX_MODULUS_BITS ||
    signature.length !== Math.ceil(bits / 8)
  )
    return undefined;
  if (exponent < 3n || exponent % 2n === 0n || bitLen(exponent) > MAX_EXPONENT_BITS)
    return undefined;
  const value = bytesToNumberBE(signature);
  return value < modulus ? pow(value, exponent, modulus) : undefined;
}

/**
 * RSASSA-PKCS1-v1_5 (section 8.2.2). It compares whole encodings, because parsing the padding has
 * allowed forgeries.
 */
export function verifyPkcs1(
  key: RsaPublicKey,
  hash: HashName,
  digest: Uint8Array,
  signature: Uint8Array,
): boolean {
  const digestInfo = sequence(
    sequence(oid(hashIds[hash]), der(Tag.null)),
    der(Tag.octetString, digest),
  );
  const paddingBytes = signature.length - digestInfo.length - 3;
  const message = recoverMessage(key, signature);
  if (message === undefined || paddingBytes < MIN_PKCS1_PADDING_BYTES) return false;
  return (
    message ===
    bytesToNumberBE(
      Buffer.concat([
        Uint8Array.of(0, 1),
        Buffer.alloc(paddingBytes, 0xff),
        Uint8Array.of(0),
        digestInfo,
      ]),
    )
  );
}

/** The mask generation function MGF1 (appendix B.2.1). */
function generateMask(hash: HashName, seed: Uint8Array, length: number): Uint8Array {
  const blocks = Array.from({ length: Math.ceil(length / seed.length) }, (_, counter) =>
    createHash(hash).update(seed).update(numberToBytesBE(counter, 4)).digest(),
  );
  return Buffer.concat(blocks, length);
}

/** RSASSA-PSS (sections 8.1.2 and 9.1.2), with a salt as long as the digest. */
export function verifyPss(
  key: RsaPublicKey,
  hash: HashName,
  digest: Uint8Array,
  signature: Uint8Array,
): boolean {
  const messageBits = bitLen(key.modulus) - 1;
  const message = recoverMessage(key, signature);
  if (message === undefined || bitLen(message) > messageBits) return false;
  const encoded = numberToBytesBE(message, Math.ceil(messageBits / 8));
  if (encoded.length < 2 * digest.length + 2 || encoded.at(-1) !== PSS_TRAILER) return false;
  const blockLength = encoded.length - digest.length - 1;
  const saltedDigest = encoded.subarray(blockLength, -1);
  const dataBlock = generateMask(hash, saltedDigest, blockLength).map(
    (byte, i) => byte ^ encoded[i]!,
  );
  dataBlock[0]! &= 0xff >> (8 * encoded.length - messageBits);
  // The data block consists of zeros, the byte 1, and the salt.
  if (bytesToNumberBE(dataBlock.subarray(0, -digest.length)) !== 1n) return false;
  return createHash(hash)
    .update(new Uint8Array(8))
    .update(digest)
    .update(dataBlock.subarray(-digest.length))
    .digest()
    .equals(saltedDigest);
}

// The ciphers for encryption at rest, compatible with upstream's
// (k8s.io/apiserver/pkg/storage/value/encrypt).
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";

type Bytes = Uint8Array;

export interface Cipher {
  /** @param key the etcd key, which AES-GCM authenticates */
  seal(key: Bytes, plain: Bytes): Bytes;
  /** Throws if decryption fails. */
  open(key: Bytes, sealed: Bytes): Bytes;
}

const NONCE_LENGTH = 12;
const TAG_LENGTH = 16;
const tooShort = () => new Error("the stored data was shorter than the required size");

/** AES in Galois/Counter Mode. Nonces are random, so a secret is safe for at most 2^32 writes. */
export function aesGcm(secret: Bytes): Cipher {
  const name = `aes-${secret.length * 8}-gcm` as "aes-256-gcm";
  return {
    seal(key, plain) {
      const nonce = randomBytes(NONCE_LENGTH);
      const cipher = createCipheriv(name, secret, nonce).setAAD(key);
      return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
    },
    open(key, sealed) {
      if (sealed.length < NONCE_LENGTH + TAG_LENGTH) throw tooShort();
      const end = sealed.length - TAG_LENGTH;
      const cipher = createDecipheriv(name, secret, sealed.subarray(0, NONCE_LENGTH), {
        authTagLength: TAG_LENGTH,
      })
        .setAAD(key)
        .setAuthTag(sealed.subarray(end));
      try {
        return Buffer.concat([cipher.update(sealed.subarray(NONCE_LENGTH, end)), cipher.final()]);
      } catch (error) {
        throw new Error("cipher: message authentication failed", { cause: error });
      }
    },
  };
}

const BLOCK_LENGTH = 16;

/** AES-CBC, which does not detect tampering. */
export function aesCbc(secret: Bytes): Cipher {
  const name = `aes-${secret.length * 8}-cbc`;
  return {
    seal(_, plain) {
      const iv = randomBytes(BLOCK_LENGTH);
      const cipher = createCipheriv(name, secret, iv);
      return Buffer.concat([iv, cipher.update(plain), cipher.final()]);
    },
    open(_, sealed) {
      if (sealed.length < BLOCK_LENGTH) throw tooShort();
      const cipher = createDecipheriv(name, secret, sealed.subarray(0, BLOCK_LENGTH));
      return Buffer.concat([cipher.update(sealed.subarray(BLOCK_LENGTH)), cipher.final()]);
    },
  };
}

const LONG_NONCE = 24;

/** NaCl's secretbox. node:crypto has no Salsa20, so a library is loaded on demand. */
export async function secretbox(): Promise<(secret: Bytes) => Cipher> {
  const { xsalsa20poly1305: box } = await import("@noble/ciphers/salsa.js");
  return (secret) => ({
    seal(_, plain) {
      const nonce = randomBytes(LONG_NONCE);
      return Buffer.concat([nonce, box(secret, nonce).encrypt(plain)]);
    },
    open(_, sealed) {
      if (sealed.length < LONG_NONCE + TAG_LENGTH) throw tooShort();
      return box(secret, sealed.subarray(0, LONG_NONCE)).decrypt(sealed.subarray(LONG_NONCE));
    },
  });
}

const INFO_LENGTH = 32;

/** Derives a key per value from one seed, which avoids AES-GCM's limit on writes per key. */
export function derivedGcm(seed: Bytes): Cipher {
  const cipherFor = (info: Bytes) => aesGcm(expand(seed, info));
  return {
    seal(key, plain) {
      const info = randomBytes(INFO_LENGTH);
      return Buffer.concat([info, cipherFor(info).seal(key, plain)]);
    },
    open(key, sealed) {
      return cipherFor(sealed.subarray(0, INFO_LENGTH)).open(key, sealed.subarray(INFO_LENGTH));
    },
  };
}

/** HKDF-Expand (RFC 5869). The seed is uniformly random, so HKDF-Extract is unnecessary. */
function expand(seed: Bytes, info: Bytes): Bytes {
  // A 32-byte key needs only the first output block: HMAC(seed, info || 1).
  return createHmac("sha256", seed).update(info).update(Buffer.of(1)).digest();
}

// The part of node:crypto's keys and certificates that the control plane uses. Web Crypto cannot do
// this: it is asynchronous and does not parse certificates. Users' keys may be RSA, ECDSA or
// Ed25519; the cluster signs with ECDSA.
import { ed25519 } from "@noble/curves/ed25519.js";
import { bitLen } from "@noble/curves/utils.js";
import { Buffer } from "../../buffer.ts";
import { createHash, type HashName } from "../../hash.ts";
import { parseCertificate } from "../../tls/x509/certificate.ts";
import { isSignedBy } from "./algorithms.ts";
import { parseChildren, parseElements } from "./der.ts";
import {
  curves,
  ecKeyOf,
  type KeyMaterial,
  readPkcs1,
  readPkcs8,
  readRsaPublicKey,
  readSec1,
  readSpki,
  writeSec1,
  writeSpki,
} from "./key-formats.ts";
import type * as native from "./keys.ts";
import { encodePem, pemBlocks } from "./pem.ts";
import { verifyPkcs1, verifyPss } from "./rsa-verify.ts";

export const constants = { RSA_PKCS1_PSS_PADDING: 6, RSA_PSS_SALTLEN_DIGEST: -1 } as const;

class KeyObject {
  /**
   * jose recognizes a key by this tag, and imports its JWK into Web Crypto to sign and verify
   * tokens.
   */
  readonly [Symbol.toStringTag] = "KeyObject";
  readonly type: "public" | "private";
  readonly material: KeyMaterial;
  readonly asymmetricKeyType: KeyMaterial["algorithm"];
  readonly asymmetricKeyDetails: { namedCurve?: string; modulusLength?: number };

  constructor(type: "public" | "private", material: KeyMaterial) {
    const { algorithm, curve, publicKey } = material;
    this.type = type;
    this.material = type === "private" ? material : { algorithm, curve, publicKey };
    this.asymmetricKeyType = algorithm;
    this.asymmetricKeyDetails =
      algorithm === "rsa"
        ? { modulusLength: bitLen(readRsaPublicKey(publicKey).modulus) }
        : { namedCurve: curve?.opensslName };
  }

  export({
    type,
    format,
  }: {
    type?: string;
    format: "pem" | "der" | "jwk";
  }): string | Buffer | JsonWebKey {
    if (format === "jwk") return jwkOf(this.material);
    if (type !== "spki" && type !== "sec1")
      throw new Error(`kubun/web cannot export a key as ${type}`);
    const bytes = type === "spki" ? writeSpki(this.material) : writeSec1(signingKeyOf(this));
    return format === "der"
      ? bytes
      : encodePem(type === "spki" ? "PUBLIC KEY" : "EC PRIVATE KEY", bytes);
  }
}

function signingKeyOf({ material }: KeyObject): Required<KeyMaterial> {
  const { curve, secretKey } = material;
  if (!curve || !secretKey) throw new Error("kubun/web signs only with private ECDSA keys");
  return { ...material, curve, secretKey };
}

function jwkOf({ curve, publicKey, secretKey }: KeyMaterial): JsonWebKey {
  if (!curve) throw new Error("kubun/web uses only ECDSA keys for tokens");
  const encode = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
  // An uncompressed point is the byte 4 followed by its two coordinates.
  const yOffset = (publicKey.length + 1) / 2;
  const [x, y] = [publicKey.subarray(1, yOffset), publicKey.subarray(yOffset)].map(encode);
  return { kty: "EC", crv: curve.name, x, y, ...(secretKey && { d: encode(secretKey) }) };
}

/** The readers of private keys, by the type of their PEM block. */
const privateKeyReaders = new Map<string, (bytes: Uint8Array) => KeyMaterial>([
  ["PRIVATE KEY", readPkcs8],
  ["EC PRIVATE KEY", readSec1],
  ["RSA PRIVATE KEY", readPkcs1],
]);

const findPemBlock = (pem: string, type: string): Buffer | undefined =>
  pemBlocks(pem).find((block) => block.type === type)?.bytes;

/** Reads an unencrypted private key in PEM. */
export function createPrivateKey(input: string | { key: string }): KeyObject {
  for (const { type, bytes } of pemBlocks(typeof input === "string" ? input : input.key)) {
    const read = privateKeyReaders.get(type);
    if (read) return new KeyObject("private", read(bytes));
  }
  throw new Error("the PEM text has no private key");
}

/** Reads a public or private key in PEM, or a SubjectPublicKeyInfo in DER. */
export function createPublicKey(input: string | KeyObject | { key: Uint8Array }): KeyObject {
  if (input instanceof KeyObject) return new KeyObject("public", input.material);
  if (typeof input !== "string") return new KeyObject("public", readSpki(input.key));
  const spki = findPemBlock(input, "PUBLIC KEY");
  return new KeyObject("public", spki ? readSpki(spki) : createPrivateKey(input).material);
}

export function generateKeyPairSync(
  type: "ec",
  { namedCurve }: { namedCurve: string },
): { privateKey: KeyObject; publicKey: KeyObject } {
  const curve = curves.find(({ name }) => name === namedCurve);
  if (!curve)
    throw new Error(`kubun/web cannot generate this ${type} key: use P-256, P-384 or P-521`);
  const material = ecKeyOf(curve, curve.ecdsa.utils.randomSecretKey());
  return {
    privateKey: new KeyObject("private", material),
    publicKey: new KeyObject("public", material),
  };
}

/**
 * X.509 allows any hash with any curve, and both of the two equivalent values of a signature's S.
 */
const ecdsaOptions = { prehash: false, lowS: false, format: "der" } as const;

export function sign(hash: HashName, data: Uint8Array, key: KeyObject): Uint8Array {
  const { curve, secretKey } = signingKeyOf(key);
  return curve.ecdsa.sign(createHash(hash).update(data).digest(), secretKey, ecdsaOptions);
}

/** @param hash null for Ed25519, which has its own */
export function verify(
  hash: HashName | null,
  data: Uint8Array,
  input: KeyObject | { key: KeyObject; padding: number },
  signature: Uint8Array,
): boolean {
  const { key, padding } = input instanceof KeyObject ? { key: input, padding: undefined } : input;
  const { algorithm, curve, publicKey } = key.material;
  if (algorithm === "ed25519")
    return hash === null && ed25519.verify(signature, data, publicKey, { zip215: false });
  if (hash === null) return false;
  const digest = createHash(hash).update(data).digest();
  if (curve) return curve.ecdsa.verify(signature, digest, publicKey, ecdsaOptions);
  const verifyRsa = padding === constants.RSA_PKCS1_PSS_PADDING ? verifyPss : verifyPkcs1;
  return verifyRsa(readRsaPublicKey(publicKey), hash, digest, signature);
}

export class X509Certificate {
  readonly raw: Buffer;
  readonly validFromDate: Date;
  readonly validToDate: Date;
  readonly #spki: Uint8Array;

  /** @param input PEM as text, or DER as bytes */
  constructor(input: string | Uint8Array) {
    const raw = typeof input === "string" ? findPemBlock(input, "CERTIFICATE") : Buffer.from(input);
    if (!raw) throw new Error("the PEM text has no certificate");
    const { notBefore, notAfter, publicKey } = parseCertificate(raw);
    this.raw = raw;
    this.validFromDate = new Date(notBefore);
    this.validToDate = new Date(notAfter);
    this.#spki = publicKey.encoded;
  }

  get publicKey(): KeyObject {
    return createPublicKey({ key: this.#spki });
  }

  checkPrivateKey(key: KeyObject): boolean {
    return writeSpki(key.material).equals(this.#spki);
  }

  verify(issuerKey: native.KeyObject): boolean {
    const [toBeSigned, algorithm, signature] = parseChildren(parseElements(this.raw)[0]!, 3);
    return isSignedBy(issuerKey, toBeSigned!.fullBytes, algorithm!, signature!);
  }
}

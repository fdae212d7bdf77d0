// Reads and writes keys in DER, for keys.web.ts: SubjectPublicKeyInfo (RFC 5280), PKCS #8 (RFC
// 5208), SEC 1 (RFC 5915) and PKCS #1 (RFC 8017). The readers throw if a key is malformed or of an
// unknown type.
import { ed25519 } from "@noble/curves/ed25519.js";
import { p256, p384, p521 } from "@noble/curves/nist.js";
import { bytesToNumberBE } from "@noble/curves/utils.js";
import {
  bitString,
  constructedTag,
  der,
  type Element,
  oid,
  oidOf,
  parseChildren,
  parseElements,
  sequence,
  Tag,
} from "./der.ts";
import type { RsaPublicKey } from "./rsa-verify.ts";

export const curves = [
  { name: "P-256", opensslName: "prime256v1", id: "1.2.840.10045.3.1.7", ecdsa: p256 },
  { name: "P-384", opensslName: "secp384r1", id: "1.3.132.0.34", ecdsa: p384 },
  { name: "P-521", opensslName: "secp521r1", id: "1.3.132.0.35", ecdsa: p521 },
] as const;
type Curve = (typeof curves)[number];

const algorithmIds = {
  ec: "1.2.840.10045.2.1",
  rsa: "1.2.840.113549.1.1.1",
  ed25519: "1.3.101.112",
} as const;

export interface KeyMaterial {
  readonly algorithm: keyof typeof algorithmIds;
  /** The subjectPublicKey: a curve point, or an RSAPublicKey in DER. */
  readonly publicKey: Uint8Array;
  /** Only for EC keys. */
  readonly curve?: Curve;
  /**
   * Only for private EC keys. Other private keys are read only to compare them with a certificate.
   */
  readonly secretKey?: Uint8Array;
}

function parseSequence(bytes: Uint8Array, minFields: number): Element[] {
  const [element] = parseElements(bytes);
  if (element?.tag !== Tag.sequence) throw new Error("malformed DER: expected a key");
  return parseChildren(element, minFields);
}

function readCurve(id: Element | undefined): Curve {
  const curve = id && curves.find((known) => known.id === oidOf(id));
  if (!curve) throw new Error("unsupported elliptic curve: use P-256, P-384 or P-521");
  return curve;
}

function readAlgorithm(identifier: Element): Pick<KeyMaterial, "algorithm" | "curve"> {
  const [element, parameters] = parseChildren(identifier, 1);
  const id = oidOf(element!);
  if (id === algorithmIds.ec) return { algorithm: "ec", curve: readCurve(parameters) };
  if (id === algorithmIds.rsa) return { algorithm: "rsa" };
  if (id === algorithmIds.ed25519) return { algorithm: "ed25519" };
  throw new Error(`unsupported key algorithm ${id}: use RSA, ECDSA or Ed25519`);
}

/** Derives the public key of a private EC key. */
export const ecKeyOf = (curve: Curve, secretKey: Uint8Array): KeyMaterial => ({
  algorithm: "ec",
  curve,
  secretKey,
  publicKey: curve.ecdsa.getPublicKey(secretKey, false),
});

export function readRsaPublicKey(bytes: Uint8Array): RsaPublicKey {
  const [modulus, exponent] = parseSequence(bytes, 2);
  return {
    modulus: bytesToNumberBE(modulus!.content),
    exponent: bytesToNumberBE(exponent!.content),
  };
}

export function readSpki(bytes: Uint8Array): KeyMaterial {
  const [identifier, bits] = parseSequence(bytes, 2);
  const key = { ...readAlgorithm(identifier!), publicKey: bits!.content.subarray(1) };
  key.curve?.ecdsa.Point.fromBytes(key.publicKey).assertValidity();
  return key;
}

/** @param outerCurve the curve that an enclosing PKCS #8 structure names */
export function readSec1(bytes: Uint8Array, outerCurve?: Curve): KeyMaterial {
  const [, secretKey, parameters] = parseSequence(bytes, 2);
  return ecKeyOf(
    outerCurve ?? readCurve(parameters && parseChildren(parameters)[0]),
    secretKey!.content,
  );
}

export function readPkcs1(bytes: Uint8Array): KeyMaterial {
  const [, modulus, exponent] = parseSequence(bytes, 9);
  return { algorithm: "rsa", publicKey: sequence(modulus!.fullBytes, exponent!.fullBytes) };
}

export function readPkcs8(bytes: Uint8Array): KeyMaterial {
  const [, identifier, privateKey] = parseSequence(bytes, 3);
  const { algorithm, curve } = readAlgorithm(identifier!);
  if (algorithm === "ec") return readSec1(privateKey!.content, curve);
  if (algorithm === "rsa") return readPkcs1(privateKey!.content);
  return { algorithm, publicKey: ed25519.getPublicKey(parseChildren(privateKey!, 1)[0]!.content) };
}

export function writeSpki({ algorithm, curve, publicKey }: KeyMaterial): Buffer {
  const identifier = [oid(algorithmIds[algorithm])];
  if (curve) identifier.push(oid(curve.id));
  if (algorithm === "rsa") identifier.push(der(Tag.null));
  return sequence(sequence(...identifier), bitString(publicKey));
}

export const writeSec1 = ({ curve, secretKey, publicKey }: Required<KeyMaterial>): Buffer =>
  sequence(
    der(Tag.integer, Uint8Array.of(1)),
    der(Tag.octetString, secretKey),
    der(constructedTag(0), oid(curve.id)),
    der(constructedTag(1), bitString(publicKey)),
  );

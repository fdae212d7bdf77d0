// Writes X.509 certificates of version 3 (RFC 5280, section 4.1).

import { Buffer } from "../../buffer.ts";
import { createHash } from "../../hash.ts";
import { type Signer, signerOf } from "./algorithms.ts";
import {
  bitString,
  constructedTag,
  der,
  type Element,
  namedBits,
  oid,
  oidOf,
  parseChildren,
  parseElements,
  primitiveTag,
  sequence,
  Tag,
  time,
} from "./der.ts";
import { type KeyObject, X509Certificate } from "./keys.ts";
import { encodePem } from "./pem.ts";
import { subjectField } from "./subject.ts";

const extension = (id: string, value: Uint8Array, isCritical = false): Buffer =>
  sequence(
    oid(id),
    ...(isCritical ? [der(Tag.boolean, Uint8Array.of(0xff))] : []),
    der(Tag.octetString, value),
  );

const SUBJECT_KEY_IDENTIFIER = "2.5.29.14";
const AUTHORITY_KEY_IDENTIFIER = "2.5.29.35";
export const SUBJECT_ALTERNATIVE_NAME = "2.5.29.17";

/** Numbers of the bits of keyUsage. */
const keyUsages = {
  digitalSignature: 0,
  nonRepudiation: 1,
  keyEncipherment: 2,
  dataEncipherment: 3,
  keyAgreement: 4,
  keyCertSign: 5,
  cRLSign: 6,
  encipherOnly: 7,
  decipherOnly: 8,
} as const;
export type KeyUsage = keyof typeof keyUsages;

export const extensions = {
  basicConstraints: (isCa: boolean) =>
    extension(
      "2.5.29.19",
      sequence(...(isCa ? [der(Tag.boolean, Uint8Array.of(0xff))] : [])),
      true,
    ),
  keyUsage: (names: readonly KeyUsage[]) =>
    extension("2.5.29.15", namedBits(names.map((name) => keyUsages[name])), true),
  /** @param ids object identifiers */
  extendedKeyUsage: (ids: readonly string[]) => extension("2.5.29.37", sequence(...ids.map(oid))),
  subjectKeyIdentifier: (id: Uint8Array) =>
    extension(SUBJECT_KEY_IDENTIFIER, der(Tag.octetString, id)),
  authorityKeyIdentifier: (id: Uint8Array) =>
    extension(AUTHORITY_KEY_IDENTIFIER, sequence(der(primitiveTag(0), id))),
  subjectAlternativeName: (names: readonly Uint8Array[], isCritical = false) =>
    extension(SUBJECT_ALTERNATIVE_NAME, sequence(...names), isCritical),
  /** Permits one domain with its subdomains, and no IP address (RFC 5280, section 4.2.1.10). */
  nameConstraints: (domain: string) => {
    const permitted = sequence(der(primitiveTag(2), Buffer.from(domain)));
    // An address and a mask of zeros, for IPv4 and for IPv6.
    const excluded = [8, 32].map((size) => sequence(der(primitiveTag(7), new Uint8Array(size))));
    const subtrees = [der(constructedTag(0), permitted), der(constructedTag(1), ...excluded)];
    return extension("2.5.29.30", sequence(...subtrees), true);
  },
};

/**
 * Returns the value of the extension with the OID `id`. Throws if the list contains that extension
 * more than once.
 */
export function findExtension(list: Element | undefined, id: string): Uint8Array | undefined {
  const [found, duplicate] = list
    ? parseChildren(list).filter((e) => oidOf(parseChildren(e, 2)[0]!) === id)
    : [];
  if (duplicate) throw new Error(`duplicate extension ${id}`);
  return found && parseChildren(found).at(-1)!.content;
}

/** The key identifier: the SHA-1 hash of the public key's bits (RFC 5280, section 4.2.1.2). */
function keyIdentifier(publicKey: Uint8Array): Uint8Array {
  const [info] = parseElements(publicKey);
  return createHash("sha1").update(parseChildren(info!, 2)[1]!.content.subarray(1)).digest();
}

export const spkiOf = (key: KeyObject): Buffer => key.export({ type: "spki", format: "der" });

export interface Issuer {
  /** The issuer's distinguished name in DER. */
  readonly name: Uint8Array;
  readonly keyIdentifier: Uint8Array;
  readonly notAfter: Date;
}

function extensionListOf({ raw }: { raw: Uint8Array }): Element | undefined {
  const [toBeSigned] = parseChildren(parseElements(raw)[0]!, 3);
  const field = parseChildren(toBeSigned!, 6).find(({ tag }) => tag === constructedTag(3));
  return field && parseElements(field.content)[0];
}

/** The extensions of a certificate that hold for another key and issuer too. */
export function renewableExtensions(pem: string): Uint8Array[] {
  const list = extensionListOf(new X509Certificate(pem));
  const identifiers = [SUBJECT_KEY_IDENTIFIER, AUTHORITY_KEY_IDENTIFIER];
  return (list ? parseChildren(list) : [])
    .filter((each) => !identifiers.includes(oidOf(parseChildren(each, 2)[0]!)))
    .map(({ fullBytes }) => fullBytes);
}

/** Reads the fields of a CA certificate that are needed to issue certificates. */
export function issuerOf(pem: string): Issuer {
  const certificate = new X509Certificate(pem);
  const id = findExtension(extensionListOf(certificate), SUBJECT_KEY_IDENTIFIER);
  return {
    name: subjectField(certificate.raw).fullBytes,
    keyIdentifier: id
      ? parseElements(id)[0]!.content
      : keyIdentifier(spkiOf(certificate.publicKey)),
    notAfter: certificate.validToDate,
  };
}

export interface TbsCertificate {
  /** Distinguished names in DER. */
  subject: Uint8Array;
  issuer: Uint8Array;
  notBefore: Date;
  notAfter: Date;
  /** The SubjectPublicKeyInfo in DER. */
  publicKey: Uint8Array;
  extensions: readonly Uint8Array[];
}

/** Signs a certificate with the issuer's key, and returns it in PEM. */
export function signCertificate(c: TbsCertificate, key: KeyObject): string {
  const signer = signerOf(key);
  const serial = crypto.getRandomValues(new Uint8Array(16));
  // RFC 5280 requires a positive number, and DER forbids leading zeros.
  serial[0] = (serial[0]! & 0x7f) | 0x40;
  const toBeSigned = sequence(
    der(constructedTag(0), der(Tag.integer, Uint8Array.of(2))),
    der(Tag.integer, serial),
    signer.algorithm,
    c.issuer,
    sequence(time(c.notBefore), time(c.notAfter)),
    c.subject,
    c.publicKey,
    der(constructedTag(3), sequence(...c.extensions)),
  );
  return signedPem("CERTIFICATE", toBeSigned, signer);
}

/** Wraps content with its algorithm and signature, as both certificates and CSRs do. */
export const signedDer = (content: Buffer, signer: Signer): Buffer =>
  sequence(content, signer.algorithm, bitString(signer.sign(content)));

export const signedPem = (label: string, content: Buffer, signer: Signer): string =>
  encodePem(label, signedDer(content, signer));

export { keyIdentifier };

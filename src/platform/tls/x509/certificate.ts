// Parses a certificate, and refuses what Go's x509.ParseCertificate refuses.
import { constructedTag, type Element, oidOf, parseElements, primitiveTag, Tag } from "./der.ts";
import { CertificateError } from "./error.ts";
import { type Extensions, parseExtensions } from "./extensions.ts";
import { hasGodebug } from "./godebug.ts";
import { type PublicKey, parsePublicKey } from "./public-key.ts";
import {
  bitsOf,
  childrenOf,
  expectTag,
  integerOf,
  latin1,
  stringOf,
  takeOptional,
  timeOf,
} from "./values.ts";

/** In milliseconds since the epoch. Both ends are included. */
export interface Validity {
  readonly notBefore: number;
  readonly notAfter: number;
}

export interface Signed {
  readonly content: Uint8Array;
  /** An AlgorithmIdentifier. */
  readonly algorithm: Element;
  readonly signature: Uint8Array;
}

export interface Certificate extends Validity, Readonly<Extensions> {
  readonly raw: Uint8Array;
  readonly version: number;
  /** The DER of the distinguished names. They are compared byte for byte, without normalization. */
  readonly issuer: string;
  readonly subject: string;
  readonly commonName: string;
  /** What messages call the certificate. */
  readonly label: string;
  readonly publicKey: PublicKey;
  readonly signed: Signed;
}

const COMMON_NAME = "2.5.4.3";
const ORGANIZATION = "2.5.4.10";

/** The last value of each attribute of a distinguished name, by object identifier. */
function attributesOf(name: Element): Map<string, string> {
  const attributes = childrenOf(name).flatMap((set) => childrenOf(set, Tag.set));
  return new Map(
    attributes.map((attribute) => {
      const [type, value] = childrenOf(attribute);
      if (!type || !value) throw new Error("invalid RDNSequence");
      return [oidOf(type), stringOf(value)];
    }),
  );
}

function takeVersion(fields: Element[]): number {
  const field = takeOptional(fields, constructedTag(0));
  const version = field ? Number(integerOf(parseElements(field.content)[0])) + 1 : 1;
  if (version < 1 || version > 3) throw new Error("invalid version");
  return version;
}

/** @param fields what follows the public key */
function extensionsOf(fields: Element[]): Extensions {
  // The unique identifiers of the issuer and the subject.
  takeOptional(fields, primitiveTag(1));
  takeOptional(fields, primitiveTag(2));
  const field = takeOptional(fields, constructedTag(3));
  return field ? parseExtensions(childrenOf(parseElements(field.content)[0])) : {};
}

function parse(raw: Uint8Array): Certificate {
  const [certificate, trailing] = parseElements(raw);
  if (trailing) throw new Error("trailing data");
  const [toBeSigned, outerAlgorithm, signature] = childrenOf(certificate);
  const fields = childrenOf(toBeSigned);
  const takeSequence = (): Element => expectTag(fields.shift(), Tag.sequence);
  const version = takeVersion(fields);
  const serial = integerOf(fields.shift());
  // Some proxies that inspect TLS issue such certificates.
  if (serial < 0n && !hasGodebug("x509negativeserial"))
    throw new Error("negative serial number; set GODEBUG=x509negativeserial=1 to accept it");
  const algorithm = takeSequence();
  if (latin1(algorithm.fullBytes) !== latin1(expectTag(outerAlgorithm, Tag.sequence).fullBytes))
    throw new Error("inner and outer signature algorithm identifiers don't match");
  const issuer = takeSequence();
  attributesOf(issuer);
  const [notBefore, notAfter] = childrenOf(takeSequence());
  const subject = takeSequence();
  const attributes = attributesOf(subject);
  const commonName = attributes.get(COMMON_NAME) ?? "";
  const publicKey = parsePublicKey(takeSequence());
  const { bytes, unused } = bitsOf(signature);
  return {
    ...(version === 3 ? extensionsOf(fields) : {}),
    raw,
    version,
    issuer: latin1(issuer.fullBytes),
    subject: latin1(subject.fullBytes),
    commonName,
    label: commonName || (attributes.get(ORGANIZATION) ?? `serial:${serial}`),
    notBefore: timeOf(notBefore),
    notAfter: timeOf(notAfter),
    publicKey,
    signed: {
      content: toBeSigned!.fullBytes,
      algorithm,
      // No algorithm makes a signature that ends inside a byte.
      signature: unused === 0 ? bytes : new Uint8Array(),
    },
  };
}

/** @throws CertificateError if the DER is not a well-formed certificate */
export function parseCertificate(raw: Uint8Array): Certificate {
  try {
    return parse(raw);
  } catch (error) {
    throw new CertificateError(`x509: ${(error as Error).message}`);
  }
}

// Creates, parses and signs certificate signing requests (PKCS #10, RFC 2986).

import { Buffer } from "../buffer.ts";
import { generateEcKeys, type KeyPair, privatePem } from "./certificate.ts";
import { isSignedBy, signerOf } from "./x509/algorithms.ts";
import {
  extensions,
  findExtension,
  issuerOf,
  type KeyUsage,
  SUBJECT_ALTERNATIVE_NAME,
  signCertificate,
  signedPem,
  spkiOf,
} from "./x509/certificate.ts";
import {
  constructedTag,
  der,
  type Element,
  oid,
  oidOf,
  parseChildren,
  parseElements,
  sequence,
  Tag,
} from "./x509/der.ts";
import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from "./x509/keys.ts";
import { type AltNames, encodeAltNames, readAltNames } from "./x509/names.ts";
import { encodeSubject, issuedSubject, readSubject, type Subject } from "./x509/subject.ts";

/** The subject and alternative names in a CSR. */
export type CsrIdentity = Subject & AltNames;

export interface SigningOptions {
  keyUsages: readonly KeyUsage[];
  /** Object identifiers of extKeyUsage. */
  extendedUsages: readonly string[];
  notBefore: Date;
  notAfter: Date;
}

/** The extensionRequest attribute (PKCS #9). */
const EXTENSION_REQUEST = "1.2.840.113549.1.9.14";

/** Parses the fields of a CSR that are used here, mostly leaving them in DER. */
function parse(pem: string) {
  const [, base64] =
    /-----BEGIN (?:NEW )?CERTIFICATE REQUEST-----([^-]*)-----END (?:NEW )?CERTIFICATE REQUEST-----/.exec(
      pem,
    ) ?? [];
  if (!base64) throw new Error("PEM block type must be CERTIFICATE REQUEST");
  return parseDer(Buffer.from(base64, "base64"));
}

function parseDer(bytes: Uint8Array) {
  const [request, trailing] = parseElements(bytes);
  if (!request || trailing) throw new Error("malformed DER: expected one certificate request");
  const [info, algorithm, signature] = parseChildren(request, 3) as [Element, Element, Element];
  const [, name, publicKey, attributes] = parseChildren(info, 3) as [
    Element,
    Element,
    Element,
    Element | undefined,
  ];
  const [names, duplicate] = (attributes ? parseChildren(attributes) : [])
    .map((attribute) => parseChildren(attribute, 2))
    .filter(([type]) => oidOf(type!) === EXTENSION_REQUEST)
    .flatMap(
      ([, values]) => findExtension(parseChildren(values!, 1)[0], SUBJECT_ALTERNATIVE_NAME) ?? [],
    );
  if (duplicate) throw new Error(`duplicate extension ${SUBJECT_ALTERNATIVE_NAME}`);
  return {
    info,
    algorithm,
    signature,
    name,
    publicKey,
    names: names
      ? readAltNames(names)
      : { emailAddresses: [], dnsNames: [], uris: [], ipAddresses: [], rawNames: [] },
  };
}

/**
 * Generates a key and a CSR, both in PEM.
 * @param hosts a server's DNS names and IP addresses
 */
export function generateCsr(
  name: Subject,
  hosts: readonly string[] = [],
): { request: string; key: string } {
  const { publicKey, privateKey } = generateEcKeys();
  const extensionRequest = () =>
    sequence(
      oid(EXTENSION_REQUEST),
      der(Tag.set, sequence(extensions.subjectAlternativeName(encodeAltNames(hosts)))),
    );
  const attributes = der(constructedTag(0), ...(hosts.length > 0 ? [extensionRequest()] : []));
  const info = sequence(
    der(Tag.integer, Uint8Array.of(0)),
    encodeSubject(name),
    spkiOf(publicKey),
    attributes,
  );
  return {
    request: signedPem("CERTIFICATE REQUEST", info, signerOf(privateKey)),
    key: privatePem(privateKey),
  };
}

/**
 * Returns the key of a CSR in DER, and a check of its signature. Throws if the CSR is malformed.
 */
export function publicKeyOfCsr(bytes: Uint8Array): { key: KeyObject; isSelfSigned(): boolean } {
  const { info, algorithm, signature, publicKey } = parseDer(bytes);
  const key = createPublicKey({
    key: Buffer.from(publicKey.fullBytes),
    format: "der",
    type: "spki",
  });
  return {
    key,
    isSelfSigned() {
      try {
        return isSignedBy(key, info.fullBytes, algorithm, signature);
      } catch {
        // The algorithm is unknown, or does not match the key.
        return false;
      }
    },
  };
}

/** Parses a CSR in PEM. Throws if it is malformed. */
export function parseCsr(pem: string): CsrIdentity {
  const { name, names } = parse(pem);
  const { rawNames: _, ...others } = names;
  return { ...readSubject(name), ...others };
}

/**
 * Signs a CSR and returns the certificate in PEM. It expires no later than the CA. Throws if the
 * CSR's signature is invalid or the CA has expired.
 */
export function signCsr(pem: string, options: SigningOptions, issuer: KeyPair): string {
  const { info, algorithm, signature, name, publicKey, names } = parse(pem);
  const key = createPublicKey({
    key: Buffer.from(publicKey.fullBytes),
    format: "der",
    type: "spki",
  });
  if (!isSignedBy(key, info.fullBytes, algorithm, signature))
    throw new Error("the request's signature does not match its key");
  const parent = issuerOf(issuer.cert);
  if (parent.notAfter <= new Date())
    throw new Error(`the signer has expired: NotAfter=${parent.notAfter.toISOString()}`);
  const subject = issuedSubject(name);
  // Without a subject, the names must be critical (RFC 5280, section 4.2.1.6).
  const altNames = extensions.subjectAlternativeName(names.rawNames, subject.equals(sequence()));
  const contents = {
    subject,
    issuer: parent.name,
    publicKey: publicKey.fullBytes,
    notBefore: options.notBefore,
    notAfter: new Date(Math.min(options.notAfter.getTime(), parent.notAfter.getTime())),
    extensions: [
      ...(options.keyUsages.length ? [extensions.keyUsage(options.keyUsages)] : []),
      ...(options.extendedUsages.length
        ? [extensions.extendedKeyUsage(options.extendedUsages)]
        : []),
      extensions.basicConstraints(false),
      extensions.authorityKeyIdentifier(parent.keyIdentifier),
      ...(names.rawNames.length ? [altNames] : []),
    ],
  };
  return signCertificate(contents, createPrivateKey(issuer.key));
}

/** When a certificate expires; undefined if it cannot be parsed. */
export function notAfterOf(pem: string): Date | undefined {
  try {
    return new X509Certificate(pem).validToDate;
  } catch {
    return undefined;
  }
}

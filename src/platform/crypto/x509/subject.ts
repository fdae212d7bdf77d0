// The identity in a certificate or a CSR (RFC 5280, section 4.1.2.4), by the rules
// of Go's crypto/x509. Every component that approves, signs or authenticates uses
// this parser, so that they all see the same user.

import { Buffer } from "../../buffer.ts";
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
} from "./der.ts";

const ORGANIZATION = "2.5.4.10";
const COMMON_NAME = "2.5.4.3";
/** Kubernetes' attribute for a user's UID. */
const USER_UID = "1.3.6.1.4.1.57683.2";
const SERIAL_NUMBER = "2.5.4.5";
/**
 * The attributes of Go's pkix.Name in the order that it writes them: C, ST, L, street, postal code,
 * O, OU, CN, serial number.
 */
const standardTypes = [
  "2.5.4.6",
  "2.5.4.8",
  "2.5.4.7",
  "2.5.4.9",
  "2.5.4.17",
  ORGANIZATION,
  "2.5.4.11",
  COMMON_NAME,
  SERIAL_NUMBER,
];

export interface Subject {
  /** The last CN; "" if there is none. */
  commonName: string;
  /** Every O, in order. */
  organizations: readonly string[];
  /** Every user UID; absent if there is none. */
  uids?: readonly string[];
}

interface Attribute {
  readonly type: string;
  readonly value: string;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

function checkCharset(text: string, allowed: RegExp, type: string): string {
  if (!allowed.test(text)) throw new Error(`invalid ${type}`);
  return text;
}

function bmpString(bytes: Uint8Array): string {
  if (bytes.length % 2 !== 0) throw new Error("invalid BMPString");
  const text = Buffer.from(bytes).swap16().toString("utf16le");
  return checkCharset(
    text.endsWith("\0") ? text.slice(0, -1) : text,
    /^[^\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]*$/,
    "BMPString",
  );
}

const stringTypes: Readonly<Record<number, (bytes: Uint8Array) => string>> = {
  [Tag.utf8]: (bytes) => utf8.decode(bytes),
  [Tag.numeric]: (bytes) => checkCharset(latin1(bytes), /^[0-9 ]*$/, "NumericString"),
  // "*" and "&" are not in X.680's alphabet, but Go accepts them because CAs have issued them.
  [Tag.printable]: (bytes) =>
    checkCharset(latin1(bytes), /^[A-Za-z0-9 '()+,\-./:=?*&]*$/, "PrintableString"),
  [Tag.t61]: latin1,
  [Tag.ia5]: (bytes) => checkCharset(latin1(bytes), /^[^\x80-\xff]*$/, "IA5String"),
  [Tag.bmp]: bmpString,
};

function expectTag(element: Element, tag: number): Element {
  if (element.tag !== tag) throw new Error("invalid RDNSequence");
  return element;
}

/** All attributes in order, including those of multi-valued RDNs. */
function attributesOf(name: Element): Attribute[] {
  return parseChildren(expectTag(name, Tag.sequence))
    .flatMap((rdn) => parseChildren(expectTag(rdn, Tag.set)))
    .map((pair) => {
      const [type, value] = parseChildren(expectTag(pair, Tag.sequence), 2) as [Element, Element];
      const decode = stringTypes[value.tag];
      if (!decode) throw new Error(`invalid RDNSequence: unsupported string type ${value.tag}`);
      return { type: oidOf(type), value: decode(value.content) };
    });
}

const valuesOf = (attributes: readonly Attribute[], type: string): string[] =>
  attributes.filter((attribute) => attribute.type === type).map(({ value }) => value);

const rdn = (type: string, value: string): Buffer =>
  der(Tag.set, sequence(oid(type), der(Tag.utf8, Buffer.from(value))));

/** A distinguished name in DER. */
export const encodeSubject = ({ commonName, organizations, uids = [] }: Subject): Buffer =>
  sequence(
    ...organizations.map((o) => rdn(ORGANIZATION, o)),
    rdn(COMMON_NAME, commonName),
    ...uids.map((uid) => rdn(USER_UID, uid)),
  );

/** Parses a distinguished name. Throws if it is malformed. */
export function readSubject(name: Element): Subject {
  const attributes = attributesOf(name);
  const uids = valuesOf(attributes, USER_UID);
  return {
    commonName: valuesOf(attributes, COMMON_NAME).at(-1) ?? "",
    organizations: valuesOf(attributes, ORGANIZATION),
    ...(uids.length > 0 ? { uids } : {}),
  };
}

/**
 * The subject that a signer issues for the name in a CSR: the standard attributes only, with one
 * CN. As in upstream's signer, other attributes are dropped, so that a verifier that parses
 * subjects differently cannot find an identity that the approver did not see.
 */
export function issuedSubject(name: Element): Buffer {
  const attributes = attributesOf(name);
  const rdns = standardTypes.flatMap((type) => {
    const values = valuesOf(attributes, type);
    const kept =
      type === COMMON_NAME || type === SERIAL_NUMBER ? values.slice(-1).filter(Boolean) : values;
    return kept.map((value) => rdn(type, value));
  });
  return sequence(Buffer.concat(rdns));
}

/** The subject field of a certificate in DER. Throws if it is malformed. */
export function subjectField(certificate: Uint8Array): Element {
  const [toBeSigned] = parseChildren(parseElements(certificate)[0]!, 3);
  const fields = parseChildren(toBeSigned!, 6);
  // Version 1 certificates omit the version.
  return fields[fields[0]!.tag === constructedTag(0) ? 5 : 4]!;
}

const noSubject: Subject = { commonName: "", organizations: [] };
/**
 * Caches subjects by certificate buffer. All requests on one connection use the same buffer, so it
 * is parsed once.
 */
const parsed = new WeakMap<Uint8Array, Subject>();

/**
 * The identity in a certificate. A subject that Go would refuse identifies no user: its CN is "".
 * @param certificate in DER; the caller has verified it
 */
export function subjectOf(certificate: Uint8Array): Subject {
  let subject = parsed.get(certificate);
  if (!subject) {
    try {
      subject = readSubject(subjectField(certificate));
    } catch {
      subject = noSubject;
    }
    parsed.set(certificate, subject);
  }
  return subject;
}

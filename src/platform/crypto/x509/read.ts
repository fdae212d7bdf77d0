// Reads the fields of a certificate that the API validates (RFC 5280, section 4.1).

import { Buffer } from "../../buffer.ts";
import { findExtension, SUBJECT_ALTERNATIVE_NAME } from "./certificate.ts";
import { constructedTag, type Element, parseChildren, parseElements, Tag } from "./der.ts";
import { type AltNames, readAltNames } from "./names.ts";

const BASIC_CONSTRAINTS = "2.5.29.19";

export interface CertificateFields {
  /** SubjectPublicKeyInfo in DER. */
  readonly publicKey: Uint8Array;
  /** Milliseconds since the epoch. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Whether basicConstraints marks it as a CA, as in Go. OpenSSL also looks at the key usage. */
  readonly isCa: boolean;
  readonly names: AltNames | undefined;
}

function timeOf({ content }: Element): number {
  const text = Buffer.from(content).toString("latin1");
  // UTCTime has two digits for the years 1950 to 2049.
  const full = text.length === 13 ? `${text < "50" ? "20" : "19"}${text}` : text;
  const format = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/;
  const time = format.test(full)
    ? Date.parse(full.replace(format, "$1-$2-$3T$4:$5:$6Z"))
    : Number.NaN;
  if (Number.isNaN(time)) throw new Error("malformed DER: expected a time");
  return time;
}

/** Parses a certificate in DER. Throws if it is malformed. */
export function readCertificate(der: Uint8Array): CertificateFields {
  const [certificate, trailing] = parseElements(der);
  if (!certificate || trailing) throw new Error("malformed DER: expected one certificate");
  const fields = parseChildren(parseChildren(certificate, 3)[0]!, 6);
  const [, , , validity, , publicKey, ...optional] =
    fields[0]!.tag === constructedTag(0) ? fields.slice(1) : fields;
  if (!validity || !publicKey) throw new Error("malformed DER: incomplete certificate");
  const [notBefore, notAfter] = parseChildren(validity, 2).map(timeOf) as [number, number];
  const wrapped = optional.find(({ tag }) => tag === constructedTag(3));
  const extension = (id: string) => findExtension(wrapped && parseChildren(wrapped, 1)[0], id);
  const [constraints, names] = [extension(BASIC_CONSTRAINTS), extension(SUBJECT_ALTERNATIVE_NAME)];
  const [flag] = constraints ? parseChildren(parseElements(constraints)[0]!) : [];
  return {
    publicKey: publicKey.fullBytes,
    notBefore,
    notAfter,
    isCa: flag?.tag === Tag.boolean && flag.content[0] !== 0,
    names: names && readAltNames(names),
  };
}

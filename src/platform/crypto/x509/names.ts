// Subject alternative names (RFC 5280, section 4.2.1.6).

import { Buffer } from "../../buffer.ts";
import { bytesOfIp, ipOf } from "../../tls/x509/addresses.ts";
import { der, parseChildren, parseElements, primitiveTag } from "./der.ts";

/** The tags of the supported GeneralName types. */
const kinds = { emailAddresses: 1, dnsNames: 2, uris: 6, ipAddresses: 7 } as const;

export type AltNames = Record<keyof typeof kinds, string[]>;

export const encodeAltNames = (hosts: readonly string[]): Buffer[] =>
  hosts.map((host) => {
    const address = bytesOfIp(host);
    return address
      ? der(primitiveTag(kinds.ipAddresses), address)
      : der(primitiveTag(kinds.dnsNames), Buffer.from(host, "latin1"));
  });

/**
 * Parses a subjectAltName. `rawNames` holds the DER encoding of each name whose type is supported.
 */
export function readAltNames(value: Uint8Array): AltNames & { rawNames: Uint8Array[] } {
  const all = parseChildren(parseElements(value)[0]!);
  const ofKind = (kind: keyof typeof kinds) =>
    all.filter(({ tag }) => tag === primitiveTag(kinds[kind]));
  const texts = (kind: keyof typeof kinds) =>
    ofKind(kind).map(({ content }) => Buffer.from(content).toString("latin1"));
  return {
    emailAddresses: texts("emailAddresses"),
    dnsNames: texts("dnsNames"),
    uris: texts("uris"),
    ipAddresses: ofKind("ipAddresses").map(({ content }) => ipOf(content)),
    rawNames: all
      .filter(({ tag }) => Object.values(kinds).some((n) => tag === primitiveTag(n)))
      .map(({ fullBytes }) => fullBytes),
  };
}

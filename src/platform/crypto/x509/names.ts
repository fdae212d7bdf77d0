// Subject alternative names (RFC 5280, section 4.2.1.6).

import { Buffer } from "../../buffer.ts";
import { isIP } from "../../ip-version.ts";
import { der, parseChildren, parseElements, primitiveTag } from "./der.ts";

export function bytesOfIp(address: string): Uint8Array {
  if (isIP(address) === 4) return Uint8Array.from(address.split(".").map(Number));
  // URL normalizes an embedded IPv4 address to hexadecimal.
  const [before = "", after] = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const groups = (text = "") => (text === "" ? [] : text.split(":"));
  const [head, tail] = [groups(before), groups(after)];
  const all = [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail];
  return Buffer.from(all.map((g) => g.padStart(4, "0")).join(""), "hex");
}

export function ipOf(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".");
  if (bytes.length !== 16) throw new Error(`an IP address of ${bytes.length} bytes`);
  const groups = Buffer.from(bytes).toString("hex").match(/.{4}/g)!;
  return new URL(`http://[${groups.join(":")}]`).hostname.slice(1, -1);
}

/** The tags of the supported GeneralName types. */
const kinds = { emailAddresses: 1, dnsNames: 2, uris: 6, ipAddresses: 7 } as const;

export type AltNames = Record<keyof typeof kinds, string[]>;

export const encodeAltNames = (hosts: readonly string[]): Buffer[] =>
  hosts.map((host) =>
    isIP(host)
      ? der(primitiveTag(kinds.ipAddresses), bytesOfIp(host))
      : der(primitiveTag(kinds.dnsNames), Buffer.from(host, "latin1")),
  );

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

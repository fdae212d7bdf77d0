// Test helpers for BGP messages.
import { bytesOf, parseNetwork } from "../../../api/rules/ip.ts";
import { IPV4, IPV6 } from "../model/family.ts";
import { eachPrefix, type Nlri } from "./nlri.ts";
import type { Session } from "./session.ts";
import type { Prefixes } from "./writer.ts";

export const session = (overrides: Partial<Session> = {}): Session => ({
  internal: true,
  fourOctetAs: true,
  extendedNextHop: false,
  families: new Set([IPV4, IPV6]),
  addPathReceive: new Set(),
  addPathSend: new Set(),
  ...overrides,
});

/** Encodes prefixes as NLRI, each with the ADD-PATH identifier `path` if that is given. */
export function prefixes(texts: readonly string[], path?: number): Prefixes {
  const each = texts.map((text) => {
    const { family, base, prefix } = parseNetwork(text);
    const label =
      path === undefined ? [] : [path >>> 24, (path >>> 16) & 255, (path >>> 8) & 255, path & 255];
    return Uint8Array.from([
      ...label,
      prefix,
      ...bytesOf({ family, value: base }).subarray(0, (prefix + 7) >> 3),
    ]);
  });
  const write = (n: number, into: Uint8Array, at: number) => {
    into.set(each[n]!, at);
    return at + each[n]!.length;
  };
  return { count: each.length, write };
}

/**
 * Formats each prefix as its significant bytes and length, followed by its ADD-PATH identifier if
 * that is not 0: "10.1/16 7".
 */
export function textsOf(nlri: Nlri): string[] {
  const found: string[] = [];
  eachPrefix(nlri, (path, length, at) => {
    const bytes = nlri.bytes.subarray(at, at + ((length + 7) >> 3));
    found.push(`${[...bytes].join(".")}/${length}${path === 0 ? "" : ` ${path}`}`);
  });
  return found;
}

export const hex = (text: string): Uint8Array =>
  Uint8Array.from(Buffer.from(text.replace(/\s+/g, ""), "hex"));

// Parses one resource record in the syntax of zone files (RFC 1035, section 5.1).
import { bytesOf, type Family, parseAddress } from "../api/rules/ip.ts";
import { typeNumber } from "./model/types.ts";
import type { RecordData, ResourceRecord } from "./wire.ts";

const DEFAULT_TTL = 3600;
const MAX_STRING_BYTES = 255;
const secondsByUnit: Readonly<Record<string, number>> = { m: 60, h: 3600, d: 86_400, w: 604_800 };

function nameOf(text: string): string {
  const name = text.replace(/^@$|\.$/, "");
  if (name.length > 253 || !/^([^.]{1,63}(\.[^.]{1,63})*)?$/.test(name))
    throw new Error(`${JSON.stringify(text)} is not a domain name`);
  return name;
}

function uint16Of(text: string): number {
  if (/^\d+$/.test(text) && Number(text) < 2 ** 16) return Number(text);
  throw new Error(`${JSON.stringify(text)} is not a number from 0 to 65535`);
}

/** Parses "60" or "1h30m". */
function secondsOf(text: string): number {
  if (!/^\d[\dsmhdw]*$/i.test(text)) throw new Error(`${JSON.stringify(text)} is not a TTL`);
  return text
    .toLowerCase()
    .matchAll(/(\d+)(\D?)/g)
    .reduce((sum, [, count, unit]) => sum + Number(count) * (secondsByUnit[unit!] ?? 1), 0);
}

function addressOf(text: string, family: Family): Uint8Array {
  const address = parseAddress(text);
  if (address?.family === family) return bytesOf(address);
  throw new Error(`${JSON.stringify(text)} is not an ${family} address`);
}

/** A long text becomes several character-strings. */
function characterStrings(word: string): Uint8Array[] {
  const bytes = new TextEncoder().encode(word.replace(/^"|"$/g, "").replace(/\\(.)/g, "$1"));
  return Array.from({ length: Math.ceil(bytes.length / MAX_STRING_BYTES) || 1 }, (_, i) => {
    const part = bytes.subarray(i * MAX_STRING_BYTES, (i + 1) * MAX_STRING_BYTES);
    return Uint8Array.of(part.length, ...part);
  });
}

/** Each takes as many fields as it has parameters, except for TXT. */
const dataParsers: Readonly<Record<string, (...fields: string[]) => RecordData>> = {
  A: (address) => ({ type: "A", address: addressOf(address, "IPv4") }),
  AAAA: (address) => ({ type: "AAAA", address: addressOf(address, "IPv6") }),
  CNAME: (target) => ({ type: "CNAME", target: nameOf(target) }),
  MX: (preference, target) => {
    const number = uint16Of(preference);
    const parts = [Uint8Array.of(number >> 8, number & 255), nameOf(target)];
    return { type: "OTHER", code: typeNumber("MX")!, parts };
  },
  NS: (target) => ({ type: "NS", target: nameOf(target) }),
  PTR: (target) => ({ type: "PTR", target: nameOf(target) }),
  SOA: (mname, rname, serial, refresh, retry, expire, minimum) => ({
    type: "SOA",
    mname: nameOf(mname),
    rname: nameOf(rname),
    numbers: [
      secondsOf(serial),
      secondsOf(refresh),
      secondsOf(retry),
      secondsOf(expire),
      secondsOf(minimum),
    ],
  }),
  SRV: (priority, weight, port, target) => ({
    type: "SRV",
    priority: uint16Of(priority),
    weight: uint16Of(weight),
    port: uint16Of(port),
    target: nameOf(target),
  }),
  TXT: (...words) => ({
    type: "OTHER",
    code: typeNumber("TXT")!,
    parts: words.flatMap(characterStrings),
  }),
};

/** Parses "NAME [TTL] [IN] TYPE DATA". Every name is absolute. Throws for invalid text. */
export function parseRecord(text: string): ResourceRecord {
  const tokens = text.match(/"(?:\\.|[^"\\])*"|;.*|[^\s();"]+/g) ?? [];
  const [name = "", ...words] = tokens.filter((token) => !token.startsWith(";"));
  let ttl = DEFAULT_TTL;
  while (/^(\d|IN$)/i.test(words[0] ?? "")) {
    const word = words.shift()!;
    if (/^\d/.test(word)) ttl = secondsOf(word);
  }
  const type = words.shift()?.toUpperCase() ?? "";
  const parse = dataParsers[type];
  if (!parse) throw new Error(`the type of "${text}" is not one of ${Object.keys(dataParsers)}`);
  if (type !== "TXT" && words.length !== parse.length)
    throw new Error(`"${text}" has ${words.length} fields after ${type}, not ${parse.length}`);
  return { name: nameOf(name), ttl, data: parse(...words) };
}

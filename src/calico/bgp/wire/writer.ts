// Encodes UPDATE messages, with as many prefixes in each as fit.
import { type AsSegment, type Attributes, AttributeType } from "../model/attributes.ts";
import { afiOf, type Family, IPV4, UNICAST } from "../model/family.ts";
import { frame, HEADER_LENGTH, MAX_MESSAGE_LENGTH, MessageType } from "./frame.ts";
import { MAX_PREFIX_BYTES } from "./nlri.ts";
import { AS_TRANS, encodeU16, encodeU32 } from "./open.ts";

/** The session parameters that the encoding depends on. */
export interface Encoding {
  fourOctetAs: boolean;
  addPathSend: ReadonlySet<Family>;
}

/** A list of prefixes that are written directly into the message. */
export interface Prefixes {
  readonly count: number;
  /** Writes the nth prefix, with its path identifier under ADD-PATH. Returns the end offset. */
  write(n: number, into: Uint8Array, at: number): number;
}

const TRANSITIVE = 0x40;
const OPTIONAL = 0x80;
const OPTIONAL_TRANSITIVE = OPTIONAL | TRANSITIVE;
const EXTENDED = 0x10;

const twoOctetAs = (as: number) => (as > 0xffff ? AS_TRANS : as);
const encodeAsPath = (segments: readonly AsSegment[], fourOctets: boolean) =>
  segments.flatMap(({ type, ases }) => [
    type,
    ases.length,
    ...ases.flatMap((as) => (fourOctets ? encodeU32(as) : encodeU16(twoOctetAs(as)))),
  ]);
const hasFourOctetAs = (segments: readonly AsSegment[]) =>
  segments.some(({ ases }) => ases.some((as) => as > 0xffff));

/** Encodes all attributes except the next hop, ordered by type. */
export function encodeAttributes(a: Attributes, fourOctetAs: boolean): Uint8Array {
  const out: number[] = [];
  const add = (flags: number, type: number, value: ArrayLike<number>) => {
    if (value.length > 255) out.push(flags | EXTENDED, type, ...encodeU16(value.length));
    else out.push(flags, type, value.length);
    for (let i = 0; i < value.length; i++) out.push(value[i]!);
  };
  add(TRANSITIVE, AttributeType.origin, [a.origin]);
  add(TRANSITIVE, AttributeType.asPath, encodeAsPath(a.asPath, fourOctetAs));
  if (a.med !== undefined) add(OPTIONAL, AttributeType.med, encodeU32(a.med));
  if (a.localPref !== undefined) add(TRANSITIVE, AttributeType.localPref, encodeU32(a.localPref));
  if (a.atomicAggregate) add(TRANSITIVE, AttributeType.atomicAggregate, []);
  if (a.aggregator) {
    const { as, address } = a.aggregator;
    add(OPTIONAL_TRANSITIVE, AttributeType.aggregator, [
      ...(fourOctetAs ? encodeU32(as) : encodeU16(twoOctetAs(as))),
      ...encodeU32(address),
    ]);
  }
  if (a.communities)
    add(OPTIONAL_TRANSITIVE, AttributeType.communities, a.communities.flatMap(encodeU32));
  if (a.originatorId !== undefined)
    add(OPTIONAL, AttributeType.originatorId, encodeU32(a.originatorId));
  if (a.clusterList) add(OPTIONAL, AttributeType.clusterList, a.clusterList.flatMap(encodeU32));
  if (a.extendedCommunities)
    add(OPTIONAL_TRANSITIVE, AttributeType.extendedCommunities, a.extendedCommunities);
  if (!fourOctetAs) {
    if (hasFourOctetAs(a.asPath))
      add(OPTIONAL_TRANSITIVE, AttributeType.as4Path, encodeAsPath(a.asPath, true));
    if (a.aggregator && a.aggregator.as > 0xffff)
      add(OPTIONAL_TRANSITIVE, AttributeType.as4Aggregator, [
        ...encodeU32(a.aggregator.as),
        ...encodeU32(a.aggregator.address),
      ]);
  }
  if (a.largeCommunities)
    add(OPTIONAL_TRANSITIVE, AttributeType.largeCommunities, a.largeCommunities.flatMap(encodeU32));
  for (const { flags, type, value } of a.unrecognized ?? []) add(flags, type, value);
  return Uint8Array.from(out);
}

/** A scratch buffer for the current message. */
const buffer = new Uint8Array(MAX_MESSAGE_LENGTH);
const writeU16 = (at: number, n: number) => {
  buffer[at] = n >> 8;
  buffer[at + 1] = n & 0xff;
};

/**
 * Writes as many prefixes as fit, starting at `from`. Returns the index of the first unwritten
 * prefix, and the end offset.
 */
function fill(
  prefixes: Prefixes,
  from: number,
  start: number,
  limit: number,
): { next: number; end: number } {
  let [next, end] = [from, start];
  while (next < prefixes.count && end + MAX_PREFIX_BYTES <= limit)
    end = prefixes.write(next++, buffer, end);
  return { next, end };
}

const finish = (length: number) =>
  frame(MessageType.update, buffer.subarray(HEADER_LENGTH, length));

/**
 * Announces prefixes with the same attributes. Returns undefined if the attributes leave no space
 * for a prefix.
 */
export function encodeAnnouncements(
  family: Family,
  attributes: Attributes,
  prefixes: Prefixes,
  { fourOctetAs }: Encoding,
): Uint8Array[] | undefined {
  const { nextHop } = attributes;
  const usesClassicNlri = family === IPV4 && nextHop.length === 4;
  const others = encodeAttributes(attributes, fourOctetAs);
  const list = usesClassicNlri
    ? Uint8Array.from([...others, TRANSITIVE, AttributeType.nextHop, 4, ...nextHop])
    : others;
  const messages: Uint8Array[] = [];
  const ATTRIBUTES = HEADER_LENGTH + 4;
  writeU16(HEADER_LENGTH, 0);
  if (usesClassicNlri) {
    const start = ATTRIBUTES + list.length;
    if (start + MAX_PREFIX_BYTES > MAX_MESSAGE_LENGTH) return undefined;
    for (let at = 0; at < prefixes.count;) {
      writeU16(HEADER_LENGTH + 2, list.length);
      buffer.set(list, ATTRIBUTES);
      const { next, end } = fill(prefixes, at, start, MAX_MESSAGE_LENGTH);
      messages.push(finish(end));
      at = next;
    }
    return messages;
  }
  // MP_REACH_NLRI must be the first attribute (RFC 7606 section 5.1).
  const head = [
    OPTIONAL | EXTENDED,
    AttributeType.mpReach,
    0,
    0,
    0,
    afiOf[family],
    UNICAST,
    nextHop.length,
    ...nextHop,
    0,
  ];
  const limit = MAX_MESSAGE_LENGTH - list.length;
  if (ATTRIBUTES + head.length + MAX_PREFIX_BYTES > limit) return undefined;
  for (let at = 0; at < prefixes.count;) {
    buffer.set(head, ATTRIBUTES);
    const { next, end } = fill(prefixes, at, ATTRIBUTES + head.length, limit);
    writeU16(ATTRIBUTES + 2, end - ATTRIBUTES - 4);
    buffer.set(list, end);
    writeU16(HEADER_LENGTH + 2, end + list.length - ATTRIBUTES);
    messages.push(finish(end + list.length));
    at = next;
  }
  return messages;
}

export function encodeWithdrawals(family: Family, prefixes: Prefixes): Uint8Array[] {
  const messages: Uint8Array[] = [];
  for (let at = 0; at < prefixes.count;) {
    if (family === IPV4) {
      const start = HEADER_LENGTH + 2;
      const { next, end } = fill(prefixes, at, start, MAX_MESSAGE_LENGTH - 2);
      writeU16(HEADER_LENGTH, end - start);
      writeU16(end, 0);
      messages.push(finish(end + 2));
      at = next;
      continue;
    }
    const [start, head] = [
      HEADER_LENGTH + 4,
      [OPTIONAL | EXTENDED, AttributeType.mpUnreach, 0, 0, 0, afiOf[family], UNICAST],
    ];
    writeU16(HEADER_LENGTH, 0);
    buffer.set(head, start);
    const { next, end } = fill(prefixes, at, start + head.length, MAX_MESSAGE_LENGTH);
    writeU16(start + 2, end - start - 4);
    writeU16(HEADER_LENGTH + 2, end - start);
    messages.push(finish(end));
    at = next;
  }
  return messages;
}

export function endOfRib(family: Family): Uint8Array {
  const attribute =
    family === IPV4 ? [] : [OPTIONAL, AttributeType.mpUnreach, 3, 0, afiOf[family], UNICAST];
  return frame(MessageType.update, Uint8Array.from([0, 0, 0, attribute.length, ...attribute]));
}

// Decodes path attributes, with the error handling of RFC 7606.

import { copyBytes } from "../../../platform/bytes.ts";
import {
  type AsSegment,
  type Attributes,
  AttributeType,
  type OpaqueAttribute,
  pathLength,
  Segment,
} from "../model/attributes.ts";
import { BgpError, Code, Update } from "../model/notification.ts";
import { AS_TRANS } from "./open.ts";
import type { Session } from "./session.ts";

const Flag = { optional: 0x80, transitive: 0x40, partial: 0x20, extended: 0x10 } as const;
const categoryMask = Flag.optional | Flag.transitive;

/** RFC 7606's "attribute discard" and "treat-as-withdraw". */
type ErrorHandling = "discard" | "withdraw";

export interface DecodedAttributes {
  /** The next hop is separate, because it depends on the family. */
  attributes: Omit<Attributes, "nextHop">;
  nextHop?: Uint8Array;
  mpReach?: Uint8Array;
  mpUnreach?: Uint8Array;
  /** The routes count as withdrawn. */
  treatAsWithdraw: boolean;
  /** The names of missing mandatory attributes, other than NEXT_HOP. */
  missing: string[];
  /** Error messages for the log. */
  faults: string[];
}

type Draft = { -readonly [K in keyof Attributes]?: Attributes[K] } & {
  as4Path?: readonly AsSegment[];
  as4Aggregator?: { as: number; address: number };
  mpReach?: Uint8Array;
  mpUnreach?: Uint8Array;
};

interface AttributeSpec {
  name: string;
  flags: number;
  /** Decodes the value into the draft. Returns false if it is malformed. */
  read(draft: Draft, value: Uint8Array, session: Session): boolean;
  fault: ErrorHandling;
  /** Whether the attribute is ignored if it comes from an eBGP peer. */
  internal?: true;
}

const u32 = (b: Uint8Array, at = 0) =>
  ((b[at]! << 24) | (b[at + 1]! << 16) | (b[at + 2]! << 8) | b[at + 3]!) >>> 0;

function numbers(value: Uint8Array): number[] {
  const found = [];
  for (let at = 0; at < value.length; at += 4) found.push(u32(value, at));
  return found;
}

const isList = (value: Uint8Array, size: number) => value.length > 0 && value.length % size === 0;

/** Returns undefined for an unknown, empty or truncated segment, or for AS 0 (RFC 7607). */
function readPath(value: Uint8Array, size: 2 | 4): AsSegment[] | undefined {
  const path: AsSegment[] = [];
  for (let at = 0; at < value.length;) {
    const [type, count] = [value[at]!, value[at + 1] ?? 0];
    const end = at + 2 + count * size;
    if ((type !== Segment.set && type !== Segment.sequence) || count === 0 || end > value.length)
      return undefined;
    const ases = [];
    for (at += 2; at < end; at += size)
      ases.push(size === 4 ? u32(value, at) : (value[at]! << 8) | value[at + 1]!);
    if (ases.includes(0)) return undefined;
    path.push({ type, ases });
  }
  return path;
}

const optional = Flag.optional;
const transitive = Flag.transitive;
const optionalTransitive = categoryMask;

/** Builds a reader that stores the decoded value under `key`. */
const into =
  <K extends keyof Draft>(
    key: K,
    read: (value: Uint8Array, session: Session) => Draft[K] | undefined,
  ): AttributeSpec["read"] =>
  (draft, value, session) => {
    const decoded = read(value, session);
    if (decoded !== undefined) draft[key] = decoded;
    return decoded !== undefined;
  };
const number = (value: Uint8Array) => (value.length === 4 ? u32(value) : undefined);
const aggregator = (value: Uint8Array, size: number) => {
  if (value.length !== size + 4) return undefined;
  return { as: size === 4 ? u32(value) : (value[0]! << 8) | value[1]!, address: u32(value, size) };
};

const attributeSpecs: Readonly<Record<number, AttributeSpec>> = {
  [AttributeType.origin]: {
    name: "ORIGIN",
    flags: transitive,
    fault: "withdraw",
    read: into("origin", (v) => (v.length === 1 && v[0]! <= 2 ? v[0] : undefined)),
  },
  [AttributeType.asPath]: {
    name: "AS_PATH",
    flags: transitive,
    fault: "withdraw",
    read: into("asPath", (v, { fourOctetAs }) => readPath(v, fourOctetAs ? 4 : 2)),
  },
  [AttributeType.nextHop]: {
    name: "NEXT_HOP",
    flags: transitive,
    fault: "withdraw",
    read: into("nextHop", (v) => (v.length === 4 ? copyBytes(v) : undefined)),
  },
  [AttributeType.med]: {
    name: "MULTI_EXIT_DISC",
    flags: optional,
    fault: "withdraw",
    read: into("med", number),
  },
  [AttributeType.localPref]: {
    name: "LOCAL_PREF",
    flags: transitive,
    fault: "withdraw",
    read: into("localPref", number),
    internal: true,
  },
  [AttributeType.atomicAggregate]: {
    name: "ATOMIC_AGGREGATE",
    flags: transitive,
    fault: "discard",
    read: into("atomicAggregate", (v) => (v.length === 0 ? true : undefined)),
  },
  [AttributeType.aggregator]: {
    name: "AGGREGATOR",
    flags: optionalTransitive,
    fault: "discard",
    read: into("aggregator", (v, { fourOctetAs }) => aggregator(v, fourOctetAs ? 4 : 2)),
  },
  [AttributeType.communities]: {
    name: "COMMUNITIES",
    flags: optionalTransitive,
    fault: "withdraw",
    read: into("communities", (v) => (isList(v, 4) ? numbers(v) : undefined)),
  },
  [AttributeType.originatorId]: {
    name: "ORIGINATOR_ID",
    flags: optional,
    fault: "withdraw",
    internal: true,
    read: into("originatorId", number),
  },
  [AttributeType.clusterList]: {
    name: "CLUSTER_LIST",
    flags: optional,
    fault: "withdraw",
    internal: true,
    read: into("clusterList", (v) => (isList(v, 4) ? numbers(v) : undefined)),
  },
  [AttributeType.mpReach]: {
    name: "MP_REACH_NLRI",
    flags: optional,
    fault: "withdraw",
    read: into("mpReach", (v) => v),
  },
  [AttributeType.mpUnreach]: {
    name: "MP_UNREACH_NLRI",
    flags: optional,
    fault: "withdraw",
    read: into("mpUnreach", (v) => v),
  },
  [AttributeType.extendedCommunities]: {
    name: "EXTENDED_COMMUNITIES",
    flags: optionalTransitive,
    fault: "withdraw",
    read: into("extendedCommunities", (v) => (isList(v, 8) ? copyBytes(v) : undefined)),
  },
  [AttributeType.as4Path]: {
    name: "AS4_PATH",
    flags: optionalTransitive,
    fault: "discard",
    read: into("as4Path", (v) => readPath(v, 4)),
  },
  [AttributeType.as4Aggregator]: {
    name: "AS4_AGGREGATOR",
    flags: optionalTransitive,
    fault: "discard",
    read: into("as4Aggregator", (v) => aggregator(v, 4)),
  },
  [AttributeType.largeCommunities]: {
    name: "LARGE_COMMUNITY",
    flags: optionalTransitive,
    fault: "withdraw",
    read: into("largeCommunities", (v) => (isList(v, 12) ? numbers(v) : undefined)),
  },
};

/**
 * Attribute types that reset the session if they appear twice in an UPDATE. For other types, the
 * first occurrence is used.
 */
const mustBeUnique: ReadonlySet<number> = new Set([AttributeType.mpReach, AttributeType.mpUnreach]);

const mandatory = [AttributeType.origin, AttributeType.asPath] as const;

/** Reads all attributes of a message. Throws a BgpError for errors that require a session reset. */
export function decodeAttributes(bytes: Uint8Array, session: Session): DecodedAttributes {
  const draft: Draft = {};
  const others: OpaqueAttribute[] = [];
  const seen = new Set<number>();
  const faults: string[] = [];
  let treatAsWithdraw = false;
  const recordFault = (what: string, fault: ErrorHandling) => {
    faults.push(
      fault === "withdraw"
        ? `${what}, so its routes are treated as withdrawn`
        : `${what}, so it is discarded`,
    );
    treatAsWithdraw ||= fault === "withdraw";
  };
  for (let at = 0; at < bytes.length;) {
    const [flags, type] = [bytes[at]!, bytes[at + 1]!];
    const head = flags & Flag.extended ? 4 : 3;
    const length = head === 4 ? (bytes[at + 2]! << 8) | bytes[at + 3]! : bytes[at + 2]!;
    if (at + head > bytes.length || at + head + length > bytes.length) {
      recordFault("the last attribute is truncated", "withdraw");
      break;
    }
    const whole = bytes.subarray(at, at + head + length);
    const value = whole.subarray(head);
    at += whole.length;
    if (seen.has(type)) {
      if (mustBeUnique.has(type)) throw new BgpError(Code.update, Update.malformedAttributes);
      continue;
    }
    seen.add(type);
    const spec = attributeSpecs[type];
    if (!spec) {
      if (!(flags & Flag.optional))
        throw new BgpError(Code.update, Update.unrecognizedWellKnown, copyBytes(whole));
      if (flags & Flag.transitive)
        others.push({ flags: categoryMask | Flag.partial, type, value: copyBytes(value) });
    } else if (spec.internal && !session.internal) continue;
    else if ((flags & categoryMask) !== spec.flags)
      recordFault(`${spec.name} has invalid flags`, spec.fault);
    else if (!spec.read(draft, value, session))
      recordFault(`${spec.name} is malformed`, spec.fault);
  }
  const { nextHop, mpReach, mpUnreach, as4Path, as4Aggregator, ...known } = draft;
  if (!session.fourOctetAs) mergeFourOctets(known, as4Path, as4Aggregator);
  if (others.length > 0) known.unrecognized = others.sort((a, b) => a.type - b.type);
  const { origin = 0, asPath = [] } = known;
  return {
    attributes: { ...known, origin, asPath },
    ...(nextHop ? { nextHop } : {}),
    ...(mpReach ? { mpReach } : {}),
    ...(mpUnreach ? { mpUnreach } : {}),
    treatAsWithdraw,
    missing: mandatory.filter((type) => !seen.has(type)).map((type) => attributeSpecs[type]!.name),
    faults,
  };
}

/** Merges AS4_PATH and AS4_AGGREGATOR into the two-octet attributes (RFC 6793 section 4.2.3). */
function mergeFourOctets(
  draft: Draft,
  path: readonly AsSegment[] | undefined,
  aggregator: Draft["as4Aggregator"],
): void {
  if (draft.aggregator && draft.aggregator.as !== AS_TRANS) return;
  if (draft.aggregator && aggregator) draft.aggregator = aggregator;
  if (!path || !draft.asPath) return;
  let surplus = pathLength(draft.asPath) - pathLength(path);
  if (surplus < 0) return;
  const front: AsSegment[] = [];
  for (const { type, ases } of draft.asPath) {
    if (surplus === 0) break;
    const taken = type === Segment.sequence ? ases.slice(0, surplus) : ases;
    front.push({ type, ases: taken });
    surplus -= type === Segment.sequence ? taken.length : 1;
  }
  const [last, next] = [front.at(-1), path[0]];
  const joins =
    last?.type === Segment.sequence &&
    next?.type === Segment.sequence &&
    last.ases.length + next.ases.length <= 255;
  draft.asPath = joins
    ? [
        ...front.slice(0, -1),
        { type: Segment.sequence, ases: [...last.ases, ...next.ases] },
        ...path.slice(1),
      ]
    : [...front, ...path];
}

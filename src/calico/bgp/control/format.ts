// Formats replies exactly like BIRD 2, so that birdc and other tools can parse them.
import { formatAddress } from "../../../api/rules/ip.ts";
import { type AsSegment, type Attributes, Segment } from "../model/attributes.ts";
import { familyNames } from "../model/family.ts";
import { DEFAULT_LOCAL_PREF } from "../rib/decision.ts";

export interface ReplyLine {
  code: number;
  text: string;
}

const origins = ["IGP", "EGP", "Incomplete"] as const;
const MAX_AGE_FOR_TIME_OF_DAY = 20 * 3_600_000;

/**
 * Formats the time of day, or the date for older times.
 * @param at milliseconds since the epoch
 * @param length 12 with milliseconds, or 8 without
 */
export function timeText(at: number, now: number, length = 12): string {
  const local = new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString();
  return now - at < MAX_AGE_FOR_TIME_OF_DAY ? local.slice(11, 11 + length) : local.slice(0, 10);
}

export function addressText(bytes: Uint8Array): string {
  const value = bytes.subarray(0, 16).reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  return formatAddress({ family: bytes.length === 4 ? familyNames[0]! : familyNames[1]!, value });
}

/** Formats a 32-bit identifier, such as a router ID, as an IPv4 address. */
export const identifierText = (n: number): string =>
  formatAddress({ family: "IPv4", value: BigInt(n) });

export const pathText = (path: readonly AsSegment[]): string =>
  path
    .map(({ type, ases }) => (type === Segment.set ? `{${ases.join(" ")}}` : ases.join(" ")))
    .join(" ");

/** Formats a route's origin AS and ORIGIN attribute, such as "[AS64513i]". */
export function originText({ asPath, origin }: Attributes): string {
  const last = asPath.at(-1);
  const as = last?.type === Segment.sequence ? `AS${last.ases.at(-1)}` : "";
  return `[${as}${origins[origin]![0]!.replace("I", "i").replace("E", "e")}]`;
}

/** The lines of `show route all`. */
export function attributeLines(a: Attributes): string[] {
  const groups = (list: readonly number[], size: number) =>
    Array.from(
      { length: list.length / size },
      (_, i) => `(${list.slice(i * size, (i + 1) * size).join(", ")})`,
    ).join(" ");
  const pair = (c: number) => `(${c >>> 16},${c & 0xffff})`;
  const rows: [string, string | number | undefined][] = [
    ["origin", origins[a.origin]],
    ["as_path", pathText(a.asPath)],
    ["next_hop", a.nextHop.length === 0 ? undefined : addressText(a.nextHop)],
    ["med", a.med],
    ["local_pref", a.localPref ?? DEFAULT_LOCAL_PREF],
    ["atomic_aggr", a.atomicAggregate ? "" : undefined],
    ["aggregator", a.aggregator && `${identifierText(a.aggregator.address)} AS${a.aggregator.as}`],
    ["community", a.communities?.map(pair).join(" ")],
    ["originator_id", a.originatorId === undefined ? undefined : identifierText(a.originatorId)],
    ["cluster_list", a.clusterList?.map(identifierText).join(" ")],
    ["large_community", a.largeCommunities && groups(a.largeCommunities, 3)],
  ];
  return rows.flatMap(([name, value]) => (value === undefined ? [] : [`\tBGP.${name}: ${value}`]));
}

// Timestamps and durations, in the forms that Go reads and writes.

import { parseExactDuration } from "../../codec/time.ts";
import { type Functions, memberOverload, type Overload } from "../model/functions.ts";
import { durationType, intType, stringType, timestampType } from "../model/types.ts";
import { CelError, Duration, Timestamp } from "../model/values.ts";

const SECOND = 1_000_000_000n;
const minTimestamp = BigInt(Date.parse("0001-01-01T00:00:00Z")) * 1_000_000n;
const maxTimestamp = BigInt(Date.parse("9999-12-31T23:59:59Z")) * 1_000_000n + SECOND - 1n;

/** Parses a duration such as "1h30m", "-1.5s" or "0". Throws a CelError. */
export function parseDuration(text: string): Duration {
  try {
    return new Duration(parseExactDuration(text));
  } catch {
    throw new CelError(`time: invalid duration ${JSON.stringify(text)}`);
  }
}

/** The fraction of a second, without trailing zeros. */
function decimals(nanos: bigint): string {
  return nanos === 0n ? "" : `.${String(nanos).padStart(9, "0").replace(/0+$/, "")}`;
}

/** Formats a duration in seconds, such as "5400s" or "1.5s". */
export function formatDuration({ nanos }: Duration): string {
  const size = nanos < 0n ? -nanos : nanos;
  return `${nanos < 0n ? "-" : ""}${size / SECOND}${decimals(size % SECOND)}s`;
}

const RFC3339 = /^(\d{4}-\d\d-\d\d)[Tt](\d\d:\d\d:\d\d)(?:\.(\d+))?([Zz]|[+-]\d\d:\d\d)$/;

/** Parses an RFC 3339 timestamp. Throws a CelError. */
export function parseTimestamp(text: string): Timestamp {
  const m = RFC3339.exec(text);
  const millis = m ? Date.parse(`${m[1]}T${m[2]}${m[4]!.toUpperCase()}`) : Number.NaN;
  // JavaScript would parse 30 February as 2 March.
  const isValid =
    m && !Number.isNaN(millis) && new Date(`${m[1]}T00:00:00Z`).toISOString().startsWith(m[1]!);
  if (!isValid)
    throw new CelError(
      `parsing time ${JSON.stringify(text)} as "2006-01-02T15:04:05Z07:00": cannot parse`,
    );
  return checkedTimestamp(
    BigInt(millis) * 1_000_000n + BigInt((m[3] ?? "").slice(0, 9).padEnd(9, "0")),
    fixedOffset(m[4]!),
  );
}

function checkedTimestamp(nanos: bigint, offset = 0): Timestamp {
  if (nanos < minTimestamp || nanos > maxTimestamp) throw new CelError("timestamp overflow");
  return new Timestamp(nanos, offset);
}

export const addTime = (t: Timestamp, nanos: bigint): Timestamp =>
  checkedTimestamp(t.nanos + nanos, t.offset);
export const fromSeconds = (seconds: bigint): Timestamp => checkedTimestamp(seconds * SECOND);
export const toSeconds = ({ nanos }: Timestamp): bigint =>
  (nanos - (((nanos % SECOND) + SECOND) % SECOND)) / SECOND;

export function formatTimestamp(t: Timestamp): string {
  const seconds = toSeconds(t);
  const local = new Date(Number(seconds) * 1000 + t.offset * 60_000).toISOString().slice(0, 19);
  const [hours, minutes] = [Math.trunc(Math.abs(t.offset) / 60), Math.abs(t.offset) % 60].map((n) =>
    String(n).padStart(2, "0"),
  );
  return `${local}${decimals(t.nanos - seconds * SECOND)}${t.offset === 0 ? "Z" : `${t.offset < 0 ? "-" : "+"}${hours}:${minutes}`}`;
}

/**
 * Parses a UTC offset such as "+02:00" into minutes. Returns undefined for a time zone name such as
 * "Europe/Paris".
 */
function fixedOffset(zone: string): number | undefined {
  const m = /^([+-]?)(\d\d):(\d\d)$/.exec(zone);
  return m ? (m[1] === "-" ? -1 : 1) * (Number(m[2]) * 60 + Number(m[3])) : undefined;
}

const formats = new Map<string, Intl.DateTimeFormat>();

/** A Date whose UTC fields show the local time in the zone. */
function inZone(t: Timestamp, zone: string): Date {
  const millis =
    Number(t.nanos / 1_000_000n) - (t.nanos < 0n && t.nanos % 1_000_000n !== 0n ? 1 : 0);
  if (zone === "" || zone === "UTC") return new Date(millis);
  const offset = fixedOffset(zone);
  if (offset !== undefined) return new Date(millis + offset * 60_000);
  let format = formats.get(zone);
  if (!format) {
    try {
      format = new Intl.DateTimeFormat("en-US", {
        timeZone: zone,
        hourCycle: "h23",
        year: "numeric",
        month: "2-digit",
        day: "2-digit",
        hour: "2-digit",
        minute: "2-digit",
        second: "2-digit",
      });
    } catch {
      throw new CelError(`unknown time zone ${zone}`);
    }
    formats.set(zone, format);
  }
  const part = Object.fromEntries(
    format.formatToParts(new Date(millis)).map(({ type, value }) => [type, Number(value)]),
  );
  return new Date(
    Date.UTC(
      part.year!,
      part.month! - 1,
      part.day,
      part.hour,
      part.minute,
      part.second,
      ((millis % 1000) + 1000) % 1000,
    ),
  );
}

const dayOfYear = (d: Date) =>
  Math.floor(
    (Date.UTC(d.getUTCFullYear(), d.getUTCMonth(), d.getUTCDate()) -
      Date.UTC(d.getUTCFullYear(), 0)) /
      86_400_000,
  );

const getter = (name: string, get: (date: Date) => number): readonly Overload[] => [
  memberOverload(`timestamp_to_${name}`, [timestampType], intType, (t: Timestamp) =>
    BigInt(get(inZone(t, "UTC"))),
  ),
  memberOverload(
    `timestamp_to_${name}_with_tz`,
    [timestampType, stringType],
    intType,
    (t: Timestamp, zone: string) => BigInt(get(inZone(t, zone))),
  ),
];
const durationGetter = (name: string, unit: bigint) =>
  memberOverload(`duration_to_${name}`, [durationType], intType, (d: Duration) => d.nanos / unit);

export const time: Functions = {
  getFullYear: getter("year", (d) => d.getUTCFullYear()),
  getMonth: getter("month", (d) => d.getUTCMonth()),
  getDayOfYear: getter("day_of_year", dayOfYear),
  getDayOfMonth: getter("day_of_month", (d) => d.getUTCDate() - 1),
  getDate: getter("day_of_month_1_based", (d) => d.getUTCDate()),
  getDayOfWeek: getter("day_of_week", (d) => d.getUTCDay()),
  getHours: [...getter("hours", (d) => d.getUTCHours()), durationGetter("hours", 3600n * SECOND)],
  getMinutes: [
    ...getter("minutes", (d) => d.getUTCMinutes()),
    durationGetter("minutes", 60n * SECOND),
  ],
  getSeconds: [...getter("seconds", (d) => d.getUTCSeconds()), durationGetter("seconds", SECOND)],
  getMilliseconds: [
    ...getter("milliseconds", (d) => d.getUTCMilliseconds()),
    durationGetter("milliseconds", 1_000_000n),
  ],
};

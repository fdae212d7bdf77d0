// Times on the command line.
import { duration, type Option, optionalText } from "../../api/options/option.ts";

const DAY = 86_400_000;

/**
 * Formats a time in the local zone, in a form that `--at` and `--since` accept:
 * 2026-05-04T10:15:30.250+02:00.
 */
export function localTime(time: number): string {
  const offset = -new Date(time).getTimezoneOffset();
  const zone =
    offset === 0
      ? "Z"
      : `${offset < 0 ? "-" : "+"}${new Date(Math.abs(offset) * 60_000).toISOString().slice(11, 16)}`;
  return new Date(time + offset * 60_000).toISOString().slice(0, -1) + zone;
}

/**
 * Parses a time or an age to epoch milliseconds. A time without a zone is local, and one without a
 * date is today's.
 */
export function parseTime(text: string, now: number = Date.now()): number {
  const [ago, days = "0", rest] = /^(?:(\d+)d)?((?:\d+(?:\.\d+)?(?:ms|s|m|h))*)$/.exec(text) ?? [];
  if (ago) return Math.floor(now - Number(days) * DAY - duration(0, "").parse(rest || "0"));
  const [matches, date = localTime(now).slice(0, 10), clock = "00:00", zone = ""] =
    /^(\d{4}-\d\d-\d\d)?(?:(?:^|[T ])(\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)?)?$/.exec(
      text,
    ) ?? [];
  const time = matches ? Date.parse(`${date}T${clock}${zone}`) : Number.NaN;
  // Date.parse turns 30 February into a day in March.
  if (Number.isNaN(time) || !new Date(date).toISOString().startsWith(date))
    throw new Error(
      'must be a duration before now such as "10m" or "2d", or a time such as "14:30" or "2026-05-04T14:30:00Z"',
    );
  return time;
}

export const timeFlag = (help: string): Option<number | undefined> => ({
  ...(optionalText("TIME", help) as Option<never>),
  parse: (text) => parseTime(text),
});

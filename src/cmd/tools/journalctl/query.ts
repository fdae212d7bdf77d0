// The command line of journalctl.
import { parseArgs } from "node:util";
import { UsageError } from "../../model/flags.ts";

export interface JournalQuery {
  /** Without ".service". Undefined for all. */
  units: string[] | undefined;
  /** The number of most recent lines. */
  tail: number | undefined;
  /** In milliseconds since the epoch. */
  since: number | undefined;
  follows: boolean;
  isReversed: boolean;
}

const options = {
  unit: { type: "string", short: "u", multiple: true },
  lines: { type: "string", short: "n" },
  since: { type: "string", short: "S" },
  follow: { type: "boolean", short: "f" },
  reverse: { type: "boolean", short: "r" },
  // Lines are always printed whole, as the component wrote them.
  output: { type: "string", short: "o" },
  all: { type: "boolean", short: "a" },
  boot: { type: "boolean", short: "b" },
  catalog: { type: "boolean", short: "x" },
  full: { type: "boolean", short: "l" },
  "no-pager": { type: "boolean" },
  "pager-end": { type: "boolean", short: "e" },
  quiet: { type: "boolean", short: "q" },
} as const;

const millisecondsByUnit = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Parses "5 min ago", "-5m", "today", "@SECONDS" or a date. */
function timeOf(text: string, now: number): number {
  const [, count, unit] = /^-?(\d+) ?(?!mo|ms)([smhd])[a-z]*( ago)?$/.exec(text) ?? [];
  if (unit) return now - Number(count) * millisecondsByUnit[unit as "s"];
  if (text === "now") return now;
  if (text === "today") return new Date(now).setHours(0, 0, 0, 0);
  if (/^@\d+$/.test(text)) return Number(text.slice(1)) * 1000;
  const time = /^\d{4}-/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(time)) throw new Error(`Failed to parse timestamp: ${text}`);
  return time;
}

/** Throws a UsageError for what the stand-in lacks. */
export function parseJournalQuery(args: readonly string[], now: number): JournalQuery {
  try {
    // parseArgs takes a value with a leading dash only after "=".
    const joined = args.join("\0").replace(/(--since|-S)\0-/, "--since=-");
    const { values } = parseArgs({ args: joined.split("\0").filter(Boolean), options });
    const { follow = false, lines = follow ? "10" : "all", output = "short" } = values;
    if (!/^(\d+|all)$/.test(lines)) throw new Error(`Failed to parse lines '${lines}'`);
    if (!/^(short|cat)/.test(output)) throw new Error(`Unknown output format '${output}'`);
    return {
      units: values.unit?.map((unit) => unit.replace(/\.service$/, "")),
      tail: lines === "all" ? undefined : Number(lines),
      since: values.since ? timeOf(values.since, now) : undefined,
      follows: follow,
      isReversed: values.reverse === true && !follow,
    };
  } catch (cause) {
    throw new UsageError(
      `${(cause as Error).message}: this node has no systemd, and its journalctl has only --unit, --lines, --since, --follow and --reverse`,
      { cause },
    );
  }
}

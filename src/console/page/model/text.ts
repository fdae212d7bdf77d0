// How values are written in the console.
import { backend } from "./backend.ts";

const units: readonly [ms: number, name: string][] = [
  [86_400_000, "d"],
  [3_600_000, "h"],
  [60_000, "m"],
  [1000, "s"],
];

/** Formats an age in kubectl's style: "3d", "5m". */
export function formatAge(since: number, now = backend.now()): string {
  const elapsed = Math.max(0, now - since);
  // A unit is used only from 2 upward, so 90 minutes are "90m" rather than "1h".
  const [ms, name] = units.find(([size]) => elapsed >= 2 * size) ?? units.at(-1)!;
  return Number.isNaN(elapsed) ? "" : `${Math.floor(elapsed / ms)}${name}`;
}

const durationUnits = new Map([
  ...units.map(([ms, name]) => [name, ms] as const),
  ...Object.entries({ y: 365 * 86_400_000, ms: 1, us: 1e-3, µs: 1e-3, ns: 1e-6 }),
]);
const DURATION_PART = /(\d+(?:\.\d+)?)([mnuµ]s|[ydhms])/g;

/**
 * Parses a duration of kubectl or Go, such as "2d3h" or "1.5s", into milliseconds. Returns undefined
 * for other text.
 */
export function parseDuration(text: string): number | undefined {
  if (text === "0") return 0;
  if (!text || text.replace(DURATION_PART, "")) return undefined;
  return [...text.matchAll(DURATION_PART)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * durationUnits.get(unit!)!,
    0,
  );
}

/** Formats a timestamp in the user's locale and time zone. */
export const localTime = (text: string): string => new Date(text).toLocaleString();

/** "250m": millicores, as `kubectl top` writes them. */
export const millicores = (cores: number): string => `${Math.ceil(cores * 1000)}m`;

/** "64Mi": mebibytes, as `kubectl top` writes them. */
export const mebibytes = (bytes: number): string => `${Math.floor(bytes / 2 ** 20)}Mi`;

/**
 * The texts of Warning headers (RFC 7234, section 5.5), which `fetch` joins with commas and decodes
 * as Latin-1.
 */
export const parseWarnings = (header: string): string[] =>
  [...header.matchAll(/\d{3} \S+ "((?:[^"\\]|\\.)*)"/g)].map(([, quoted]) =>
    new TextDecoder().decode(
      Uint8Array.from(quoted!.replace(/\\(.)/g, "$1"), (char) => char.charCodeAt(0)),
    ),
  );

export type Tone = "good" | "busy" | "bad" | undefined;

const tones: readonly [RegExp, Tone][] = [
  [/error|fail|backoff|notready|unknown|evicted|oomkilled|invalid|lost|denied/i, "bad"],
  [
    /^(pending|containercreating|podinitializing|terminating|init:.*|.*schedulingdisabled|progressing|released|notready.*)$/i,
    "busy",
  ],
  [
    /^(running|ready|active|bound|succeeded|completed?|available|approved.*|true|healthy|established)$/i,
    "good",
  ],
];

/** The color of a state. */
export function toneOf(value: unknown): Tone {
  const text = String(value ?? "");
  const ratio = /^(\d+)\/(\d+)$/.exec(text);
  if (ratio) return ratio[1] === ratio[2] ? "good" : "busy";
  return tones.find(([pattern]) => pattern.test(text))?.[1];
}

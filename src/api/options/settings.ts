// A component declares its settings as a table of options. Each setting's type, default, flag and
// help text are derived from its row in the table.
import type { Option } from "./option.ts";

/** Options keyed by setting name, such as "maxPods". */
export type Options = Readonly<Record<string, Option<unknown>>>;

export type Settings<O extends Options> = {
  readonly [K in keyof O]: O[K] extends Option<infer T> ? T : never;
};

/** "maxPods" → "max-pods", "podCIDR" → "pod-cidr". */
export const kebabCase = (name: string): string =>
  name.replace(/([a-z0-9])([A-Z])/g, "$1-$2").toLowerCase();

const flagOf = (name: string, option: Option<unknown>) => option.flag ?? kebabCase(name);

/** Returns the options keyed by flag name ("max-pods") instead of setting name ("maxPods"). */
export const flagsOf = (options: Options): Record<string, Option<unknown>> =>
  Object.fromEntries(
    Object.entries(options).map(([name, option]) => [flagOf(name, option), option]),
  );

/**
 * Maps setting names to flag names, for options with an explicit flag name. Configuration files use
 * the settings' names.
 */
export const flagsByField = (options: Options): Record<string, string> =>
  Object.fromEntries(
    Object.entries(options).flatMap(([name, { flag }]) => (flag ? [[name, flag]] : [])),
  );

/** Converts parsed flags to settings. */
export const settingsOf = <O extends Options>(
  options: O,
  flags: Readonly<Record<string, unknown>>,
): Settings<O> =>
  Object.fromEntries(
    Object.entries(options).map(([name, option]) => [name, flags[flagOf(name, option)]]),
  ) as Settings<O>;

/** Fills in the defaults of the settings that `given` omits. */
export function withDefaults<O extends Options>(
  options: O,
  given: Partial<Settings<O>>,
): Settings<O> {
  const values = given as Record<string, unknown>;
  return Object.fromEntries(
    Object.entries(options).map(([name, { fallback }]) => [name, values[name] ?? fallback]),
  ) as Settings<O>;
}

/** Maps flag names to their formatted values. */
export type FlagValues = Readonly<Record<string, string>>;

/**
 * Formats settings as flag values. `settings` has the same keys as `options`, and an omitted
 * setting gets its default.
 */
export function flagValues(options: Options, settings: object): FlagValues {
  const values = Object.entries(withDefaults(options, settings));
  return Object.fromEntries(
    values.map(([name, value]) => [flagOf(name, options[name]!), textOf(options[name]!, value)]),
  );
}

function textOf(option: Option<unknown>, value: unknown): string {
  if (value === undefined || typeof value === "string") return value ?? "";
  const shown = option.show?.(value);
  if (shown) return shown;
  if (Array.isArray(value)) return `[${value.map(formatValue).join()}]`;
  if (typeof value !== "object" || value === null) return String(value);
  return Array.from(
    value instanceof Map ? value : Object.entries(value),
    ([key, each]) => `${key}=${formatValue(each)}`,
  ).join();
}

const formatValue = (value: unknown): string =>
  typeof value === "object"
    ? JSON.stringify(value, (_, v) => (typeof v === "bigint" ? String(v) : v))
    : String(value);

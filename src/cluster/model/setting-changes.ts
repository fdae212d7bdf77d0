// What the settings of a later `up` mean for a cluster that exists.
import { isDeepStrictEqual } from "node:util";
import { dashed } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { recreateRemedy, remedy } from "./remedy.ts";
import type { Setting } from "./setting.ts";

export type SettingTable = Readonly<Record<string, Setting<unknown>>>;

type Values = Readonly<Record<string, unknown>>;

/** The settings whose flags were given, by their keys. */
export const givenSettings = (table: SettingTable, values: Values, given: ReadonlySet<string>): Values =>
  Object.fromEntries(
    Object.entries(table).flatMap(([key, { flag = dashed(key) }]) => (given.has(flag) ? [[key, values[flag]] as const] : [])),
  );

const nameOf = (item: unknown): string => String(item).split("=")[0]!;

/** In a list, only the order of items with the same name matters. */
const inOrder = (value: unknown): unknown => (Array.isArray(value) ? value.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b))) : value);

const shown = (value: unknown): string => JSON.stringify(value) ?? "the default";

/** Throws a UsageError for a setting that differs from the cluster's and can't change, or can't while it runs. */
export function checkChanges(table: SettingTable, wanted: object, stored: object, isRunning: boolean, dir: string): void {
  for (const [key, value] of Object.entries(wanted)) {
    const { flag = dashed(key), change, fallback } = table[key]!;
    const current = (stored as Values)[key] ?? fallback;
    if (isDeepStrictEqual(inOrder(value ?? fallback), inOrder(current))) continue;
    if (change === "never")
      throw new UsageError(
        `--${flag}: ${dir} holds a cluster made with ${shown(current)}, which can't change: ${recreateRemedy({ path: dir })}`,
      );
    if (isRunning) throw new UsageError(`--${flag}: the cluster in ${dir} runs with ${shown(current)}: run ${remedy("down")} first`);
  }
}

/** A list replaces the one that the cluster has. Returns a line for each list that loses items. */
export function droppedArguments(table: SettingTable, wanted: object, stored: object): string[] {
  const namesOf = (list: unknown) => (Array.isArray(list) ? list.map(nameOf) : []);
  return Object.entries(wanted).flatMap(([key, value]) => {
    const dropped = namesOf((stored as Values)[key]).filter((name) => !namesOf(value).includes(name));
    return dropped.length > 0 ? [`--${table[key]!.flag ?? dashed(key)} no longer includes ${[...new Set(dropped)].join(", ")}`] : [];
  });
}

// What the settings of a later `up` mean for a cluster that exists.
import { isDeepStrictEqual } from "node:util";
import { dashed } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Setting } from "./setting.ts";

export type SettingTable = Readonly<Record<string, Setting<unknown>>>;

type Values = Readonly<Record<string, unknown>>;

/** The settings whose flags were given, by their keys. */
export const givenSettings = (table: SettingTable, values: Values, given: ReadonlySet<string>): Values =>
  Object.fromEntries(
    Object.entries(table).flatMap(([key, { flag = dashed(key) }]) => (given.has(flag) ? [[key, values[flag]] as const] : [])),
  );

const shown = (value: unknown): string => JSON.stringify(value) ?? "the default";

/** Throws a UsageError for a setting that differs from the cluster's and can't change, or can't while it runs. */
export function checkChanges(table: SettingTable, wanted: object, stored: object, isRunning: boolean, dir: string): void {
  for (const [key, value] of Object.entries(wanted)) {
    const { flag = dashed(key), change, fallback } = table[key]!;
    const current = (stored as Values)[key] ?? fallback;
    if (isDeepStrictEqual(value ?? fallback, current)) continue;
    if (change === "never")
      throw new UsageError(
        `--${flag}: ${dir} holds a cluster made with ${shown(current)}, which can't change: leave the flag out, choose another --data-dir, or 'kubun down --purge' first`,
      );
    if (isRunning) throw new UsageError(`--${flag}: the cluster in ${dir} runs with ${shown(current)}: run 'kubun down' first`);
  }
}

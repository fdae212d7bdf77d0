// Finds the declared values that may have no effect.
import { satisfy } from "./cases.ts";
import { markOf } from "./samples.ts";
import { argumentOf, nameOf, type Setting } from "./settings.ts";
import { allOf, holds } from "./terms.ts";
import type { ChartValues } from "./values.ts";

export interface Rendering {
  readonly settings: readonly Setting[];
  readonly text: string;
}

/** The samples of declared values that no rendering shows, and the unread switches and numbers. */
export function unseenSamples(chart: ChartValues, renderings: readonly Rendering[]): Setting[] {
  const uses = renderings.flatMap(({ settings, text }) =>
    settings.map((setting) => ({ setting, text })),
  );
  return [...Map.groupBy(uses, ({ setting }) => argumentOf(setting)).values()].flatMap((same) => {
    const { setting } = same[0]!;
    const mark = markOf(setting.value);
    // Another value may have the same sample.
    const isUnread = chart.readsOf(setting.path).length === 0;
    // A parent chart reads this one, as the condition of its dependency.
    if (typeof setting.value === "boolean")
      return isUnread && nameOf(setting) !== "enabled" ? [setting] : [];
    if (typeof setting.value === "number" && isUnread) return [setting];
    return mark && (isUnread || !same.some(({ text }) => text.includes(mark))) ? [setting] : [];
  });
}

/**
 * The other settings with which the templates reach every read of a declared value. Returns
 * nothing if the value may have an effect that such a case would not show.
 */
export function settingsToReach(chart: ChartValues, setting: Setting): Setting[] | undefined {
  const { path } = setting;
  const isPassedOn =
    chart.source.subcharts.includes(path[1]!) || chart.readsAround(path).length > 0;
  const reads = chart.readsOf(path);
  if (chart.at(path) === undefined || isPassedOn) return undefined;
  if (
    reads.some(
      ({ use, file, via }) =>
        use === "pass" ||
        file.endsWith(".txt") ||
        /default|coalesce|ternary|\b(or|and)\b/.test(via.join()),
    )
  )
    return undefined;
  const guards = allOf(reads.flatMap((read) => read.guards));
  const goal = satisfy(chart, guards, true, [setting]);
  if (!goal || !holds(guards, chart.with(goal))) return undefined;
  return goal.filter((each) => each !== setting && chart.isChange(each));
}

const linesWithContent = (text: string): string[] =>
  text.split("\n").filter((line) => !/^(\w+:)? *(\{\}|\[\]|null)?$/.test(line.trim()));

/** @param again a second rendering like `before`, which shows the lines that are random */
export function isSameOutput(before: string, again: string, after: string): boolean {
  const first = linesWithContent(before);
  const second = linesWithContent(again);
  const changed = linesWithContent(after);
  return (
    first.length === changed.length &&
    first.every((line, index) => line === changed[index] || line !== second[index])
  );
}

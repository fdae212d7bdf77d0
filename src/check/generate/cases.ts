// Combines the changes that are worth a try into a few cases.

import { deepEqual, isObject } from "../../api/equal.ts";
import { overlap } from "./excuses.ts";
import { keyOfSettings, type Setting } from "./settings.ts";
import { allOf, holds, isBlank, keyOfPath, type Path, pathsIn, type Term } from "./terms.ts";
import { type ChartValues, RENAME, SWITCH } from "./values.ts";

/** A change, with the values that its branch needs. Some of those may only have to stay. */
type Goal = readonly Setting[];

export interface Plan {
  /** In each, a switch comes before the values that it encloses. */
  readonly cases: readonly (readonly Setting[])[];
  /** The changes for which no case had room. */
  readonly omitted: readonly Setting[];
}

const MAX_COMBINED_CASES = 12;
const MAX_FORMER_CASES = 3;

/**
 * Adds settings with which a condition has the wanted result. Returns nothing if there are none.
 * A condition that only Helm can evaluate is left to chance.
 */
export function satisfy(
  chart: ChartValues,
  term: Term,
  wanted: boolean,
  given: Goal,
): Goal | undefined {
  const lookup = chart.with(given);
  if ("call" in term && term.call === "not" && term.args[0])
    return satisfy(chart, term.args[0], !wanted, given);
  if ("call" in term && term.call === (wanted ? "and" : "or"))
    return term.args.reduce<Goal | undefined>(
      (goal, arg) => goal && satisfy(chart, arg, wanted, goal),
      given,
    );
  if ("call" in term && term.call === (wanted ? "or" : "and")) {
    const ready = term.args.find((arg) => holds(arg, lookup) === wanted);
    const options = ready ? [ready] : term.args;
    return options.map((arg) => satisfy(chart, arg, wanted, given)).find(Boolean);
  }
  const result = holds(term, lookup);
  if (result === undefined) return given;
  const free = pathsIn(term).filter((path) => !given.some((each) => overlap(each.path, path)));
  if (result === wanted) {
    const kept = free.map((path) => ({ path, value: chart.at(path) }));
    return [...given, ...kept.filter(({ value }) => !isObject(value) || isBlank(value))];
  }
  return free
    .flatMap((path) => chart.alternativesOf(path).map((value) => [...given, { path, value }]))
    .find((goal) => holds(term, chart.with(goal)) === wanted);
}

/** The switches beside a value and beside its parents. */
const switchesAround = (chart: ChartValues, path: Path): Term[] =>
  path
    .flatMap((_, index) => ["enabled", "create"].map((name) => [...path.slice(0, index), name]))
    .filter((each) => each.length > 1 && typeof chart.at(each) === "boolean")
    .filter((each) => !deepEqual(each, path))
    .map((each) => ({ path: each }));

function goalOf(chart: ChartValues, guards: readonly Term[], given: Goal): Goal[] {
  let goal = satisfy(chart, allOf(guards), true, given);
  for (const refusal of chart.scan.refusals)
    if (goal && beginsToHold(refusal, chart, goal)) goal = satisfy(chart, refusal, false, goal);
  const mounts = goal?.find(
    ({ path, value }) => /volumeMounts$/i.test(path.at(-1)!) && !isBlank(value),
  );
  if (goal && mounts) {
    const path = mounts.path.with(-1, mounts.path.at(-1)!.replace(/Mounts$/, "s"));
    goal = chart.readsOf(path).length > 0 ? satisfy(chart, { path }, true, goal) : goal;
  }
  return goal?.some((setting) => chart.isChange(setting)) ? [goal] : [];
}

/** A refusal that seems to hold without any change was misread, because the chart does render. */
const beginsToHold = (condition: Term, chart: ChartValues, goal: Goal): boolean =>
  holds(condition, chart.with(goal)) === true && !holds(condition, chart.with([]));

/** Only goals of one kind share a case: a switch that is off can hide more than the scan knows. */
const kindOf = (chart: ChartValues, goal: Goal): "on" | "off" =>
  goal.some((setting) => setting.value === false && chart.isChange(setting)) ? "off" : "on";

/** Those in the templates and values that differ from the base's come first. */
function goalsOf(chart: ChartValues, base: ChartValues | undefined): Goal[] {
  const { templates, subcharts } = chart.source;
  const changing = (path: Path, guards: readonly Term[]): Goal[] =>
    chart.alternativesOf(path).flatMap((value) => goalOf(chart, guards, [{ path, value }]));
  const unread = chart.declared.filter(
    ({ path }) =>
      chart.readsOf(path).length === 0 &&
      (!subcharts.includes(path[1]!) || (path.length === 3 && SWITCH.test(path[2]!))) &&
      chart.readsAround(path).every(({ use }) => use !== "print"),
  );
  const found = [
    ...chart.scan.branches.map(({ source, guards }) => ({
      source,
      goals: goalOf(chart, guards, []),
    })),
    ...chart.scan.reads.map(({ source, path, guards }) => ({
      source,
      goals: changing(path, guards),
    })),
    ...unread.map(({ path }) => ({
      source: "",
      goals: changing(path, switchesAround(chart, path)),
    })),
  ];
  const all = found.flatMap(({ goals }) => goals);
  const ordered = base
    ? [
        ...all.filter((goal) => goal.some(({ path }) => !deepEqual(chart.at(path), base.at(path)))),
        ...found
          .filter(({ source }) => templates.get(source) !== base.source.templates.get(source))
          .flatMap(({ goals }) => goals),
        ...all,
      ]
    : all;
  return [...new Map(ordered.map((goal) => [keyOfSettings(goal), goal])).values()];
}

interface Group {
  readonly kind: ReturnType<typeof kindOf>;
  readonly goals: Goal[];
  settings: Goal;
}

/** Returns nothing if the two contradict each other, or if the chart refuses them together. */
function join(chart: ChartValues, settings: Goal, goal: Goal): Goal | undefined {
  const added: Setting[] = [];
  for (const setting of goal) {
    const other = settings.find(({ path }) => overlap(path, setting.path));
    if (!other) added.push(setting);
    else if (!deepEqual(other, setting)) return undefined;
  }
  if (added.length === 0) return settings;
  const joined = [...settings, ...added];
  return chart.scan.refusals.some((each) => beginsToHold(each, chart, joined)) ? undefined : joined;
}

/** Every second goal, or every second pair of goals, and then the others. */
const halvesOf = (goals: readonly Goal[], run: number): Goal[] =>
  [0, 1].map((half) => goals.filter((_, index) => Math.floor(index / run) % 2 === half).flat());

const isRename = ({ path }: Setting): boolean => RENAME.test(path.at(-1)!);

function combine(
  chart: ChartValues,
  goals: readonly Goal[],
  limit: number,
): { groups: Group[]; omitted: Setting[] } {
  const groups: Group[] = [];
  const omitted: Setting[] = [];
  const place = (goal: Goal): void => {
    const kind = kindOf(chart, goal);
    for (const group of groups) {
      const joined = group.kind === kind && join(chart, group.settings, goal);
      if (!joined) continue;
      group.settings = joined;
      group.goals.push(goal);
      return;
    }
    if (groups.length < limit) groups.push({ kind, goals: [goal], settings: goal });
    else omitted.push(...chart.changesIn(goal));
  };
  for (const goal of goals) if (!chart.changesIn(goal).some(isRename)) place(goal);
  return { groups, omitted };
}

/** Existing releases still have the values of the branches that a change renames or removes. */
function formerCases(base: ChartValues, goals: readonly Goal[]): Setting[][] {
  const kept = new Set(goals.map(keyOfSettings));
  const lost = goalsOf(base, undefined).filter((goal) => !kept.has(keyOfSettings(goal)));
  return combine(base, lost, MAX_FORMER_CASES).groups.map(({ settings }) =>
    base.changesIn(settings),
  );
}

export function planCases(chart: ChartValues, base?: ChartValues): Plan {
  const changesIn = (goal: Goal): Setting[] => chart.changesIn(goal);
  const goals = goalsOf(chart, base);
  const { groups, omitted } = combine(chart, goals, MAX_COMBINED_CASES);

  // One branch can supply what another lacks, so they are also tried apart.
  const main = groups.find(({ kind }) => kind === "on")?.goals.map(changesIn) ?? [];
  const distinct = [...new Map(main.map((goal) => [keyOfSettings(goal), goal])).values()];
  const switches = distinct.filter((goal) => goal.every(({ value }) => value === true));
  // Other names change every object, so they get a case of their own.
  const renames = goals.flatMap(changesIn).filter(isRename);
  const depthOf = ({ path }: Setting): number =>
    chart.readsOf(path).reduce((least, { guards }) => Math.min(least, guards.length), path.length);
  const isFilled = ({ path }: Setting): number => Number(isBlank(chart.at(path)));
  const cases = [
    ...groups.map(({ settings }) => changesIn(settings)),
    ...(base ? formerCases(base, goals) : []),
    [...switches.flat(), ...renames],
    ...halvesOf(switches, 1),
    ...halvesOf(switches, 2),
    ...halvesOf(distinct, 1),
  ]
    .filter(({ length }) => length > 0)
    .map((settings) => [...new Map(settings.map((each) => [keyOfPath(each.path), each])).values()])
    .map((settings) =>
      settings.sort((a, b) => isFilled(a) - isFilled(b) || depthOf(a) - depthOf(b)),
    );
  const planned = new Set(cases.flat().map((each) => keyOfSettings([each])));
  return {
    cases: [...new Map(cases.map((each) => [keyOfSettings(each), each])).values()],
    omitted: omitted.filter((each) => !planned.has(keyOfSettings([each]))),
  };
}

// A scrape of a component, and how it differs from upstream's after the same workload.
import { parseMetrics } from "../../../src/testing/prometheus.ts";
import { isAccepted } from "./accepted.ts";

type Labels = Readonly<Record<string, string>>;

interface Series {
  /** With the suffix of a histogram's part. */
  name: string;
  labels: Labels;
  value: number;
}

interface Family {
  type: string;
  isStable: boolean;
  series: readonly Series[];
}

function seriesOf([key, value]: [string, number]): Series {
  const pairs = key.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g);
  const labels = Object.fromEntries(Array.from(pairs, ([, name, text]) => [name!, text!]));
  return { name: key.split("{")[0]!, labels, value };
}

const sortedText = (items: Iterable<string>): string => [...new Set(items)].sort().join();

/** What queries depend on, besides a family's name. */
function shapeOf({ type, series }: Family): Record<string, string> {
  const bounds = series.flatMap(({ labels }) => labels.le ?? []).filter((le) => le !== "+Inf");
  return {
    type,
    labels: sortedText(series.flatMap(({ labels }) => Object.keys(labels))),
    buckets: [...new Set(bounds.map((le) => Number(Number(le).toPrecision(9))))].join(),
  };
}

export class Scrape {
  /** Those that have a series. */
  readonly families = new Map<string, Family>();

  constructor(text: string) {
    for (const [name, { type, help, samples }] of text === "" ? [] : parseMetrics(text)) {
      const series = Array.from(samples, seriesOf);
      const isStable = help.startsWith("[STABLE]");
      if (series.length > 0) this.families.set(name, { type, isStable, series });
    }
  }

  /** The series of that name that have these labels. */
  select(name: string, wanted: Labels = {}): Series[] {
    const family = this.families.get(name) ?? this.families.get(name.replace(/_(count|sum)$/, ""));
    const matches = ({ labels }: Series): boolean =>
      Object.entries(wanted).every(([label, value]) => labels[label] === value);
    return (family?.series ?? []).filter((series) => series.name === name && matches(series));
  }

  /** The sum of `select`, or undefined if that is empty. */
  sum(name: string, wanted?: Labels): number | undefined {
    const selected = this.select(name, wanted);
    return selected.length > 0 ? selected.reduce((sum, { value }) => sum + value, 0) : undefined;
  }

  /** The values of `select` that are not 0, by their labels. */
  values(name: string, wanted?: Labels): Record<string, number> {
    const keyOf = (labels: Labels): string =>
      sortedText(Object.entries(labels).map((pair) => pair.join("=")));
    const selected = this.select(name, wanted).filter(({ value }) => value !== 0);
    return Object.fromEntries(selected.map(({ labels, value }) => [keyOf(labels), value]));
  }
}

/**
 * A line for each of upstream's families that we lack, or have with another type, other labels or
 * other buckets. accepted.ts can excuse any but a STABLE one.
 */
export function missingMetrics(component: string, ours: Scrape, upstream: Scrape): string[] {
  return [...upstream.families].flatMap(([name, theirs]) => {
    const own = ours.families.get(name);
    const title = theirs.isStable ? `${name} (STABLE)` : name;
    const isExcused = (aspect: string): boolean =>
      !theirs.isStable && isAccepted(`${component} ${name}${aspect}`);
    if (!own) return isExcused("") ? [] : [`${title} is missing`];
    const shape = shapeOf(own);
    return Object.entries(shapeOf(theirs))
      .filter(([aspect, value]) => shape[aspect] !== value && !isExcused(` ${aspect}`))
      .map(([aspect, value]) => `${title} has the ${aspect} ${shape[aspect]}, not ${value}`);
  });
}

/** Prints how many of upstream's families we have. */
export function printCoverage(title: string, ours: Scrape, upstream: Scrape): void {
  const coverage = (names: readonly string[]): string =>
    `${names.filter((name) => ours.families.has(name)).length} of ${names.length}`;
  const all = [...upstream.families.keys()];
  const stable = all.filter((name) => upstream.families.get(name)!.isStable);
  console.log(`${title}: ${coverage(all)} families, and ${coverage(stable)} STABLE ones`);
}

// Metrics in Prometheus' text format (version 0.0.4).
import { NativeBuckets } from "./native-buckets.ts";

export type Labels = Record<string, string>;
/** One sample of a metric. The timestamp is in milliseconds since the epoch. */
export type Sample = readonly [labels: Labels, value: number, timestamp?: number];

export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";
/** The default buckets of Prometheus' Go client, in seconds. */
export const defaultBuckets: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

const SPECIAL = /[\\"\n]/;
const escaped = (value: string) =>
  value.replace(/[\\"\n]/g, (c) => (c === "\n" ? "\\n" : `\\${c}`));
/**
 * Formats labels, so that callers can reuse the text across metrics. This runs for every request,
 * so it avoids temporary arrays.
 */
export function labelText(labels: Labels): string {
  let text = "";
  for (const name in labels) {
    const value = labels[name]!;
    text += `${text === "" ? "" : ","}${name}="${SPECIAL.test(value) ? escaped(value) : value}"`;
  }
  return text;
}
const keyOf = (labels: Labels | string) =>
  typeof labels === "string" ? labels : labelText(labels);
const braced = (labels: string) => (labels === "" ? "" : `{${labels}}`);

const formatSample = (name: string, labels: string, value: number, timestamp?: number): string =>
  `${name}${braced(labels)} ${value}${timestamp === undefined ? "" : ` ${Math.round(timestamp)}`}`;

const formatFamily = (name: string, help: string, type: string, lines: readonly string[]): string =>
  `${[`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...lines].join("\n")}\n`;

/**
 * A metric whose values are read at scrape time. Metrics that accumulate between scrapes belong in
 * a MetricSet.
 */
export function metricFamily(
  name: string,
  help: string,
  type: "gauge" | "counter",
  samples: readonly Sample[],
): string {
  const lines = samples.map(([labels, value, timestamp]) =>
    formatSample(name, labelText(labels), value, timestamp),
  );
  return formatFamily(name, help, type, lines);
}

/** A gauge of how often each set of labels occurs. */
export function countFamily(name: string, help: string, occurrences: readonly Labels[]): string {
  const groups = Map.groupBy(occurrences, labelText).values();
  const samples = Array.from(groups, (group): Sample => [group[0]!, group.length]);
  return samples.length === 0 ? "" : metricFamily(name, help, "gauge", samples);
}

interface Metric {
  lines(): string[];
  delete(labels: Labels): void;
}

/**
 * Deletes every series that has all of the given labels. The map's keys are formatted by
 * `labelText`.
 */
function deleteSeries(series: Map<string, unknown>, labels: Labels): void {
  const pairs = Object.entries(labels).map(([name, value]) => `,${labelText({ [name]: value })}`);
  for (const key of series.keys())
    if (pairs.every((pair) => `,${key}`.includes(pair))) series.delete(key);
}

/** A counter or gauge. */
export class ScalarMetric implements Metric {
  readonly #name: string;
  readonly #values = new Map<string, number>();
  constructor(name: string) {
    this.#name = name;
  }
  /** @param labels a label object, or a string from `labelText` */
  inc(by = 1, labels: Labels | string = {}): void {
    const key = keyOf(labels);
    this.#values.set(key, (this.#values.get(key) ?? 0) + by);
  }
  set(value: number, labels: Labels = {}): void {
    this.#values.set(labelText(labels), value);
  }
  get(labels: Labels = {}): number {
    return this.#values.get(labelText(labels)) ?? 0;
  }
  delete(labels: Labels): void {
    deleteSeries(this.#values, labels);
  }
  lines(): string[] {
    return [...this.#values].map(([labels, value]) => formatSample(this.#name, labels, value));
  }
}

/** The observations of a histogram that have the same labels. */
export class Series {
  readonly #bounds: readonly number[];
  /** The count of each bucket, not cumulative. The last is for values above all bounds. */
  readonly counts: number[];
  sum = 0;
  /** The same observations in native buckets, if native histograms are enabled. */
  native: NativeBuckets | undefined;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.counts = new Array<number>(bounds.length + 1).fill(0);
  }

  observe(value: number, times = 1): void {
    this.counts[bucketOf(this.#bounds, value)]! += times;
    this.sum += value * times;
    this.native?.observe(value, times);
  }
}

/** The index of the first bound that is not below `value`, or the number of bounds. */
export function bucketOf(bounds: readonly number[], value: number): number {
  let i = 0;
  while (i < bounds.length && value > bounds[i]!) i++;
  return i;
}

export class Histogram implements Metric {
  readonly name: string;
  readonly #bounds: readonly number[];
  readonly #series = new Map<string, Series>();
  #isNative = false;
  constructor(name: string, bounds: readonly number[]) {
    this.name = name;
    this.#bounds = bounds;
  }
  /**
   * Enables native histogram buckets for new and empty series. A series that already has
   * observations keeps only classic buckets.
   */
  enableNative(): void {
    this.#isNative = true;
    for (const series of this.#series.values())
      if (series.counts.every((count) => count === 0)) series.native ??= new NativeBuckets();
  }
  /**
   * Returns the series with these labels. Hot paths keep the result, which saves formatting the
   * labels for each observation.
   * @param labels a label object, or a string from `labelText`
   */
  series(labels: Labels | string = {}): Series {
    const key = keyOf(labels);
    let series = this.#series.get(key);
    if (!series) {
      series = new Series(this.#bounds);
      if (this.#isNative) series.native = new NativeBuckets();
      this.#series.set(key, series);
    }
    return series;
  }
  /**
   * Counts the value `times` times.
   * @param labels a label object, or a string from `labelText`
   */
  observe(value: number, labels: Labels | string = {}, times = 1): void {
    this.series(labels).observe(value, times);
  }
  /** Observes the seconds until `work` settles. */
  async time<T>(labels: Labels, work: () => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    try {
      return await work();
    } finally {
      this.observe((performance.now() - startedAt) / 1000, labels);
    }
  }
  /**
   * Merges observations with the same bounds. Native buckets are kept only if the series was empty.
   */
  add(
    labels: Labels,
    {
      counts,
      sum,
      native,
    }: { counts: ArrayLike<number>; sum: number; native?: NativeBuckets | undefined },
  ): void {
    const series = this.series(labels);
    series.native = series.counts.every((count) => count === 0) ? native : undefined;
    for (let i = 0; i < counts.length; i++) series.counts[i]! += counts[i]!;
    series.sum += sum;
  }
  delete(labels: Labels): void {
    deleteSeries(this.#series, labels);
  }
  lines(): string[] {
    return [...this.#series].flatMap(([labels, { counts, sum }]) => {
      let total = 0;
      const buckets = counts.map((count, i) => {
        total += count;
        return formatSample(
          `${this.name}_bucket`,
          `${labels}${labels ? "," : ""}le="${this.#bounds[i] ?? "+Inf"}"`,
          total,
        );
      });
      return [
        ...buckets,
        formatSample(`${this.name}_sum`, labels, sum),
        formatSample(`${this.name}_count`, labels, total),
      ];
    });
  }
}

/** `n` bounds, each `factor` times the one before. */
export const exponentialBuckets = (start: number, factor: number, n: number): number[] =>
  Array.from({ length: n }, (_, i) => start * factor ** i);

/** The metrics of one component. */
export class MetricSet {
  readonly histograms: Histogram[] = [];
  readonly #metrics: { name: string; type: string; help: string; metric: Metric }[] = [];

  counter(name: string, help: string): ScalarMetric {
    return this.#add(name, "counter", help, new ScalarMetric(name));
  }
  gauge(name: string, help: string): ScalarMetric {
    return this.#add(name, "gauge", help, new ScalarMetric(name));
  }
  histogram(name: string, help: string, bounds: readonly number[]): Histogram {
    const histogram = new Histogram(name, bounds);
    this.histograms.push(histogram);
    return this.#add(name, "histogram", help, histogram);
  }

  /** Deletes every series that has all of these labels. */
  delete(labels: Labels): void {
    for (const { metric } of this.#metrics) metric.delete(labels);
  }

  #add<M extends Metric>(name: string, type: string, help: string, metric: M): M {
    this.#metrics.push({ name, type, help, metric });
    return metric;
  }

  /** The body of GET /metrics. */
  text(): string {
    const blocks = this.#metrics.map(({ name, type, help, metric }) => {
      const lines = metric.lines();
      return lines.length === 0 ? "" : formatFamily(name, help, type, lines);
    });
    return blocks.join("");
  }
}

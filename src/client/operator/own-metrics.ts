// The metrics that an operator's author adds.
import { defaultBuckets, type Labels, MetricSet } from "../../platform/metrics.ts";
import { checkArgument } from "../check-arguments.ts";

/** An entry of an operator's `metrics`. */
export interface Metric {
  /** Its samples, in Prometheus' text format. */
  text(): string | Promise<string>;
}

export interface Counter extends Metric {
  inc(by?: number, labels?: Labels): void;
}

export interface Gauge extends Metric {
  set(value: number, labels?: Labels): void;
  /** Removes every series that has these labels. */
  delete(labels: Labels): void;
}

export interface Histogram extends Metric {
  observe(value: number, labels?: Labels): void;
}

/** One invalid name makes Prometheus drop the whole scrape. */
function checkedName(name: string): string {
  if (/^[a-zA-Z_]\w*$/.test(name)) return name;
  throw new TypeError(
    `the name of a metric or label can have only letters, digits and _: got ${JSON.stringify(name)}`,
  );
}

function checkedHelp(help: string): string {
  checkArgument("a metric", "help", help, "string");
  return help.replace(/[\\\n]/g, " ");
}

function checkedValue(value: number, minimum = -Number.MAX_VALUE): number {
  if (Number.isFinite(value) && value >= minimum) return value;
  throw new TypeError(`a metric takes a finite number, and then labels; a counter only grows`);
}

/** Sorted, so that the order in a call does not make another series. */
const checkedLabels = (labels: Labels = {}): Labels =>
  Object.fromEntries(
    Object.keys(labels)
      .sort()
      .map((name) => [checkedName(name), String(labels[name])]),
  );

/** A number that only grows. List it in the operator's `metrics`. */
export function counter(name: string, help: string): Counter {
  const set = new MetricSet();
  const metric = set.counter(checkedName(name), checkedHelp(help));
  return {
    inc: (by = 1, labels) => metric.inc(checkedValue(by, 0), checkedLabels(labels)),
    text: () => set.text(),
  };
}

/** A number that can also fall. List it in the operator's `metrics`. */
export function gauge(name: string, help: string): Gauge {
  const set = new MetricSet();
  const metric = set.gauge(checkedName(name), checkedHelp(help));
  return {
    set: (value, labels) => metric.set(checkedValue(value), checkedLabels(labels)),
    delete: (labels) => metric.delete(checkedLabels(labels)),
    text: () => set.text(),
  };
}

/**
 * A distribution. List it in the operator's `metrics`.
 * @param buckets upper bounds. The default is for 5 ms to 10 s, in seconds.
 */
export function histogram(name: string, help: string, buckets = defaultBuckets): Histogram {
  const set = new MetricSet();
  const bounds = [...buckets].sort((a, b) => a - b);
  const metric = set.histogram(checkedName(name), checkedHelp(help), bounds);
  return {
    observe: (value, labels) => metric.observe(checkedValue(value), checkedLabels(labels)),
    text: () => set.text(),
  };
}

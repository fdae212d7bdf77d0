// Computes node and container usage from two samples, following metrics-server's rules. No I/O.

/** A sample of CPU and memory usage. Times are milliseconds since the epoch. */
export interface MetricsPoint {
  readonly time: number;
  /** The container's start time. Absent for a node. */
  readonly start?: number;
  /** Seconds of CPU time. */
  readonly cpu: number;
  /** Bytes of the working set. */
  readonly memory: number;
}

export interface Usage {
  /** The end of the window, in milliseconds since the epoch. */
  readonly time: number;
  /** The length of the window in milliseconds. */
  readonly window: number;
  /** The average CPU usage in cores. */
  readonly cpu: number;
  readonly memory: number;
}

/**
 * The samples from one scrape of a node. The key is "" for the node itself, and
 * "NAMESPACE/POD/CONTAINER" for a container.
 */
export type MetricsBatch = ReadonlyMap<string, MetricsPoint>;

interface SamplePair {
  readonly last: MetricsPoint;
  readonly before?: MetricsPoint;
}
export type ScrapeHistory = ReadonlyMap<string, SamplePair>;

/** A container's usage right after its start is not representative. */
const MIN_CONTAINER_AGE = 10_000;
/** Up to this age, a container's start serves as the previous sample. */
const FRESH_CONTAINER_AGE = 60_000;
/**
 * The minimum milliseconds between the two samples of a CPU rate. A shorter window would be mostly
 * noise.
 */
const MIN_WINDOW = 500;
/** A shorter window is used only if there is no other: it can hold one burst of work, or none. */
const STEADY_WINDOW = 10_000;

/** Adds a scrape to a node's history. */
export function addScrape(
  previous: ScrapeHistory | undefined,
  points: MetricsBatch,
): ScrapeHistory {
  const next = new Map<string, SamplePair>();
  for (const [key, last] of points)
    next.set(key, { last, before: windowStart(previous?.get(key), last) });
  return next;
}

/**
 * Adds a scrape between two regular ones, which is for new containers. The others keep their
 * samples, so that their usage does not depend on what else starts on the node.
 */
export function addEarlyScrape(previous: ScrapeHistory, points: MetricsBatch): ScrapeHistory {
  const next = new Map(addScrape(previous, points));
  for (const [key, last] of points) {
    const known = previous.get(key);
    if (known?.before && isSameRun(known.last, last)) next.set(key, known);
  }
  return next;
}

/** A restart resets the CPU counter. */
const isSameRun = (earlier: MetricsPoint, later: MetricsPoint): boolean =>
  earlier.start === later.start && earlier.cpu <= later.cpu;

function windowStart(known: SamplePair | undefined, last: MetricsPoint): MetricsPoint | undefined {
  const { start } = last;
  if (start !== undefined && last.time - start < MIN_CONTAINER_AGE) return undefined;
  const previous = known && isSameRun(known.last, last) ? known : undefined;
  const sincePrevious = previous ? last.time - previous.last.time : 0;
  if (sincePrevious >= STEADY_WINDOW) return previous?.last;
  if (previous?.before) return previous.before;
  if (start !== undefined && last.time - start <= FRESH_CONTAINER_AGE)
    return { ...last, time: start, cpu: 0 };
  return sincePrevious >= MIN_WINDOW ? previous?.last : undefined;
}

/**
 * Milliseconds after a scrape until the next new container is old enough to report, or Infinity.
 */
export function timeUntilUsable(history: ScrapeHistory): number {
  let soonest = Number.POSITIVE_INFINITY;
  for (const { last } of history.values()) {
    const age = last.start === undefined ? MIN_CONTAINER_AGE : last.time - last.start;
    if (age < MIN_CONTAINER_AGE) soonest = Math.min(soonest, MIN_CONTAINER_AGE - age);
  }
  return soonest;
}

export function usageOf({ last, before }: SamplePair): Usage | undefined {
  if (!before) return undefined;
  const window = last.time - before.time;
  return {
    time: last.time,
    window,
    cpu: (last.cpu - before.cpu) / (window / 1000),
    memory: last.memory,
  };
}

/**
 * The usage of each pod's containers, by "NAMESPACE/POD". A pod is omitted until all its containers
 * have a usage.
 */
export function podUsages(history: ScrapeHistory): Map<string, Map<string, Usage>> {
  const pods = new Map<string, Map<string, Usage>>();
  const incomplete = new Set<string>();
  for (const [key, span] of history) {
    if (key === "") continue;
    const at = key.lastIndexOf("/");
    const pod = key.slice(0, at);
    const usage = usageOf(span);
    if (!usage) incomplete.add(pod);
    else if (pods.has(pod)) pods.get(pod)!.set(key.slice(at + 1), usage);
    else pods.set(pod, new Map([[key.slice(at + 1), usage]]));
  }
  for (const pod of incomplete) pods.delete(pod);
  return pods;
}

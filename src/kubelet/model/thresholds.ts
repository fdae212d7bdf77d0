// Parses and evaluates eviction thresholds such as --eviction-hard (upstream's
// pkg/kubelet/eviction). Pure.
import { parseDuration } from "../../api/codec/time.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { canonicalQuantity, compareQuantity, fromValue, toValue } from "../../api/quantity.ts";

interface SignalKind {
  /** The resource name in events and messages. */
  resource: "memory" | "ephemeral-storage" | "inodes" | "pids";
  condition: coreV1.NodeConditionType;
}

export const signals = {
  "memory.available": { resource: "memory", condition: "MemoryPressure" },
  "allocatableMemory.available": { resource: "memory", condition: "MemoryPressure" },
  "nodefs.available": { resource: "ephemeral-storage", condition: "DiskPressure" },
  "nodefs.inodesFree": { resource: "inodes", condition: "DiskPressure" },
  "imagefs.available": { resource: "ephemeral-storage", condition: "DiskPressure" },
  "imagefs.inodesFree": { resource: "inodes", condition: "DiskPressure" },
  "pid.available": { resource: "pids", condition: "PIDPressure" },
} as const satisfies Record<string, SignalKind>;

export type Signal = keyof typeof signals;

/** A quantity, or a fraction of the capacity from 0 to 1. */
export type ThresholdValue = string | number;

export interface Threshold {
  signal: Signal;
  value: ThresholdValue;
  /** The grace period of a soft threshold, in milliseconds; 0 for a hard threshold. */
  gracePeriod: number;
  /** The amount to reclaim beyond `value` before the threshold clears. */
  minReclaim?: ThresholdValue;
}

export interface ThresholdSettings {
  evictionHard: Readonly<Record<string, string>>;
  evictionSoft: Readonly<Record<string, string>>;
  evictionSoftGracePeriod: Readonly<Record<string, string>>;
  evictionMinimumReclaim: Readonly<Record<string, string>>;
}

/** Upstream derives the containerfs.* thresholds from nodefs and imagefs, and ignores given ones. */
const withoutContainerFs = (amounts: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(amounts).filter(([name]) => !/^containerfs\.(available|inodesFree)$/.test(name)),
  );

function signalOf(name: string): Signal {
  if (Object.hasOwn(signals, name)) return name as Signal;
  throw new Error(
    `unsupported eviction signal ${name}; supported signals are ${Object.keys(signals).join(", ")}`,
  );
}

const parsePercentage = (text: string): number | undefined => {
  if (!text.endsWith("%")) return undefined;
  const percent = Number(text.slice(0, -1));
  if (text.length < 2 || Number.isNaN(percent))
    throw new Error(`invalid percentage ${JSON.stringify(text)}`);
  return percent / 100;
};

function threshold(name: string, text: string, gracePeriod: number): Threshold[] {
  const signal = signalOf(name);
  const fraction = parsePercentage(text);
  if (fraction === undefined) {
    if (compareQuantity(text, 0) <= 0)
      throw new Error(`eviction threshold ${signal} must be positive: ${text}`);
    return [{ signal, value: canonicalQuantity(text), gracePeriod }];
  }
  if (fraction < 0)
    throw new Error(`eviction percentage threshold ${signal} must be >= 0%: ${text}`);
  if (fraction > 1)
    throw new Error(`eviction percentage threshold ${signal} must be <= 100%: ${text}`);
  // 0% and 100% disable the threshold.
  return fraction === 0 || fraction === 1 ? [] : [{ signal, value: fraction, gracePeriod }];
}

function graceOf(signal: string, periods: Readonly<Record<string, string>>): number {
  const text = periods[signal];
  if (text === undefined)
    throw new Error(`grace period must be specified for the soft eviction threshold ${signal}`);
  const grace = parseDuration(text) / 1e6;
  if (grace < 0)
    throw new Error(`invalid eviction grace period specified: ${text}, must be a positive value`);
  return grace;
}

/** Parses the configured thresholds. Throws upstream's message for an invalid one. */
export function thresholdsOf(settings: ThresholdSettings): Threshold[] {
  const evictionHard = withoutContainerFs(settings.evictionHard);
  const evictionSoft = withoutContainerFs(settings.evictionSoft);
  const evictionSoftGracePeriod = withoutContainerFs(settings.evictionSoftGracePeriod);
  const evictionMinimumReclaim = withoutContainerFs(settings.evictionMinimumReclaim);
  for (const name of Object.keys(evictionSoftGracePeriod)) signalOf(name);
  const reclaim = new Map(
    Object.entries(evictionMinimumReclaim).map(([name, text]) => {
      const fraction = parsePercentage(text);
      if (fraction === undefined ? compareQuantity(text, 0) < 0 : fraction <= 0)
        throw new Error(`eviction minimum reclaim ${name} must be positive: ${text}`);
      return [signalOf(name), fraction ?? text] as const;
    }),
  );
  const all = [
    ...Object.entries(evictionHard).flatMap(([name, text]) => threshold(name, text, 0)),
    ...Object.entries(evictionSoft).flatMap(([name, text]) =>
      threshold(name, text, graceOf(name, evictionSoftGracePeriod)),
    ),
  ];
  return all.map((t) => (reclaim.has(t.signal) ? { ...t, minReclaim: reclaim.get(t.signal)! } : t));
}

/** Also applies the hard memory threshold to allocatable memory. */
export const withAllocatable = (thresholds: readonly Threshold[]): Threshold[] => [
  ...thresholds,
  ...thresholds
    .filter((t) => t.signal === "memory.available" && t.gracePeriod === 0)
    .map((t) => ({ ...t, signal: "allocatableMemory.available" as const })),
];

export interface Observation {
  available: number;
  capacity: number;
}

export type Observations = Partial<Record<Signal, Observation>>;

/** Resolves an amount to bytes or a count. */
export const resolveThresholdValue = (value: ThresholdValue, capacity: number): number =>
  typeof value === "number" ? Math.trunc(capacity * value) : toValue(value);

/** Formats an amount for messages. */
export const formatAmount = (resource: string, amount: number): string =>
  fromValue(
    Math.trunc(amount),
    resource === "pids" || resource === "inodes" ? "DecimalSI" : "BinarySI",
  );

function isMet(
  { signal, value, minReclaim }: Threshold,
  observations: Observations,
  withReclaim: boolean,
): boolean {
  const at = observations[signal];
  if (!at) return false;
  const reclaim =
    withReclaim && minReclaim !== undefined ? resolveThresholdValue(minReclaim, at.capacity) : 0;
  return resolveThresholdValue(value, at.capacity) + reclaim > at.available;
}

export function describeMetThreshold(
  thresholds: readonly Threshold[],
  observations: Observations,
): string | undefined {
  const met = thresholds.find((each) => isMet(each, observations, false));
  if (!met) return undefined;
  const { available, capacity } = observations[met.signal]!;
  const { resource } = signals[met.signal];
  const limit = formatAmount(resource, resolveThresholdValue(met.value, capacity));
  return `${met.signal} is ${formatAmount(resource, available)}, below its eviction threshold of ${limit}`;
}

const keyOf = ({ signal, value, gracePeriod }: Threshold) => `${signal}<${value}/${gracePeriod}`;

/** The result of evaluating the thresholds. */
export interface ThresholdEvaluation {
  conditions: coreV1.NodeConditionType[];
  /** Thresholds that require an eviction, memory first. */
  thresholdsMet: Threshold[];
}

/** Tracks the grace periods of thresholds and the transition periods of node conditions. */
export class PressureTracker {
  readonly #thresholds: readonly Threshold[];
  readonly #transitionPeriod: number;
  /** When each threshold was first met. */
  #firstObservedAt = new Map<string, { threshold: Threshold; at: number }>();
  #thresholdsMet: Threshold[] = [];
  readonly #lastSeen = new Map<coreV1.NodeConditionType, number>();

  /**
   * @param transition milliseconds for which a pressure condition stays true after its threshold
   *   was last met
   */
  constructor(thresholds: readonly Threshold[], transition: number) {
    this.#thresholds = thresholds;
    this.#transitionPeriod = transition;
  }

  synchronize(observations: Observations, now: number): ThresholdEvaluation {
    const previouslyMet = new Set(this.#thresholdsMet.map(keyOf));
    const met = this.#thresholds.filter(
      (t) =>
        isMet(t, observations, false) ||
        (previouslyMet.has(keyOf(t)) && isMet(t, observations, true)),
    );
    this.#firstObservedAt = new Map(
      met.map((t) => [
        keyOf(t),
        { threshold: t, at: this.#firstObservedAt.get(keyOf(t))?.at ?? now },
      ]),
    );
    for (const { signal } of met) this.#lastSeen.set(signals[signal].condition, now);
    const conditions = [...this.#lastSeen]
      .filter(([, at]) => now - at < this.#transitionPeriod || at === now)
      .map(([type]) => type);
    this.#thresholdsMet = [...this.#firstObservedAt.values()]
      .filter(({ threshold: t, at }) => now - at >= t.gracePeriod)
      .map(({ threshold: t }) => t);
    const isMemory = (t: Threshold) => signals[t.signal].resource === "memory";
    return {
      conditions,
      thresholdsMet: [
        ...this.#thresholdsMet.filter(isMemory),
        ...this.#thresholdsMet.filter((t) => !isMemory(t)),
      ],
    };
  }

  /** Whether reclaiming resources has cleared all thresholds. */
  areThresholdsCleared(observations: Observations): boolean {
    return !this.#thresholds.some((t) => isMet(t, observations, true));
  }
}

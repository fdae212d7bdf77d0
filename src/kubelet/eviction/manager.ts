// Every ten seconds, evicts pods if the node is under pressure or they exceed their storage limits
// (upstream's pkg/kubelet/eviction).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { keyOf } from "../../client/resources.ts";
import type { Logger } from "../../platform/log.ts";
import { type Timer, UNREF } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { isCritical } from "../../pod/labels.ts";
import type { TerminationCause } from "../../pod/lifecycle.ts";
import { formatRpcError } from "../cri/client.ts";
import {
  describeMetThreshold,
  type Observations,
  PressureTracker,
  signals,
  type Threshold,
  type ThresholdEvaluation,
} from "../model/thresholds.ts";
import { type PodContext, recorder } from "../pod/context.ts";
import { findHog, findShortage, RepeatedEvictions, reclaimableUsage } from "./full-disk.ts";
import { exceededStorageLimit, hasStorageLimits } from "./limits.ts";
import {
  imageFsPath,
  isSameDisk,
  makeSignalObservations,
  memoryObservations,
  podUsages,
  storageUsageOf,
} from "./observe.ts";
import { evictionMessage, rankForEviction } from "./rank.ts";

interface FullDiskActions {
  /** The pods that have finished, and still have containers. */
  finishedPods(): readonly coreV1.Pod[];
  removeContainers(pod: coreV1.Pod): Promise<void>;
}

export interface EvictionOptions {
  context: PodContext;
  thresholds: readonly Threshold[];
  /** The pressure transition period, in milliseconds. */
  pressureTransitionPeriod: number;
  /** The maximum grace period of soft evictions, in seconds. Negative for none. */
  maxPodGracePeriodSeconds: number;
  /** Whether a memory threshold that is crossed brings the next check forward. */
  watchesMemory?: boolean;
  /** Whether ephemeral storage limits are enforced. */
  enforceStorageLimits: boolean;
  /** Bytes of memory that all pods together may use. */
  memoryForPods: number;
  /** The pods that hold node resources. */
  activePods(): readonly coreV1.Pod[];
  /** Evicts a pod. Resolves when its memory and its disk space are free. */
  killPod(pod: coreV1.Pod, why: TerminationCause): Promise<void>;
  /** Removes unused images and containers. */
  reclaimDisk(): Promise<void>;
  /** Set if a pod that fills the disk is evicted without a disk threshold. */
  fullDisk?: FullDiskActions | undefined;
  /** Called when the node's conditions change. */
  onConditionsChanged(): void;
  /** Records a Warning event for the Node. */
  warn(reason: string, message: string): void;
  isOnTrial?: (() => boolean) | undefined;
  log: Logger;
}

const REASON = "Evicted";
const PERIOD = 10_000;
const MEMORY_WATCH_PERIOD = 1000;
/** Milliseconds to wait for an evicted pod's cleanup before the next check. */
const POD_CLEANUP_TIMEOUT = 30_000;
const POD_CLEANUP_POLL_PERIOD = 1000;
/**
 * Disk usage scans are expensive, so each is followed by a pause of this many times its duration.
 */
const SCAN_PAUSE_FACTOR = 20;
/**
 * The longest such pause, in milliseconds. On a busy machine, a scan mostly waits for a CPU. With
 * the next check, this stays within the minute for which upstream caches the usage of a volume.
 */
const MAX_SCAN_PAUSE = 30_000;
/** The grace period of hard evictions. */
const IMMEDIATE_GRACE_SECONDS = 1;

export class EvictionManager {
  readonly #o: EvictionOptions;
  readonly #pressure: PressureTracker;
  readonly #repeats: RepeatedEvictions;
  #conditions: readonly coreV1.NodeConditionType[] = [];
  #imageFs: string | undefined;
  /** The pods that the last check has evicted. */
  #evictedPods: { isCleanedUp: boolean }[] = [];
  #evictedAt = 0;
  #timer: Timer | undefined;
  #stopped = false;
  /** The earliest time of the next disk usage scan, from `Clock.elapsed()`. */
  #nextScanAt = 0;
  #nextHogScanAt = 0;
  /** Eviction counts by signal. */
  readonly evictions = new Map<string, number>();

  constructor(options: EvictionOptions) {
    this.#o = options;
    this.#pressure = new PressureTracker(options.thresholds, options.pressureTransitionPeriod);
    this.#repeats = new RepeatedEvictions(options.pressureTransitionPeriod);
  }

  /** The node's pressure conditions. */
  get conditions(): readonly coreV1.NodeConditionType[] {
    return this.#conditions;
  }

  /** While the settings are on trial, describes a threshold by which they would evict pods. */
  get trialFailure(): string | undefined {
    const { context, memoryForPods, thresholds, isOnTrial } = this.#o;
    if (!isOnTrial?.()) return undefined;
    const imageFs = this.#imageFs ?? context.node.rootDir;
    return describeMetThreshold(
      thresholds,
      makeSignalObservations(context, imageFs, memoryForPods),
    );
  }

  start(): void {
    this.#scheduleTick(PERIOD);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #scheduleTick(ms: number): void {
    if (this.#stopped) return;
    const step = this.#o.watchesMemory ? Math.min(ms, MEMORY_WATCH_PERIOD) : ms;
    const next = (): void => {
      if (step < ms && !this.#hasNewMemoryPressure()) this.#scheduleTick(ms - step);
      else void this.#tick();
    };
    this.#timer = this.#o.context.clock.after(step, next, UNREF);
  }

  #hasNewMemoryPressure(): boolean {
    const { context, thresholds, memoryForPods } = this.#o;
    if (this.#conditions.includes("MemoryPressure")) return false;
    return (
      describeMetThreshold(thresholds, memoryObservations(context, memoryForPods)) !== undefined
    );
  }

  async #tick(): Promise<void> {
    if (this.#o.isOnTrial?.()) return this.#scheduleTick(PERIOD);
    if (
      this.#evictedPods.some(({ isCleanedUp }) => !isCleanedUp) &&
      this.#o.context.clock.elapsed() - this.#evictedAt < POD_CLEANUP_TIMEOUT
    )
      return this.#scheduleTick(POD_CLEANUP_POLL_PERIOD);
    const hadEvictedPods = this.#evictedPods.length > 0;
    this.#evictedPods = [];
    try {
      // Check again right after an eviction.
      await this.synchronize();
    } catch (error) {
      this.#o.log.warn("Eviction manager: failed to synchronize", { err: formatRpcError(error) });
    }
    this.#scheduleTick(
      this.#evictedPods.length > 0 || hadEvictedPods ? POD_CLEANUP_POLL_PERIOD : PERIOD,
    );
  }

  /** Checks limits and thresholds once, and evicts pods as needed. */
  async synchronize(now = this.#o.context.clock.elapsed()): Promise<void> {
    const { context, memoryForPods } = this.#o;
    this.#imageFs ??= await imageFsPath(context);
    const observations = makeSignalObservations(context, this.#imageFs, memoryForPods);
    const verdict = this.#pressure.synchronize(observations, now);
    this.#setConditions(verdict.conditions, now);
    if (this.#o.enforceStorageLimits && (await this.#enforceStorageLimits(this.#imageFs))) return;
    await this.#reclaimOrEvict(verdict, observations, this.#imageFs);
    await this.#evictHog(observations, this.#imageFs);
  }

  #setConditions(byThresholds: readonly coreV1.NodeConditionType[], now: number): void {
    const before = this.#conditions.toSorted().join();
    const isLooping = this.#repeats.isHoldingBack(now);
    this.#conditions = [
      ...new Set([...byThresholds, ...(isLooping ? ["DiskPressure" as const] : [])]),
    ];
    if (before !== this.#conditions.toSorted().join()) this.#o.onConditionsChanged();
  }

  async #evictHog(observations: Observations, imageFs: string): Promise<void> {
    const { context, fullDisk, thresholds, activePods, warn } = this.#o;
    const shortage = findShortage(observations);
    const startedAt = context.clock.elapsed();
    if (!fullDisk || !shortage || startedAt < this.#nextHogScanAt) return;
    if (thresholds.some(({ signal }) => signals[signal].condition === "DiskPressure")) return;
    const isOneDisk = isSameDisk(context.node.rootDir, imageFs);
    const isNodeFs = shortage.signal.startsWith("nodefs");
    const parts = { layers: isOneDisk || !isNodeFs, files: isOneDisk || isNodeFs };
    const usages = await Promise.all(
      [...activePods(), ...fullDisk.finishedPods()].map(
        async (pod) => [pod, await reclaimableUsage(context, pod, parts)] as const,
      ),
    );
    const hog = findHog(usages, shortage);
    if (!hog) this.#nextHogScanAt = this.#nextScanAfter(startedAt);
    else if (isTerminal(hog.pod)) {
      warn("EvictionThresholdMet", `Removing the containers of the finished pod ${keyOf(hog.pod)}`);
      await waitAtMost(fullDisk.removeContainers(hog.pod), POD_CLEANUP_TIMEOUT, context.clock);
    } else {
      const why = { message: hog.message, disruption: true };
      if (!this.#evict(hog.pod, why, IMMEDIATE_GRACE_SECONDS, shortage.signal)) return;
      this.#repeats.record(hog.pod, startedAt);
      this.#setConditions(this.#conditions, startedAt);
    }
  }

  #nextScanAfter(startedAt: number): number {
    const now = this.#o.context.clock.elapsed();
    return now + Math.min((now - startedAt) * SCAN_PAUSE_FACTOR, MAX_SCAN_PAUSE);
  }

  async #enforceStorageLimits(imageFs: string): Promise<boolean> {
    const limited = this.#o.activePods().filter(hasStorageLimits);
    const startedAt = this.#o.context.clock.elapsed();
    if (startedAt < this.#nextScanAt) return false;
    const all = await storageUsageOf(this.#o.context, imageFs, limited);
    this.#nextScanAt = this.#nextScanAfter(startedAt);
    let evictedAny = false;
    for (const [pod, usage] of all) {
      const excess = exceededStorageLimit(pod, usage, this.#o.context.node.gates);
      if (
        excess &&
        this.#evict(pod, { message: excess.message }, IMMEDIATE_GRACE_SECONDS, excess.signal)
      )
        evictedAny = true;
    }
    return evictedAny;
  }

  async #reclaimOrEvict(
    { thresholdsMet: [threshold] }: ThresholdEvaluation,
    observations: Observations,
    imageFs: string,
  ): Promise<void> {
    if (!threshold) return;
    const { context, log, reclaimDisk, memoryForPods } = this.#o;
    const { resource, condition } = signals[threshold.signal];
    this.#o.warn("EvictionThresholdMet", `Attempting to reclaim ${resource}`);
    if (condition === "DiskPressure") {
      await reclaimDisk().catch((error: unknown) =>
        log.warn("Eviction manager: failed to reclaim disk space", { err: formatRpcError(error) }),
      );
      if (
        this.#pressure.areThresholdsCleared(makeSignalObservations(context, imageFs, memoryForPods))
      )
        return;
    }
    const ranked = rankForEviction(
      await podUsages(context, imageFs, this.#o.activePods(), threshold.signal),
      threshold.signal,
    );
    for (const podUsage of ranked) {
      const grace =
        threshold.gracePeriod === 0 ? IMMEDIATE_GRACE_SECONDS : this.#softGrace(podUsage.pod);
      if (
        this.#evict(
          podUsage.pod,
          { ...evictionMessage(podUsage, threshold, observations), disruption: true },
          grace,
          threshold.signal,
        )
      )
        return;
    }
    log.warn("Eviction manager: unable to evict any pods from the node", { resource });
  }

  #softGrace({ spec }: coreV1.Pod): number {
    const max = this.#o.maxPodGracePeriodSeconds;
    const own = spec.terminationGracePeriodSeconds ?? Math.max(0, max);
    return max < 0 ? own : Math.min(max, own);
  }

  #evict(
    pod: coreV1.Pod,
    {
      message,
      annotations,
      disruption,
    }: { message: string; annotations?: Record<string, string>; disruption?: boolean },
    grace: number,
    signal: string,
  ): boolean {
    if (isCritical(pod)) {
      this.#o.log.warn("Eviction manager: cannot evict a critical pod", {
        pod: `${pod.metadata.namespace}/${pod.metadata.name}`,
      });
      return false;
    }
    recorder(this.#o.context, pod)("Warning", REASON, message, annotations);
    const evicted = { isCleanedUp: false };
    this.#o
      .killPod(pod, { reason: REASON, message, grace, ...(disruption ? { disruption } : {}) })
      .catch((error: unknown) =>
        this.#o.log.warn("Eviction manager: failed to clean up a pod", {
          err: formatRpcError(error),
        }),
      )
      .finally(() => {
        evicted.isCleanedUp = true;
      });
    this.evictions.set(signal, (this.evictions.get(signal) ?? 0) + 1);
    this.#evictedPods.push(evicted);
    this.#evictedAt = this.#o.context.clock.elapsed();
    return true;
  }
}

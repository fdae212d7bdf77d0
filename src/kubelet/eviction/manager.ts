// Looks at the node each ten seconds, and ends pods where it runs short of
// something or where they keep more on its disk than they may (upstream's
// pkg/kubelet/eviction).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { rpcMessage } from "../cri/client.ts";
import { isCritical } from "../model/labels.ts";
import { type Observations, Pressure, signals, type Threshold, type Verdict } from "../model/thresholds.ts";
import { type PodContext, recorder } from "../pod/context.ts";
import type { Ended } from "../pod/lifecycle.ts";
import { hasStorageLimits, storageExcess } from "./limits.ts";
import { imageFolder, observe, storedBy, usesOf } from "./observe.ts";
import { evictionMessage, ranked } from "./rank.ts";

export interface EvictionOptions {
  context: PodContext;
  thresholds: readonly Threshold[];
  /** Milliseconds that a node's condition stays after it last held. */
  transition: number;
  /** Seconds that pods get at most where a soft threshold ends them. */
  maxGrace: number;
  /** Whether pods are held to their limits of storage. */
  storageLimits: boolean;
  /** Bytes of memory that all pods together may use. */
  memoryForPods: number;
  /** The pods that take up room on the node. */
  active(): readonly coreV1.Pod[];
  /** Ends a pod. */
  end(pod: coreV1.Pod, why: Ended): void;
  /** Removes images and containers that nothing uses. */
  reclaimDisk(): Promise<void>;
  /** The node's conditions are others than before. */
  changed(): void;
  /** Writes a warning about the node. */
  warn(reason: string, message: string): void;
  log: Logger;
}

const REASON = "Evicted";
const PERIOD = 10_000;
/** After an eviction the next look comes once the pod is gone, or after this long. */
const GONE_TIMEOUT = 30_000;
const GONE_PERIOD = 1000;
/** Counting many files takes time: it rests so many times as long as it took. */
const REST = 20;
/** Seconds for pods that have to go at once. */
const AT_ONCE = 1;

export class EvictionManager {
  readonly #o: EvictionOptions;
  readonly #pressure: Pressure;
  #conditions: readonly coreV1.NodeConditionType[] = [];
  #images: string | undefined;
  /** Pods that were ended, until they are gone. */
  #ending: readonly string[] = [];
  #endedAt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #stopped = false;
  /** When pods may be measured again. */
  #restUntil = 0;
  /** How many pods went for each signal. */
  readonly evictions = new Map<string, number>();

  constructor(options: EvictionOptions) {
    this.#o = options;
    this.#pressure = new Pressure(options.thresholds, options.transition);
  }

  /** What the node is short of. */
  get conditions(): readonly coreV1.NodeConditionType[] {
    return this.#conditions;
  }

  start(): void {
    this.#next(PERIOD);
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #next(ms: number): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(() => void this.#turn(), ms);
    this.#timer.unref?.();
  }

  async #turn(): Promise<void> {
    const active = new Set(this.#o.active().map((pod) => pod.metadata.uid!));
    if (this.#ending.some((uid) => active.has(uid)) && performance.now() - this.#endedAt < GONE_TIMEOUT) return this.#next(GONE_PERIOD);
    const wereEnding = this.#ending.length > 0;
    this.#ending = [];
    try {
      // What the last one left is looked at at once.
      await this.look();
    } catch (error) {
      this.#o.log.warn("Eviction manager: failed to synchronize", { err: rpcMessage(error) });
    }
    this.#next(this.#ending.length > 0 || wereEnding ? GONE_PERIOD : PERIOD);
  }

  /** Looks once, and ends what has to go. */
  async look(now = performance.now()): Promise<void> {
    const { context, memoryForPods } = this.#o;
    this.#images ??= await imageFolder(context);
    const seen = observe(context, this.#images, memoryForPods);
    const verdict = this.#pressure.look(seen, now);
    const before = [...this.#conditions].sort().join();
    this.#conditions = verdict.conditions;
    if (before !== [...verdict.conditions].sort().join()) this.#o.changed();
    if (this.#o.storageLimits && (await this.#holdToLimits(this.#images))) return;
    await this.#relieve(verdict, seen, this.#images);
  }

  async #holdToLimits(images: string): Promise<boolean> {
    const limited = this.#o.active().filter(hasStorageLimits);
    const begun = performance.now();
    if (begun < this.#restUntil) return false;
    const all = await storedBy(this.#o.context, images, limited);
    const now = performance.now();
    this.#restUntil = now + (now - begun) * REST;
    let any = false;
    for (const [pod, stored] of all) {
      const excess = storageExcess(pod, stored, this.#o.context.node.gates);
      if (excess && this.#evict(pod, { message: excess.message }, AT_ONCE, excess.signal)) any = true;
    }
    return any;
  }

  async #relieve({ due: [threshold] }: Verdict, seen: Observations, images: string): Promise<void> {
    if (!threshold) return;
    const { context, log, reclaimDisk, memoryForPods } = this.#o;
    const { resource, condition } = signals[threshold.signal];
    this.#o.warn("EvictionThresholdMet", `Attempting to reclaim ${resource}`);
    if (condition === "DiskPressure") {
      await reclaimDisk().catch((error: unknown) => log.warn("Eviction manager: failed to reclaim disk space", { err: rpcMessage(error) }));
      if (this.#pressure.isOver(observe(context, images, memoryForPods))) return;
    }
    const uses = ranked(await usesOf(context, images, this.#o.active(), threshold.signal), threshold.signal);
    for (const use of uses) {
      const promised = use.pod.spec.terminationGracePeriodSeconds ?? this.#o.maxGrace;
      const grace = threshold.grace === 0 ? AT_ONCE : Math.min(this.#o.maxGrace, promised);
      if (this.#evict(use.pod, { ...evictionMessage(use, threshold, seen), disruption: true }, grace, threshold.signal)) return;
    }
    log.warn("Eviction manager: unable to evict any pods from the node", { resource });
  }

  #evict(
    pod: coreV1.Pod,
    { message, annotations, disruption }: { message: string; annotations?: Record<string, string>; disruption?: boolean },
    grace: number,
    signal: string,
  ): boolean {
    if (isCritical(pod)) {
      this.#o.log.warn("Eviction manager: cannot evict a critical pod", { pod: `${pod.metadata.namespace}/${pod.metadata.name}` });
      return false;
    }
    recorder(this.#o.context, pod)("Warning", REASON, message, annotations);
    this.#o.end(pod, { reason: REASON, message, grace, ...(disruption ? { disruption } : {}) });
    this.evictions.set(signal, (this.evictions.get(signal) ?? 0) + 1);
    this.#ending = [...this.#ending, pod.metadata.uid!];
    this.#endedAt = performance.now();
    return true;
  }
}

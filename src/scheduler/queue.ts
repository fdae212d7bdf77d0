// The scheduling queue: activeQ has the pods that are ready, backoffQ those that wait out a
// backoff, and unschedulablePods those that wait for a cluster event. It has no clock: callers pass
// the time in milliseconds.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { Heap } from "../platform/heap.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import { eventLabel } from "./event-labels.ts";
import { type ClusterEvent, isPodWorthRequeuing, PREEMPTION } from "./hints.ts";
import { isResize, type PodInfo } from "./pod-info.ts";

export interface QueuedPodInfo {
  info: PodInfo;
  readonly key: string;
  /** When the pod entered its queue. */
  enqueuedAt: number;
  readonly firstSeen: number;
  attempts: number;
  /** The attempts that found no node. */
  rejections: number;
  /** The attempts since the last of those, which ended in an error. They have a backoff of their own. */
  errors: number;
  /** When the last attempt began. */
  poppedAt: number;
  /** The plugins that rejected the pod in its last attempt. */
  unschedulablePlugins: ReadonlySet<string>;
  /** Whether the last attempt ended in an error. Such a pod always waits out its backoff. */
  lastAttemptErrored: boolean;
  backoffUntil: number;
  queueName: "active" | "backoff" | "unschedulable" | "gated" | "in flight";
  /** The index of the first cluster event that arrived after the pod was popped. */
  firstInFlightEvent: number;
  /** Whether the pod changed, or a write for it failed, after it was popped. */
  isAttemptOutdated: boolean;
}

/** The bounds of a pod's backoff, in milliseconds. The defaults are 1 s and 10 s. */
export interface Backoff {
  initialBackoff?: number;
  maxBackoff?: number;
}

interface QueueOptions extends Backoff {
  /**
   * Milliseconds after which an unschedulable pod is retried even if no cluster event has requeued
   * it.
   */
  maxUnschedulableDuration: number;
  /** Whether `a` is scheduled before `b`. By default, pods are sorted by priority, then by age. */
  less?: ((a: QueuedPodInfo, b: QueuedPodInfo) => boolean) | undefined;
}

const POD_ADD = "UnschedulablePodAdd";
const POD_UPDATE = "UnschedulablePodUpdate";
const GATES_REMOVED = "UnschedulablePodUpdatePodSchedulingGatesEliminated";
const ATTEMPT_FAILURE = "ScheduleAttemptFailure";

/** Why a scheduling gate or a PreEnqueue plugin holds the pod back, if one does. */
export function gateReason({ pod, profile }: PodInfo): string | undefined {
  const gates = pod.spec.schedulingGates;
  if (gates?.length && profile.enabledPlugins.preEnqueue.has("SchedulingGates"))
    return `waiting for scheduling gates: [${gates.map(({ name }) => name).join(" ")}]`;
  for (const { plugin } of profile.plugins.preEnqueue) {
    const reason = plugin.preEnqueue!(pod);
    if (reason !== undefined) return reason;
  }
  return undefined;
}

const isGated = (info: PodInfo): boolean => gateReason(info) !== undefined;

const byPriority = (a: QueuedPodInfo, b: QueuedPodInfo) =>
  a.info.priority !== b.info.priority
    ? a.info.priority > b.info.priority
    : a.enqueuedAt < b.enqueuedAt;

const byPriorityThenArrival = (a: QueuedPodInfo, b: QueuedPodInfo): boolean =>
  a.info.priority !== b.info.priority
    ? a.info.priority > b.info.priority
    : a.firstSeen < b.firstSeen;

export class SchedulingQueue {
  /** How many pods have entered each queue, by upstream's name of the event that moved them. */
  readonly incoming: Readonly<Record<"active" | "backoff" | "unschedulable", Map<string, number>>> =
    {
      active: new Map(),
      backoff: new Map(),
      unschedulable: new Map(),
    };
  readonly #initialBackoff: number;
  readonly #maxBackoff: number;
  readonly #maxUnschedulable: number;
  readonly #pods = new Map<string, QueuedPodInfo>();
  readonly #activeQ: Heap<QueuedPodInfo>;
  readonly #backoffQ = new Heap<QueuedPodInfo>((a, b) => a.backoffUntil < b.backoffUntil);
  /** The pods of backoffQ that may be popped early, by priority. */
  readonly #earlyQ: Heap<QueuedPodInfo>;
  readonly #unschedulablePods = new Set<QueuedPodInfo>();
  readonly #gated = new Set<QueuedPodInfo>();
  readonly #inFlight = new Set<QueuedPodInfo>();
  readonly #resizes = new Set<QueuedPodInfo>();
  /** Events since the oldest pod in flight was popped. */
  #inFlightEvents: ClusterEvent[] = [];
  #firstEvent = 0;
  /** The unschedulable pods that freed room may help, with the events that freed it. */
  readonly #candidates = new Map<QueuedPodInfo, ClusterEvent[]>();
  /** How many of the current candidates were requeued. */
  #offers = 0;
  readonly #less: NonNullable<QueueOptions["less"]>;
  readonly #outranks: NonNullable<QueueOptions["less"]>;

  constructor(options: QueueOptions) {
    this.#initialBackoff = options.initialBackoff ?? 1000;
    this.#maxBackoff = options.maxBackoff ?? 10_000;
    this.#maxUnschedulable = options.maxUnschedulableDuration;
    this.#less = options.less ?? byPriorityThenArrival;
    this.#outranks = options.less ?? ((a, b) => a.info.priority > b.info.priority);
    this.#earlyQ = new Heap<QueuedPodInfo>(this.#less);
    this.#activeQ = new Heap<QueuedPodInfo>(options.less ?? byPriority);
  }

  /** The number of pending pods in each queue. */
  get counts(): Record<"active" | "backoff" | "unschedulable" | "gated", number> {
    const counts = {
      active: this.#activeQ.size,
      backoff: this.#backoffQ.size,
      unschedulable: this.#unschedulablePods.size,
      gated: this.#gated.size,
    };
    for (const { queueName } of this.#resizes) if (queueName !== "in flight") counts[queueName]--;
    return counts;
  }

  get(key: string): Readonly<QueuedPodInfo> | undefined {
    return this.#pods.get(key);
  }
  pods(): Iterable<Readonly<QueuedPodInfo>> {
    return this.#pods.values();
  }

  add(info: PodInfo, now: number): void {
    if (this.#pods.has(info.key)) return this.update(info, now);
    const queued: QueuedPodInfo = {
      info,
      key: info.key,
      enqueuedAt: now,
      firstSeen: now,
      attempts: 0,
      rejections: 0,
      errors: 0,
      poppedAt: now,
      unschedulablePlugins: new Set(),
      lastAttemptErrored: false,
      backoffUntil: 0,
      queueName: "active",
      firstInFlightEvent: 0,
      isAttemptOutdated: false,
    };
    this.#pods.set(info.key, queued);
    if (isResize(info)) this.#resizes.add(queued);
    this.#move(queued, !isResize(info) && isGated(info) ? "gated" : "active", now, POD_ADD);
  }

  /** Updates a queued pod. A change of its spec or labels may make it schedulable. */
  update(info: PodInfo, now: number): void {
    const queued = this.#pods.get(info.key);
    if (!queued) return this.add(info, now);
    const before = queued.info;
    const { queueName } = queued;
    if (queueName === "active") this.#activeQ.delete(queued);
    const isEarly = this.#earlyQ.delete(queued);
    queued.info = info;
    if (isEarly) this.#earlyQ.push(queued);
    if (queueName === "active") this.#activeQ.push(queued);
    else if (queueName === "gated") {
      if (!isGated(info)) this.#move(queued, "active", now, GATES_REMOVED);
    } else if (queueName === "unschedulable" && isUpdateWorthRetrying(queued, before))
      this.#retry(queued, now, POD_UPDATE);
    else if (queueName === "in flight" && isUpdateWorthRetrying(queued, before))
      queued.isAttemptOutdated = true;
  }

  remove(key: string): void {
    const queued = this.#pods.get(key);
    if (!queued) return;
    this.#removeFromCurrentQueue(queued);
    this.#pods.delete(key);
    if (isResize(queued.info)) this.#resizes.delete(queued);
  }

  /**
   * Pops the next pod. It pops from backoffQ early (KEP-5142), unless that pod's last attempt ended
   * in an error.
   */
  pop(now: number): QueuedPodInfo | undefined {
    this.flush(now);
    let queued = this.#activeQ.peek();
    const early = this.#earlyQ.peek();
    if (early && (!queued || this.#goesBefore(early, queued))) {
      queued = early;
      this.#count("active", "PopFromBackoffQ");
    }
    return queued && this.take(queued.key, now);
  }

  /** Pops a pod out of turn, from any queue. */
  take(key: string, now: number): QueuedPodInfo {
    const queued = this.#pods.get(key)!;
    this.#removeFromCurrentQueue(queued);
    queued.queueName = "in flight";
    this.#inFlight.add(queued);
    queued.firstInFlightEvent = this.#firstEvent + this.#inFlightEvents.length;
    queued.isAttemptOutdated = false;
    queued.attempts++;
    queued.poppedAt = now;
    return queued;
  }

  /**
   * A backoff must not give the room to a pod of lower priority. But a pod goes before another only
   * once, so that pods that never fit cannot starve it.
   */
  #goesBefore(early: QueuedPodInfo, active: QueuedPodInfo): boolean {
    return early.poppedAt <= active.enqueuedAt && this.#outranks(early, active);
  }

  /** Puts a popped pod among the gated ones, without an attempt. It waits for its group. */
  hold(key: string, now: number): void {
    const queued = this.#pods.get(key)!;
    queued.attempts--;
    this.#move(queued, "gated", now, POD_ADD);
  }

  /** Makes a pod ready, whatever it waits for. Returns false if it is not waiting. */
  activate(key: string, now: number): boolean {
    const queued = this.#pods.get(key);
    if (!queued || queued.queueName === "in flight") return false;
    if (queued.queueName !== "active") this.#move(queued, "active", now, "ForceActivate");
    return true;
  }

  /** Call this when a popped pod is bound. */
  done(key: string): void {
    this.remove(key);
  }

  /**
   * Requeues a popped pod that `plugins` rejected. The pod goes to backoffQ if a relevant cluster
   * event arrived during the attempt.
   */
  requeueUnschedulable(key: string, plugins: ReadonlySet<string>, now: number): void {
    const queued = this.#pods.get(key);
    if (queued?.queueName !== "in flight") return;
    queued.unschedulablePlugins = plugins;
    queued.lastAttemptErrored = queued.isAttemptOutdated;
    queued.errors = 0;
    queued.backoffUntil = now + this.#backoffAfter(++queued.rejections);
    const missed = this.#inFlightEvents.slice(queued.firstInFlightEvent - this.#firstEvent);
    if (
      queued.isAttemptOutdated ||
      missed.some((event) => isPodWorthRequeuing(queued.info, plugins, event))
    )
      this.#move(queued, "backoff", now, ATTEMPT_FAILURE);
    else this.#move(queued, "unschedulable", now, ATTEMPT_FAILURE);
  }

  /**
   * Requeues a popped pod whose scheduling attempt ended in an error. The pod is retried after its
   * backoff.
   */
  requeueAfterError(key: string, now: number): void {
    const queued = this.#pods.get(key);
    if (queued?.queueName !== "in flight") return;
    queued.unschedulablePlugins = new Set();
    queued.lastAttemptErrored = true;
    queued.backoffUntil = now + this.#backoffAfter(++queued.errors);
    this.#move(queued, "backoff", now, ATTEMPT_FAILURE);
  }

  /** Retries an unschedulable pod once its backoff is over, without waiting for a cluster event. */
  retryAfterBackoff(key: string, now: number): void {
    const queued = this.#pods.get(key);
    if (queued?.queueName === "in flight") queued.isAttemptOutdated = true;
    if (queued?.queueName !== "unschedulable") return;
    queued.lastAttemptErrored = true;
    this.#retry(queued, now, ATTEMPT_FAILURE);
  }

  /** Requeues the pods that the event may help, and returns whether there were any. */
  onClusterEvent(event: ClusterEvent, now: number): boolean {
    if (this.#inFlight.size > 0) this.#inFlightEvents.push(event);
    let moved = false;
    for (const queued of [...this.#unschedulablePods]) {
      if (!isPodWorthRequeuing(queued.info, queued.unschedulablePlugins, event)) continue;
      if ("freed" in event && event.freed) this.#addCandidate(queued, event);
      else this.#retry(queued, now, eventLabel(event));
      moved = true;
    }
    for (const queued of this.#gated) {
      // Only a pod update can remove scheduling gates.
      if (queued.info.profile.plugins.preEnqueue.length === 0 || isGated(queued.info)) continue;
      this.#move(queued, "active", now, eventLabel(event));
      moved = true;
    }
    return moved;
  }

  #addCandidate(queued: QueuedPodInfo, event: ClusterEvent): void {
    const events = this.#candidates.get(queued);
    if (events) events.push(event);
    else this.#candidates.set(queued, [event]);
  }

  /**
   * Requeues the next pods that freed room may help. Call this before each batch: once the room is
   * taken, the rest of a long queue needs no attempt.
   */
  offerFreedRoom(now: number): void {
    for (const [queued, events] of this.#candidates)
      if (
        !events.some((event) =>
          isPodWorthRequeuing(queued.info, queued.unschedulablePlugins, event),
        )
      )
        this.#candidates.delete(queued);
    if (this.#candidates.size === 0) {
      this.#offers = 0;
      return;
    }
    const sorted = [...this.#candidates].sort(
      ([a], [b]) => Number(this.#less(b, a)) - Number(this.#less(a, b)),
    );
    // Pods of a lower priority must not overtake the candidates.
    const hasRivals = this.#activeQ.size + this.#backoffQ.size > 0;
    const offered = hasRivals ? sorted : sorted.slice(0, Math.max(1, this.#offers));
    for (const [queued, [event]] of offered) this.#retry(queued, now, eventLabel(event!));
    this.#offers += offered.length;
  }

  /** Requeues the pods whose backoff or maximum wait is over. */
  flush(now: number): void {
    for (
      let first = this.#backoffQ.peek();
      first && first.backoffUntil <= now;
      first = this.#backoffQ.peek()
    )
      this.#move(first, "active", now, "BackoffComplete");
    for (const queued of this.#unschedulablePods) {
      // The set is in insertion order, so the remaining pods are newer.
      if (queued.enqueuedAt + this.#maxUnschedulable > now) break;
      this.#retry(queued, now, "UnschedulableTimeout");
    }
  }

  /** When `pop` or `flush` next has work: 0 for now, or undefined if no pod is waiting. */
  nextDeadline(): number | undefined {
    if (this.#activeQ.size + this.#earlyQ.size + this.#candidates.size > 0) return 0;
    let due = this.#backoffQ.peek()?.backoffUntil;
    for (const queued of this.#unschedulablePods) {
      due = Math.min(due ?? Number.POSITIVE_INFINITY, queued.enqueuedAt + this.#maxUnschedulable);
      break;
    }
    return due;
  }

  #backoffAfter(failures: number): number {
    const backoff = { initial: this.#initialBackoff, max: this.#maxBackoff };
    return backoffDelay(backoff, failures - 1);
  }

  #retry(queued: QueuedPodInfo, now: number, event: string): void {
    this.#move(queued, queued.backoffUntil > now ? "backoff" : "active", now, event);
  }

  #removeFromCurrentQueue(queued: QueuedPodInfo): void {
    const { queueName } = queued;
    if (queueName === "active") this.#activeQ.delete(queued);
    else if (queueName === "backoff") {
      this.#backoffQ.delete(queued);
      this.#earlyQ.delete(queued);
    } else if (queueName === "unschedulable") {
      this.#unschedulablePods.delete(queued);
      this.#candidates.delete(queued);
    } else if (queueName === "gated") this.#gated.delete(queued);
    else {
      this.#inFlight.delete(queued);
      // The set is in pop order, so its first entry is the oldest.
      const [oldest] = this.#inFlight;
      const first = oldest?.firstInFlightEvent ?? this.#firstEvent + this.#inFlightEvents.length;
      if (first === this.#firstEvent) return;
      this.#inFlightEvents.splice(0, first - this.#firstEvent);
      this.#firstEvent = first;
    }
  }

  #count(queueName: keyof SchedulingQueue["incoming"], event: string): void {
    const counts = this.incoming[queueName];
    counts.set(event, (counts.get(event) ?? 0) + 1);
  }

  #move(
    queued: QueuedPodInfo,
    queueName: Exclude<QueuedPodInfo["queueName"], "in flight">,
    now: number,
    event: string,
  ): void {
    this.#removeFromCurrentQueue(queued);
    queued.queueName = queueName;
    queued.enqueuedAt = now;
    // Upstream keeps gated pods among the unschedulable ones.
    this.#count(queueName === "gated" ? "unschedulable" : queueName, event);
    if (queueName === "active") this.#activeQ.push(queued);
    else if (queueName === "backoff") {
      this.#backoffQ.push(queued);
      if (!queued.lastAttemptErrored) this.#earlyQ.push(queued);
    } else if (queueName === "gated") this.#gated.add(queued);
    else this.#unschedulablePods.add(queued);
  }
}

function specOrLabelsChanged(before: coreV1.Pod, after: coreV1.Pod): boolean {
  const relevant = (p: coreV1.Pod) => JSON.stringify([p.spec, p.metadata.labels]);
  return relevant(before) !== relevant(after);
}

function isUpdateWorthRetrying(
  { info, unschedulablePlugins }: QueuedPodInfo,
  before: PodInfo,
): boolean {
  // Without its nomination, a pod no longer waits for its victims, and may preempt others.
  const lostNomination =
    !!before.pod.status?.nominatedNodeName && !info.pod.status?.nominatedNodeName;
  return (
    (lostNomination && unschedulablePlugins.has(PREEMPTION)) ||
    specOrLabelsChanged(before.pod, info.pod)
  );
}

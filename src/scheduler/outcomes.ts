// Carries out what was decided of a pod: takes it to its node, or says why it has none, and
// sees to it that it gets another try.
import { isConflict, isNamespaceTerminating, isNotFound } from "../api/status.ts";
import type { Clock } from "../client/clock.ts";
import { type EventSink, referenceTo } from "../client/events.ts";
import type { Logger } from "../platform/log.ts";
import { Binder, Rejected } from "./binder.ts";
import type { Cache } from "./cache.ts";
import type { Attempt } from "./framework/plugin.ts";
import type { ClusterEvent } from "./hints.ts";
import type { Metrics } from "./metrics.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Nominator } from "./nominator.ts";
import { newAttempt, type OwnPlugins } from "./own-plugins.ts";
import type { PodInfo } from "./pod-info.ts";
import { type PodWrites, podKind } from "./pod-writes.ts";
import { type Candidate, cheapest, type Preemptions } from "./preemption.ts";
import type { Queued, SchedulingQueue } from "./queue.ts";
import type { Outcome } from "./search.ts";

export interface OutcomesParts {
  cache: Cache;
  queue: SchedulingQueue;
  nominator: Nominator;
  preemptions: Preemptions;
  own: OwnPlugins;
  binder: Binder;
  podWrites: PodWrites;
  metrics: Metrics;
  clock: Clock;
  log: Logger;
  /** Milliseconds that a bound pod counts without news of it. */
  assumedTtl: number;
  /** When the scheduler stops: what is broken off by that is no news of a pod. */
  end: AbortSignal;
  recorderOf(info: PodInfo): EventSink;
  /** What may give other pods a place. */
  event(event: ClusterEvent): void;
  /** There is room for another binding. */
  wake(): void;
}

/** `began` is when the attempt did, in milliseconds of performance.now(). */
export class Outcomes {
  readonly #parts: OutcomesParts;
  readonly #writes = new Set<Promise<void>>();
  #bindings = 0;

  constructor(parts: OutcomesParts) {
    this.#parts = parts;
  }

  /** Bindings under way. */
  get bindings(): number {
    return this.#bindings;
  }

  /** Waits for the writes under way. */
  async settled(): Promise<void> {
    await Promise.all(this.#writes);
  }

  place(queued: Queued, at: NodeInfo, began: number, attempt?: Attempt): void {
    this.#parts.cache.assume(queued.info, at.name);
    for (const { name, plugin } of attempt ? queued.info.profile.own.reserve : []) {
      const why = plugin.reserve!(attempt!, at.name);
      if (why === undefined) continue;
      this.#takeBack(queued, at.name, attempt);
      return this.reject(queued, began, new Rejected(name, why));
    }
    this.spawn(this.bind(queued, at.name, began, attempt));
  }

  refuse(queued: Queued, outcome: Outcome, began: number): void {
    const { info } = queued;
    const { why } = outcome;
    const candidate = outcome.found?.length ? cheapest(outcome.found) : undefined;
    if (outcome.underWay) {
      // The end of its victims brings it back.
      this.#parts.queue.reject(info.key, outcome.plugins, this.#parts.clock.elapsed());
      return;
    }
    let nominated: string | null | undefined;
    let freed = false;
    if (candidate) nominated = candidate.at.name;
    else if (!outcome.keep) {
      freed = this.#parts.nominator.remove(info.key);
      if (freed || info.pod.status?.nominatedNodeName) nominated = null;
    }
    this.#parts.metrics.attempt(info.profile.schedulerName, "unschedulable", performance.now() - began);
    this.#parts.queue.reject(info.key, outcome.plugins, this.#parts.clock.elapsed());
    if (candidate) this.#makeRoom(info, candidate);
    // A place that is given up is one for others.
    if (freed) this.#parts.event({ resource: "pod", change: "removed", pod: info.pod });
    this.#report(info, "Unschedulable", why ? `${outcome.message} ${why}` : outcome.message, nominated);
  }

  #makeRoom(info: PodInfo, candidate: Candidate): void {
    this.#parts.nominator.add(info, candidate.at.name);
    this.#parts.metrics.preempted(candidate.victims.length);
    this.#evict(info, candidate);
  }

  /** The pod keeps its PodScheduled condition, and needs no nomination: the cache counts it with what it asks for. */
  refuseResize({ info }: Queued, { plugins, message, why, found, underWay }: Outcome): void {
    const { queue, clock, metrics } = this.#parts;
    queue.reject(info.key, plugins, clock.elapsed());
    if (underWay) return;
    const candidate = found?.[0];
    if (candidate) {
      this.#evict(info, candidate);
      why = `preemption: found potential victims for pod resize on node ${candidate.at.name}, preempting ${candidate.victims.length} victims`;
    }
    if (why) metrics.resizePreemption(candidate?.victims.length);
    this.#warn(info, why ? `${message} ${why}` : message);
  }

  /** The resize fits, and the rest is up to the kubelet. */
  async acceptResize(queued: Queued): Promise<void> {
    const { queue, podWrites, clock, wake } = this.#parts;
    const { info } = queued;
    const isWritten = await podWrites.evaluated(info);
    if (this.#isReplaced(queued)) return;
    // It may have been resized again meanwhile.
    if (isWritten && queued.info.pod.metadata.generation === info.pod.metadata.generation) queue.done(info.key);
    else queue.fail(info.key, clock.elapsed());
    wake();
  }

  #evict(info: PodInfo, candidate: Candidate): void {
    const { name } = candidate.at;
    this.#parts.preemptions.begin(info, candidate);
    for (const victim of candidate.victims)
      this.spawn(
        this.#parts.podWrites.evict(victim, info, name).then((gone) => {
          if (!gone) this.#parts.preemptions.end(info.key);
        }),
      );
    // What was left for those of lower priority may be less now.
    for (const other of this.#parts.nominator.behind(info, name)) {
      this.#parts.nominator.remove(other.key);
      this.spawn(this.#parts.podWrites.forgetNomination(other));
      this.#parts.event({ resource: "pod", change: "removed", pod: other.pod });
    }
  }

  /** A write that settled() waits for. */
  spawn(write: Promise<void>): void {
    this.#writes.add(write);
    void write.finally(() => this.#writes.delete(write));
  }

  async bind(queued: Queued, node: string, began: number, attempt?: Attempt): Promise<void> {
    const { info } = queued;
    // The cache counts it from here on, and it must not count twice.
    if (this.#parts.nominator.remove(info.key, node)) this.#parts.event({ resource: "pod", change: "removed", pod: info.pod });
    if (Binder.prepares(info)) {
      // Others are bound meanwhile, as a provisioner may take minutes.
      const { binder, podWrites } = this.#parts;
      const at = this.#parts.cache.node(node)?.node;
      // Not awaited: `prepare` must reserve the pod's volumes before the next pod is placed.
      const nominating =
        info.profile.gates.enabled("NominatedNodeNameForExpectation") && binder.waits(info, at) && podWrites.nominate(info, node);
      try {
        await binder.prepare(info, at, node, attempt ?? newAttempt(info)).finally(() => nominating);
      } catch (error) {
        if (nominating && !this.#parts.end.aborted && !this.#isReplaced(queued)) await podWrites.forgetNomination(info);
        this.#takeBack(queued, node, attempt);
        if (this.#parts.end.aborted || this.#isReplaced(queued)) return;
        if (error instanceof Rejected) this.reject(queued, began, error);
        else this.failed(queued, began, (error as Error).message);
        this.#parts.event({ resource: "pod", change: "removed", pod: info.pod });
        return;
      }
    }
    this.#bindings++;
    try {
      const extender = this.#parts.own.extendersFor(info.pod).find((e) => e.binds);
      await this.#parts.binder.bind(info, node, attempt, extender);
      if (!this.#isReplaced(queued)) this.#bound(queued, node, began);
      for (const { plugin } of attempt ? info.profile.own.postBind : []) plugin.postBind!(attempt!, node);
    } catch (error) {
      this.#takeBack(queued, node, attempt);
      if (this.#isReplaced(queued)) return;
      // Deleted, or bound by another: the informer says so, if it has not yet.
      if (isNotFound(error) || isConflict(error) || isNamespaceTerminating(error)) {
        this.#parts.metrics.attempt(info.profile.schedulerName, "error", performance.now() - began);
        this.#parts.log.info("Did not bind pod: it was deleted or is already bound", { pod: info.key, err: (error as Error).message }, 2);
        this.#parts.queue.fail(info.key, this.#parts.clock.elapsed());
      } else {
        this.#parts.log.error("Failed to bind pod; will retry", error, { pod: info.key, node });
        this.failed(queued, began, `binding rejected: ${error instanceof Error ? error.message : String(error)}`);
      }
      this.#parts.event({ resource: "pod", change: "removed", pod: info.pod });
    } finally {
      this.#bindings--;
      this.#parts.wake();
    }
  }

  #bound({ info, firstSeen, attempts }: Queued, node: string, began: number): void {
    const { namespace, name } = info.pod.metadata;
    this.#parts.cache.finishBinding(info.key, this.#parts.clock.elapsed() + this.#parts.assumedTtl);
    this.#parts.queue.done(info.key);
    this.#parts.metrics.attempt(info.profile.schedulerName, "scheduled", performance.now() - began);
    this.#parts.metrics.scheduled(this.#parts.clock.elapsed() - firstSeen, attempts);
    const message = `Successfully assigned ${namespace}/${name} to ${node}`;
    this.#parts.recorderOf(info).event(referenceTo(info.pod, podKind), "Normal", "Scheduled", message, { action: "Binding" });
  }

  /** The queue and the cache go by name, and a binding can take minutes: another pod may have the name by its end. */
  #isReplaced(queued: Queued): boolean {
    return (this.#parts.queue.get(queued.info.key) ?? queued) !== queued;
  }

  /** It does not come to the node after all. */
  #takeBack(queued: Queued, node: string, attempt: Attempt | undefined): void {
    const { info } = queued;
    if (!this.#isReplaced(queued)) this.#parts.cache.forget(info.key);
    for (const { plugin } of attempt ? info.profile.own.reserve : []) plugin.unreserve?.(attempt!, node);
  }

  /** One plugin said no. */
  reject({ info }: Queued, began: number, { plugin, message }: Rejected): void {
    this.#parts.metrics.attempt(info.profile.schedulerName, "unschedulable", performance.now() - began);
    this.#parts.queue.reject(info.key, new Set([plugin]), this.#parts.clock.elapsed());
    this.#report(info, "Unschedulable", message);
  }

  /** The attempt itself went wrong. */
  failed({ info }: Queued, began: number, message: string): void {
    this.#parts.metrics.attempt(info.profile.schedulerName, "error", performance.now() - began);
    this.#parts.queue.fail(info.key, this.#parts.clock.elapsed());
    this.#report(info, "SchedulerError", message);
  }

  /** Says in an event and in the pod's condition why it has no node. */
  #report(info: PodInfo, reason: "Unschedulable" | "SchedulerError", message: string, nominated?: string | null): void {
    this.#warn(info, message);
    this.spawn(this.#parts.podWrites.refused(info, reason, message, nominated));
  }

  #warn(info: PodInfo, message: string): void {
    this.#parts.recorderOf(info).event(referenceTo(info.pod, podKind), "Warning", "FailedScheduling", message, { action: "Scheduling" });
  }
}

// Acts on the result of a scheduling cycle: binds the pod, or reports the failure, preempts and
// requeues.
import { isConflict, isNamespaceTerminating, isNotFound } from "../api/status.ts";
import { type EventSink, referenceTo } from "../client/events.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import { Binder, PluginRejectedError } from "./binder.ts";
import type { Cache } from "./cache.ts";
import type { Attempt } from "./framework/plugin.ts";
import type { ClusterEvent } from "./hints.ts";
import type { Metrics } from "./metrics.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Nominator } from "./nominator.ts";
import { newAttempt, type PluginRunner } from "./plugin-runner.ts";
import type { PodFootprint, PodInfo } from "./pod-info.ts";
import { type PodWrites, type Preemptor, podKind } from "./pod-writes.ts";
import { type Candidate, type Preemptions, pickOneNodeForPreemption } from "./preemption.ts";
import type { QueuedPodInfo, SchedulingQueue } from "./queue.ts";
import type { SchedulingFailure } from "./schedule-one.ts";

export interface ResultHandlerOptions {
  cache: Cache;
  queue: SchedulingQueue;
  nominator: Nominator;
  preemptions: Preemptions;
  pluginRunner: PluginRunner;
  binder: Binder;
  podWrites: PodWrites;
  metrics: Metrics;
  clock: Clock;
  log: Logger;
  /**
   * Milliseconds for which a bound pod stays assumed in the cache if the informer does not report
   * the binding.
   */
  assumedTtl: number;
  /** Aborted when the scheduler stops. Errors caused by the shutdown are not reported on pods. */
  signal: AbortSignal;
  recorderOf(info: PodInfo): EventSink;
  /** Reports a change that may make other pods schedulable. */
  emitClusterEvent(event: ClusterEvent): void;
  /** Wakes the scheduling loop. */
  wake(): void;
}

/** The maximum number of concurrent bindings. Further pods wait in the queue. */
export const MAX_BINDINGS = 128;
/**
 * The same for reports of failures. Without it, a queue of unschedulable pods would produce Events
 * and patches faster than any API server takes them.
 */
export const MAX_REPORTS = 1024;

/** In all methods, `startedAt` is the `performance.now()` at which the attempt started. */
export class ResultHandler {
  readonly #options: ResultHandlerOptions;
  readonly #writes = new Set<Promise<void>>();
  /** The writes of PodScheduled=False in progress, by pod. */
  readonly #reports = new Map<string, Promise<void>>();
  #bindings = 0;

  constructor(options: ResultHandlerOptions) {
    this.#options = options;
  }

  /** The number of bindings in progress. */
  get inFlightBindings(): number {
    return this.#bindings;
  }

  /** Whether the loop must wait for writes. The end of one wakes it. */
  get isSaturated(): boolean {
    return this.#bindings >= MAX_BINDINGS || this.#reports.size >= MAX_REPORTS;
  }

  /** Waits for the API writes in progress. */
  async waitForWrites(): Promise<void> {
    await Promise.all(this.#writes);
  }

  assumeAndBind(
    queued: QueuedPodInfo,
    nodeInfo: NodeInfo,
    startedAt: number,
    attempt?: Attempt,
  ): void {
    this.#options.cache.assumePod(queued.info, nodeInfo.name);
    for (const { name, plugin } of attempt ? queued.info.profile.plugins.reserve : []) {
      const cause = plugin.reserve!(attempt!, nodeInfo.name);
      if (cause === undefined) continue;
      this.#unreserveAndForget(queued, nodeInfo.name, attempt);
      return this.handleRejection(queued, startedAt, new PluginRejectedError(name, cause));
    }
    this.trackWrite(this.bindingCycle(queued, nodeInfo.name, startedAt, attempt));
  }

  handleSchedulingFailure(
    queued: QueuedPodInfo,
    failure: SchedulingFailure,
    startedAt: number,
  ): void {
    const { info } = queued;
    const { postFilterMessage: cause } = failure;
    const candidate = failure.candidatesWithVictims?.length
      ? pickOneNodeForPreemption(failure.candidatesWithVictims)
      : undefined;
    if (failure.preemptionInProgress) {
      // The deletion of its victims will requeue the pod.
      this.#options.queue.requeueUnschedulable(
        info.key,
        failure.unschedulablePlugins,
        this.#options.clock.elapsed(),
      );
      return;
    }
    let nominated: string | null | undefined;
    let freed = false;
    if (candidate) nominated = candidate.nodeInfo.name;
    else if (failure.groupNode) nominated = failure.groupNode;
    else if (!failure.keepsNomination) {
      freed = this.#options.nominator.remove(info.key);
      if (freed || info.pod.status?.nominatedNodeName) nominated = null;
    }
    this.#options.metrics.observeAttempt(
      info.profile.schedulerName,
      "unschedulable",
      performance.now() - startedAt,
    );
    this.#options.queue.requeueUnschedulable(
      info.key,
      failure.unschedulablePlugins,
      this.#options.clock.elapsed(),
    );
    if (candidate) this.#preempt(info, candidate);
    else if (failure.triedPreemption) this.#options.metrics.observeFailedPreemption();
    // Removing the nomination frees capacity for other pods.
    if (freed)
      this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: info.pod });
    this.#report(
      info,
      "Unschedulable",
      cause ? `${failure.message} ${cause}` : failure.message,
      nominated,
    );
  }

  #preempt(info: PodInfo, candidate: Candidate): void {
    if (this.#options.nominator.add(info, candidate.nodeInfo.name))
      this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: info.pod });
    this.#options.metrics.observePreemption(candidate.victims.length);
    this.#evict(info, candidate);
  }

  /**
   * Handles a resize that does not fit. The pod keeps its PodScheduled condition, and needs no
   * nomination, because the cache already counts its desired requests.
   */
  handleResizeFailure(
    { info }: QueuedPodInfo,
    {
      unschedulablePlugins,
      message,
      postFilterMessage: cause,
      candidatesWithVictims,
      preemptionInProgress,
    }: SchedulingFailure,
  ): void {
    const { queue, clock, metrics } = this.#options;
    queue.requeueUnschedulable(info.key, unschedulablePlugins, clock.elapsed());
    if (preemptionInProgress) return;
    const candidate = candidatesWithVictims?.[0];
    if (candidate) {
      this.#evict(info, candidate);
      cause = `preemption: found potential victims for pod resize on node ${candidate.nodeInfo.name}, preempting ${candidate.victims.length} victims`;
    }
    if (cause) metrics.observeResizePreemption(candidate?.victims.length);
    this.#warn(info, cause ? `${message} ${cause}` : message);
  }

  /** Marks a resize that fits as evaluated. The kubelet then performs it. */
  async acceptResize(queued: QueuedPodInfo): Promise<void> {
    const { queue, podWrites, clock, wake } = this.#options;
    const { info } = queued;
    const isWritten = await podWrites.markResizeEvaluated(info);
    if (this.#isReplaced(queued)) return;
    // The pod may have been resized again meanwhile.
    if (isWritten && queued.info.pod.metadata.generation === info.pod.metadata.generation)
      queue.done(info.key);
    else queue.requeueAfterError(info.key, clock.elapsed());
    wake();
  }

  /** A failed eviction ends the preemption, and retries the preemptor. */
  evictAll(preemptor: Preemptor, victims: readonly PodFootprint[]): void {
    const { preemptions, podWrites } = this.#options;
    preemptions.begin(preemptor.key, victims);
    for (const victim of victims)
      this.trackWrite(
        podWrites.evict(victim, preemptor).then((gone) => {
          if (gone) return;
          preemptions.end(preemptor.key);
          this.#retry(preemptor.info);
        }),
      );
  }

  #evict(info: PodInfo, candidate: Candidate): void {
    const { name } = candidate.nodeInfo;
    this.evictAll({ key: info.key, info, node: name }, candidate.victims);
    // Nominated pods of lower priority may no longer fit.
    for (const other of this.#options.nominator.lowerPriorityNominatedPods(info, name)) {
      this.#options.nominator.remove(other.key);
      this.trackWrite(
        this.#options.podWrites.clearNomination(other).then(() => this.#retry(other)),
      );
      this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: other.pod });
    }
  }

  #retry({ key }: PodInfo): void {
    this.#options.queue.retryAfterBackoff(key, this.#options.clock.elapsed());
    this.#options.wake();
  }

  /** Tracks a background write, so that `waitForWrites` waits for it. */
  trackWrite(write: Promise<void>): void {
    this.#writes.add(write);
    void write.finally(() => this.#writes.delete(write));
  }

  async bindingCycle(
    queued: QueuedPodInfo,
    node: string,
    startedAt: number,
    attempt?: Attempt,
  ): Promise<void> {
    const { info } = queued;
    // The pod is assumed now, so it must not also count as nominated.
    if (this.#options.nominator.remove(info.key, node))
      this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: info.pod });
    if (Binder.needsPrepare(info)) {
      // Preparation does not count toward the limit on concurrent bindings, because a provisioner
      // may take minutes.
      const { binder, podWrites } = this.#options;
      const nodeObject = this.#options.cache.node(node)?.node;
      const mayWait = binder.mayWait(info, nodeObject);
      // An assumed pod already counts for the affinity and the spreading of others.
      if (mayWait)
        this.#options.emitClusterEvent({ resource: "pod", change: "added", pod: info.pod });
      // Not awaited: `prepare` must reserve the pod's volumes before the next pod is placed.
      const nominating =
        info.profile.gates.enabled("NominatedNodeNameForExpectation") &&
        mayWait &&
        podWrites.nominate(info, node);
      try {
        await binder
          .prepare(info, nodeObject, node, attempt ?? newAttempt(info))
          .finally(() => nominating);
      } catch (error) {
        if (nominating && !this.#options.signal.aborted && !this.#isReplaced(queued))
          await podWrites.clearNomination(info);
        this.#unreserveAndForget(queued, node, attempt);
        if (this.#options.signal.aborted || this.#isReplaced(queued)) return;
        if (error instanceof PluginRejectedError) this.handleRejection(queued, startedAt, error);
        else this.handleError(queued, startedAt, (error as Error).message);
        this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: info.pod });
        return;
      }
    }
    this.#options.log.info("Attempting to bind pod to node", { pod: info.key, node }, 3);
    this.#bindings++;
    try {
      // A report that arrived after the binding would mark a running pod as unschedulable.
      if (this.#reports.has(info.key)) await this.#reports.get(info.key);
      const extenders = this.#options.pluginRunner.extendersFor(info.pod);
      await this.#options.binder.bind(info, node, attempt, extenders);
      if (!this.#isReplaced(queued)) this.#onBound(queued, node, startedAt);
      for (const { plugin } of attempt ? info.profile.plugins.postBind : [])
        plugin.postBind!(attempt!, node);
    } catch (error) {
      this.#unreserveAndForget(queued, node, attempt);
      if (this.#isReplaced(queued)) return;
      // The pod was deleted or is already bound. The informer will remove it from the queue.
      const cause = error instanceof Error ? error.cause : undefined;
      if (isNotFound(cause) || isConflict(cause) || isNamespaceTerminating(cause)) {
        this.#options.metrics.observeAttempt(
          info.profile.schedulerName,
          "error",
          performance.now() - startedAt,
        );
        this.#options.log.info(
          "Did not bind pod: it was deleted or is already bound",
          { pod: info.key, err: (error as Error).message },
          2,
        );
        this.#options.queue.requeueAfterError(info.key, this.#options.clock.elapsed());
      } else {
        this.#options.log.error("Failed to bind pod; will retry", error, { pod: info.key, node });
        this.handleError(queued, startedAt, (error as Error).message);
      }
      this.#options.emitClusterEvent({ resource: "pod", change: "removed", pod: info.pod });
    } finally {
      this.#bindings--;
      this.#options.wake();
    }
  }

  #onBound({ info, firstSeen, attempts }: QueuedPodInfo, node: string, startedAt: number): void {
    const { namespace, name } = info.pod.metadata;
    this.#options.cache.finishBinding(
      info.key,
      this.#options.clock.elapsed() + this.#options.assumedTtl,
    );
    this.#options.queue.done(info.key);
    this.#options.metrics.observeAttempt(
      info.profile.schedulerName,
      "scheduled",
      performance.now() - startedAt,
    );
    this.#options.metrics.observePodScheduled(this.#options.clock.elapsed() - firstSeen, attempts);
    this.#options.log.info("Successfully bound pod to node", { pod: info.key, node, attempts }, 2);
    const message = `Successfully assigned ${namespace}/${name} to ${node}`;
    this.#options
      .recorderOf(info)
      .event(referenceTo(info.pod, podKind), "Normal", "Scheduled", message, { action: "Binding" });
  }

  /**
   * Whether the pod was recreated with the same name during its binding. The queue and cache
   * entries then belong to the new pod.
   */
  #isReplaced(queued: QueuedPodInfo): boolean {
    return (this.#options.queue.get(queued.info.key) ?? queued) !== queued;
  }

  #unreserveAndForget(queued: QueuedPodInfo, node: string, attempt: Attempt | undefined): void {
    const { info } = queued;
    if (!this.#isReplaced(queued)) this.#options.cache.forgetPod(info.key);
    for (const { plugin } of attempt ? info.profile.plugins.reserve : [])
      plugin.unreserve?.(attempt!, node);
  }

  /** Handles a plugin's rejection of the pod. */
  handleRejection(
    { info }: QueuedPodInfo,
    startedAt: number,
    { plugin, message }: PluginRejectedError,
  ): void {
    this.#options.metrics.observeAttempt(
      info.profile.schedulerName,
      "unschedulable",
      performance.now() - startedAt,
    );
    this.#options.queue.requeueUnschedulable(
      info.key,
      new Set([plugin]),
      this.#options.clock.elapsed(),
    );
    this.#report(info, "Unschedulable", message);
  }

  /** Handles an error in the attempt. */
  handleError({ info }: QueuedPodInfo, startedAt: number, message: string): void {
    this.#options.metrics.observeAttempt(
      info.profile.schedulerName,
      "error",
      performance.now() - startedAt,
    );
    this.#options.queue.requeueAfterError(info.key, this.#options.clock.elapsed());
    this.#report(info, "SchedulerError", message);
  }

  /** Records the failure in an event and in the PodScheduled condition. */
  #report(
    info: PodInfo,
    reason: "Unschedulable" | "SchedulerError",
    message: string,
    nominated?: string | null,
  ): void {
    this.#warn(info, message);
    const write = this.#options.podWrites.markUnscheduled(info, reason, message, nominated);
    const report = Promise.all([write, this.#reports.get(info.key)]).then(([isWritten]) => {
      if (this.isSaturated) this.#options.wake();
      if (this.#reports.get(info.key) === report) this.#reports.delete(info.key);
      if (!isWritten) this.#retry(info);
    });
    this.#reports.set(info.key, report);
    this.trackWrite(report);
  }

  #warn(info: PodInfo, message: string): void {
    this.#options.log.info("Unable to schedule pod; waiting", { pod: info.key, err: message }, 2);
    this.#options
      .recorderOf(info)
      .event(referenceTo(info.pod, podKind), "Warning", "FailedScheduling", message, {
        action: "Scheduling",
      });
  }
}

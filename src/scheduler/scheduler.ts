// The scheduling loop: pops pods from the queue in batches, runs the scheduling cycle, and starts
// their bindings.

import { type ComponentInfo, componentInfo } from "../api/features/z-pages.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { DEFAULT_VERSION, type KubernetesVersion } from "../api/version.ts";
import { type EventSink, referenceTo, SeriesRecorder } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { rateLimited } from "../client/rate-limit.ts";
import { nodes, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { errorMessage } from "../platform/errors.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";
import { onNextTurn } from "../platform/time/timers.ts";
import { Binder, PluginRejectedError } from "./binder.ts";
import { Cache } from "./cache.ts";
import { MAX_BATCH } from "./columns.ts";
import type { SchedulerConfiguration } from "./config/types.ts";
import { Cycle } from "./cycle.ts";
import { Devices } from "./devices/mod.ts";
import { EventHandlers } from "./event-handlers.ts";
import { Extender } from "./extenders/extender.ts";
import type { PluginFactory } from "./framework/plugin.ts";
import { type Profile, profilesOf } from "./framework/profile.ts";
import { GroupMembers } from "./group-members.ts";
import { GroupScheduler } from "./group-scheduler.ts";
import { GroupStatusWriter } from "./group-status.ts";
import type { ClusterEvent } from "./hints.ts";
import { SchedulerInformers } from "./informers.ts";
import { Metrics } from "./metrics.ts";
import { Namespaces } from "./namespaces.ts";
import { Nominator } from "./nominator.ts";
import { newAttempt, PluginRunner, toNodeState } from "./plugin-runner.ts";
import { isResize, type PodInfo } from "./pod-info.ts";
import { PodWrites, podKind } from "./pod-writes.ts";
import { Preemptions } from "./preemption.ts";
import { type Backoff, type QueuedPodInfo, SchedulingQueue } from "./queue.ts";
import { MAX_BINDINGS, ResultHandler } from "./result-handler.ts";
import { SchedulingAlgorithm, type SchedulingFailure } from "./schedule-one.ts";
import { schedulerOptions } from "./settings.ts";
import { Topology } from "./topology.ts";
import { singleVictimsOf } from "./victims.ts";
import { VolumeBinding } from "./volume-binding.ts";
import { Volumes } from "./volumes.ts";

/** The options of a `Scheduler`. */
export interface SchedulerOptions extends Partial<Settings<typeof schedulerOptions>> {
  /** The version whose behavior it has. Default: that of `--kubernetes-version`. */
  kubernetesVersion?: KubernetesVersion;
  transport: ApiTransport;
  /** Informers that other components share. Their owner starts and stops them. */
  informers?: InformerFactory;
  /**
   * The profiles and extenders of a KubeSchedulerConfiguration. Default: upstream's default
   * profile.
   */
  configuration?: SchedulerConfiguration;
  /** Custom plugins, which profiles enable by name. Without profiles, all are enabled. */
  plugins?: readonly PluginFactory[];
  backoff?: Backoff;
  /**
   * Milliseconds for which a bound pod stays assumed in the cache if the informer does not report
   * the binding. Default: 30 s.
   */
  assumedTtl?: number;
  /** Returns numbers in [0, 1), to break ties between nodes. */
  random?: () => number;
  clock?: Clock;
  log?: Logger;
  recorder?: EventSink;
}

/** Milliseconds that the loop runs before it yields to the event loop. */
const TIME_SLICE = 5;

/**
 * kube-scheduler: binds pending pods to nodes, from `start` until `stop`.
 *
 * ```ts
 * const scheduler = new Scheduler({ transport: client.transport, plugins: [prices] });
 * await scheduler.start();
 * ```
 */
export class Scheduler implements Component {
  readonly name = "kube-scheduler";
  readonly metrics: Metrics;
  /** The component's description, including its effective feature gates. */
  readonly described: ComponentInfo;
  readonly #informers: InformerFactory;
  readonly #ownsInformers: boolean;
  readonly #profiles: ReadonlyMap<string, Profile>;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #ownRecorders: readonly SeriesRecorder[];
  readonly #cache = new Cache();
  readonly #queue: SchedulingQueue;
  readonly #cycle: Cycle;
  readonly #pluginRunner: PluginRunner;
  readonly #algorithm: SchedulingAlgorithm;
  readonly #nominator = new Nominator();
  readonly #preemptions = new Preemptions(this.#cache);
  readonly #results: ResultHandler;
  /** Undefined without the feature gate GenericWorkload. */
  readonly #groups: GroupScheduler | undefined;
  readonly #stopController = new AbortController();
  readonly #sources: SchedulerInformers;
  readonly #volumes: Volumes;
  readonly #volumeBinding: VolumeBinding;
  readonly #namespaces = new Namespaces();
  readonly #devices: Devices;
  readonly #removeHandlers: (() => void)[] = [];
  /** Whether the loop is waiting for a pod's plugins or extenders. */
  #awaitingPlugins = false;
  #ready = false;
  #stopped = false;
  #scheduled = false;
  #timer: Timer | undefined;

  /** @throws {Error} if the configuration is invalid */
  constructor(options: SchedulerOptions) {
    const { configuration = {}, plugins = [], kubernetesVersion = DEFAULT_VERSION } = options;
    const settings = { ...options, kubernetesVersion };
    this.described = componentInfo("kube-scheduler", schedulerOptions, settings, [
      ...healthPaths,
      "/metrics",
    ]);
    const { gates } = this.described;
    this.metrics = new Metrics(gates, {
      queue: () => this.#queue,
      kernel: this.#cache.columns.counts,
      pods: () => this.#sources.pods.lister.list(),
    });
    this.#clock = options.clock ?? realClock;
    const measured = this.metrics.requests.wrap(options.transport);
    const tuning = withDefaults(schedulerOptions, options);
    const limited = () => rateLimited(measured, tuning, this.#clock, this.#stopController.signal);
    const transport = limited();
    const { random = Math.random } = options;
    this.#log = options.log ?? logger("kube-scheduler");
    const nodesOf = () => this.#cache.nodes();
    const handle = {
      transport,
      *nodes() {
        for (const nodeInfo of nodesOf()) if (nodeInfo.node) yield toNodeState(nodeInfo);
      },
    };
    this.#profiles = profilesOf(configuration, { plugins, handle, gates });
    const extenders = (configuration.extenders ?? []).map((e) => new Extender(e));
    for (const extender of extenders)
      this.#stopController.signal.addEventListener("abort", () => extender.close());
    this.#ownsInformers = options.informers === undefined;
    this.#informers =
      options.informers ?? new InformerFactory(transport, { clock: this.#clock, log: this.#log });
    this.#sources = new SchedulerInformers(this.#informers, gates);
    const { podInitialBackoffSeconds: initialBackoff = 1, podMaxBackoffSeconds: maxBackoff = 10 } =
      configuration;
    const sort = [...this.#profiles.values()][0]!.plugins.queueSort[0]?.plugin;
    const toSortable = ({ info, enqueuedAt }: QueuedPodInfo) => ({
      pod: info.pod,
      since: enqueuedAt,
    });
    this.#queue = new SchedulingQueue({
      initialBackoff: 1000 * initialBackoff,
      maxBackoff: 1000 * maxBackoff,
      ...options.backoff,
      maxUnschedulableDuration: tuning.podMaxInUnschedulablePodsDuration,
      less: sort && ((a, b) => sort.queueSort!(toSortable(a), toSortable(b))),
    });
    const { pvcs, defaultSelectorListers, storage } = this.#sources;
    this.#volumes = new Volumes(storage);
    this.#volumeBinding = new VolumeBinding(
      transport,
      this.#sources,
      this.#clock,
      this.#stopController.signal,
    );
    this.#devices = new Devices(this.#sources.devices, {
      transport,
      gates,
      clock: this.#clock,
      signal: this.#stopController.signal,
      recordEvent: (pod, reason, message) =>
        recorders
          .get(pod.spec.schedulerName || "default-scheduler")
          ?.event(referenceTo(pod, podKind), "Normal", reason, message, { action: "Scheduling" }),
      warn: (message, error) => this.#log.error(message, error),
    });
    const topology = new Topology(this.#cache, {
      defaultSelectorListers,
      namespaces: this.#namespaces,
      claims: pvcs.lister,
    });
    this.#cycle = new Cycle(this.#cache, random, this.#volumes, topology);
    this.#pluginRunner = new PluginRunner(this.#cache, extenders);
    const { podGroups, podDisruptionBudgets } = this.#sources;
    const members = podGroups && new GroupMembers(podGroups.lister, this.#cache);
    const victimsOf = members?.victimsOf ?? singleVictimsOf;
    this.#algorithm = new SchedulingAlgorithm({
      cache: this.#cache,
      cycle: this.#cycle,
      topology,
      volumes: this.#volumes,
      pluginRunner: this.#pluginRunner,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      budgets: podDisruptionBudgets.lister,
      victimsOf,
      random,
    });
    const { recorder } = options;
    // As upstream, Events have a rate limit of their own.
    const eventTransport = limited();
    const recorderEntries = [...this.#profiles.keys()].map(
      (component) =>
        [
          component,
          recorder ??
            new SeriesRecorder(eventTransport, { component, clock: this.#clock, log: this.#log }),
        ] as const,
    );
    const recorders: ReadonlyMap<string, EventSink> = new Map(recorderEntries);
    const recorderOf = ({ profile }: PodInfo) => recorders.get(profile.schedulerName)!;
    this.#ownRecorders = recorderEntries.flatMap(([, r]) =>
      r instanceof SeriesRecorder && r !== recorder ? [r] : [],
    );
    const common = { clock: this.#clock, log: this.#log };
    this.#results = new ResultHandler({
      ...common,
      cache: this.#cache,
      queue: this.#queue,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      pluginRunner: this.#pluginRunner,
      binder: new Binder({
        transport,
        volumes: this.#volumes,
        volumeBinding: this.#volumeBinding,
        metrics: this.metrics,
      }),
      podWrites: new PodWrites({ transport, ...common, recorder: recorderOf }),
      metrics: this.metrics,
      assumedTtl: options.assumedTtl ?? 30_000,
      signal: this.#stopController.signal,
      recorderOf,
      emitClusterEvent: (event) => this.#onClusterEvent(event),
      wake: () => this.#wake(),
    });
    this.#groups =
      members &&
      new GroupScheduler({
        members,
        victimsOf,
        topology,
        cache: this.#cache,
        cycle: this.#cycle,
        algorithm: this.#algorithm,
        nominator: this.#nominator,
        volumes: this.#volumes,
        queue: this.#queue,
        preemptions: this.#preemptions,
        results: this.#results,
        metrics: this.metrics,
        statuses: new GroupStatusWriter({
          ...common,
          transport,
          signal: this.#stopController.signal,
        }),
        budgets: () => podDisruptionBudgets.lister.list(),
        clock: this.#clock,
        wake: () => this.#wake(),
      });
  }

  async start(): Promise<void> {
    this.#clock.holdWhile?.(() => this.#scheduled || this.#awaitingPlugins);
    const handlers = new EventHandlers({
      cache: this.#cache,
      queue: this.#queue,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      namespaces: this.#namespaces,
      profiles: this.#profiles,
      devices: this.#devices,
      clock: this.#clock,
      emitClusterEvent: (event) => this.#onClusterEvent(event),
      wake: () => this.#wake(),
    });
    const { pods: podInformer, podGroups } = this.#sources;
    if (podGroups)
      this.#removeHandlers.push(...this.#groups!.addEventHandlers(podInformer, podGroups));
    this.#removeHandlers.push(...handlers.addAllEventHandlers(this.#sources));
    this.#removeHandlers.push(...this.#volumeBinding.addEventHandlers());
    if (this.#ownsInformers) this.#informers.start();
    await this.#sources.synced();
    if (this.#groups) await this.#groups.finishInterrupted();
    this.#ready = true;
    this.#wake();
  }

  apiProblem(): string | undefined {
    return this.#informers.troubleWith(pods, nodes);
  }

  notReady(): string | undefined {
    if (this.#stopped) return "stopped";
    if (!this.#ready)
      return this.#informers.trouble ?? "waiting for the node and pod caches to sync";
    return this.#informers.trouble;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.#stopController.abort();
    for (const remove of this.#removeHandlers) remove();
    if (this.#ownsInformers) await this.#informers.stop();
    await this.#results.waitForWrites();
    await Promise.all(this.#ownRecorders.map((recorder) => recorder.stop()));
  }

  /** Requeues the pods that the event may make schedulable. */
  #onClusterEvent(event: ClusterEvent): void {
    this.#queue.onClusterEvent(event, this.#clock.elapsed());
    this.#wake();
  }

  #wake(): void {
    if (!this.#ready || this.#stopped || this.#scheduled || this.#awaitingPlugins) return;
    this.#scheduled = true;
    // Wait for the other handlers, so that pods that arrive together form one batch.
    queueMicrotask(() => this.#run());
  }

  #run(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    const now = this.#clock.elapsed();
    for (const key of this.#cache.cleanupAssumedPods(now))
      this.#log.warn("Assumed pod expired before its binding was confirmed", { pod: key });
    const end = performance.now() + TIME_SLICE;
    while (!this.#results.isSaturated && !this.#awaitingPlugins) {
      this.#queue.offerFreedRoom(now);
      const batches = this.#nextBatches(now);
      if (batches.length === 0) break;
      for (const batch of batches) this.#scheduleBatch(batch);
      if (performance.now() < end) continue;
      this.#scheduled = true;
      onNextTurn(() => this.#run());
      return;
    }
    this.#armWakeTimer();
  }

  /**
   * Pops a batch of pods. If the last popped pod cannot be batched with the earlier pods, it is
   * returned as a second batch.
   */
  #nextBatches(now: number): QueuedPodInfo[][] {
    const limit = Math.min(MAX_BATCH, MAX_BINDINGS - this.#results.inFlightBindings);
    const batch: QueuedPodInfo[] = [];
    let batchKey: string | undefined;
    while (batch.length < limit) {
      const queued = this.#queue.pop(now);
      if (!queued) break;
      // Nominations, resizes and framework plugins must be evaluated for each pod separately, and
      // a group makes its own batches.
      const cannotBatch =
        this.#nominator.size > 0 ||
        isResize(queued.info) ||
        this.#isInGroup(queued.info) ||
        this.#pluginRunner.appliesTo(queued.info);
      const key = cannotBatch ? undefined : this.#cycle.batchKey(queued.info, batchKey);
      if (batch.length > 0 && (key === undefined || key !== batchKey)) return [batch, [queued]];
      batch.push(queued);
      if (key === undefined) break;
      batchKey = key;
    }
    return batch.length > 0 ? [batch] : [];
  }

  /** Sets the timer for the next deadline of the queue or the cache. */
  #armWakeTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    // No timer is needed: the loop is woken when a write completes or the plugins return.
    if (this.#results.isSaturated || this.#awaitingPlugins) return;
    const due = [this.#queue.nextDeadline(), this.#cache.nextExpiry].filter((t) => t !== undefined);
    if (due.length > 0)
      this.#timer = this.#clock.after(Math.max(0, Math.min(...due) - this.#clock.elapsed()), () =>
        this.#wake(),
      );
  }

  #isInGroup({ pod }: PodInfo): boolean {
    return this.#groups !== undefined && pod.spec.schedulingGroup !== undefined;
  }

  /** Runs a cycle that may yield. No other begins before its end. */
  async #exclusively(cycle: () => Promise<void>): Promise<void> {
    this.#awaitingPlugins = true;
    try {
      await cycle();
    } finally {
      this.#awaitingPlugins = false;
      // Plugins that resolve immediately would otherwise starve the event loop until the queue is
      // empty.
      this.#scheduled = true;
      onNextTurn(() => this.#run());
    }
  }

  #scheduleBatch(batch: QueuedPodInfo[]): void {
    const first = batch[0]!;
    if (isResize(first.info)) return this.#scheduleResize(first);
    if (this.#isInGroup(first.info)) {
      const cycle = this.#groups!.cycleOf(first);
      return cycle && this.#results.trackWrite(this.#exclusively(cycle));
    }
    if (this.#pluginRunner.appliesTo(first.info))
      return this.#results.trackWrite(this.#exclusively(() => this.#scheduleOne(first)));
    const startedAt = performance.now();
    const selectedNodes =
      batch.length > 1
        ? this.#cycle.run(
            batch.map((q) => q.info),
            true,
          )
        : [this.#algorithm.findNode(batch[0]!.info)];
    this.#observeFilter(batch[0]!.info, startedAt, batch.length);
    // Assume all placed pods first, because the diagnoses below must see them.
    batch.forEach((queued, i) => {
      const nodeInfo = selectedNodes[i];
      if (nodeInfo) this.#cache.assumePod(queued.info, nodeInfo.name, batch.length > 1);
    });
    batch.forEach((queued, i) => {
      const nodeInfo = selectedNodes[i];
      if (nodeInfo)
        return this.#results.trackWrite(
          this.#results.bindingCycle(queued, nodeInfo.name, startedAt),
        );
      // Evaluate the pod again: the kernel keeps only the last pod's verdicts, and capacity may
      // have been freed.
      const failedAt = performance.now();
      const outcome = this.#algorithm.schedulePod(queued.info);
      if ("row" in outcome) return this.#results.assumeAndBind(queued, outcome, startedAt);
      this.#observePostFilter(queued.info, outcome, failedAt);
      this.#results.handleSchedulingFailure(queued, outcome, startedAt);
    });
  }

  /** Divides the time since `startedAt` among the pods of a batch, which have one profile. */
  #observeFilter({ profile }: PodInfo, startedAt: number, pods: number): void {
    const each = (performance.now() - startedAt) / pods;
    this.metrics.observeAlgorithmLatency(each, pods);
    this.metrics.observeExtensionPoint(profile.schedulerName, "Filter", "Success", each, pods);
  }

  #observePostFilter({ profile }: PodInfo, failure: SchedulingFailure, startedAt: number): void {
    const status = failure.candidatesWithVictims?.length ? "Success" : "Unschedulable";
    const took = performance.now() - startedAt;
    this.metrics.observeExtensionPoint(profile.schedulerName, "PostFilter", status, took);
  }

  #scheduleResize(queued: QueuedPodInfo): void {
    const startedAt = performance.now();
    const outcome = this.#algorithm.evaluateResize(queued.info);
    this.metrics.observeResizeAlgorithmLatency(performance.now() - startedAt);
    if (outcome) this.#results.handleResizeFailure(queued, outcome);
    else this.#results.trackWrite(this.#results.acceptResize(queued));
  }

  /** The asynchronous scheduling cycle, for a pod with framework plugins or extenders. */
  async #scheduleOne(queued: QueuedPodInfo): Promise<void> {
    const { info } = queued;
    const startedAt = performance.now();
    const attempt = newAttempt(info);
    // While the plugins run, the pod may be deleted, recreated or bound by another scheduler.
    const isObsolete = () => this.#queue.get(info.key) !== queued || this.#stopped;
    try {
      const evaluation = await this.#algorithm.runPlugins(info, attempt);
      if (isObsolete()) return;
      const outcome = this.#algorithm.schedulePod(info, { attempt, evaluation });
      this.#observeFilter(info, startedAt, 1);
      if ("row" in outcome) return this.#results.assumeAndBind(queued, outcome, startedAt, attempt);
      const failedAt = performance.now();
      await this.#algorithm.postFilter(info, { attempt, evaluation }, outcome);
      await this.#algorithm.callExtenders(info, outcome);
      this.#observePostFilter(info, outcome, failedAt);
      if (!isObsolete()) this.#results.handleSchedulingFailure(queued, outcome, startedAt);
    } catch (error) {
      if (isObsolete()) return;
      if (error instanceof PluginRejectedError)
        this.#results.handleRejection(queued, startedAt, error);
      else this.#results.handleError(queued, startedAt, errorMessage(error));
    }
  }
}

import { type Described, describe } from "../api/features/z-pages.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { type Clock, realClock, type Timer } from "../client/clock.ts";
import { type EventSink, referenceTo, SeriesRecorder } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { type Logger, logger } from "../platform/log.ts";
import { Binder, Rejected } from "./binder.ts";
import { Cache } from "./cache.ts";
import { MAX_BATCH } from "./columns.ts";
import type { SchedulerConfiguration } from "./config/types.ts";
import { Cycle } from "./cycle.ts";
import { Devices } from "./devices/mod.ts";
import { EventHandlers } from "./event-handlers.ts";
import { Extender } from "./extenders/extender.ts";
import type { PluginFactory } from "./framework/plugin.ts";
import { type Profile, profilesOf } from "./framework/profile.ts";
import type { ClusterEvent } from "./hints.ts";
import { Metrics } from "./metrics.ts";
import { Namespaces } from "./namespaces.ts";
import { Nominator } from "./nominator.ts";
import { Outcomes } from "./outcomes.ts";
import { newAttempt, OwnPlugins, stateOf } from "./own-plugins.ts";
import { isResize, type PodInfo } from "./pod-info.ts";
import { PodWrites, podKind } from "./pod-writes.ts";
import { Preemptions } from "./preemption.ts";
import { type Backoff, type Queued, SchedulingQueue } from "./queue.ts";
import { Search } from "./search.ts";
import { schedulerOptions } from "./settings.ts";
import { Sources } from "./sources.ts";
import { Topology } from "./topology.ts";
import { VolumeBinding } from "./volume-binding.ts";
import { Volumes } from "./volumes.ts";

export interface SchedulerOptions extends Partial<Settings<typeof schedulerOptions>> {
  transport: ApiTransport;
  /** Shared with other systems of the process; its owner starts and stops it. */
  informers?: InformerFactory;
  /** What a KubeSchedulerConfiguration says of profiles and extenders. Default: upstream's default profile. */
  configuration?: SchedulerConfiguration;
  /** Plugins of one's own, which profiles name. Without profiles, all of them take part. */
  plugins?: readonly PluginFactory[];
  backoff?: Backoff;
  /** Milliseconds that a bound pod counts without news of it. Default 30 s. */
  assumedTtl?: number;
  /** From 0 to less than 1; breaks ties between nodes. */
  random?: () => number;
  clock?: Clock;
  log?: Logger;
  recorder?: EventSink;
}

/** Bindings under way at the same time; more pods wait in the queue. */
const MAX_BINDINGS = 128;
/** Milliseconds that cycles run before other work of the process has its turn. */
const SLICE = 5;

export class Scheduler implements Component {
  readonly name = "kube-scheduler";
  readonly metrics: Metrics;
  readonly described: Described;
  readonly #informers: InformerFactory;
  readonly #ownsInformers: boolean;
  readonly #profiles: ReadonlyMap<string, Profile>;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #ownRecorders: readonly SeriesRecorder[];
  readonly #cache = new Cache();
  readonly #queue: SchedulingQueue;
  readonly #cycle: Cycle;
  readonly #own: OwnPlugins;
  readonly #search: Search;
  readonly #nominator = new Nominator();
  readonly #preemptions = new Preemptions();
  readonly #outcomes: Outcomes;
  readonly #end = new AbortController();
  readonly #sources: Sources;
  readonly #volumes: Volumes;
  readonly #namespaces = new Namespaces();
  readonly #devices: Devices;
  readonly #undo: (() => void)[] = [];
  /** Others are being asked about a pod, and the next one waits for its place. */
  #asking = false;
  #ready = false;
  #stopped = false;
  #scheduled = false;
  #timer: Timer | undefined;

  /** @throws {Error} for a configuration that can't be followed */
  constructor(options: SchedulerOptions) {
    const { configuration = {}, plugins = [] } = options;
    this.described = describe("kube-scheduler", schedulerOptions, options, [...healthPaths, "/metrics"]);
    const { gates } = this.described;
    this.metrics = new Metrics(gates);
    const transport = this.metrics.requests.wrap(options.transport);
    this.#clock = options.clock ?? realClock;
    const { random = Math.random } = options;
    this.#log = options.log ?? logger("kube-scheduler");
    const nodesOf = () => this.#cache.nodes();
    const handle = {
      transport,
      *nodes() {
        for (const at of nodesOf()) if (at.node) yield stateOf(at);
      },
    };
    this.#profiles = profilesOf(configuration, { plugins, handle, gates });
    const extenders = (configuration.extenders ?? []).map((e) => new Extender(e));
    this.#ownsInformers = options.informers === undefined;
    this.#informers = options.informers ?? new InformerFactory(transport, { clock: this.#clock, log: this.#log });
    this.#sources = new Sources(this.#informers, gates);
    const { podInitialBackoffSeconds: first = 1, podMaxBackoffSeconds: most = 10 } = configuration;
    const sort = [...this.#profiles.values()][0]!.own.queueSort[0]?.plugin;
    const seen = ({ info, since }: Queued) => ({ pod: info.pod, since });
    this.#queue = new SchedulingQueue({
      initialBackoff: 1000 * first,
      maxBackoff: 1000 * most,
      ...options.backoff,
      maxUnschedulable: withDefaults(schedulerOptions, options).podMaxInUnschedulablePodsDuration,
      before: sort && ((a, b) => sort.queueSort!(seen(a), seen(b))),
    });
    const { claims, groups, storage } = this.#sources;
    this.#volumes = new Volumes(storage);
    const volumeBinding = new VolumeBinding(transport, claims, this.#clock, this.#end.signal);
    this.#devices = new Devices(this.#sources.devices, {
      transport,
      gates,
      clock: this.#clock,
      end: this.#end.signal,
      announce: (pod, reason, message) =>
        recorders
          .get(pod.spec.schedulerName || "default-scheduler")
          ?.event(referenceTo(pod, podKind), "Normal", reason, message, { action: "Scheduling" }),
      warn: (message, error) => this.#log.error(message, error),
    });
    const topology = new Topology(this.#cache, { groups, namespaces: this.#namespaces, claims: claims.lister });
    this.#cycle = new Cycle(this.#cache, random, this.#volumes, topology);
    this.#own = new OwnPlugins(this.#cache, extenders);
    this.#search = new Search({
      cache: this.#cache,
      cycle: this.#cycle,
      topology,
      volumes: this.#volumes,
      own: this.#own,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      budgets: this.#sources.budgets.lister,
      random,
    });
    const { recorder } = options;
    const made = [...this.#profiles.keys()].map(
      (component) => [component, recorder ?? new SeriesRecorder(transport, { component, clock: this.#clock, log: this.#log })] as const,
    );
    const recorders: ReadonlyMap<string, EventSink> = new Map(made);
    const recorderOf = ({ profile }: PodInfo) => recorders.get(profile.schedulerName)!;
    this.#ownRecorders = made.flatMap(([, r]) => (r instanceof SeriesRecorder && r !== recorder ? [r] : []));
    const common = { clock: this.#clock, log: this.#log };
    this.#outcomes = new Outcomes({
      ...common,
      cache: this.#cache,
      queue: this.#queue,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      own: this.#own,
      binder: new Binder({ transport, volumes: this.#volumes, volumeBinding }),
      podWrites: new PodWrites({ transport, ...common, recorder: recorderOf }),
      metrics: this.metrics,
      assumedTtl: options.assumedTtl ?? 30_000,
      end: this.#end.signal,
      recorderOf,
      event: (event) => this.#event(event),
      wake: () => this.#wake(),
    });
  }

  async start(): Promise<void> {
    const handlers = new EventHandlers({
      cache: this.#cache,
      queue: this.#queue,
      nominator: this.#nominator,
      preemptions: this.#preemptions,
      namespaces: this.#namespaces,
      profiles: this.#profiles,
      devices: this.#devices,
      clock: this.#clock,
      event: (event) => this.#event(event),
      wake: () => this.#wake(),
    });
    this.#undo.push(...handlers.follow(this.#sources));
    if (this.#ownsInformers) this.#informers.start();
    await this.#sources.synced();
    this.#ready = true;
    this.#wake();
  }

  notReady(): string | undefined {
    if (this.#stopped) return "stopped";
    if (!this.#ready) return this.#informers.trouble ?? "waiting for the node and pod caches to sync";
    return this.#informers.trouble;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.#end.abort();
    for (const undo of this.#undo) undo();
    if (this.#ownsInformers) await this.#informers.stop();
    await this.#outcomes.settled();
    await Promise.all(this.#ownRecorders.map((recorder) => recorder.stop()));
  }

  /** What has changed may give pods a place that had none. */
  #event(event: ClusterEvent): void {
    this.#queue.event(event, this.#clock.elapsed());
    this.#wake();
  }

  // Cycles.

  #wake(): void {
    if (!this.#ready || this.#stopped || this.#scheduled || this.#asking) return;
    this.#scheduled = true;
    // After what else this event brought, so that pods which come together are one batch.
    queueMicrotask(() => this.#run());
  }

  #run(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    const now = this.#clock.elapsed();
    for (const key of this.#cache.expire(now)) this.#log.warn("Assumed pod expired before its binding was confirmed", { pod: key });
    const end = performance.now() + SLICE;
    while (this.#outcomes.bindings < MAX_BINDINGS && !this.#asking) {
      const batches = this.#nextBatches(now);
      if (batches.length === 0) break;
      for (const batch of batches) this.#decide(batch);
      if (performance.now() < end) continue;
      this.#scheduled = true;
      setImmediate(() => this.#run());
      return;
    }
    this.metrics.pending(this.#queue.counts);
    this.#sleep();
  }

  /** Pods that can be placed together, and the one after them, which can't. */
  #nextBatches(now: number): Queued[][] {
    const room = Math.min(MAX_BATCH, MAX_BINDINGS - this.#outcomes.bindings);
    const batch: Queued[] = [];
    let group: string | undefined;
    while (batch.length < room) {
      const queued = this.#queue.pop(now);
      if (!queued) break;
      // Nominated pods, host ports and the like are looked at anew for each pod.
      const alone = this.#nominator.size > 0 || isResize(queued.info) || this.#own.concerns(queued.info);
      const its = alone ? undefined : this.#cycle.group(queued.info, group);
      if (batch.length > 0 && (its === undefined || its !== group)) return [batch, [queued]];
      batch.push(queued);
      if (its === undefined) break;
      group = its;
    }
    return batch.length > 0 ? [batch] : [];
  }

  /** Sets the timer for what the queue and the cache wait for. */
  #sleep(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    // The next binding that ends wakes it, or the answer.
    if (this.#outcomes.bindings >= MAX_BINDINGS || this.#asking) return;
    const due = [this.#queue.due(), this.#cache.nextExpiry].filter((t) => t !== undefined);
    if (due.length > 0) this.#timer = this.#clock.after(Math.max(0, Math.min(...due) - this.#clock.elapsed()), () => this.#wake());
  }

  #decide(batch: Queued[]): void {
    if (isResize(batch[0]!.info)) return this.#decideResize(batch[0]!);
    if (this.#own.concerns(batch[0]!.info)) return this.#outcomes.spawn(this.#ask(batch[0]!));
    const began = performance.now();
    const found =
      batch.length > 1
        ? this.#cycle.run(
            batch.map((q) => q.info),
            true,
          )
        : [this.#search.find(batch[0]!.info)];
    this.metrics.algorithm((performance.now() - began) / batch.length, batch.length);
    // Places first: a pod that is diagnosed below has to see them.
    batch.forEach((queued, i) => {
      const at = found[i];
      if (at) this.#cache.assume(queued.info, at.name, batch.length > 1);
    });
    batch.forEach((queued, i) => {
      const at = found[i];
      if (at) return this.#outcomes.spawn(this.#outcomes.bind(queued, at.name, began));
      // The kernel's verdicts are of the last pod of a batch; a place may also have come free.
      const outcome = this.#search.look(queued.info);
      if ("row" in outcome) this.#outcomes.place(queued, outcome, began);
      else this.#outcomes.refuse(queued, outcome, began);
    });
  }

  #decideResize(queued: Queued): void {
    const began = performance.now();
    const outcome = this.#search.lookAtResize(queued.info);
    this.metrics.resizeAlgorithm(performance.now() - began);
    if (outcome) this.#outcomes.refuseResize(queued, outcome);
    else this.#outcomes.spawn(this.#outcomes.acceptResize(queued));
  }

  /** As #decide, for a pod whose nodes others are asked about, which may take them a while. */
  async #ask(queued: Queued): Promise<void> {
    const { info } = queued;
    const began = performance.now();
    const attempt = newAttempt(info);
    // While others are asked, it may be deleted, replaced under its name, or bound by somebody else.
    const isObsolete = () => this.#queue.get(info.key) !== queued || this.#stopped;
    this.#asking = true;
    try {
      const opinion = await this.#search.ask(info, attempt);
      if (isObsolete()) return;
      const outcome = this.#search.look(info, { attempt, opinion });
      if ("row" in outcome) return this.#outcomes.place(queued, outcome, began, attempt);
      await this.#search.postFilter(info, { attempt, opinion }, outcome);
      if (outcome.found) outcome.found = await this.#search.agreed(info, outcome.found);
      if (!isObsolete()) this.#outcomes.refuse(queued, outcome, began);
    } catch (error) {
      if (isObsolete()) return;
      if (error instanceof Rejected) this.#outcomes.reject(queued, began, error);
      else this.#outcomes.failed(queued, began, error instanceof Error ? error.message : String(error));
    } finally {
      this.#asking = false;
      // Plugins that answer at once would leave the rest of the process no turn until the queue is empty.
      setImmediate(() => this.#wake());
    }
  }
}

// The probe manager runs the probes of running containers and keeps their results by container
// (upstream's pkg/kubelet/prober).

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { defaultBuckets, Series } from "../../platform/metrics.ts";
import { NativeBuckets } from "../../platform/native-buckets.ts";
import type { Clock, Timer } from "../../platform/time/clock.ts";
import type { ProbeResults } from "../../pod/probe-results.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "../../pod/runtime-pod.ts";
import type { ProbeTarget } from "./actions.ts";
import { ProbeCounter, type ProbeResult } from "./counter.ts";
import type { ProbeOutcome } from "./outcome.ts";
import { type ReadyDelay, reportedStatus } from "./ready-delay.ts";
import {
  type ContainerTimes,
  ProbeSchedule,
  type ProbeType,
  waitsForDueStartup,
} from "./schedule.ts";

export interface ProbeManagerOptions {
  run(
    probe: coreV1.Probe,
    target: Omit<ProbeTarget, "cri" | "clock" | "gates">,
  ): Promise<ProbeOutcome>;
  /** Called when a probe result of the pod changes. */
  onResultChanged(podUid: string): void;
  /** Records a Warning event for a container. */
  warn(
    pod: coreV1.Pod,
    container: coreV1.Container,
    reason: "Unhealthy" | "ProbeWarning",
    message: string,
  ): void;
  /** Whether probe durations are also recorded as Prometheus native histograms. */
  nativeHistograms?: boolean;
  /** Without it, a status shows each start at once. */
  readyDelay?: ReadyDelay;
  clock: Clock;
}

const specs: Record<ProbeType, (c: coreV1.Container) => coreV1.Probe | undefined> = {
  Startup: (c) => c.startupProbe,
  Readiness: (c) => c.readinessProbe,
  Liveness: (c) => c.livenessProbe,
};

interface ProbedContainer {
  pod: coreV1.Pod;
  container: coreV1.Container;
  runtime: RuntimeContainer;
  podIP: string;
}

interface Entry {
  subject: ProbedContainer;
  times: ContainerTimes;
  /** The state of the pod at its last sync, as far as a change of it makes upstream sync. */
  syncState: unknown;
  workers: Map<ProbeType, Worker>;
}

/** The time until which a status that says "started" may rest on an early probe. */
const confirmedBy = (probe: coreV1.Probe, startedAt: number): number =>
  new ProbeSchedule("Startup", probe, { startedAt, reportedAt: startedAt }).dueAt;

/** Runs one probe of one container periodically, while the container is running. */
class Worker {
  readonly counter: ProbeCounter;
  readonly type: ProbeType;
  /** Counts by result. */
  readonly results = { successful: 0, failed: 0, unknown: 0 };
  readonly duration = new Series(defaultBuckets);
  /** Set once a liveness or startup probe has reached its failure threshold. */
  failed = false;
  /**
   * Whether a startup probe has passed early, and none has been due since. What answered may be a
   * temporary server, such as the one with which a database image sets itself up.
   */
  hasPassedEarly = false;
  readonly #options: ProbeManagerOptions;
  readonly #probe: coreV1.Probe;
  readonly #entry: Entry;
  readonly #schedule: ProbeSchedule;
  readonly #onResultChanged: (dueAt: number) => void;
  #timer: Timer | undefined;
  #stopped = false;
  #busy = false;

  /** @param onResultChanged gets the time at which upstream would have had the result */
  constructor(
    type: ProbeType,
    entry: Entry,
    initial: ProbeResult,
    options: ProbeManagerOptions,
    onResultChanged: (dueAt: number) => void,
  ) {
    const probe = specs[type](entry.subject.container)!;
    this.type = type;
    this.#probe = probe;
    this.#entry = entry;
    this.#options = options;
    this.#onResultChanged = onResultChanged;
    if (options.nativeHistograms) this.duration.native = new NativeBuckets();
    this.counter = new ProbeCounter(
      { success: probe.successThreshold || 1, failure: probe.failureThreshold || 3 },
      initial,
    );
    this.#schedule = new ProbeSchedule(type, probe, entry.times);
    this.#setTimer();
  }

  get subject(): ProbedContainer {
    return this.#entry.subject;
  }

  get isPassing(): boolean {
    return this.hasPassedEarly || this.counter.result === "success";
  }

  /** Runs an extra probe, unless the result is a success. */
  retry(): void {
    if (this.counter.result === "success") return;
    this.#schedule.addProbe(this.#options.clock.elapsed());
    this.#setTimer();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #setTimer(): void {
    if (this.#busy || this.#stopped) return;
    const { clock } = this.#options;
    this.#timer?.cancel();
    const delay = Math.max(0, this.#schedule.nextAt - clock.elapsed());
    this.#timer = clock.after(delay, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    const startedAt = clock.elapsed();
    const isEarly = this.#schedule.begin(startedAt);
    const { container, runtime, podIP } = this.subject;
    this.#busy = true;
    const outcome = await this.#options.run(this.#probe, {
      container,
      containerId: runtime.id,
      podIP,
    });
    this.#busy = false;
    if (this.#stopped) return;
    const now = clock.elapsed();
    let hasChanged = false;
    if (outcome.ok || !isEarly) {
      this.#report(outcome, now - startedAt);
      hasChanged = !outcome.errored && this.#count(outcome, isEarly);
    }
    this.#schedule.end(now, outcome, this.isPassing);
    this.#setTimer();
    if (hasChanged) this.#onResultChanged(isEarly ? this.#schedule.dueAt : now);
  }

  /** Records the metrics and Events of a probe that took `ms`. */
  #report({ ok, errored, warning, output }: ProbeOutcome, ms: number): void {
    const { pod, container } = this.subject;
    const warn = (reason: "Unhealthy" | "ProbeWarning", what: string): void =>
      this.#options.warn(pod, container, reason, `${this.type} probe ${what}: ${output}`);
    this.duration.observe(ms / 1000);
    this.results[errored ? "unknown" : ok ? "successful" : "failed"]++;
    if (errored) warn("Unhealthy", `errored and resulted in ${errored} state`);
    else if (!ok) warn("Unhealthy", "failed");
    else if (warning) warn("ProbeWarning", "warning");
  }

  /** Counts an outcome toward its threshold, and returns whether the result has changed. */
  #count({ ok }: ProbeOutcome, isEarly: boolean): boolean {
    const before = this.counter.result;
    const hadPassedEarly = this.hasPassedEarly;
    this.hasPassedEarly = isEarly && this.type === "Startup";
    if (this.hasPassedEarly) return !hadPassedEarly;
    if (!this.counter.record(ok ? "success" : "failure")) return hadPassedEarly;
    this.failed = !ok && this.type !== "Readiness";
    // A container that is about to be killed is not probed again.
    if (this.failed || this.type === "Startup") this.stop();
    return this.failed || before !== this.counter.result;
  }
}

export class ProbeManager implements ProbeResults {
  readonly #options: ProbeManagerOptions;
  readonly #entries = new Map<string, Entry>();

  constructor(options: ProbeManagerOptions) {
    this.#options = options;
  }

  started(id: string): boolean {
    const worker = this.#entries.get(id)?.workers.get("Startup");
    return worker === undefined || worker.isPassing;
  }

  ready(id: string): boolean {
    const worker = this.#entries.get(id)?.workers.get("Readiness");
    return this.started(id) && (worker === undefined || worker.counter.result === "success");
  }

  /** Whether the pod's status must wait, because it would call a container ready too soon. */
  delaysStatus(podUid: string): boolean {
    return this.#options.readyDelay?.isWaiting(podUid) ?? false;
  }

  livenessFailed(id: string): boolean {
    return this.#entries.get(id)?.workers.get("Liveness")?.failed ?? false;
  }

  startupFailed(id: string): boolean {
    return this.#entries.get(id)?.workers.get("Startup")?.failed ?? false;
  }

  /** The probe workers of all running containers. */
  get workers(): Pick<Worker, "type" | "results" | "subject" | "duration">[] {
    return [...this.#entries.values()].flatMap(({ workers }) => [...workers.values()]);
  }

  /**
   * Starts and stops probe workers to match the containers that the pod's status is about to show
   * as running. With `isTerminating`, only readiness probes run.
   */
  sync(pod: coreV1.Pod, rt: RuntimePod, isTerminating: boolean): void {
    this.#options.readyDelay?.sync(pod, rt);
    const podIP = rt.sandboxes[0]?.ips[0] ?? pod.status?.hostIP ?? "";
    const running = new Map<string, Entry>();
    for (const container of longRunningContainers(pod.spec)) {
      if (!container.startupProbe && !container.readinessProbe && !container.livenessProbe)
        continue;
      const runtime = findContainer(rt, container.name);
      if (runtime?.state !== "running") continue;
      const subject = { pod, container, runtime, podIP };
      const entry = this.#entries.get(runtime.id) ?? this.#add(subject);
      entry.subject = subject;
      running.set(runtime.id, entry);
    }
    this.#removeWhere(pod.metadata.uid!, (id) => !running.has(id));
    if (running.size === 0) return;
    const syncState = this.#syncState(pod, rt);
    for (const entry of running.values()) {
      if (isTerminating)
        for (const w of entry.workers.values()) if (w.type !== "Readiness") w.stop();
      if (entry.syncState && !deepEqual(entry.syncState, syncState))
        entry.workers.get("Readiness")?.retry();
      entry.syncState = syncState;
    }
  }

  /** Our pod worker also syncs after its own status updates, which must not cause probes. */
  #syncState({ metadata }: coreV1.Pod, rt: RuntimePod): unknown {
    const running = rt.containers.filter(({ state }) => state === "running");
    return [
      metadata.generation,
      metadata.labels,
      metadata.annotations,
      metadata.deletionTimestamp,
      running.map(({ id }) => `${id} ${this.ready(id)}`).sort(),
    ];
  }

  #add(subject: ProbedContainer): Entry {
    const { pod, container, runtime } = subject;
    const { clock } = this.#options;
    const reportedAt = clock.elapsed();
    const startedAt = reportedAt - Math.max(0, clock.now() - runtime.startedAt);
    const entry: Entry = {
      subject,
      times: { startedAt, reportedAt, waitsForDueStartup: waitsForDueStartup(pod, container) },
      syncState: undefined,
      workers: new Map(),
    };
    this.#entries.set(runtime.id, entry);
    // After a kubelet restart, a container keeps its started and ready state until a probe changes
    // it.
    const before = reportedStatus(pod, runtime.id);
    const { startupProbe } = container;
    const isStarted = !startupProbe || before?.started === true;
    const isConfirmed =
      isStarted && (!startupProbe || reportedAt > confirmedBy(startupProbe, startedAt));
    if (!isConfirmed) this.#addWorker(entry, "Startup", "failure")!.hasPassedEarly = isStarted;
    if (isStarted) this.#addWorker(entry, "Readiness", before?.ready ? "success" : "failure");
    if (isConfirmed) this.#addWorker(entry, "Liveness", "success");
    return entry;
  }

  /** Readiness follows each result of the startup probe, and liveness only a success that was due. */
  #startupChanged(entry: Entry, startup: Worker, dueAt: number): void {
    if (!startup.isPassing) {
      entry.workers.get("Readiness")?.stop();
      entry.workers.delete("Readiness");
      return;
    }
    entry.times.startupDueAt = dueAt;
    if (!entry.workers.has("Readiness")) this.#addWorker(entry, "Readiness", "failure");
    if (!startup.hasPassedEarly) this.#addWorker(entry, "Liveness", "success");
  }

  #addWorker(entry: Entry, type: ProbeType, initial: ProbeResult): Worker | undefined {
    if (!specs[type](entry.subject.container)) return undefined;
    const worker: Worker = new Worker(type, entry, initial, this.#options, (dueAt) => {
      if (type === "Startup") this.#startupChanged(entry, worker, dueAt);
      this.#options.onResultChanged(entry.subject.pod.metadata.uid!);
    });
    entry.workers.set(type, worker);
    return worker;
  }

  #removeWhere(podUid: string, matches: (containerId: string) => boolean): void {
    for (const [id, entry] of this.#entries) {
      if (entry.subject.pod.metadata.uid !== podUid || !matches(id)) continue;
      for (const w of entry.workers.values()) w.stop();
      this.#entries.delete(id);
    }
  }

  remove(podUid: string): void {
    this.#options.readyDelay?.remove(podUid);
    this.#removeWhere(podUid, () => true);
  }

  stop(): void {
    this.#options.readyDelay?.stop();
    for (const entry of this.#entries.values()) for (const w of entry.workers.values()) w.stop();
    this.#entries.clear();
  }
}

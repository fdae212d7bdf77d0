// The probe manager runs the probes of running containers and keeps their results by container
// (upstream's pkg/kubelet/prober).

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

export type ProbeType = "Startup" | "Readiness" | "Liveness";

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
  clock: Clock;
}

/**
 * The first retry delay, in milliseconds, of a readiness or startup probe whose connection is
 * refused. It backs off to the probe's period. Refusals are normal while a server starts, and the
 * application cannot observe them.
 */
const REFUSED_RETRY_DELAY = 10;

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

/** Runs one probe of one container periodically, while the container is running. */
class Worker {
  readonly counter: ProbeCounter;
  readonly type: ProbeType;
  /** Counts by result. */
  readonly results = { successful: 0, failed: 0, unknown: 0 };
  readonly duration = new Series(defaultBuckets);
  readonly #manager: ProbeManagerOptions;
  readonly #probe: coreV1.Probe;
  readonly #mayRun: () => boolean;
  #subject: ProbedContainer;
  #timer: Timer | undefined;
  #stopped = false;
  #busy = false;
  #refusedRetryDelay = REFUSED_RETRY_DELAY;
  #nextRunAt = 0;

  constructor(
    type: ProbeType,
    probe: coreV1.Probe,
    subject: ProbedContainer,
    initial: ProbeResult,
    manager: ProbeManagerOptions,
    mayRun: () => boolean,
  ) {
    this.type = type;
    this.#probe = probe;
    this.#subject = subject;
    this.#manager = manager;
    this.#mayRun = mayRun;
    if (manager.nativeHistograms) this.duration.native = new NativeBuckets();
    this.counter = new ProbeCounter(
      { success: probe.successThreshold || 1, failure: probe.failureThreshold || 3 },
      initial,
    );
    this.#lastCountedAt = manager.clock.elapsed();
    const age = Math.max(0, manager.clock.now() - subject.runtime.startedAt);
    this.#nextRunAt = manager.clock.elapsed() - age + (probe.initialDelaySeconds ?? 0) * 1000;
    this.schedule();
  }

  get subject(): ProbedContainer {
    return this.#subject;
  }

  set subject(subject: ProbedContainer) {
    this.#subject = subject;
  }

  /** Runs the probe as soon as possible. */
  schedule(): void {
    if (this.#busy || this.#stopped) return;
    this.#timer?.cancel();
    this.#timer = this.#manager.clock.after(
      this.#nextRunAt - this.#manager.clock.elapsed(),
      () => void this.#run(),
    );
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  get #period(): number {
    return (this.#probe.periodSeconds || 10) * 1000;
  }

  async #run(): Promise<void> {
    // This worker is scheduled again when the startup probe succeeds.
    if (!this.#mayRun()) return;
    const startedAt = this.#manager.clock.elapsed();
    this.#busy = true;
    const { pod, container, runtime, podIP } = this.#subject;
    const outcome = await this.#manager.run(this.#probe, {
      container,
      containerId: runtime.id,
      podIP,
    });
    this.#busy = false;
    if (this.#stopped) return;
    const isRefusedDuringStartup =
      outcome.refused === true &&
      this.type !== "Liveness" &&
      this.counter.result === "failure" &&
      startedAt < this.#lastCountedAt + this.#period;
    if (isRefusedDuringStartup && this.#refusedRetryDelay < this.#period) {
      this.#nextRunAt = this.#manager.clock.elapsed() + this.#refusedRetryDelay;
      this.#refusedRetryDelay = Math.min(this.#refusedRetryDelay * 1.3, 250);
      return this.schedule();
    }
    this.#lastCountedAt = startedAt;
    this.#refusedRetryDelay = REFUSED_RETRY_DELAY;
    this.#nextRunAt = startedAt + this.#period;
    this.duration.observe((this.#manager.clock.elapsed() - startedAt) / 1000);
    this.results[outcome.errored ? "unknown" : outcome.ok ? "successful" : "failed"]++;
    if (outcome.errored) {
      const message = `${this.type} probe errored and resulted in ${outcome.errored} state: ${outcome.output}`;
      this.#manager.warn(pod, container, "Unhealthy", message);
      return this.schedule();
    }
    if (outcome.warning)
      this.#manager.warn(
        pod,
        container,
        "ProbeWarning",
        `${this.type} probe warning: ${outcome.output}`,
      );
    if (!outcome.ok)
      this.#manager.warn(
        pod,
        container,
        "Unhealthy",
        `${this.type} probe failed: ${outcome.output}`,
      );
    const before = this.counter.result;
    const reachedThreshold = this.counter.record(outcome.ok ? "success" : "failure");
    const failed = reachedThreshold && !outcome.ok && this.type !== "Readiness";
    // Stop probing a container that is about to be killed.
    if (failed || (this.type === "Startup" && reachedThreshold && outcome.ok)) this.stop();
    if (failed) this.failed = true;
    if (reachedThreshold && (before !== this.counter.result || failed))
      this.#manager.onResultChanged(pod.metadata.uid!);
    this.schedule();
  }

  /** The start time of the last probe that counted toward the thresholds. */
  #lastCountedAt: number;
  /** Set once a liveness or startup probe has reached its failure threshold. */
  failed = false;
}

interface Entry {
  podUid: string;
  name: string;
  workers: Map<ProbeType, Worker>;
}

export class ProbeManager implements ProbeResults {
  readonly #options: ProbeManagerOptions;
  readonly #entries = new Map<string, Entry>();

  constructor(options: ProbeManagerOptions) {
    this.#options = options;
  }

  started(id: string): boolean {
    const worker = this.#entries.get(id)?.workers.get("Startup");
    return worker === undefined || worker.counter.result === "success";
  }

  ready(id: string): boolean {
    const worker = this.#entries.get(id)?.workers.get("Readiness");
    return worker === undefined || worker.counter.result === "success";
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
   * Starts and stops probe workers to match the running containers. With `isTerminating`, only
   * readiness probes run.
   */
  sync(pod: coreV1.Pod, rt: RuntimePod, isTerminating: boolean): void {
    const uid = pod.metadata.uid!;
    const podIP = rt.sandboxes[0]?.ips[0] ?? pod.status?.hostIP ?? "";
    const running = new Set<string>();
    const probed = longRunningContainers(pod.spec);
    for (const container of probed) {
      if (!container.startupProbe && !container.readinessProbe && !container.livenessProbe)
        continue;
      const runtime = findContainer(rt, container.name);
      if (runtime?.state !== "running") continue;
      running.add(runtime.id);
      this.#ensure({ pod, container, runtime, podIP });
    }
    for (const [id, entry] of this.#entries) {
      if (entry.podUid !== uid) continue;
      if (!running.has(id)) {
        for (const w of entry.workers.values()) w.stop();
        this.#entries.delete(id);
      } else if (isTerminating)
        for (const w of entry.workers.values()) if (w.type !== "Readiness") w.stop();
    }
  }

  #ensure(subject: ProbedContainer): void {
    const { pod, container, runtime } = subject;
    const known = this.#entries.get(runtime.id);
    if (known) {
      for (const w of known.workers.values()) w.subject = subject;
      return;
    }
    const entry: Entry = { podUid: pod.metadata.uid!, name: container.name, workers: new Map() };
    this.#entries.set(runtime.id, entry);
    // After a kubelet restart, a container keeps its started and ready state until a probe changes
    // it.
    const before = [
      ...(pod.status?.containerStatuses ?? []),
      ...(pod.status?.initContainerStatuses ?? []),
    ].find((s) => s.containerID?.endsWith(`://${runtime.id}`));
    const initial: Record<ProbeType, ProbeResult> = {
      Startup: before?.started ? "success" : "failure",
      Readiness: before?.ready ? "success" : "failure",
      Liveness: "success",
    };
    for (const type of Object.keys(specs) as ProbeType[]) {
      const probe = specs[type](container);
      if (!probe || (type === "Startup" && initial.Startup === "success")) continue;
      const mayRun = () => type === "Startup" || this.started(runtime.id);
      entry.workers.set(
        type,
        new Worker(type, probe, subject, initial[type], this.#workerOptions(runtime.id), mayRun),
      );
    }
  }

  /**
   * Returns worker options whose `onResultChanged` also wakes the container's workers, so that they
   * run once the startup probe succeeds.
   */
  #workerOptions(id: string): ProbeManagerOptions {
    return {
      ...this.#options,
      run: (probe, target) => this.#options.run(probe, target),
      onResultChanged: (uid) => {
        for (const w of this.#entries.get(id)?.workers.values() ?? []) w.schedule();
        this.#options.onResultChanged(uid);
      },
    };
  }

  remove(podUid: string): void {
    for (const [id, entry] of this.#entries) {
      if (entry.podUid !== podUid) continue;
      for (const w of entry.workers.values()) w.stop();
      this.#entries.delete(id);
    }
  }

  stop(): void {
    for (const entry of this.#entries.values()) for (const w of entry.workers.values()) w.stop();
    this.#entries.clear();
  }
}

// Admits pods, runs their workers (upstream's podWorkers), and removes orphaned pods from the
// runtime and the disk.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { every, type Timer, UNREF } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import {
  type AdmissionContext,
  type AdmissionFailure,
  dependsOnNode,
} from "../../pod/admission.ts";
import { Allocations, resizeMessage } from "../../pod/allocations.ts";
import { isStaticPod } from "../../pod/labels.ts";
import type { TerminationCause } from "../../pod/lifecycle.ts";
import { type AdmissionDecision, decideAdmission, preemption } from "../../pod/preemption.ts";
import { isRunning, type RuntimePod, restoredPod } from "../../pod/runtime-pod.ts";
import { formatRpcError } from "../cri/client.ts";
import { metrics } from "../model/metrics.ts";
import { isOwnPod } from "../model/ownership.ts";
import { type PodContext, recorder } from "./context.ts";
import { GracePeriod } from "./grace.ts";
import { gracePeriod, killPod, removePod } from "./killer.ts";
import { removeOrphaned } from "./removal.ts";
import { PodWorker } from "./worker.ts";

export interface PodManagerOptions {
  context: PodContext;
  rootDir: string;
  /** The inputs of admission. */
  admission: Omit<AdmissionContext, "node">;
  /** `cachedNode` is the cached Node, and `fetchNode` fetches it from the API server. */
  node: { readonly cachedNode: coreV1.Node; fetchNode(): Promise<coreV1.Node> };
  log: Logger;
}

const HOUSEKEEPING_PERIOD = 60_000;
/** Milliseconds beyond its grace period that a preempted pod may delay other pods. */
const PREEMPTION_MARGIN = 10_000;
/** Milliseconds between attempts to stop the old copy of a static pod. */
const OLD_COPY_RETRY_PERIOD = 1000;

export class PodManager {
  readonly #o: PodManagerOptions;
  readonly #workers = new Map<string, PodWorker>();
  readonly #listeners = new Map<string, Set<() => void>>();
  readonly #watchers = new Set<() => void>();
  readonly #allocations = new Allocations();
  /** Pods with a pending resize, with their desired resources. */
  readonly #pendingResizes = new Map<string, coreV1.Pod>();
  /**
   * Pods that came back with the same UID while they were being removed, as when a manifest is moved
   * away and back. Each starts again once the removal is complete.
   */
  readonly #returned = new Map<string, coreV1.Pod>();
  #synced = false;
  #isCleaningUp = false;
  /** Pods that await admission. */
  #awaitingAdmission: PodWorker[] = [];
  /** The static pods among them that wait for an old copy to stop. */
  readonly #successors = new Set<PodWorker>();
  /** Set while preempted pods stop. As upstream, no pod is admitted meanwhile. */
  #preempting: Promise<unknown> | undefined;
  /** Their resources count as free, even if they fail to stop. */
  readonly #preempted = new WeakSet<PodWorker>();
  #timer: Timer | undefined;
  #orphanRetry: Timer | undefined;
  readonly #orphanBackoff = new Backoff({ initial: 500, max: HOUSEKEEPING_PERIOD });

  constructor(options: PodManagerOptions) {
    this.#o = options;
  }

  get pods(): coreV1.Pod[] {
    return [...this.#workers.values()].map((w) => ({ ...w.pod, status: w.status }));
  }

  /** Without the pods that are gone from the API server or the manifests, and still stop. */
  get desiredPods(): coreV1.Pod[] {
    return this.pods.filter(({ metadata }) => !this.#workers.get(metadata.uid!)?.isRemoved);
  }

  /** Whether all pods of the node are known. */
  get isSynced(): boolean {
    return this.#synced;
  }

  /** Calls back when `pods` may have changed. */
  onChange(fn: () => void): Disposable {
    this.#watchers.add(fn);
    return { [Symbol.dispose]: () => void this.#watchers.delete(fn) };
  }

  #changed(): void {
    for (const fn of this.#watchers) fn();
  }

  /** The pods that hold node resources. */
  get activePods(): coreV1.Pod[] {
    return [...this.#workers.values()]
      .filter((w) => w.active && !this.#awaitingAdmission.includes(w))
      .map((w) => w.pod);
  }

  isActive(uid: string): boolean {
    const worker = this.#workers.get(uid);
    return worker?.active === true && !this.#awaitingAdmission.includes(worker);
  }

  /** Terminates a pod on the kubelet's initiative, as for an eviction. */
  terminate(pod: coreV1.Pod, why: TerminationCause): void {
    this.#workers.get(pod.metadata.uid!)?.terminate(why);
  }

  /** Resolves when the pod's containers, volumes and cgroup are gone. */
  async waitForCleanup(pod: coreV1.Pod): Promise<void> {
    await this.#workers.get(pod.metadata.uid!)?.cleanupDone;
  }

  /** Finds a pod by name, with its newest status. A successor comes before a pod that still stops. */
  find(namespace: string, name: string): coreV1.Pod | undefined {
    const named = [...this.#workers.values()].filter(
      ({ pod: { metadata } }) => metadata.namespace === namespace && metadata.name === name,
    );
    const worker = named.find(({ isRemoved }) => !isRemoved) ?? named.at(-1);
    return worker && { ...worker.pod, status: worker.status };
  }

  /** Adds or updates a pod. */
  put(pod: coreV1.Pod): void {
    const uid = pod.metadata.uid!;
    const worker = this.#workers.get(uid);
    if (worker?.isRemoved) {
      this.#returned.set(uid, pod);
      return;
    }
    this.#changed();
    if (worker) {
      this.#o.context.statuses.observeApiStatus(pod);
      this.#allocateResources(worker, pod);
      return this.#retryResizes(uid);
    }
    const allocation = this.#allocations.add(pod, this.#o.context.memoryVolumes);
    const newWorker = new PodWorker(
      this.#o.context,
      allocation.pod,
      (id) => this.#forget(id),
      () => {
        this.#changed();
        this.#advanceSuccessors();
      },
    );
    if (allocation.pending) {
      this.#pendingResizes.set(uid, pod);
      newWorker.pendingResize = allocation.pending;
    }
    this.#workers.set(uid, newWorker);
    // Free resources are unknown until all pods are synced. Static pods cannot wait for that.
    if (!this.#synced && !isStaticPod(pod) && !this.#wasAdmitted(pod))
      this.#deferAdmission(newWorker);
    else this.#admit(newWorker);
  }

  get #schedulerPreempts(): boolean {
    return this.#o.context.node.gates.enabled("InPlacePodVerticalScalingSchedulerPreemption");
  }

  /** Allocates a pod's desired resources if they fit. */
  #allocateResources(worker: PodWorker, pod: coreV1.Pod): void {
    const { context, admission, node } = this.#o;
    const before = worker.pendingResize;
    const {
      pod: allocatedPod,
      pending,
      resized,
    } = this.#allocations.allocate(pod, this.#otherActivePods(worker), {
      ...admission,
      node: node.cachedNode,
    });
    worker.pendingResize = pending;
    if (pending) {
      const pendingGeneration = this.#pendingResizes.get(worker.uid)?.metadata.generation;
      if (before?.reason !== pending.reason || pendingGeneration !== pod.metadata.generation)
        recorder(context, pod)(
          "Warning",
          `Resize${pending.reason}`,
          resizeMessage(pending.reason, pod, pending.message, context.node.gates),
        );
      this.#pendingResizes.set(worker.uid, pod);
      if (this.#schedulerPreempts && this.#allocations.shouldRequestReevaluation(pod, pending))
        worker.needsResizeReevaluation = true;
    } else this.#pendingResizes.delete(worker.uid);
    if (resized)
      recorder(context, pod)(
        "Normal",
        "ResizeStarted",
        resizeMessage("started", pod, undefined, context.node.gates),
      );
    worker.update(allocatedPod);
  }

  /** Retries pending resizes after resources may have been freed. */
  #retryResizes(except?: string): void {
    if (this.#pendingResizes.size === 0 || !this.#synced) return;
    for (const pod of this.#allocations.sortPendingResizes(
      this.#pendingResizes.values(),
      this.#schedulerPreempts,
    )) {
      const uid = pod.metadata.uid!;
      if (uid === except) continue;
      const worker = this.#workers.get(uid);
      if (worker) this.#allocateResources(worker, pod);
      else this.#pendingResizes.delete(uid);
    }
  }

  #forget(uid: string): void {
    this.#workers.delete(uid);
    this.#pendingResizes.delete(uid);
    this.#allocations.removePod(uid);
    this.#changed();
    this.#retryResizes();
    const returned = this.#returned.get(uid);
    this.#returned.delete(uid);
    if (returned) this.put(returned);
  }

  /** Returns the other active pods. */
  #otherActivePods(worker: PodWorker): coreV1.Pod[] {
    return [...this.#workers.values()]
      .filter((w) => w !== worker && w.active && !this.#awaitingAdmission.includes(w))
      .filter((w) => this.#preempting || !this.#preempted.has(w))
      .map((w) => w.pod);
  }

  /** Whether the pod was admitted before the kubelet restarted. */
  #wasAdmitted(pod: coreV1.Pod): boolean {
    return pod.status?.startTime !== undefined || this.#o.context.pleg.pods.has(pod.metadata.uid!);
  }

  #deferAdmission(worker: PodWorker): void {
    worker.pause();
    this.#awaitingAdmission.push(worker);
  }

  #resumeAdmission(worker: PodWorker, node?: coreV1.Node): void {
    if (!this.#awaitingAdmission.includes(worker)) return;
    this.#awaitingAdmission = this.#awaitingAdmission.filter((w) => w !== worker);
    this.#admit(worker, node);
  }

  #preempt(victims: readonly coreV1.Pod[], lacking = ""): void {
    const { context } = this.#o;
    const stopped = victims.map((pod) => {
      const worker = this.#workers.get(pod.metadata.uid!)!;
      recorder(context, pod)("Warning", preemption.reason, preemption.message);
      this.#preempted.add(worker);
      metrics.preemptions.inc(1, { preemption_signal: lacking });
      worker.terminate(preemption);
      const timeout = gracePeriod(pod) * 1000 + PREEMPTION_MARGIN;
      return waitAtMost(worker.cleanupDone, timeout, context.clock);
    });
    this.#preempting = Promise.all(stopped).then(() => {
      this.#preempting = undefined;
    });
  }

  /**
   * What still runs of a static pod under other UIDs: from before its manifest changed, or from
   * upstream's kubelet, which computes UIDs differently. Such copies share host paths and ports.
   */
  #oldCopies({ pod, uid, isRemoved }: PodWorker): RuntimePod[] {
    const { pleg } = this.#o.context;
    if (!isStaticPod(pod) || isRemoved || isRunning(pleg.get(uid))) return [];
    const { namespace, name } = pod.metadata;
    return [...pleg.pods.values()]
      .filter((rt) => rt.isStatic && rt.namespace === namespace && rt.name === name)
      .filter((rt) => isRunning(rt) && isOwnPod(rt, this.#o.rootDir))
      .filter((rt) => this.#workers.get(rt.uid)?.isRemoved ?? true);
  }

  /** It does not wait until all pods are synced, because the API server may need these pods. */
  #advanceSuccessors(): void {
    for (const worker of [...this.#successors]) {
      const copies = this.#oldCopies(worker);
      for (const rt of copies) void this.#removeOrphan(rt);
      if (copies.length === 0) this.#resumeAdmission(worker);
    }
  }

  #admit(worker: PodWorker, node?: coreV1.Node): void {
    if (this.#oldCopies(worker).length > 0) {
      this.#deferAdmission(worker);
      this.#successors.add(worker);
      // A manifest that was read along with this one may still claim the copy.
      queueMicrotask(() => this.#advanceSuccessors());
      return;
    }
    this.#successors.delete(worker);
    if (this.#preempting && !this.#wasAdmitted(worker.pod)) {
      this.#deferAdmission(worker);
      void this.#preempting.then(() => this.#resumeAdmission(worker));
      return;
    }
    const { failure, victims, lacking } = this.#decideAdmission(
      worker,
      node ?? this.#o.node.cachedNode,
    );
    // Retry admission with a freshly fetched Node, because the cached Node may be older than the
    // version that the scheduler saw.
    if (failure && dependsOnNode(failure) && !node) {
      this.#deferAdmission(worker);
      void this.#o.node.fetchNode().then((fresh) => this.#resumeAdmission(worker, fresh));
      return;
    }
    if (victims) {
      this.#preempt(victims, lacking);
      return this.#admit(worker);
    }
    const { pod } = worker;
    const { devices, topology } = this.#o.context;
    const isNew =
      !failure && worker.active && !pod.metadata.deletionTimestamp && !this.#wasAdmitted(pod);
    const allocated = isNew
      ? devices.admit(pod, (container) => topology?.deviceNodes(pod, container))
      : undefined;
    if (!allocated) return this.#finishAdmission(worker, failure);
    worker.pause();
    void allocated.then(
      () => this.#finishAdmission(worker),
      (error: unknown) =>
        this.#finishAdmission(worker, {
          reason: "UnexpectedAdmissionError",
          message: `Allocate failed due to ${formatRpcError(error)}, which is unexpected`,
        }),
    );
  }

  #finishAdmission(worker: PodWorker, failure?: AdmissionFailure): void {
    if (failure) {
      recorder(this.#o.context, worker.pod)("Warning", failure.reason, failure.message);
      const { namespace, name } = worker.pod.metadata;
      this.#o.log.warn("Pod admission denied", {
        pod: `${namespace}/${name}`,
        reason: failure.reason,
        message: failure.message,
      });
      worker.reject(failure.reason, `Pod was rejected: ${failure.message}`);
    }
    worker.resume();
  }

  #decideAdmission(worker: PodWorker, node: coreV1.Node): AdmissionDecision {
    const { pod } = worker;
    const { topology } = this.#o.context;
    // A pod that was deleted while it waited must not preempt others.
    if (pod.metadata.deletionTimestamp || !worker.active) return {};
    if (this.#wasAdmitted(pod)) {
      // It keeps running even if it lost its CPU and NUMA assignment, as after a reboot.
      topology?.admit(pod);
      return {};
    }
    const others = this.#otherActivePods(worker);
    const decision = decideAdmission(pod, others, { ...this.#o.admission, node });
    return decision.failure || decision.victims ? decision : { failure: topology?.admit(pod) };
  }

  delete(pod: coreV1.Pod): void {
    this.#returned.delete(pod.metadata.uid!);
    this.#workers.get(pod.metadata.uid!)?.remove();
  }

  /** Calls back when a pod's runtime state changes. Returns an unsubscribe function. */
  onRuntimeChange(uid: string, fn: () => void): () => void {
    const set = this.#listeners.getOrInsertComputed(uid, () => new Set());
    set.add(fn);
    return () => {
      set.delete(fn);
      if (set.size === 0) this.#listeners.delete(uid);
    };
  }

  objectChanged(uid: string): void {
    this.#workers.get(uid)?.objectChanged();
  }

  refreshVolumes(uid: string): void {
    this.#workers.get(uid)?.refreshVolumes();
  }

  probeResultChanged(uid: string): void {
    this.#workers.get(uid)?.probeResultChanged();
  }

  runtimeChanged(uid: string): void {
    for (const fn of this.#listeners.get(uid) ?? []) fn();
    this.#advanceSuccessors();
    const worker = this.#workers.get(uid);
    if (worker) {
      worker.runtimeChanged();
      if (!worker.active) this.#retryResizes(uid);
    } else if (this.#synced) void this.#removeOrphan(this.#o.context.pleg.get(uid));
  }

  /** Called once all desired pods are known, so that orphans can be removed. */
  markSynced(): void {
    if (this.#synced) return;
    this.#synced = true;
    const created = (w: PodWorker) => Date.parse(w.pod.metadata.creationTimestamp ?? "") || 0;
    const waiting = this.#awaitingAdmission.sort((a, b) => created(a) - created(b));
    for (const worker of [...waiting]) this.#resumeAdmission(worker);
    this.#retryResizes();
    void this.#removeOrphans();
    this.#timer = every(
      this.#o.context.clock,
      HOUSEKEEPING_PERIOD,
      () => {
        void this.#removeOrphans();
        if (!this.#schedulerPreempts) return;
        this.#allocations.clearReevaluationRequests();
        this.#retryResizes();
      },
      UNREF,
    );
  }

  async stop(): Promise<void> {
    this.#returned.clear();
    this.#successors.clear();
    this.#timer?.cancel();
    this.#orphanRetry?.cancel();
    this.#synced = false;
    await Promise.all([...this.#workers.values()].map((w) => w.stop()));
  }

  async #removeOrphans(): Promise<void> {
    const { pleg } = this.#o.context;
    await Promise.all(
      [...pleg.pods.values()]
        .filter((rt) => !this.#workers.has(rt.uid))
        .map((rt) => this.#removeOrphan(rt)),
    );
    // A driver or a mount that hangs must not get another call in every period.
    if (this.#isCleaningUp) return;
    this.#isCleaningUp = true;
    try {
      await this.#o.context.claims.reconcile(
        new Set([...this.#workers.keys(), ...pleg.pods.keys()]),
      );
      await this.#removeOrphanedDirs();
    } catch (error) {
      this.#o.log.error("Failed to clean up orphaned pod directories", error);
    } finally {
      this.#isCleaningUp = false;
    }
  }

  async #removeOrphanedDirs(): Promise<void> {
    const { pleg, volumes } = this.#o.context;
    for (const uid of await volumes.podUidsOnDisk()) {
      if (this.#workers.has(uid) || pleg.pods.has(uid)) continue;
      await removeOrphaned(this.#o.context, uid).catch((error: unknown) => {
        this.#o.log.error("Failed to remove orphaned pod directory", error, { uid });
        this.#retryOrphans();
      });
    }
  }

  /** After a restart, the first attempt comes before the CSI and DRA drivers have registered. */
  #retryOrphans(): void {
    if (this.#orphanRetry || !this.#synced) return;
    const retry = async (): Promise<void> => {
      this.#orphanRetry = undefined;
      if (this.#isCleaningUp) return this.#retryOrphans();
      await this.#removeOrphans();
      if (!this.#orphanRetry) this.#orphanBackoff.reset();
    };
    const { clock } = this.#o.context;
    this.#orphanRetry = clock.after(this.#orphanBackoff.next(), () => void retry(), UNREF);
  }

  readonly #removingOrphans = new Set<string>();

  async #removeOrphan(rt: RuntimePod): Promise<void> {
    if (this.#removingOrphans.has(rt.uid) || this.#workers.has(rt.uid)) return;
    // A pod without records has only its directory left, which the housekeeping removes.
    if (!this.#o.context.pleg.pods.has(rt.uid) || !isOwnPod(rt, this.#o.rootDir)) return;
    this.#removingOrphans.add(rt.uid);
    const { context, log } = this.#o;
    const pod = restoredPod(rt);
    try {
      log.info("Removing orphaned pod", { pod: `${rt.namespace}/${rt.name}`, uid: rt.uid });
      await killPod(context, pod, rt, new GracePeriod(gracePeriod(pod), context.clock));
      const stopped = await context.pleg.refresh(rt.uid);
      this.#advanceSuccessors();
      await removePod(context, stopped);
      await context.pleg.refresh(rt.uid);
      await context.claims.unprepare(rt.uid);
      await removeOrphaned(context, rt.uid);
    } catch (error) {
      log.warn("Failed to remove orphaned pod", { uid: rt.uid, err: formatRpcError(error) });
      this.#retryOrphans();
    } finally {
      this.#removingOrphans.delete(rt.uid);
      if (this.#successors.size > 0)
        context.clock.after(OLD_COPY_RETRY_PERIOD, () => this.#advanceSuccessors(), UNREF);
    }
  }
}

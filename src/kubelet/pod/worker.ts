// The pod worker syncs the runtime with one pod's spec (upstream's SyncPod) and publishes its
// status. It is driven by events rather than by a periodic sync.
//
// As upstream, the status shows the containers as they are between two syncs. Only probe results
// change it while a hook runs or containers are being stopped. The status of a start waits for
// probes/ready-delay.ts.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { resizeEvaluationOf } from "../../api/rules/deferred-resize.ts";
import { initAndRegularContainers, isSidecar, isTerminalPhase } from "../../api/rules/pods.ts";
import { UNREF } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { cannotResume, computePodActions, type PodActions } from "../../pod/actions.ts";
import type { PendingResize } from "../../pod/allocations.ts";
import { requestsRecursiveReadOnly } from "../../pod/container-status.ts";
import {
  type Effect,
  headStartLeft,
  nextStep,
  type Stage,
  type Step,
  type TerminationCause,
  timeUntilActiveDeadline,
} from "../../pod/lifecycle.ts";
import {
  findContainer,
  isLive,
  isRunning,
  type RuntimeContainer,
  type RuntimePod,
} from "../../pod/runtime-pod.ts";
import {
  isKubeletCondition,
  podStatus,
  withoutTerminalPhase,
  withProbeResults,
} from "../../pod/status.ts";
import { nonKubeletFields, preserveTerminalPhase } from "../../pod/status-patch.ts";
import { newTerminations } from "../../pod/terminations.ts";
import { formatPod } from "../../pod/title.ts";
import { formatRpcError } from "../cri/client.ts";
import { metrics } from "../model/metrics.ts";
import { AttachLimitError } from "../volumes/plugin.ts";
import { StartAttempts } from "./attempts.ts";
import { collectGarbage } from "./collect.ts";
import { type PodContext, recorder } from "./context.ts";
import { gracePeriod } from "./killer.ts";
import { cleanUp, deletePodFromApi, purgePod } from "./removal.ts";
import { ResizeActuator } from "./resizes.ts";
import { supportsRecursiveReadOnly } from "./starter.ts";
import { PodStarter } from "./starts.ts";
import { PodStopper } from "./stops.ts";
import { retryBackoff, SyncLoop } from "./sync-loop.ts";
import { PodVolumes, VolumesNotReady } from "./volumes.ts";

/** Milliseconds between checks of wall-clock deadlines, like upstream's sync period. */
const CLOCK_PERIOD = 60_000;

/** Whether a started container is expected to exit, such as an init container. */
const expectsExit = (pod: coreV1.Pod, started: coreV1.Container[]) =>
  started.some(
    (c) =>
      (c.restartPolicy ?? pod.spec.restartPolicy) !== "Always" ||
      pod.spec.initContainers?.some((i) => i.name === c.name && !isSidecar(i)),
  );

/** Whether all these containers have a new run, and no hook to wait for. */
const haveStarted = (containers: coreV1.Container[], before: RuntimePod, after: RuntimePod) =>
  containers.every(({ name, lifecycle }) => {
    const run = findContainer(after, name);
    const isNew = run?.id !== findContainer(before, name)?.id;
    return isNew && run?.state === "running" && !lifecycle?.postStart;
  });

/** Whether no container that was running `before` has stopped. */
const stillRun = (before: RuntimePod, after: RuntimePod): boolean =>
  before.containers.every(
    ({ id, state }) =>
      state !== "running" || after.containers.some((c) => c.id === id && c.state === "running"),
  );

export class PodWorker {
  readonly uid: string;
  readonly #ctx: PodContext;
  readonly #attempts: StartAttempts;
  readonly #resizes: ResizeActuator;
  readonly #volumes: PodVolumes;
  readonly #starter: PodStarter;
  readonly #stopper: PodStopper;
  readonly #loop: SyncLoop;
  readonly #onRemoved: (uid: string) => void;
  readonly #onStatusPublished: (() => void) | undefined;
  readonly #cleaned = Promise.withResolvers<void>();
  #pod: coreV1.Pod;
  #status: coreV1.PodStatus | undefined;
  /** The phase that the containers amount to. The status lacks a terminal one until all have ended. */
  #phase: coreV1.PodStatus["phase"];
  /** The state whose status is delayed. By the delay's end, the next sync may be half done. */
  #unpublished: RuntimePod | undefined;
  #termination: TerminationCause | undefined;
  #stage: Stage = "running";
  /** Whether the final status has been published. */
  #isFinal = false;
  #removed = false;
  /** The pod's status when the kubelet learned of its deletion. */
  #statusAtDeletion: coreV1.PodStatus | undefined;
  #abort = new AbortController();
  readonly #firstSeen: number;
  /** Why the next sync runs, for metrics. */
  #syncType: "create" | "update" | "sync" = "create";
  /** While a sync starts containers: whether all of them run. */
  #haveStarted: (() => boolean) | undefined;
  #supportsRecursiveReadOnly: boolean | undefined;

  /** Why a resize is pending. */
  pendingResize: PendingResize | undefined;
  /** If true, the next status update asks the scheduler to evaluate the deferred resize again. */
  needsResizeReevaluation = false;

  /**
   * `done` is called when the pod is completely removed, and `published` when it has a new status.
   */
  constructor(
    ctx: PodContext,
    pod: coreV1.Pod,
    done: (uid: string) => void,
    published?: () => void,
  ) {
    this.#ctx = ctx;
    this.#pod = pod;
    this.uid = pod.metadata.uid!;
    this.#onRemoved = done;
    this.#onStatusPublished = published;
    this.#firstSeen = ctx.clock.elapsed();
    this.#attempts = new StartAttempts(ctx.clock);
    this.#resizes = new ResizeActuator(ctx.memoryVolumes);
    this.#volumes = new PodVolumes(ctx, () => this.requestSync());
    this.#loop = new SyncLoop({
      clock: ctx.clock,
      sync: () => this.#sync(),
      onError: (error) => this.#syncFailed(error),
    });
    this.#stopper = new PodStopper(ctx);
    this.#starter = new PodStarter({
      ctx,
      attempts: this.#attempts,
      volumes: this.#volumes,
      // Other nodes need the pod's IP for their network policies before its hooks can connect.
      onSandboxCreated: () => this.#publishStatus(),
      withGrace: (work) =>
        this.#stopper.withGrace(this.#loop.isStopped ? 0 : this.#graceSeconds(), work),
      scheduleSync: (ms) => this.#loop.schedule(ms),
      scheduleVolumeRefresh: () => this.#scheduleVolumeRefresh(),
    });
  }

  get pod(): coreV1.Pod {
    return this.#pod;
  }

  /** The newest status, whether the apiserver has it yet or not. */
  get status(): coreV1.PodStatus | undefined {
    return this.#status ?? this.#pod.status;
  }

  /** Handles an update of the pod from the API server or a static manifest. */
  update(pod: coreV1.Pod): void {
    const before = this.#pod;
    this.#pod = pod;
    if (this.#syncType === "sync") this.#syncType = "update";
    const hasNewSpec = !deepEqual(pod.spec, before.spec);
    if (
      hasNewSpec ||
      !deepEqual(pod.metadata.labels, before.metadata.labels) ||
      !deepEqual(pod.metadata.annotations, before.metadata.annotations)
    )
      this.#volumes.invalidate();
    if (hasNewSpec) this.#attempts.resetDelays();
    if (pod.metadata.deletionTimestamp) {
      this.#statusAtDeletion ??= pod.status;
      this.#abort.abort();
      // A later deletion may shorten the grace period.
      this.#stopper.shortenGrace(gracePeriod(pod));
    }
    this.requestSync();
  }

  /** Handles the removal of the pod from the API server or of its static manifest. */
  remove(): void {
    this.#removed = true;
    this.#abort.abort();
    this.requestSync();
  }

  /** Terminates the pod on the kubelet's initiative. Its phase becomes Failed. */
  terminate(why: TerminationCause): void {
    if (!this.#termination) this.#warnIfSlow(why.grace ?? gracePeriod(this.#pod));
    // A pod that has finished keeps its result.
    if (!isTerminalPhase(this.#phase)) this.#termination ??= why;
    this.#abort.abort();
    const seconds = (this.#termination ?? why).grace;
    if (seconds !== undefined) this.#stopper.shortenGrace(seconds);
    this.requestSync();
  }

  /** The timeout is that of upstream's killPodNow. */
  #warnIfSlow(graceSeconds: number): void {
    const check = (): void => {
      if (this.#loop.isStopped || (this.#stage !== "running" && this.#stage !== "terminating"))
        return;
      const message = "Container runtime did not kill the pod within specified grace period.";
      recorder(this.#ctx, this.#pod)("Warning", "ExceededGracePeriod", message);
    };
    this.#ctx.clock.after(Math.max(10, graceSeconds * 1.5) * 1000, check, UNREF);
  }

  /** Fails the pod's admission. Nothing is started. */
  reject(reason: string, message: string): void {
    this.#termination ??= { reason, message, rejected: true };
    this.#abort.abort();
  }

  get isRemoved(): boolean {
    return this.#removed;
  }

  /** Whether the pod holds node resources. */
  get active(): boolean {
    return (
      !this.#removed &&
      (this.#stage === "running" || this.#stage === "terminating") &&
      !this.#termination?.rejected &&
      !isTerminalPhase(this.status?.phase)
    );
  }

  /** Resolves when the pod's containers, volumes and cgroup are gone. */
  get cleanupDone(): Promise<void> {
    return this.#cleaned.promise;
  }

  /** An object that the pod refers to changed. */
  objectChanged(): void {
    this.#volumes.objectChanged();
    this.#attempts.resetConfigErrors();
    this.#loop.resetBackoff();
    this.requestSync();
  }

  refreshVolumes(): void {
    this.#volumes.invalidate();
    this.requestSync();
  }

  /** Pauses the worker until `resume`. */
  pause(): void {
    this.#loop.pause();
  }

  resume(): void {
    this.#loop.resume();
  }

  /** Requests a sync, now or after the current one. */
  requestSync(): void {
    this.#loop.request();
  }

  /** Stops the worker without stopping the pod. */
  async stop(): Promise<void> {
    const running = this.#loop.stop();
    this.#volumes.stop();
    this.#abort.abort();
    await waitAtMost(running, 200, this.#ctx.clock);
  }

  runtimeChanged(): void {
    // The sync is as good as over then, and its own read of the runtime would delay the status.
    if (this.#haveStarted?.()) this.#publishStatus();
    this.requestSync();
  }

  /** Publishes a new probe result, even during a long sync. */
  probeResultChanged(): void {
    const { probes, pleg, clock } = this.#ctx;
    const delayed = this.#unpublished;
    if (delayed) this.#publishStatus(stillRun(delayed, pleg.get(this.uid)) ? delayed : undefined);
    else if (this.#status && !isTerminalPhase(this.#phase))
      this.#setStatus(withProbeResults(this.#withStatus(), probes, clock.now()));
    this.requestSync();
  }

  /** The runtime's state, in which a container is not running before its hook has ended. */
  #observe(): RuntimePod {
    const rt = this.#ctx.pleg.get(this.uid);
    const { unfinishedHook } = this.#starter;
    if (unfinishedHook === undefined) return rt;
    const containers = rt.containers.map(
      (c): RuntimeContainer =>
        c.name === unfinishedHook && c.state === "running" ? { ...c, state: "created" } : c,
    );
    return { ...rt, containers };
  }

  /** Computes the pod's status from the runtime's state, and queues it for the API server. */
  #publishStatus(rt: RuntimePod = this.#observe()): void {
    if (this.#isFinal || this.#loop.isStopped) return;
    const { probes } = this.#ctx;
    const pod = this.#withStatus();
    const isActive = this.#stage === "running" || this.#stage === "terminating";
    if (isActive) this.#checkDeadline();
    const termination = this.#termination;
    if (isActive) probes.sync(pod, rt, this.#next().stage === "terminating");
    const status = podStatus(pod, rt, {
      runtimeName: this.#ctx.runtimeName,
      reasons: this.#attempts.reasons,
      started: (id) => probes.started(id),
      ready: (id) => probes.ready(id),
      resources: (container) => this.#resizes.resourcesOf(container),
      deviceHealth: (container) => this.#ctx.deviceHealth(pod, container),
      supportsRecursiveReadOnly: this.#supportsRecursiveReadOnly,
      podResources: this.#resizes.podSpec,
      gates: this.#ctx.node.gates,
      probeResults: probes,
      now: this.#ctx.clock.now(),
      hostIPs: this.#ctx.hostIPs,
      terminal: !isActive,
      ...(isActive
        ? {
            pendingResize: this.pendingResize,
            resizing: this.#resizes.isResizeInProgress(pod, rt),
            failedResize: this.#resizes.failure,
          }
        : {}),
      ...(!isActive || termination?.rejected || termination?.unready ? { termination } : {}),
      terminating: termination !== undefined,
      statusAtDeletion: this.#statusAtDeletion,
    });
    this.#phase = status.phase;
    if (isActive && isTerminalPhase(status.phase)) probes.remove(this.uid);
    // A pod that is ending is no part of a rollout.
    const isDelayed = this.#next().stage === "running" && probes.delaysStatus(this.uid);
    this.#unpublished = isDelayed ? rt : undefined;
    if (isDelayed) return;
    if (pod.status?.phase === "Pending" && status.phase === "Running")
      metrics.podStart.observe((this.#ctx.clock.elapsed() - this.#firstSeen) / 1000);
    const mayHaveContainers = isActive && !termination?.rejected;
    this.#setStatus(
      mayHaveContainers ? withoutTerminalPhase(status, pod.status) : status,
      this.#shouldClearResizeEvaluation(isActive),
    );
    this.needsResizeReevaluation = false;
  }

  #setStatus(status: coreV1.PodStatus, clearResizeEvaluation = false): void {
    for (const labels of newTerminations(this.status, status))
      metrics.terminatedContainers.inc(1, labels);
    this.#status = status;
    this.#onStatusPublished?.();
    if (!this.#removed) this.#ctx.statuses.set(this.#pod, status, clearResizeEvaluation);
  }

  #shouldClearResizeEvaluation(isActive: boolean): boolean {
    if (
      !resizeEvaluationOf(this.#pod) ||
      !this.#ctx.node.gates.enabled("InPlacePodVerticalScalingSchedulerPreemption")
    )
      return false;
    return this.needsResizeReevaluation || !isActive || this.pendingResize?.reason !== "Deferred";
  }

  /**
   * The pod with the last status computed here, and with other writers' fields and conditions from
   * the API server.
   */
  #withStatus(): coreV1.Pod {
    if (!this.#status) return this.#pod;
    const own = (this.#status.conditions ?? []).filter(isKubeletCondition);
    const foreign = (this.#pod.status?.conditions ?? []).filter(
      (c) => !isKubeletCondition(c) && !own.some((o) => o.type === c.type),
    );
    const status = {
      ...nonKubeletFields(this.#pod.status),
      ...preserveTerminalPhase(this.#pod.status, this.#status),
      conditions: [...own, ...foreign],
    };
    return { ...this.#pod, status };
  }

  #syncFailed(error: unknown): void {
    if (error instanceof AttachLimitError)
      this.terminate({ reason: "VolumeAttachmentLimitExceeded", message: error.message });
    // This is normal while a pod's Secrets and ConfigMaps are still being created. The pod's
    // events have the cause.
    if (error instanceof VolumesNotReady)
      this.#ctx.log.info("Waiting for the volumes of a pod", {
        pod: formatPod(this.#pod),
        err: error.message,
      });
    else if (!this.#abort.signal.aborted || this.#stage !== "running")
      this.#ctx.log.error("Error syncing pod, skipping", formatRpcError(error), {
        pod: formatPod(this.#pod),
      });
  }

  /**
   * Schedules a sync for a wall-clock deadline in `left` ms. The wait is capped, because timers
   * ignore suspends and clock changes.
   */
  #scheduleSyncForDeadline(left: number): void {
    this.#loop.schedule(Math.min(left, CLOCK_PERIOD));
  }

  #next(): Step {
    return nextStep(this.#stage, {
      pod: this.#pod,
      removed: this.#removed,
      termination: this.#termination,
      phase: this.#phase,
    });
  }

  /** Advances the state machine until it has to wait. */
  async #sync(): Promise<void> {
    // The status reports recursiveReadOnly even for a terminated pod. Errors are ignored here,
    // because starting the pod reports them.
    if (
      initAndRegularContainers(this.#pod.spec).some((c) =>
        c.volumeMounts?.some(requestsRecursiveReadOnly),
      )
    )
      this.#supportsRecursiveReadOnly ??= await supportsRecursiveReadOnly(
        this.#ctx,
        this.#pod,
      ).catch(() => undefined);
    if (this.#stage === "running" || this.#stage === "terminating") this.#publishStatus();
    for (;;) {
      const { stage, effects, next } = this.#next();
      this.#stage = stage;
      for (const effect of effects) await this.#runEffect(effect);
      if (next === stage) return;
      this.#stage = next;
      if (next === "cleaned") this.#cleaned.resolve();
      if (next === "finished") {
        this.#loop.cancelTimer();
        this.#volumes.stop();
        this.#onRemoved(this.uid);
      }
    }
  }

  async #runEffect(effect: Effect): Promise<void> {
    const [ctx, pod] = [this.#ctx, this.#pod];
    switch (effect) {
      case "sync":
        return this.#syncPod();
      case "killPod":
        return this.#stopContainers();
      case "publishFinalStatus":
        this.#publishStatus();
        this.#isFinal = true;
        return ctx.probes.remove(this.uid);
      case "cleanUp":
      case "cleanUpKeepingData":
        return cleanUp(ctx, pod, effect !== "cleanUp");
      case "deleteFromApi":
        return deletePodFromApi(ctx, pod);
      case "removeLocalState":
        return purgePod(ctx, pod);
    }
  }

  /** Acts on the state that was just published, so that no exit is missing from the status. */
  async #syncPod(): Promise<void> {
    if (this.#abort.signal.aborted) this.#abort = new AbortController();
    const pod = this.#withStatus();
    const rt = this.#ctx.pleg.get(this.uid);
    const actions = computePodActions(pod, rt, this.#ctx.probes);
    this.#resizes.addRestarts(actions, pod, rt);
    await this.#ctx.cgroups.updateQosShares(pod);
    const labels = { operation_type: this.#syncType };
    this.#syncType = "sync";
    try {
      await metrics.podWorker.time(labels, () => this.#execute(pod, rt, actions));
    } finally {
      this.#haveStarted = undefined;
    }
  }

  #checkDeadline(): void {
    const left = timeUntilActiveDeadline(this.#pod, this.status, this.#ctx.clock.now());
    if (left === undefined || isTerminalPhase(this.#phase)) return;
    if (left > 0) return this.#scheduleSyncForDeadline(left);
    const message = "Pod was active on the node longer than the specified deadline";
    if (!this.#termination) recorder(this.#ctx, this.#pod)("Normal", "DeadlineExceeded", message);
    this.#termination ??= { reason: "DeadlineExceeded", message, unready: true };
  }

  async #execute(pod: coreV1.Pod, rt: RuntimePod, actions: PodActions): Promise<void> {
    const ctx = this.#ctx;
    const { signal } = this.#abort;
    let acted = false;

    if (actions.containersToReset) {
      const wait = await this.#stopper.reset(pod, actions.containersToReset);
      return wait > 0 ? this.#loop.schedule(wait) : this.#loop.request();
    }
    if (actions.killPod) {
      if (rt.sandboxes.length > 0 || rt.containers.some(isLive)) {
        if (actions.createSandbox && actions.sandboxId)
          recorder(ctx, pod)(
            "Normal",
            "SandboxChanged",
            "Pod sandbox changed, it will be killed and re-created.",
          );
        acted = isRunning(rt);
        rt = await this.#stopper.killPod(pod, rt, gracePeriod(pod));
      }
      if (!actions.createSandbox) {
        this.#publishStatus();
        // A container that never got its turn would keep the pod Pending forever.
        if (cannotResume(pod, rt)) this.#stage = "terminating";
        if (acted || this.#next().stage === "terminating") this.#loop.request();
        return;
      }
    } else if (actions.containersToKill.length > 0) {
      rt = await this.#stopper.killContainers(pod, actions.containersToKill);
      acted = true;
    }

    const isResized = !actions.killPod && (await this.#resizes.actuate(ctx, pod, rt));
    if (this.#resizes.failure) this.#loop.schedule(retryBackoff.max);
    const toStart: coreV1.Container[] = [
      ...(actions.ephemeralContainers as coreV1.Container[]),
      ...actions.initContainers,
      ...actions.containers,
    ];
    const headStart = headStartLeft(pod, rt, actions, ctx.clock.now());
    if (headStart > 0) this.#loop.schedule(headStart);
    if (headStart > 0 || (toStart.length === 0 && !actions.createSandbox)) {
      if (isResized) this.#publishStatus();
      await this.#volumes.refresh(pod);
      this.#scheduleVolumeRefresh();
      this.#loop.schedule(collectGarbage(ctx, rt));
      if (acted) this.#loop.request();
      return;
    }
    this.#haveStarted = () => haveStarted(toStart, rt, ctx.pleg.get(this.uid));
    acted = (await this.#starter.start(pod, toStart, actions, rt, signal)) || acted;
    if (this.#loop.isStopped) return;
    await ctx.pleg.refresh(this.uid);
    if (expectsExit(pod, toStart)) ctx.pleg.pollForExit(this.uid);
    // Sync again to see containers that exited meanwhile.
    if (acted) this.#loop.request();
    this.#publishStatus();
    if (isTerminalPhase(this.#phase)) this.#loop.request();
    this.#loop.schedule(collectGarbage(ctx, ctx.pleg.get(this.uid)));
  }

  #graceSeconds(): number {
    // The hook has used up the grace period.
    if (this.#starter.unfinishedHook !== undefined) return 0;
    return Math.min(gracePeriod(this.#pod), this.#termination?.grace ?? Number.POSITIVE_INFINITY);
  }

  #scheduleVolumeRefresh(): void {
    if (this.#volumes.isStale) this.#loop.schedule(retryBackoff.max);
    const at = this.#ctx.volumes.nextRenewalTime(this.uid);
    if (at === undefined) return;
    const left = at - this.#ctx.clock.now();
    if (left <= 0) this.#volumes.invalidate();
    this.#scheduleSyncForDeadline(Math.max(1000, left));
  }

  async #stopContainers(): Promise<void> {
    const ctx = this.#ctx;
    const before = await ctx.pleg.refresh(this.uid);
    await this.#stopper.terminate(this.#pod, before, this.#graceSeconds());
    // This must precede the terminal status, which frees the devices for other pods.
    await ctx.claims.unprepare(this.uid);
    this.#attempts.reasons.clear();
  }
}

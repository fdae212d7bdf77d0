// One sync of a pod on a simulated node. The kubelet's own functions decide the actions and the
// status, and the actions complete instantly. This file does no I/O.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { allContainers, isTerminal, longRunningContainers } from "../../api/rules/pods.ts";
import { shouldRestartAfterExit } from "../../api/rules/restarts.ts";
import { SIMULATED_RUNTIME } from "../../api/rules/simulated.ts";
import type { EventType } from "../../client/events.ts";
import { computePodActions, type PodActions } from "../../pod/actions.ts";
import { ActuatedResources } from "../../pod/actuated.ts";
import { admissionFailure } from "../../pod/admission.ts";
import { Allocations, type PendingResize, resizeMessage } from "../../pod/allocations.ts";
import { Backoff } from "../../pod/backoff.ts";
import type { WaitReason } from "../../pod/container-status.ts";
import { createdMessage, imagePresentMessage, startedMessage } from "../../pod/events.ts";
import { type TerminationCause, timeUntilActiveDeadline } from "../../pod/lifecycle.ts";
import { probePortError } from "../../pod/ports.ts";
import { type ProbeResults, UNPROBED_READY_DELAY } from "../../pod/probe-results.ts";
import { backoffKey, crashLoopBackoff, crashLoopWait } from "../../pod/restarts.ts";
import {
  findContainer,
  isLive,
  type RuntimeContainer,
  type RuntimePod,
} from "../../pod/runtime-pod.ts";
import { podStatus } from "../../pod/status.ts";
import { admissionContextOf, withReportedResources } from "./admission.ts";
import {
  type Behavior,
  behaviorOf,
  isStrict,
  runsToCompletion,
  withJobRestartPolicy,
} from "./behavior.ts";
import type { StartErrors } from "./references.ts";
import { newContainer, newSandbox, restoredRuntime, statusesOf } from "./runtime.ts";

export interface SyncInput {
  readonly node: core.Node;
  readonly hostIP: string;
  readonly gates: FeatureGates;
  /** Milliseconds since the epoch. */
  readonly now: number;
  readonly startErrors?: StartErrors | undefined;
  /** The other pods that hold resources of the node. */
  otherActivePods(): core.Pod[];
  allocateIP(): string;
}

export interface PodEvent {
  readonly type: EventType;
  readonly reason: string;
  readonly message: string;
  /** The container that the event is about. */
  readonly container?: string | undefined;
}

export interface SyncResult {
  readonly status: core.PodStatus;
  readonly events: readonly PodEvent[];
  /** Milliseconds until the status changes by itself, or Infinity. */
  readonly nextSyncDelay: number;
}

interface PlannedExit {
  /** Milliseconds from the container's start. */
  readonly after: number;
  readonly code: number;
  readonly reason: string;
  readonly evicts: boolean;
  /**
   * Whether no status shows the run before its end. It would be ready, and a rollout would go on. A
   * kubelet delays the status for that.
   */
  readonly isUnseen: boolean;
}

/** The exit code of a container that is stopped: 128 + SIGTERM. */
const SIGTERM_EXIT_CODE = 143;
/**
 * The minimum run time in milliseconds before an eviction or a restart of all containers. They have
 * no backoff, and would busy-loop.
 */
const MIN_LOOP_PERIOD = 1000;
/** The number of restarts after which the backoff is at its limit. */
const maxDoublings = Math.ceil(Math.log2(crashLoopBackoff.max / crashLoopBackoff.initial)) + 1;

const probeTypes = {
  startupProbe: "Startup",
  readinessProbe: "Readiness",
  livenessProbe: "Liveness",
} as const;

class PodSync {
  readonly #input: SyncInput;
  readonly #rt: RuntimePod;
  readonly #resources = new ActuatedResources();
  readonly #reasons = new Map<string, WaitReason>();
  readonly #events = new Map<string, PodEvent>();
  /** The containers that this sync has started. */
  readonly #justStarted = new Set<RuntimeContainer>();
  /** The containers' statuses before this sync. */
  readonly #reportedStatuses: readonly core.ContainerStatus[];
  /** The pod, with its allocated resources and its newest status. */
  #pod: core.Pod;
  #pendingResize: PendingResize | undefined;
  /** A probe that cannot run has no result, so it never kills its container. */
  readonly #probeResults: ProbeResults = {
    livenessFailed: () => false,
    startupFailed: () => false,
    started: (id) => !this.#probeError(this.#specOf(this.#instanceById(id)), "startupProbe"),
  };
  #termination: TerminationCause | undefined;
  #nextSyncDelay = Number.POSITIVE_INFINITY;

  constructor(pod: core.Pod, input: SyncInput) {
    this.#input = input;
    this.#reportedStatuses = statusesOf(pod);
    const allocated = withReportedResources(pod, input.gates);
    this.#rt = restoredRuntime(allocated);
    this.#pod = allocated === pod ? pod : this.#allocateResize(pod, allocated);
  }

  run(): SyncResult {
    this.#admit();
    const atDeletion = this.#pod.metadata.deletionTimestamp ? this.#pod.status : undefined;
    // A new pod has nothing to report before its first actions.
    if (this.#rt.sandboxes.length === 0 && !this.#isTerminating()) this.#applyActions();
    do {
      this.#exitContainers();
      this.#updateStatus();
    } while (!this.#isTerminating() && this.#applyActions());
    if (this.#isTerminating()) {
      this.#stopAll();
      this.#reasons.clear();
      this.#nextSyncDelay = Number.POSITIVE_INFINITY;
      this.#updateStatus({ terminal: true, statusAtDeletion: atDeletion });
    }
    return {
      status: this.#pod.status!,
      events: [...this.#events.values()],
      nextSyncDelay: this.#nextSyncDelay,
    };
  }

  #event(type: EventType, reason: string, message: string, container?: string): void {
    this.#events.set(`${container} ${message}`, { type, reason, message, container });
  }

  /**
   * Only strict nodes record these, because they would be most of the writes in a large cluster.
   */
  #routineEvent(reason: string, message: string, container: string): void {
    if (isStrict(this.#input.node)) this.#event("Normal", reason, message, container);
  }

  /** Whether `time` has been reached. If not, schedules the next sync for no later than `time`. */
  #isDue(time: number): boolean {
    const left = time - this.#input.now;
    if (left > 0) this.#nextSyncDelay = Math.min(this.#nextSyncDelay, left);
    return left <= 0;
  }

  #admit(): void {
    const { node, gates, otherActivePods } = this.#input;
    if (this.#pod.status?.startTime || this.#pod.metadata.deletionTimestamp || !isStrict(node))
      return;
    const failure = admissionFailure(this.#pod, otherActivePods(), admissionContextOf(node, gates));
    if (!failure) return;
    this.#event("Warning", failure.reason, failure.message);
    this.#termination = {
      reason: failure.reason,
      message: `Pod was rejected: ${failure.message}`,
      rejected: true,
    };
  }

  /**
   * Returns the pod with its desired resources if they fit on the node, and with its allocated
   * resources otherwise.
   */
  #allocateResize(desired: core.Pod, allocated: core.Pod): core.Pod {
    const { node, gates, otherActivePods } = this.#input;
    const allocations = new Allocations();
    allocations.add(allocated);
    const { pod, pending, resized } = allocations.allocate(
      desired,
      otherActivePods(),
      admissionContextOf(node, gates),
    );
    this.#pendingResize = pending;
    const before = condition(desired, "PodResizePending");
    if (
      pending &&
      (before?.reason !== pending.reason ||
        before.observedGeneration !== desired.metadata.generation)
    )
      this.#event(
        "Warning",
        `Resize${pending.reason}`,
        resizeMessage(pending.reason, desired, pending.message, gates),
      );
    if (resized) {
      this.#event("Normal", "ResizeStarted", resizeMessage("started", pod, undefined, gates));
      this.#event("Normal", "ResizeCompleted", resizeMessage("completed", pod, undefined, gates));
    }
    return pod;
  }

  #isTerminating(): boolean {
    const pod = this.#pod;
    if (this.#termination || pod.metadata.deletionTimestamp || isTerminal(pod)) return true;
    const left = timeUntilActiveDeadline(pod, pod.status, this.#input.now);
    if (left === undefined || !this.#isDue(this.#input.now + left)) return false;
    this.#termination = {
      reason: "DeadlineExceeded",
      message: "Pod was active on the node longer than the specified deadline",
    };
    this.#event("Normal", this.#termination.reason, this.#termination.message);
    return true;
  }

  #specOf({ name }: RuntimeContainer): core.Container {
    return allContainers(this.#pod.spec).find((spec) => spec.name === name)!;
  }

  #instanceById(id: string): RuntimeContainer {
    return this.#rt.containers.find((instance) => instance.id === id)!;
  }

  /** Why a kubelet could not run this probe. Only strict nodes check that. */
  #probeError(spec: core.Container, field: keyof typeof probeTypes): string | undefined {
    const { node, gates } = this.#input;
    const probe = spec[field];
    return probe && isStrict(node) ? probePortError(probe, spec, gates) : undefined;
  }

  #recordProbeErrors(spec: core.Container): void {
    // The other probes wait for the startup probe.
    const fields = this.#probeError(spec, "startupProbe")
      ? (["startupProbe"] as const)
      : (["readinessProbe", "livenessProbe"] as const);
    for (const field of fields) {
      const error = this.#probeError(spec, field);
      if (!error) continue;
      const message = `${probeTypes[field]} probe errored and resulted in unknown state: ${error}`;
      this.#event("Warning", "Unhealthy", message, spec.name);
    }
  }

  /** A container that is known to end at once does not pass its readiness probe. */
  #isReady(instance: RuntimeContainer): boolean {
    const spec = this.#specOf(instance);
    if (behaviorOf(this.#pod, spec).isUnready || this.#probeError(spec, "readinessProbe"))
      return false;
    if (!spec.readinessProbe) return true;
    const lifetime = Math.min(
      this.#plannedExit(spec, instance.restartCount)?.after ?? Number.POSITIVE_INFINITY,
      (this.#pod.spec.activeDeadlineSeconds ?? Number.POSITIVE_INFINITY) * 1000,
    );
    return lifetime > UNPROBED_READY_DELAY;
  }

  #updateStatus(end?: { terminal: true; statusAtDeletion: core.PodStatus | undefined }): void {
    const { gates, now, hostIP } = this.#input;
    const probeResults = this.#probeResults;
    const status = podStatus(this.#pod, this.#rt, {
      gates,
      now,
      probeResults,
      runtimeName: SIMULATED_RUNTIME,
      hostIPs: [hostIP],
      reasons: this.#reasons,
      started: probeResults.started,
      ready: (id) => this.#isReady(this.#instanceById(id)),
      resources: (instance) => this.#resources.resourcesOf(instance),
      supportsRecursiveReadOnly: true,
      terminal: false,
      ...(end ?? { pendingResize: this.#pendingResize }),
      termination: end || this.#termination?.rejected ? this.#termination : undefined,
    });
    this.#pod = { ...this.#pod, status };
  }

  #exit(instance: RuntimeContainer, exitCode: number, reason = ""): void {
    Object.assign(instance, { state: "exited", exitCode, reason, finishedAt: this.#input.now });
  }

  #kill(instance: RuntimeContainer, message = `Stopping container ${instance.name}`): void {
    this.#routineEvent("Killing", message, instance.name);
    this.#exit(instance, SIGTERM_EXIT_CODE);
  }

  #stopAll(): void {
    for (const instance of this.#rt.containers) if (isLive(instance)) this.#kill(instance);
    for (const sandbox of this.#rt.sandboxes) sandbox.ready = false;
  }

  /** How this run of a container ends, or undefined if it runs until it is stopped. */
  #plannedExit(spec: core.Container, restartCount: number): PlannedExit | undefined {
    const behavior = behaviorOf(this.#pod, spec);
    const { exit, runFor, failsPod, isOutOfMemory }: Behavior =
      restartCount < (behavior.times ?? Number.POSITIVE_INFINITY) ? behavior : {};
    if (exit === undefined && runFor === undefined && !runsToCompletion(this.#pod, spec))
      return undefined;
    const code = exit ?? 0;
    const restarts = shouldRestartAfterExit(spec, this.#pod.spec, code);
    const evicts = failsPod === true && restarts;
    const after = runFor ?? (evicts ? MIN_LOOP_PERIOD : 0);
    const isUnseen =
      restarts &&
      after <= UNPROBED_READY_DELAY &&
      !spec.readinessProbe &&
      longRunningContainers(this.#pod.spec).includes(spec);
    return { after, code, reason: isOutOfMemory ? "OOMKilled" : "", evicts, isUnseen };
  }

  #exitContainers(): void {
    for (const instance of this.#rt.containers.filter(isLive)) {
      const spec = this.#specOf(instance);
      const { error } = behaviorOf(this.#pod, spec);
      if (error) this.#event("Warning", "Failed", `Error: ${error}`);
      const planned = this.#plannedExit(spec, instance.restartCount);
      if (!planned) continue;
      const { after, code, reason, evicts, isUnseen } = planned;
      // Defer the exit to the next sync, so that watchers see the Running phase before Succeeded.
      if (
        !isUnseen &&
        code === 0 &&
        after === 0 &&
        this.#justStarted.has(instance) &&
        this.#pod.spec.containers.includes(spec)
      ) {
        this.#nextSyncDelay = 0;
        continue;
      }
      if (!isUnseen && !this.#isDue(instance.startedAt + after)) continue;
      this.#exit(instance, code, reason);
      if (evicts)
        this.#termination = {
          reason: "Evicted",
          message: `Container ${instance.name} failed, as its annotation asks.`,
        };
    }
  }

  /** Carries out the kubelet's actions, and returns whether they changed anything. */
  #applyActions(): boolean {
    const [pod, rt] = [this.#pod, this.#rt];
    const actions = computePodActions(pod, rt, this.#probeResults);
    if (actions.containersToReset) return this.#removeAll(actions.containersToReset);
    if (actions.killPod && !actions.createSandbox) {
      const isUp = rt.sandboxes.some(({ ready }) => ready);
      this.#stopAll();
      return isUp;
    }
    this.#resources.addRestarts(actions, pod, rt);
    for (const { container, message } of actions.containersToKill) this.#kill(container, message);
    const resizes = this.#resources.unappliedResizes(pod, rt);
    for (const { container, spec } of resizes) this.#resources.markApplied(pod, container, spec);
    return this.#start(actions) || actions.containersToKill.length + resizes.length > 0;
  }

  #removeAll(instances: readonly RuntimeContainer[]): boolean {
    if (
      !instances.every(
        (instance) =>
          instance.restartCount === 0 || this.#isDue(instance.startedAt + MIN_LOOP_PERIOD),
      )
    )
      return false;
    this.#rt.containers = this.#rt.containers.filter((instance) => !instances.includes(instance));
    return true;
  }

  #start({ createSandbox, initContainers, ephemeralContainers, containers }: PodActions): boolean {
    const { startErrors, allocateIP, now, gates } = this.#input;
    const [pod, rt] = [this.#pod, this.#rt];
    if (createSandbox) {
      for (const message of startErrors?.mountErrors ?? [])
        this.#event("Warning", "FailedMount", message);
      if (startErrors?.mountErrors.length) return false;
      if (startErrors?.sandboxError) {
        this.#event("Warning", "FailedCreatePodSandBox", startErrors.sandboxError);
        return false;
      }
      this.#stopAll();
      rt.sandboxes = [newSandbox(pod, pod.spec.hostNetwork ? [] : [allocateIP()])];
    }
    let hasChanged = createSandbox;
    for (const spec of [
      ...(ephemeralContainers as core.Container[]),
      ...initContainers,
      ...containers,
    ]) {
      const reason = this.#waitReason(spec);
      if (reason) {
        hasChanged ||= !this.#reasons.has(spec.name);
        this.#reasons.set(spec.name, reason);
        continue;
      }
      const instance = newContainer(pod, rt, spec, now);
      this.#routineEvent("Pulled", imagePresentMessage(spec.image ?? "", gates), spec.name);
      this.#routineEvent("Created", createdMessage(spec.name, gates), spec.name);
      this.#routineEvent("Started", startedMessage(spec.name, gates), spec.name);
      this.#recordProbeErrors(spec);
      this.#justStarted.add(instance);
      this.#reasons.delete(spec.name);
      rt.containers.unshift(instance);
      hasChanged = true;
    }
    return hasChanged;
  }

  /** Why a container cannot start now. */
  #waitReason(spec: core.Container): WaitReason | undefined {
    const { now, startErrors } = this.#input;
    const pod = this.#pod;
    const last = findContainer(this.#rt, spec.name);
    const wait = last && crashLoopWait(this.#backoffAfter(last), pod, spec, this.#rt, now);
    if (wait && !this.#isDue(now + wait.remainingMs)) {
      this.#event("Warning", "BackOff", wait.eventMessage);
      return wait;
    }
    // An eviction has no backoff, so the time of an unseen run passes before its start.
    const planned = last ? undefined : this.#plannedExit(spec, 0);
    const since = pod.status?.startTime ? Date.parse(pod.status.startTime) : now;
    if (planned?.evicts && planned.isUnseen && !this.#isDue(since + planned.after))
      return {
        reason: pod.spec.initContainers?.length ? "PodInitializing" : "ContainerCreating",
        message: "",
      };
    const startError = startErrors?.containerErrors.get(spec.name);
    if (startError?.reason === "InvalidImageName") {
      this.#event("Warning", "InspectFailed", startError.message, spec.name);
      return startError;
    }
    const pullFailure = this.#pullFailure(spec);
    if (pullFailure) return pullFailure;
    const target = (spec as core.EphemeralContainer).targetContainerName;
    const noTarget =
      target && !findContainer(this.#rt, target)
        ? `unable to find target container ${target}`
        : undefined;
    const { startAfter = 0, error = noTarget ?? startError?.message } = behaviorOf(pod, spec);
    if (error) {
      this.#event("Warning", "Failed", `Error: ${error}`);
      return { reason: "CreateContainerConfigError", message: error };
    }
    if (
      startAfter === 0 ||
      this.#isDue((Date.parse(pod.status?.startTime ?? "") || now) + startAfter)
    )
      return undefined;
    return {
      reason: pod.spec.initContainers?.length ? "PodInitializing" : "ContainerCreating",
      message: "",
    };
  }

  /** As under a kubelet, the reason is ErrImagePull at first, and then ImagePullBackOff. */
  #pullFailure(spec: core.Container): WaitReason | undefined {
    const { name, image = "" } = spec;
    const { unpullableSuffix } = behaviorOf(this.#pod, spec);
    if (unpullableSuffix === undefined || !image.endsWith(unpullableSuffix)) return undefined;
    const quoted = JSON.stringify(image);
    const error = `failed to resolve reference ${quoted}: not found`;
    const reported = this.#reportedStatuses.find((status) => status.name === name)?.state?.waiting
      ?.reason;
    if (reported === "ErrImagePull" || reported === "ImagePullBackOff") {
      if (reported === "ErrImagePull")
        this.#event("Normal", "BackOff", `Back-off pulling image ${quoted}`, name);
      return {
        reason: "ImagePullBackOff",
        message: `Back-off pulling image ${quoted}: ErrImagePull: ${error}`,
      };
    }
    this.#event("Normal", "Pulling", `Pulling image ${quoted}`, name);
    this.#event("Warning", "Failed", `Failed to pull image ${quoted}: ${error}`, name);
    this.#nextSyncDelay = 0;
    return { reason: "ErrImagePull", message: error };
  }

  /** The backoff that a kubelet would have if every restart so far had followed a crash. */
  #backoffAfter(last: RuntimeContainer): Backoff {
    const backoff = new Backoff(crashLoopBackoff.initial, crashLoopBackoff.max);
    for (let i = 0; i < Math.min(last.restartCount, maxDoublings); i++)
      backoff.next(backoffKey(this.#pod, last), last.startedAt);
    return backoff;
  }
}

/**
 * Applies all container starts and exits that are due at `input.now`, and returns the resulting pod
 * status and events.
 */
export const syncPod = (pod: core.Pod, input: SyncInput): SyncResult =>
  new PodSync(withJobRestartPolicy(pod), input).run();

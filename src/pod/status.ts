// The status of a pod from its containers: phase, conditions and addresses
// (upstream's generateAPIPodStatus and getPhase).
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import {
  isSidecar,
  isTerminalPhase,
  longRunningContainers,
  sidecarsOf,
} from "../api/rules/pods.ts";
import { qosClass } from "../api/rules/qos.ts";
import { canRestartAll, shouldRestartAfterExit } from "../api/rules/restarts.ts";
import { timestamp } from "../api/rules/time.ts";
import { hasInitialized, sandboxProblem } from "./actions.ts";
import type { PendingResize } from "./allocations.ts";
import { type ContainerView, containerStatuses, finalStatuses } from "./container-status.ts";
import { isStaticPod } from "./labels.ts";
import type { TerminationCause } from "./lifecycle.ts";
import { podResourcesStatus } from "./pod-resources-status.ts";
import type { ProbeResults } from "./probe-results.ts";
import { containersToRemove, RESTARTING_CONDITION, removedForRestart } from "./restart-all.ts";
import type { RuntimePod } from "./runtime-pod.ts";

export interface StatusInput extends ContainerView {
  probeResults: ProbeResults;
  /** Milliseconds since the epoch. */
  now: number;
  hostIPs: string[];
  /** Whether all containers have stopped and none will be started again. */
  terminal: boolean;
  /** Why a resize is pending. */
  pendingResize?: PendingResize;
  /** Whether a resize is allocated but not yet applied. */
  resizing?: boolean;
  /** The spec last applied to the pod's cgroup; undefined if it equals pod.spec. */
  podResources?: coreV1.PodSpec | undefined;
  /** The error from applying the resize. */
  failedResize?: string;
  /** Why the kubelet ended the pod: DeadlineExceeded, Evicted, … */
  termination?: TerminationCause;
  /** The pod is terminating, so no container will restart. */
  terminating?: boolean;
  statusAtDeletion?: coreV1.PodStatus | undefined;
}

const willRestart = (
  c: coreV1.Container,
  pod: coreV1.Pod,
  end: coreV1.ContainerStateTerminated,
): boolean =>
  end.reason === removedForRestart.reason || shouldRestartAfterExit(c, pod.spec, end.exitCode);

type Counts = { pendingInit: number; pendingSidecars: number; failedInit: number };

function initCounts(pod: coreV1.Pod, statuses: coreV1.ContainerStatus[]): Counts {
  const counts: Counts = { pendingInit: 0, pendingSidecars: 0, failedInit: 0 };
  for (const c of pod.spec.initContainers ?? []) {
    const s = statuses.find((x) => x.name === c.name);
    if (isSidecar(c)) {
      if (s?.state?.running && !s.started) counts.pendingSidecars++;
      else if (s?.state?.waiting && !s.lastState?.terminated) counts.pendingSidecars++;
      continue;
    }
    const end = s?.state?.terminated ?? (s?.state?.waiting ? s.lastState?.terminated : undefined);
    if (!end) counts.pendingInit++;
    else if (end.exitCode !== 0 && !willRestart(c, pod, end)) counts.failedInit++;
    else if (end.exitCode !== 0 && end.reason !== removedForRestart.reason) counts.pendingInit++;
  }
  return counts;
}

/** Computes the pod's phase from its container statuses. */
export function podPhase(
  pod: coreV1.Pod,
  init: coreV1.ContainerStatus[],
  regular: coreV1.ContainerStatus[],
  terminal: boolean,
  initialized: boolean,
): coreV1.PodPhase {
  const counts = initCounts(pod, init);
  let [unknown, running, waiting, stopped, stoppedPermanently, succeeded] = [0, 0, 0, 0, 0, 0];
  for (const c of sidecarsOf(pod.spec)) {
    const s = init.find((x) => x.name === c.name);
    if (!s) unknown++;
    else if (s.state?.running) running++;
    else if (s.state?.waiting && !s.lastState?.terminated) waiting++;
  }
  for (const c of pod.spec.containers) {
    const s = regular.find((x) => x.name === c.name);
    const end = s?.state?.terminated ?? (s?.state?.waiting ? s.lastState?.terminated : undefined);
    if (s?.state?.running) running++;
    else if (end) {
      stopped++;
      if (!willRestart(c, pod, end)) stoppedPermanently++;
      if (s?.state?.terminated && end.exitCode === 0) succeeded++;
    } else if (s?.state?.waiting) waiting++;
    else unknown++;
  }
  if (counts.failedInit > 0) return "Failed";
  if (counts.pendingInit > 0 || (counts.pendingSidecars > 0 && !initialized) || waiting > 0)
    return "Pending";
  if (running > 0 && unknown === 0) return "Running";
  if (running === 0 && stopped > 0 && unknown === 0) {
    if (stopped !== stoppedPermanently && (!terminal || isStaticPod(pod))) return "Running";
    return stopped === succeeded ? "Succeeded" : "Failed";
  }
  return "Pending";
}

type ConditionDraft = Pick<coreV1.PodCondition, "type" | "status" | "reason" | "message">;

const trueCondition = (type: string): ConditionDraft => ({ type, status: "True" });
const falseCondition = (type: string, reason: string, message?: string): ConditionDraft => ({
  type,
  status: "False",
  reason,
  ...(message ? { message } : {}),
});

function initializedCondition(
  pod: coreV1.Pod,
  init: coreV1.ContainerStatus[],
  regular: coreV1.ContainerStatus[],
  phase: string,
  staysTrue: boolean,
): ConditionDraft {
  const specs = pod.spec.initContainers ?? [];
  if (phase === "Succeeded") return { ...trueCondition("Initialized"), reason: "PodCompleted" };
  const incomplete = specs.filter((c) => {
    const s = init.find((x) => x.name === c.name);
    return isSidecar(c) ? !s?.started : !s?.ready;
  });
  // The pod stays Initialized when a sidecar restarts later, and during a restart of all
  // containers.
  const hasRegularStarted = regular.some(
    (s) => s.state?.running || s.state?.terminated || s.lastState?.terminated,
  );
  if (incomplete.length === 0 || hasRegularStarted || staysTrue)
    return trueCondition("Initialized");
  return falseCondition(
    "Initialized",
    "ContainersNotInitialized",
    `containers with incomplete status: [${incomplete.map((c) => c.name).join(" ")}]`,
  );
}

/**
 * Whether the last init container is a sidecar that has started, which allows the regular
 * containers to start.
 */
function lastSidecarRan({ spec }: coreV1.Pod, status: coreV1.PodStatus | undefined): boolean {
  const last = spec.initContainers?.at(-1);
  return (
    last !== undefined && isSidecar(last) && status?.initContainerStatuses?.at(-1)?.started === true
  );
}

function containersReady(
  pod: coreV1.Pod,
  statuses: coreV1.ContainerStatus[],
  phase: string,
): ConditionDraft {
  const type = "ContainersReady";
  if (phase === "Succeeded") return falseCondition(type, "PodCompleted");
  if (phase === "Failed") return falseCondition(type, "PodFailed");
  const specs = longRunningContainers(pod.spec);
  const unknown = specs.filter((c) => !statuses.some((s) => s.name === c.name)).map((c) => c.name);
  const unready = specs
    .filter((c) => statuses.some((s) => s.name === c.name && !s.ready))
    .map((c) => c.name);
  const messages: string[] = [];
  if (unknown.length > 0) messages.push(`containers with unknown status: [${unknown.join(" ")}]`);
  if (unready.length > 0) messages.push(`containers with unready status: [${unready.join(" ")}]`);
  return messages.length === 0
    ? trueCondition(type)
    : falseCondition(type, "ContainersNotReady", messages.join(", "));
}

function readyCondition(pod: coreV1.Pod, containers: ConditionDraft): ConditionDraft {
  if (containers.status !== "True") return { ...containers, type: "Ready" };
  const messages: string[] = [];
  for (const gate of pod.spec.readinessGates ?? []) {
    const condition = pod.status?.conditions?.find((c) => c.type === gate.conditionType);
    if (!condition)
      messages.push(
        `corresponding condition of pod readiness gate "${gate.conditionType}" does not exist.`,
      );
    else if (condition.status !== "True")
      messages.push(
        `the status of pod readiness gate "${gate.conditionType}" is not "True", but ${condition.status}`,
      );
  }
  return messages.length === 0
    ? trueCondition("Ready")
    : falseCondition("Ready", "ReadinessGatesNotReady", messages.join(", "));
}

function restartingCondition(phase: string, isRestarting: boolean): ConditionDraft {
  if (isTerminalPhase(phase as coreV1.PodPhase))
    return falseCondition(RESTARTING_CONDITION, phase === "Failed" ? "PodFailed" : "PodCompleted");
  if (!isRestarting) return { type: RESTARTING_CONDITION, status: "False" };
  return {
    ...trueCondition(RESTARTING_CONDITION),
    reason: "RestartAllContainersStarted",
    message: "container exited with restart policy rule",
  };
}

function sandboxCondition(problem: string | undefined, gates: FeatureGates): ConditionDraft {
  const type = "PodReadyToStartContainers";
  if (!problem) return trueCondition(type);
  return gates.has("SandboxConditionReason")
    ? falseCondition(type, "PodSandboxNotReady", problem)
    : { type, status: "False" };
}

const PENDING = "PodResizePending";
const IN_PROGRESS = "PodResizeInProgress";

/** The condition types that only a kubelet writes. */
const ownedConditions: ReadonlySet<string> = new Set([
  "PodReadyToStartContainers",
  "Initialized",
  "ContainersReady",
  "Ready",
  "PodScheduled",
  PENDING,
  IN_PROGRESS,
  RESTARTING_CONDITION,
]);

const BY_KUBELET = "TerminationByKubelet";

/** Whether the kubelet owns a condition. */
export const isKubeletCondition = ({
  type,
  reason,
}: Pick<coreV1.PodCondition, "type" | "reason">): boolean =>
  ownedConditions.has(type) || (type === "DisruptionTarget" && reason === BY_KUBELET);

/** Milliseconds by which the clocks of a cluster's machines may differ. */
const MAX_CLOCK_SKEW = 300_000;

function withTransitionTime(
  draft: ConditionDraft,
  before: coreV1.PodCondition | undefined,
  pod: coreV1.Pod,
  now: number,
): coreV1.PodCondition {
  // PodResizePending is always True, so a new reason counts as a transition.
  const isSame =
    before?.status === draft.status && (draft.type !== PENDING || before.reason === draft.reason);
  // A time from a clock that was ahead would keep the pod unavailable under minReadySeconds.
  const isInFuture =
    draft.type === "Ready" && Date.parse(before?.lastTransitionTime ?? "") > now + MAX_CLOCK_SKEW;
  return {
    type: draft.type,
    ...(pod.metadata.generation && draft.type !== RESTARTING_CONDITION
      ? { observedGeneration: pod.metadata.generation }
      : {}),
    status: draft.status,
    lastTransitionTime:
      isSame && !isInFuture && before.lastTransitionTime
        ? before.lastTransitionTime
        : timestamp(now),
    ...(draft.reason ? { reason: draft.reason } : {}),
    ...(draft.message ? { message: draft.message } : {}),
  };
}

/** Computes a pod's status. `pod.status` must hold the previous status. */
export function podStatus(pod: coreV1.Pod, rt: RuntimePod, input: StatusInput): coreV1.PodStatus {
  const old = pod.status ?? {};
  const { reason, message } = input.termination ?? (isTerminalPhase(old.phase) ? old : {});
  const common = {
    ...(pod.metadata.generation ? { observedGeneration: pod.metadata.generation } : {}),
    ...(message ? { message } : {}),
    ...(reason ? { reason } : {}),
    startTime: old.startTime ?? timestamp(input.now),
    qosClass: old.qosClass ?? qosClass(pod.spec),
  };
  // A pod that failed admission has no containers, and so no container conditions.
  if (
    input.termination?.rejected ??
    (old.phase === "Failed" && old.reason !== undefined && !old.containerStatuses)
  )
    return {
      ...common,
      phase: "Failed",
      conditions: (old.conditions ?? []).filter((c) => !ownedConditions.has(c.type)),
    };

  // Keep the last status of a terminal pod whose containers were removed: the runtime has no state
  // to recompute it from.
  const isGone = rt.sandboxes.length === 0 && rt.containers.length === 0;
  if (
    isGone &&
    isTerminalPhase(old.phase) &&
    old.containerStatuses?.every(({ state }) => !state?.running)
  )
    return old;

  const isPodTerminating =
    input.terminal ||
    input.terminating ||
    input.termination !== undefined ||
    Boolean(pod.metadata.deletionTimestamp);
  const statuses = containerStatuses(pod, rt, input, isPodTerminating);
  const initialized = hasInitialized(pod, rt, input.probeResults);
  let phase = podPhase(pod, statuses.init, statuses.regular, input.terminal, initialized);
  const isRestarting = !isPodTerminating && containersToRemove(pod, rt).length > 0;
  // Containers that are killed for a restart look as if they had terminated permanently.
  if (isRestarting && isTerminalPhase(phase)) phase = old.phase ?? "Pending";
  // A terminal phase never changes.
  if (isTerminalPhase(old.phase)) phase = old.phase;
  if (input.termination) phase = "Failed";

  const sandbox = rt.sandboxes[0];
  const sandboxUp = sandbox?.ready === true && (sandbox.hostNetwork || sandbox.ips.length > 0);
  const ready = containersReady(pod, [...statuses.init, ...statuses.regular], phase);
  // Since 1.36, a pod stays Initialized when its sidecars stop before any regular container has
  // run.
  const wasInitialized =
    input.gates.has("InitializedStaysTrue") &&
    (old.conditions ?? []).some((c) => c.type === "Initialized" && c.status === "True");
  const drafts: ConditionDraft[] = [
    sandboxCondition(sandboxProblem(pod, rt), input.gates),
    initializedCondition(pod, statuses.init, statuses.regular, phase, wasInitialized),
    readyCondition(pod, ready),
    ready,
    trueCondition("PodScheduled"),
    ...(canRestartAll(pod.spec) ? [restartingCondition(phase, isRestarting)] : []),
    ...(input.pendingResize ? [{ ...trueCondition(PENDING), ...input.pendingResize }] : []),
    ...(input.failedResize
      ? [{ ...trueCondition(IN_PROGRESS), reason: "Error", message: input.failedResize }]
      : input.resizing
        ? [trueCondition(IN_PROGRESS)]
        : []),
    ...(input.termination?.disruption
      ? [
          {
            ...trueCondition("DisruptionTarget"),
            reason: BY_KUBELET,
            message: input.termination.disruptionMessage ?? input.termination.message,
          },
        ]
      : []),
  ];
  const before = old.conditions ?? [];
  const conditions = [
    ...drafts.map((d) =>
      withTransitionTime(
        d,
        before.find((c) => c.type === d.type),
        pod,
        input.now,
      ),
    ),
    ...before.filter((c) => !ownedConditions.has(c.type) && !drafts.some((d) => d.type === c.type)),
  ];

  const hostIP = input.hostIPs[0];
  // A pod that waits for a new sandbox must not claim an IP that another pod may have by now.
  const lastIPs =
    isPodTerminating || isTerminalPhase(phase) ? (old.podIPs ?? []).map((p) => p.ip) : [];
  const ips = pod.spec.hostNetwork ? input.hostIPs : sandboxUp ? sandbox.ips : lastIPs;
  const { init, regular, ephemeral } = input.terminal
    ? finalStatuses(pod, statuses, wasInitialized || lastSidecarRan(pod, input.statusAtDeletion))
    : statuses;
  return {
    ...common,
    // A pod that is terminated before all its containers ran has failed. As upstream, it keeps the
    // conditions of a pending pod.
    phase: input.terminal && !isStaticPod(pod) && !isTerminalPhase(phase) ? "Failed" : phase,
    conditions,
    ...(hostIP ? { hostIP, hostIPs: input.hostIPs.map((ip) => ({ ip })) } : {}),
    ...(ips.length > 0 ? { podIP: ips[0]!, podIPs: ips.map((ip) => ({ ip })) } : {}),
    ...(init.length > 0 ? { initContainerStatuses: init } : {}),
    containerStatuses: regular,
    ...(ephemeral.length > 0 ? { ephemeralContainerStatuses: ephemeral } : {}),
    ...(input.gates.enabled("InPlacePodLevelResourcesVerticalScaling")
      ? podResourcesStatus(
          pod.spec,
          phase === "Running" ? (input.podResources ?? pod.spec) : undefined,
          input.gates,
        )
      : {}),
  };
}

/**
 * Applies new probe results to `pod.status`, and nothing else that has happened since (upstream's
 * SetContainerReadiness and SetContainerStartup).
 */
export function withProbeResults(
  pod: coreV1.Pod,
  probes: Pick<ContainerView, "started" | "ready">,
  now: number,
): coreV1.PodStatus {
  const old = pod.status!;
  const probed = new Set(longRunningContainers(pod.spec).map(({ name }) => name));
  const update = (s: coreV1.ContainerStatus): coreV1.ContainerStatus => {
    if (!s.state?.running || !probed.has(s.name)) return s;
    const id = s.containerID!.replace(/^.*:\/\//, "");
    const started = probes.started(id);
    return { ...s, started, ready: started && probes.ready(id) };
  };
  const init = old.initContainerStatuses?.map(update);
  const regular = old.containerStatuses?.map(update) ?? [];
  const containers = containersReady(pod, [...(init ?? []), ...regular], old.phase ?? "");
  const drafts = [containers, readyCondition(pod, containers)];
  return {
    ...old,
    conditions: old.conditions?.map((before) => {
      const draft = drafts.find(({ type }) => type === before.type);
      return draft ? withTransitionTime(draft, before, pod, now) : before;
    }),
    ...(init && { initContainerStatuses: init }),
    containerStatuses: regular,
  };
}

/**
 * Keeps the previous phase in place of a terminal one, for a pod that may still have containers
 * (upstream's mergePodStatus). Controllers replace a terminal pod, and its resources are free. Its
 * conditions already say that it is not ready.
 */
export function withoutTerminalPhase(
  status: coreV1.PodStatus,
  previous: coreV1.PodStatus | undefined,
): coreV1.PodStatus {
  if (!isTerminalPhase(status.phase) || isTerminalPhase(previous?.phase)) return status;
  const { reason: _reason, message: _message, ...rest } = status;
  return { ...rest, phase: previous?.phase ?? "Pending" };
}

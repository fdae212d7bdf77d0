// Computes the actions that bring the runtime in line with a pod's spec. It is a pure function of
// the pod, the runtime's state and the probe results (upstream's computePodActions,
// pkg/kubelet/kuberuntime).

import type * as coreV1 from "../api/gen/core/v1.ts";
import { isSidecar, sidecarsOf } from "../api/rules/pods.ts";
import { canRestartAll, shouldRestartAfterExit } from "../api/rules/restarts.ts";
import { matchesHash } from "./labels.ts";
import type { ProbeResults } from "./probe-results.ts";
import { containersToRemove } from "./restart-all.ts";
import { findContainer, isLive, type RuntimeContainer, type RuntimePod } from "./runtime-pod.ts";

export type KillReason = "LivenessProbe" | "StartupProbe" | "Changed" | "Unknown";

export interface ContainerToKill {
  container: RuntimeContainer;
  spec?: coreV1.Container;
  /** The message of the Killing event. */
  message: string;
  reason: KillReason;
}

export interface PodActions {
  /** Stops every container and the sandbox first. */
  killPod: boolean;
  createSandbox: boolean;
  /** The attempt of the sandbox to create, from 0. */
  attempt: number;
  /** The ID of the existing sandbox. Containers start in it unless `createSandbox` is set. */
  sandboxId?: string;
  initContainers: coreV1.Container[];
  ephemeralContainers: coreV1.EphemeralContainer[];
  containers: coreV1.Container[];
  containersToKill: ContainerToKill[];
  /**
   * The containers to kill and remove, in order, for a restart of all containers. No other action
   * is taken then.
   */
  containersToReset?: RuntimeContainer[];
}

const reportedEnd = (
  statuses: readonly coreV1.ContainerStatus[] | undefined,
  { name }: { name: string },
): coreV1.ContainerStateTerminated | undefined =>
  statuses?.find((status) => status.name === name)?.state?.terminated;

/**
 * Whether the pod's status says that a regular container has ended for good. The runtime can lose
 * its record, as in a power cut or a restored cluster.
 */
function isReportedFinished(container: coreV1.Container, pod: coreV1.Pod): boolean {
  const end = reportedEnd(pod.status?.containerStatuses, container);
  if (!end || canRestartAll(pod.spec)) return false;
  return !shouldRestartAfterExit(container, pod.spec, end.exitCode);
}

/** Whether a regular container has to be started. */
function shouldStart(
  container: coreV1.Container,
  pod: coreV1.Pod,
  status: RuntimeContainer | undefined,
): boolean {
  if (pod.metadata.deletionTimestamp) return false;
  if (!status) return !isReportedFinished(container, pod);
  if (status.state === "running") return false;
  if (status.state === "unknown" || status.state === "created") return true;
  return shouldRestartAfterExit(container, pod.spec, status.exitCode);
}

const runsOnce = (spec: coreV1.PodSpec): boolean =>
  spec.restartPolicy === "Never" &&
  spec.containers.every(
    (c) => (c.restartPolicy ?? "Never") === "Never" && !c.restartPolicyRules?.length,
  );

const hasRun = ({ status }: coreV1.Pod, rt: RuntimePod): boolean =>
  rt.containers.length > 0 ||
  [status?.initContainerStatuses, status?.containerStatuses].some((statuses) =>
    statuses?.some(({ state }) => state?.terminated),
  );

/** Whether a pod that must not run twice has lost the sandbox in which it ran. */
export const cannotResume = (pod: coreV1.Pod, rt: RuntimePod): boolean =>
  runsOnce(pod.spec) && hasRun(pod, rt) && sandboxProblem(pod, rt) !== undefined;

interface SandboxDecision {
  create: boolean;
  attempt: number;
  id?: string;
}

/** Why the pod needs a new sandbox; undefined if it can use its newest. */
export function sandboxProblem(pod: coreV1.Pod, { sandboxes }: RuntimePod): string | undefined {
  const [latest] = sandboxes;
  if (!latest) return "no pod sandbox exists";
  if (sandboxes.filter((s) => s.ready).length > 1)
    return "multiple pod sandboxes are ready and need to be reconciled";
  if (!latest.ready) return "pod sandbox is not ready";
  if (latest.hostNetwork !== Boolean(pod.spec.hostNetwork)) return NETWORK_CHANGED;
  return !pod.spec.hostNetwork && latest.ips.length === 0
    ? "pod sandbox has no IP address"
    : undefined;
}

const NETWORK_CHANGED = "network namespace mode changed and sandbox needs to be recreated";

function sandboxDecision(pod: coreV1.Pod, rt: RuntimePod): SandboxDecision {
  const [latest] = rt.sandboxes;
  if (!latest) return { create: true, attempt: 0 };
  const problem = sandboxProblem(pod, rt);
  if (!problem) return { create: false, attempt: latest.attempt, id: latest.id };
  return {
    create: true,
    attempt: latest.attempt + 1,
    id: problem === NETWORK_CHANGED ? undefined : latest.id,
  };
}

/** Whether the runtime's state shows that every init container has run. */
export function hasInitialized(
  pod: coreV1.Pod,
  rt: RuntimePod,
  probeResults: ProbeResults,
): boolean {
  const inits = pod.spec.initContainers ?? [];
  // An existing regular container proves it, even after the init containers were garbage collected.
  if (pod.spec.containers.some((c) => findContainer(rt, c.name))) return true;
  for (const c of inits) {
    const status = findContainer(rt, c.name);
    if (!status) return false;
    if (isSidecar(c)) {
      if (status.state !== "running" || !probeResults.started(status.id)) return false;
    } else if (status.state !== "exited" || status.exitCode !== 0) return false;
  }
  return true;
}

function initActions(
  pod: coreV1.Pod,
  rt: RuntimePod,
  probeResults: ProbeResults,
  actions: PodActions,
): boolean {
  const inits = pod.spec.initContainers ?? [];
  if (inits.length === 0) return true;
  const hasRegularContainers = pod.spec.containers.some((c) => {
    const status = findContainer(rt, c.name);
    return status !== undefined && status.sandboxId === actions.sandboxId;
  });
  if (hasRegularContainers) {
    for (const c of inits) if (isSidecar(c)) sidecarActions(c, pod, rt, probeResults, actions);
    return true;
  }
  // Init containers run in order: each must complete, or start if it is a sidecar, before the next.
  // A sidecar that has had its turn restarts beside the later ones.
  const turn = inits.findLastIndex(
    ({ name }) => findContainer(rt, name)?.sandboxId === actions.sandboxId,
  );
  for (const [i, c] of inits.entries()) {
    const found = findContainer(rt, c.name);
    const status = found?.sandboxId === actions.sandboxId ? found : undefined;
    if (isSidecar(c)) {
      if (!sidecarActions(c, pod, rt, probeResults, actions) && i >= turn) return false;
      continue;
    }
    if (!status || status.state === "created") {
      actions.initContainers.push(c);
      return false;
    }
    if (status.state === "running") return false;
    if (status.state === "unknown") {
      actions.containersToKill.push({
        container: status,
        spec: c,
        message: `Init container is in "unknown" state, try killing it before restart`,
        reason: "Unknown",
      });
      actions.initContainers.push(c);
      return false;
    }
    if (status.exitCode === 0) continue;
    if (!shouldRestartAfterExit(c, pod.spec, status.exitCode)) {
      actions.killPod = true;
      return false;
    }
    actions.initContainers.push(c);
    return false;
  }
  return true;
}

/**
 * Starts or restarts a sidecar if needed. Returns true once it has started, so that the next init
 * container may start.
 */
function sidecarActions(
  c: coreV1.Container,
  pod: coreV1.Pod,
  rt: RuntimePod,
  probeResults: ProbeResults,
  actions: PodActions,
): boolean {
  const found = findContainer(rt, c.name);
  const status = found?.sandboxId === actions.sandboxId ? found : undefined;
  if (!status || status.state === "created" || status.state === "exited") {
    if (!pod.metadata.deletionTimestamp) actions.initContainers.push(c);
    return false;
  }
  if (status.state === "unknown") {
    actions.containersToKill.push({
      container: status,
      spec: c,
      message: `Init container is in "unknown" state, try killing it before restart`,
      reason: "Unknown",
    });
    actions.initContainers.push(c);
    return false;
  }
  const killCause = reasonToKill(c, status, probeResults, "Init container");
  if (killCause) {
    actions.containersToKill.push({
      container: status,
      spec: c,
      message: `${killCause.message}, will be restarted`,
      reason: killCause.reason,
    });
    actions.initContainers.push(c);
    return false;
  }
  return probeResults.started(status.id);
}

function reasonToKill(
  c: coreV1.Container,
  status: RuntimeContainer,
  probeResults: ProbeResults,
  kind: string,
): { message: string; reason: KillReason } | undefined {
  if (!matchesHash(status.hash, c))
    return { message: `${kind} ${c.name} definition changed`, reason: "Changed" };
  if (probeResults.livenessFailed(status.id))
    return { message: `${kind} ${c.name} failed liveness probe`, reason: "LivenessProbe" };
  if (probeResults.startupFailed(status.id))
    return { message: `${kind} ${c.name} failed startup probe`, reason: "StartupProbe" };
  return undefined;
}

/** Computes the actions for one sync of a pod. */
export function computePodActions(
  pod: coreV1.Pod,
  rt: RuntimePod,
  probeResults: ProbeResults,
): PodActions {
  const sandbox = sandboxDecision(pod, rt);
  const actions: PodActions = {
    killPod: sandbox.create,
    createSandbox: sandbox.create,
    attempt: sandbox.attempt,
    sandboxId: sandbox.id,
    initContainers: [],
    ephemeralContainers: [],
    containers: [],
    containersToKill: [],
  };
  const containersToReset = containersToRemove(pod, rt);
  if (containersToReset.length > 0)
    return { ...actions, killPod: false, createSandbox: false, containersToReset };
  if (sandbox.create) {
    if (cannotResume(pod, rt)) {
      actions.createSandbox = false;
      return actions;
    }
    const start = pod.spec.containers.filter((c) => {
      const status = findContainer(rt, c.name);
      if (!status) return !isReportedFinished(c, pod);
      return !(status.state === "exited" && !shouldRestartAfterExit(c, pod.spec, status.exitCode));
    });
    if (start.length === 0) {
      actions.createSandbox = false;
      return actions;
    }
    const first = pod.spec.initContainers?.[0];
    if (first) actions.initContainers.push(first);
    else actions.containers = start;
    return actions;
  }

  for (const c of pod.spec.ephemeralContainers ?? [])
    if (!findContainer(rt, c.name) && !reportedEnd(pod.status?.ephemeralContainerStatuses, c))
      actions.ephemeralContainers.push(c);

  if (!initActions(pod, rt, probeResults, actions) || actions.killPod) return actions;

  let keepCount = 0;
  for (const c of pod.spec.containers) {
    const status = findContainer(rt, c.name);
    if (status?.state !== "running") {
      if (!shouldStart(c, pod, status)) continue;
      actions.containers.push(c);
      if (status?.state === "unknown") {
        actions.containersToKill.push({
          container: status,
          spec: c,
          message: `Container is in "Unknown" state, try killing it before restart`,
          reason: "Unknown",
        });
      }
      continue;
    }
    const killCause = reasonToKill(c, status, probeResults, "Container");
    if (!killCause) {
      keepCount++;
      continue;
    }
    const restart =
      killCause.reason === "Changed" ||
      (c.restartPolicy ?? pod.spec.restartPolicy ?? "Always") !== "Never";
    if (restart) actions.containers.push(c);
    actions.containersToKill.push({
      container: status,
      spec: c,
      message: restart ? `${killCause.message}, will be restarted` : killCause.message,
      reason: killCause.reason,
    });
  }
  // Upstream stops the whole pod if no container remains, and its event gives no reason then.
  if (keepCount === 0 && actions.containers.length === 0)
    for (const kill of actions.containersToKill)
      kill.message = `Stopping container ${kill.container.name}`;
  const ephemeralRunning =
    (pod.spec.ephemeralContainers ?? []).length > 0 &&
    rt.containers.some(
      (c) => isLive(c) && pod.spec.ephemeralContainers!.some((e) => e.name === c.name),
    );
  // Without sidecars, the last container is killed by itself, with its probe's grace period.
  const isKilledAlone = actions.containersToKill.length > 0 && sidecarsOf(pod.spec).length === 0;
  if (keepCount === 0 && actions.containers.length === 0 && !isKilledAlone) {
    actions.killPod = true;
    // Sidecars end with the pod: none is started again.
    actions.initContainers = [];
    if (ephemeralRunning) actions.ephemeralContainers = [];
  }
  return actions;
}

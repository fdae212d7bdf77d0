// The table for `kubectl get pods`. The STATUS column summarizes the states of the pod's
// containers.
import type * as core from "../gen/core/v1.ts";
import { condition, isReady } from "../rules/conditions.ts";
import { isTerminal, sidecarsOf } from "../rules/pods.ts";
import {
  ageColumn,
  humanDuration,
  name,
  nameColumn,
  type Printer,
  printerNow,
  text,
  timeSince,
  wide,
} from "./column.ts";

interface Summary {
  reason: string;
  restarts: number;
  /** Milliseconds since the epoch of the last restart; 0 without one. */
  lastRestart: number;
  ready: number;
  total: number;
}

const lastTerminationTime = (s: core.ContainerStatus): number =>
  s.lastState?.terminated?.finishedAt ? Date.parse(s.lastState.terminated.finishedAt) : 0;

function terminatedReason(t: core.ContainerStateTerminated): string {
  if (t.reason) return t.reason;
  return t.signal ? `Signal:${t.signal}` : `ExitCode:${t.exitCode}`;
}

const isSidecar = (pod: core.Pod, name: string) =>
  sidecarsOf(pod.spec).some((c) => c.name === name);

/**
 * The status of the first init container that blocks the pod, or undefined if none does. Later ones
 * are ignored.
 */
function summarizeInitContainers(pod: core.Pod, s: Summary): string | undefined {
  for (const [i, c] of (pod.status?.initContainerStatuses ?? []).entries()) {
    addRestarts(c, s);
    const sidecar = isSidecar(pod, c.name);
    const terminated = c.state?.terminated;
    if (terminated?.exitCode === 0) continue;
    if (sidecar && c.started) {
      if (c.ready) s.ready++;
      continue;
    }
    if (terminated) return `Init:${terminatedReason(terminated)}`;
    const why = c.state?.waiting?.reason;
    return why && why !== "PodInitializing"
      ? `Init:${why}`
      : `Init:${i}/${pod.spec.initContainers?.length ?? 0}`;
  }
  return undefined;
}

function addRestarts(c: core.ContainerStatus, s: Summary): void {
  s.restarts += c.restartCount;
  s.lastRestart = Math.max(s.lastRestart, lastTerminationTime(c));
}

function summarizeContainers(pod: core.Pod, s: Summary): void {
  let hasRunning = false;
  let failure = "";
  for (const c of [...(pod.status?.containerStatuses ?? [])].reverse()) {
    addRestarts(c, s);
    const terminated = c.state?.terminated;
    if (c.state?.waiting?.reason) s.reason = c.state.waiting.reason;
    else if (terminated) {
      s.reason = terminatedReason(terminated);
      if (terminated.exitCode !== 0) failure = s.reason;
    } else if (c.ready && c.state?.running) {
      hasRunning = true;
      s.ready++;
    }
  }
  if (s.reason !== "Completed") return;
  if (hasRunning && isReady(pod)) s.reason = "Running";
  else if (failure) s.reason = failure;
  else if (hasRunning) s.reason = "NotReady";
}

export function summarizePod(pod: core.Pod): Summary {
  const status = pod.status ?? {};
  const sidecars = sidecarsOf(pod.spec).length;
  const s: Summary = {
    reason: status.reason || status.phase || "",
    restarts: 0,
    lastRestart: 0,
    ready: 0,
    total: (pod.spec.containers?.length ?? 0) + sidecars,
  };
  if (status.conditions?.some((c) => c.type === "PodScheduled" && c.reason === "SchedulingGated"))
    s.reason = "SchedulingGated";
  const blocked = summarizeInitContainers(pod, s);
  const initialized = status.conditions?.some(
    (c) => c.type === "Initialized" && c.status === "True",
  );
  if (blocked !== undefined) s.reason = blocked;
  if (blocked === undefined || initialized) {
    // Restarts of init containers count only during initialization. Restarts of sidecars always
    // count.
    s.restarts = 0;
    s.lastRestart = 0;
    for (const c of status.initContainerStatuses ?? [])
      if (isSidecar(pod, c.name)) addRestarts(c, s);
    summarizeContainers(pod, s);
  }
  if (pod.metadata.deletionTimestamp && status.reason === "NodeLost") s.reason = "Unknown";
  else if (pod.metadata.deletionTimestamp && !isTerminal(pod)) s.reason = "Terminating";
  return s;
}

function readinessGates(pod: core.Pod): string {
  const gates = pod.spec.readinessGates ?? [];
  if (gates.length === 0) return "<none>";
  const met = gates.filter((g) => condition(pod, g.conditionType)?.status === "True").length;
  return `${met}/${gates.length}`;
}

const completionMessages: Record<string, string> = {
  Succeeded: "The pod has completed successfully.",
  Failed: "The pod failed.",
};

export const pod: Printer<core.Pod> = {
  columns: [
    nameColumn,
    text("Ready", "Containers that are ready, of all."),
    text("Status", "What the pod does."),
    text("Restarts", "Restarts of its containers, and when the last one was."),
    ageColumn,
    wide("IP"),
    wide("Node"),
    wide("Nominated Node"),
    wide("Readiness Gates"),
  ],
  cells(p) {
    const s = summarizePod(p);
    const restarts =
      s.restarts !== 0 && s.lastRestart > 0
        ? `${s.restarts} (${humanDuration(printerNow() - s.lastRestart)} ago)`
        : String(s.restarts);
    return [
      name(p),
      `${s.ready}/${s.total}`,
      s.reason,
      restarts,
      timeSince(p.metadata.creationTimestamp),
      p.status?.podIP || "<none>",
      p.spec.nodeName || "<none>",
      p.status?.nominatedNodeName || "<none>",
      readinessGates(p),
    ];
  },
  conditions(p) {
    const phase = p.status?.phase ?? "";
    return completionMessages[phase]
      ? [{ type: "Completed", status: "True", reason: phase, message: completionMessages[phase] }]
      : undefined;
  },
};

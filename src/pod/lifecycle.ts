// The state machine of a pod worker. Pure: the worker executes the effects.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isTerminalPhase, sidecarsOf } from "../api/rules/pods.ts";
import type { PodActions } from "./actions.ts";
import { isStaticPod } from "./labels.ts";
import { findContainer, type RuntimePod } from "./runtime-pod.ts";

/**
 * - running: the runtime is synced with the spec.
 * - terminating: containers are being stopped.
 * - terminated: no container runs.
 * - cleaned: volumes and cgroup are gone, and the pod awaits deletion.
 * - finished: nothing is left.
 */
export type Stage = "running" | "terminating" | "terminated" | "cleaned" | "finished";

/** Why the kubelet terminated or rejected a pod. */
export interface TerminationCause {
  readonly reason: string;
  readonly message: string;
  readonly rejected?: boolean;
  /** Whether the pod is unready while its containers stop. Upstream keeps an evicted pod ready. */
  readonly unready?: boolean;
  /** Overrides the grace period, in seconds. */
  readonly grace?: number;
  /** Sets the DisruptionTarget condition. */
  readonly disruption?: boolean;
  /** The message of that condition, if it differs. */
  readonly disruptionMessage?: string;
}

export interface ObservedState {
  readonly pod: coreV1.Pod;
  /** Whether the pod was removed from the API server, or its static manifest was deleted. */
  readonly removed: boolean;
  readonly termination: TerminationCause | undefined;
  /** The phase of the latest status. */
  readonly phase: coreV1.PodStatus["phase"] | undefined;
}

export type Effect =
  /** Syncs the runtime with the spec. */
  | "sync"
  | "killPod"
  /** Publishes the final status. */
  | "publishFinalStatus"
  /** Removes volumes and the cgroup. Data is kept while the pod is still in the API. */
  | "cleanUpKeepingData"
  | "cleanUp"
  | "deleteFromApi"
  | "removeLocalState";

export interface Step {
  /** The stage while the effects are carried out. */
  readonly stage: Stage;
  /** Run in order. The step is retried if one fails. */
  readonly effects: readonly Effect[];
  /** The stage after the effects. If it is unchanged, the worker waits for an update. */
  readonly next: Stage;
}

export function nextStep(stage: Stage, { pod, removed, termination, phase }: ObservedState): Step {
  const deleted = removed || Boolean(pod.metadata.deletionTimestamp);
  switch (stage) {
    case "running":
      if (!deleted && !termination && !isTerminalPhase(phase))
        return { stage, effects: ["sync"], next: stage };
      return { stage: "terminating", effects: ["killPod"], next: "terminated" };
    case "terminating":
      return { stage, effects: ["killPod"], next: "terminated" };
    case "terminated":
      return {
        stage,
        effects: ["publishFinalStatus", deleted ? "cleanUp" : "cleanUpKeepingData"],
        next: "cleaned",
      };
    case "cleaned": {
      if (!deleted) return { stage, effects: [], next: stage };
      const isInApi = !removed && !isStaticPod(pod);
      return {
        stage,
        effects: [...(isInApi ? ["deleteFromApi" as const] : []), "removeLocalState"],
        next: "finished",
      };
    }
    case "finished":
      return { stage, effects: [], next: stage };
  }
}

/** Returns the milliseconds until activeDeadlineSeconds expires, if it is set. */
export function timeUntilActiveDeadline(
  pod: coreV1.Pod,
  status: coreV1.PodStatus | undefined,
  now: number,
): number | undefined {
  const seconds = pod.spec.activeDeadlineSeconds;
  if (seconds === undefined || status?.startTime === undefined || isTerminalPhase(status.phase))
    return undefined;
  return Date.parse(status.startTime) + seconds * 1000 - now;
}

/**
 * Milliseconds from the start of a sidecar without a startup probe to that of the next container.
 * Upstream waits for a relist there, and applications have come to expect their sidecar to listen.
 */
const HEAD_START = 1000;

/** Returns the milliseconds for which the actions have to wait for a sidecar, or 0. */
export function headStartLeft(
  pod: coreV1.Pod,
  rt: RuntimePod,
  { initContainers, containers, sandboxId }: PodActions,
  now: number,
): number {
  const isFirstRun = ({ name }: coreV1.Container): boolean =>
    findContainer(rt, name)?.sandboxId !== sandboxId;
  if (![...initContainers, ...containers].some(isFirstRun)) return 0;
  const waits = sidecarsOf(pod.spec).map(({ name, startupProbe }) => {
    const sidecar = findContainer(rt, name);
    if (startupProbe || sidecar?.state !== "running") return 0;
    // A start in the future means that the clock was set back.
    const age = now - sidecar.startedAt;
    return age < -HEAD_START ? 0 : HEAD_START - age;
  });
  return Math.max(0, ...waits);
}

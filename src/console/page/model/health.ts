// Summarizes an object's health as a short label and a color.

import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as batch from "../../../api/gen/batch/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { summarizePod } from "../../../api/printers/pod.ts";
import {
  BACKOFF_RESET_MS,
  containerFailures,
  endedWithSandbox,
} from "../../../api/rules/container-failures.ts";
import { backend } from "./backend.ts";
import { parseDuration, type Tone, toneOf } from "./text.ts";

export interface Health {
  label: string;
  tone: Tone;
  /** Only for a node. */
  detail?: string;
}

export interface Condition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
  lastTransitionTime?: string;
}

/**
 * Returns the well-formed entries of `status.conditions`. In a custom resource, this field can hold
 * arbitrary data.
 */
export function conditionsOf(object: KubeObject): Condition[] {
  const conditions = (object as { status?: { conditions?: unknown } }).status?.conditions;
  return Array.isArray(conditions)
    ? conditions.filter((one) => typeof one?.type === "string" && typeof one.status === "string")
    : [];
}

export const conditionOf = (
  object: KubeObject,
  type: string,
  status = "True",
): Condition | undefined =>
  conditionsOf(object).find((one) => one.type === type && one.status === status);

export const isFinished = ({ status }: core.Pod): boolean =>
  status?.phase === "Succeeded" || status?.phase === "Failed";

/**
 * A recently restarted pod is not "good": between crashes, a pod is Running, and even Ready if it
 * has no readiness probe.
 */
function podTone(status: string, isReady: boolean, sinceRestart: number): Tone {
  if (status === "Completed" || status === "Succeeded") return undefined;
  if (status === "Running") return isReady && sinceRestart >= BACKOFF_RESET_MS ? "good" : "busy";
  return /^(Pending|ContainerCreating|PodInitializing|Terminating|SchedulingGated|NotReady|Init:\d+\/\d+)$/.test(
    status,
  )
    ? "busy"
    : "bad";
}

/**
 * Like podTone, but from the cells of a table row: "1/2", "Running", "3 (20s ago)".
 * @param elapsed milliseconds since the server wrote the cells
 */
export function podRowTone(ready: string, status: string, restarts: string, elapsed: number): Tone {
  const [readyCount, total] = ready.split("/");
  const ago = parseDuration(/\((\w+) ago\)/.exec(restarts)?.[1] ?? "") ?? Number.POSITIVE_INFINITY;
  return podTone(status, readyCount === total, ago + elapsed);
}

/** When a container last ended by itself, in milliseconds since the epoch. 0 if none has. */
export function lastExitOf(pod: core.Pod): number {
  const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  const exits = [...containerStatuses, ...initContainerStatuses.filter(({ started }) => started)]
    .flatMap(({ lastState }) => lastState?.terminated ?? [])
    .filter((exit) => !endedWithSandbox(pod, exit));
  return Math.max(0, ...exits.map(({ finishedAt = "" }) => Date.parse(finishedAt) || 0));
}

export function podHealth(pod: core.Pod, now: number): Health {
  if (pod.metadata.deletionTimestamp) return { label: "Terminating", tone: "busy" };
  const { reason } = summarizePod(pod);
  const isReady = conditionOf(pod, "Ready") !== undefined;
  const tone = podTone(reason || "Pending", isReady, now - lastExitOf(pod));
  // Containers that ended with their node have not failed.
  if (tone === "bad" && !isFinished(pod) && containerFailures(pod, now).length === 0)
    return { label: reason, tone: "busy" };
  if (reason === "Running" && tone !== "good")
    return { label: isReady ? "Restarted" : "Not ready", tone };
  return { label: reason || "Pending", tone };
}

function replicasHealth(object: KubeObject, ready = 0, desired = 1): Health {
  const failure = conditionOf(object, "Progressing", "False");
  const label = `${ready}/${desired} ready`;
  if (failure) return { label: failure.reason ?? label, tone: "bad" };
  if (desired === 0) return { label: "No replicas", tone: undefined };
  return { label, tone: ready >= desired ? "good" : "busy" };
}

function workloadHealth(object: apps.Deployment | apps.StatefulSet): Health {
  const { spec, status } = object;
  const health = replicasHealth(object, status?.readyReplicas, spec.replicas);
  // Enough ready pods do not mean that the rollout is complete: they may all belong to the previous
  // revision.
  const old = (status?.replicas ?? 0) - (status?.updatedReplicas ?? 0);
  return health.tone === "good" && old > 0 ? { label: "Updating", tone: "busy" } : health;
}

function jobHealth(job: batch.Job): Health {
  if (conditionOf(job, "Failed")) return { label: "Failed", tone: "bad" };
  if (conditionOf(job, "Complete")) return { label: "Complete", tone: "good" };
  if (job.spec.suspend) return { label: "Suspended", tone: undefined };
  return job.status?.failed
    ? { label: "Retrying", tone: "busy" }
    : { label: "Running", tone: undefined };
}

/** Conditions that are a problem when they are true. */
export const isProblemType = (type: string): boolean =>
  /Pressure$|Unavailable$|Fail(ed|ure)|DisruptionTarget/.test(type);

function nodeHealth(node: core.Node): Health {
  const conditions = conditionsOf(node);
  if (!conditionOf(node, "Ready"))
    return {
      label: "NotReady",
      tone: "bad",
      detail: conditions.find(({ type }) => type === "Ready")?.message,
    };
  const problem = conditions.find(({ type, status }) => status === "True" && isProblemType(type));
  if (problem) return { label: problem.type, tone: "bad", detail: problem.message };
  return node.spec?.unschedulable
    ? { label: "Cordoned", tone: "busy" }
    : { label: "Ready", tone: "good" };
}

/** Derives the health of any other kind from `status.phase`, or else from the Ready condition. */
function genericHealth(object: KubeObject): Health | undefined {
  const phase = (object as { status?: { phase?: unknown } }).status?.phase;
  if (typeof phase === "string") return { label: phase, tone: toneOf(phase) };
  const ready = conditionsOf(object).find(({ type }) => type === "Ready");
  return (
    ready &&
    (ready.status === "True"
      ? { label: "Ready", tone: "good" }
      : { label: "Not ready", tone: "busy" })
  );
}

const byKind: Readonly<Record<string, (object: never, now: number) => Health>> = {
  pods: podHealth,
  nodes: nodeHealth,
  "deployments.apps": workloadHealth,
  "statefulsets.apps": workloadHealth,
  "replicasets.apps": (set: apps.ReplicaSet) =>
    replicasHealth(set, set.status?.readyReplicas, set.spec.replicas),
  "daemonsets.apps": (set: apps.DaemonSet) =>
    replicasHealth(set, set.status?.numberReady, set.status?.desiredNumberScheduled ?? 0),
  "jobs.batch": jobHealth,
  "cronjobs.batch": ({ spec }: batch.CronJob) =>
    spec.suspend ? { label: "Suspended", tone: "busy" } : { label: "Scheduled", tone: undefined },
};

/** @param kind the resource name in kubectl's format, such as "deployments.apps" */
export function healthOf(
  kind: string,
  object: KubeObject,
  now = backend.now(),
): Health | undefined {
  if (object.metadata.deletionTimestamp && kind !== "pods")
    return { label: "Terminating", tone: "busy" };
  return byKind[kind]?.(object as never, now) ?? genericHealth(object);
}

// Tells a pod that starts slowly from one that will not start. Time alone is no evidence before the
// rollout's deadline, because a migration or a cache's warm-up may take minutes.
import type * as apps from "../../../../api/gen/apps/v1.ts";
import type * as core from "../../../../api/gen/core/v1.ts";
import { conditionOf, type Health, needsAttention, podHealth } from "../health.ts";
import { isStarting } from "../settling.ts";
import type { Context } from "./context.ts";

/** Seconds; a Deployment's default progressDeadlineSeconds. Other workloads have no such field. */
const DEFAULT_DEADLINE = 600;

/** Whether a server has refused a probe's connection although it listens, only elsewhere. */
function listensElsewhere({ snapshot }: Context, pod: core.Pod, port: number): boolean {
  const isDeclared = pod.spec.containers.some(({ ports = [] }) =>
    ports.some(({ containerPort }) => containerPort === port),
  );
  const sockets = (snapshot.sockets?.[pod.metadata.uid!] ?? []).filter(
    ({ protocol }) => protocol === "TCP",
  );
  const own = sockets.filter((socket) => socket.port === port);
  return own.length > 0
    ? own.every(({ address }) => /^(127\.|::1$)/.test(address))
    : !isDeclared && sockets.length > 0;
}

/** A server that is starting refuses probes, lets them time out, or answers them with a 5xx. */
function isEvidence(
  context: Context,
  pod: core.Pod,
  { reason, message = "" }: core.Event,
): boolean {
  // These are past once the pod has a node, or a sandbox.
  if (reason === "FailedScheduling") return false;
  if (reason !== "Unhealthy") return !conditionOf(pod, "PodReadyToStartContainers");
  const refused = /:(\d+): connect: connection refused/.exec(message)?.[1];
  return refused
    ? listensElsewhere(context, pod, Number(refused))
    : /statuscode: 4|probe errored|not found|HTTP response to HTTPS/.test(message);
}

/** Like `podHealth`, with what the workload's deadline, the Events and the sockets say. */
export function healthInRollout(context: Context, pod: core.Pod): Health {
  const { now } = context.snapshot;
  const health = podHealth(pod, now);
  if (!needsAttention(health) || health.tone === "bad" || pod.metadata.deletionTimestamp)
    return health;
  const workload = context.workloadOf(pod)?.object as apps.Deployment | undefined;
  const isSlow =
    pod.spec.nodeName &&
    !conditionOf(pod, "ContainersReady") &&
    !(workload && conditionOf(workload, "Progressing", "False")) &&
    isStarting(pod, now, workload?.spec.progressDeadlineSeconds ?? DEFAULT_DEADLINE) &&
    !context.eventsOf(pod).some((event) => isEvidence(context, pod, event));
  return isSlow ? { ...health, isInProgress: true } : health;
}

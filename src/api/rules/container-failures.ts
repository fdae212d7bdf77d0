// Why a pod's containers fail, from its status.
import type * as core from "../gen/core/v1.ts";
import { initAndRegularContainers, isActive } from "./pods.ts";

/** Milliseconds that a container must run before the kubelet resets its restart backoff. */
export const BACKOFF_RESET_MS = 600_000;

export interface ContainerFailure {
  container: string;
  /**
   * Describes the failure, as a phrase that is shown after the container's name: "exited with code
   * 1".
   */
  description: string;
  /**
   * The container instance whose log explains the failure; undefined if the container could not
   * start.
   */
  log: "current" | "previous" | undefined;
}

/** By shell convention, a process that a signal killed exits with 128 plus the signal's number. */
const exitCodes: Readonly<Record<number, string>> = {
  126: "command not executable",
  127: "command not found",
  134: "SIGABRT",
  137: "SIGKILL",
  139: "SIGSEGV",
  143: "SIGTERM",
};

function describeExit(
  { exitCode, reason }: core.ContainerStateTerminated,
  container: core.Container | undefined,
): string {
  const limit = container?.resources?.limits?.memory;
  if (reason === "OOMKilled")
    return `ran out of memory (OOMKilled, exit code ${exitCode}${limit ? `, limit ${limit}` : ""})`;
  const meaning =
    reason && reason !== "Error" && reason !== "Completed" ? reason : exitCodes[exitCode];
  return `exited with code ${exitCode}${meaning ? ` (${meaning})` : ""}`;
}

/**
 * Whether a container ended because its pod lost the sandbox, as all do when their node restarts.
 * That says nothing about the container, if the kubelet starts it again.
 */
export function endedWithSandbox(pod: core.Pod, exit: core.ContainerStateTerminated): boolean {
  const sandbox = pod.status?.conditions?.find(({ type }) => type === "PodReadyToStartContainers");
  if (!sandbox || !isActive(pod) || pod.spec.restartPolicy === "Never") return false;
  const { status, lastTransitionTime = "" } = sandbox;
  return status === "False" || (exit.finishedAt ?? lastTransitionTime) < lastTransitionTime;
}

function failureOf(
  pod: core.Pod,
  status: core.ContainerStatus,
  container: core.Container | undefined,
  now: number,
): Omit<ContainerFailure, "container"> | undefined {
  const { waiting, running, terminated } = status.state ?? {};
  const isBackingOff = waiting?.reason === "CrashLoopBackOff";
  const ended = status.lastState?.terminated;
  const last = ended && (isBackingOff || !endedWithSandbox(pod, ended)) ? ended : undefined;
  const times = status.restartCount === 1 ? "once" : `${status.restartCount} times`;
  const restarts = status.restartCount > 0 ? ` and was restarted ${times}` : "";
  if (terminated) {
    const isServer =
      (pod.spec.restartPolicy ?? "Always") === "Always" &&
      isActive(pod) &&
      pod.spec.containers.includes(container!);
    return (terminated.exitCode === 0 && !isServer) || endedWithSandbox(pod, terminated)
      ? undefined
      : { description: describeExit(terminated, container) + restarts, log: "current" };
  }
  if (
    waiting?.reason &&
    !["ContainerCreating", "PodInitializing", "CrashLoopBackOff"].includes(waiting.reason)
  )
    return { description: `cannot start (${waiting.reason})`, log: undefined };
  if (last && (waiting || now - Date.parse(last.finishedAt ?? "") < BACKOFF_RESET_MS))
    return { description: describeExit(last, container) + restarts, log: "previous" };
  const isProbed = container?.readinessProbe ?? container?.startupProbe;
  return running && !status.ready && isProbed
    ? { description: "is running but not ready", log: "current" }
    : undefined;
}

export function containerFailures(pod: core.Pod, now: number): ContainerFailure[] {
  const { spec, status } = pod;
  const containers = initAndRegularContainers(spec);
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].flatMap(
    (one) => {
      const failure = failureOf(
        pod,
        one,
        containers.find(({ name }) => name === one.name),
        now,
      );
      return failure ? [{ container: one.name, ...failure }] : [];
    },
  );
}

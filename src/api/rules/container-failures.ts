// Why a pod's containers fail, from its status.
import type * as core from "../gen/core/v1.ts";
import { initAndRegularContainers } from "./pods.ts";

/** Milliseconds that a container must run before the kubelet resets its restart backoff. */
export const BACKOFF_RESET_MS = 600_000;

export interface ContainerFailure {
  container: string;
  /**
   * Describes the failure, as a phrase that is shown after the container's name: "exited with code
   * 1".
   */
  description: string;
  /** The messages of the kubelet or the container about the failure. */
  messages: readonly string[];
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

function failureOf(
  status: core.ContainerStatus,
  container: core.Container | undefined,
  now: number,
): Omit<ContainerFailure, "container"> | undefined {
  const { waiting, running, terminated } = status.state ?? {};
  const last = status.lastState?.terminated;
  const nonEmpty = (...messages: (string | undefined)[]) =>
    messages.filter((message): message is string => Boolean(message));
  if (terminated)
    return terminated.exitCode === 0
      ? undefined
      : {
          description: describeExit(terminated, container),
          messages: nonEmpty(terminated.message),
          log: "current",
        };
  if (
    waiting?.reason &&
    !["ContainerCreating", "PodInitializing", "CrashLoopBackOff"].includes(waiting.reason)
  )
    return {
      description: `cannot start (${waiting.reason})`,
      messages: nonEmpty(waiting.message),
      log: undefined,
    };
  if (last && (waiting || now - Date.parse(last.finishedAt ?? "") < BACKOFF_RESET_MS)) {
    const backoff = /^back-off (\S+)/.exec(waiting?.message ?? "")?.[1];
    const times = status.restartCount === 1 ? "once" : `${status.restartCount} times`;
    const description = `${describeExit(last, container)}${status.restartCount > 0 ? ` and was restarted ${times}` : ""}`;
    return {
      description,
      messages: nonEmpty(
        last.message,
        backoff ? `The kubelet waits ${backoff} between restarts.` : waiting?.message,
      ),
      log: "previous",
    };
  }
  const isProbed = container?.readinessProbe ?? container?.startupProbe;
  return running && !status.ready && isProbed
    ? { description: "is running but not ready", messages: [], log: "current" }
    : undefined;
}

export function containerFailures({ spec, status }: core.Pod, now: number): ContainerFailure[] {
  const containers = initAndRegularContainers(spec);
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].flatMap(
    (one) => {
      const failure = failureOf(
        one,
        containers.find(({ name }) => name === one.name),
        now,
      );
      return failure ? [{ container: one.name, ...failure }] : [];
    },
  );
}

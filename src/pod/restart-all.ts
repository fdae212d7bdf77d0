// The restart rule RestartAllContainers (KEP-5532): all init and regular containers are killed and
// removed, and the pod starts over in the same sandbox and with the same volumes. Pure.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { canRestartAll, restartAction } from "../api/rules/restarts.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "./runtime-pod.ts";

export const RESTARTING_CONDITION = "AllContainersRestarting";

/** The state that a container reports after it was removed for the restart. */
export const removedForRestart = {
  reason: "RestartingAllContainers",
  message: "The container is removed because RestartAllContainers in place",
} as const;

const containersOf = ({ spec }: coreV1.Pod) => [...spec.containers, ...(spec.initContainers ?? [])];

const triggers = (container: coreV1.Container, exitCode: number | undefined) =>
  exitCode !== undefined && restartAction(container, exitCode) === "RestartAllContainers";

const exitCodeOf = (run: RuntimeContainer | undefined) =>
  run?.state === "exited" ? run.exitCode : undefined;

/**
 * Whether a restart is due or in progress. Also checks pod.status, because the triggering container
 * may already be removed.
 */
export function isRestartingAll(pod: coreV1.Pod, rt: RuntimePod): boolean {
  if (!canRestartAll(pod.spec)) return false;
  const { conditions, containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  if (conditions?.some((c) => c.type === RESTARTING_CONDITION && c.status === "True")) return true;
  return containersOf(pod).some((c) => {
    const run = findContainer(rt, c.name);
    const reported = [...containerStatuses, ...initContainerStatuses].find(
      (s) => s.name === c.name,
    );
    return triggers(c, run ? exitCodeOf(run) : reported?.state?.terminated?.exitCode);
  });
}

/**
 * The containers that remain to be removed. The triggering containers come last, so a restarted
 * kubelet still sees the trigger.
 */
export function containersToRemove(pod: coreV1.Pod, rt: RuntimePod): RuntimeContainer[] {
  if (!isRestartingAll(pod, rt)) return [];
  const runs = containersOf(pod).flatMap((c) =>
    rt.containers
      .filter((run) => run.name === c.name)
      .reverse()
      .map((run) => ({ run, isCause: triggers(c, exitCodeOf(run)) })),
  );
  return runs.sort((a, b) => Number(a.isCause) - Number(b.isCause)).map(({ run }) => run);
}

// The combinations of phase, conditions and container states that upstream's kubelet never shows.
// test/differential/kubelet/sequences/ checks every status of both kubelets against them.
import type * as core from "../api/gen/core/v1.ts";
import { condition } from "../api/rules/conditions.ts";
import { isSidecar, longRunningContainers } from "../api/rules/pods.ts";

/** Describes what is impossible in a pod's status. It is empty for a status that upstream can show. */
export function impossibleStates(pod: core.Pod): string[] {
  const { phase, initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const statuses = [...initContainerStatuses, ...containerStatuses];
  const statusOf = (spec: core.Container): core.ContainerStatus | undefined =>
    statuses.find(({ name }) => name === spec.name);
  const holds = (type: string): boolean => condition(pod, type)?.status === "True";
  // A pod that is ending has conditions that do not come from its containers.
  const isEnding = /^Pod(Failed|Completed)$/.test(condition(pod, "Ready")?.reason ?? "");
  if (containerStatuses.length === 0 || isEnding) return [];

  const found: string[] = [];
  const never = (isSo: unknown, what: string): void => {
    if (isSo) found.push(what);
  };
  const lasting = longRunningContainers(pod.spec);
  for (const spec of lasting) {
    const { state, started, ready } = statusOf(spec) ?? {};
    never(
      state?.running && !spec.startupProbe && !started,
      `${spec.name} runs, has no startup probe, and has not started`,
    );
    // Upstream reports a startup probe's success before the readiness that follows from it.
    never(
      started && !spec.startupProbe && !spec.readinessProbe && !ready,
      `${spec.name} has started, has no probe to wait for, and is not ready`,
    );
    never(
      (started || ready) && !state?.running,
      `${spec.name} has started or is ready, and does not run`,
    );
  }
  const allReady = lasting.every((spec) => statusOf(spec)?.ready);
  never(holds("ContainersReady") !== allReady, "ContainersReady disagrees with the containers");
  never(
    !pod.spec.readinessGates && holds("Ready") !== allReady,
    "Ready disagrees with the containers",
  );
  never(holds("Ready") && phase !== "Running", `the pod is Ready and ${phase}`);

  const hasRun = (status: core.ContainerStatus | undefined): boolean =>
    Boolean(status?.state?.running ?? status?.state?.terminated ?? status?.lastState?.terminated);
  const hasBegun = containerStatuses.some(hasRun);
  never(hasBegun && !holds("Initialized"), "a container has run, and the pod is not Initialized");
  for (const spec of pod.spec.initContainers?.filter(isSidecar) ?? [])
    never(hasBegun && !hasRun(statusOf(spec)), `a container has run before ${spec.name}`);
  never(
    phase === "Running" && !containerStatuses.every(hasRun),
    "the pod is Running, and a container has never run",
  );
  return found;
}

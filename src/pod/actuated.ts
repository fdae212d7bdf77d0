// The resources that running containers have, and what a resize (KEP-1287) still has to change.
import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../api/rules/pods.ts";
import type { PodActions } from "./actions.ts";
import { podTotals } from "./resources.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "./runtime-pod.ts";

type Resources = coreV1.ResourceRequirements;

export interface Resize {
  container: RuntimeContainer;
  spec: coreV1.Container;
  before: Resources;
  after: Resources;
}

/** Returns which of CPU and memory changed. */
const changedResourceNames = (before: Resources, after: Resources): string[] =>
  ["cpu", "memory"].filter(
    (name) =>
      before.limits?.[name] !== after.limits?.[name] ||
      before.requests?.[name] !== after.requests?.[name],
  );

/** The resources applied to a container. */
interface AppliedResources {
  readonly containerResources: Resources;
  readonly podLimits: Resources["limits"];
}

const desiredResources = (pod: coreV1.Pod, container: coreV1.Container): AppliedResources => ({
  containerResources: container.resources ?? {},
  podLimits: pod.spec.resources?.limits,
});

/** A container without a CPU or memory limit inherits the pod-level limit. */
function effectiveResources({ containerResources, podLimits = {} }: AppliedResources): Resources {
  const inherited = Object.entries(podLimits).filter(
    ([name]) => name === "cpu" || name === "memory",
  );
  return inherited.length === 0
    ? containerResources
    : {
        ...containerResources,
        limits: { ...Object.fromEntries(inherited), ...containerResources.limits },
      };
}

export class ActuatedResources {
  /** By container ID. */
  readonly #actuated = new Map<string, AppliedResources>();

  /** The spec last applied to the pod's cgroup. Undefined until the worker's first sync. */
  podSpec: coreV1.PodSpec | undefined;

  /** Maps a container name to the ID of its last instance that was stopped for a resize. */
  readonly #restarting = new Map<string, string>();

  /** Returns a running container's actual resources for its status, if known. */
  resourcesOf({ id, resources, podLimits, state }: RuntimeContainer): Resources | undefined {
    if (state !== "running") return undefined;
    const actuated =
      this.#actuated.get(id) ?? (resources && { containerResources: resources, podLimits });
    if (!actuated) return undefined;
    // Upstream reports the cgroup's limits or requests only if the container's spec has that field.
    // Without a CPU request, cpu.shares is derived from the CPU limit, even from one that is
    // inherited from the pod.
    const { limits } = effectiveResources(actuated);
    const { requests } = actuated.containerResources;
    return {
      limits: actuated.containerResources.limits && limits,
      requests: requests && limits?.cpu ? { cpu: limits.cpu, ...requests } : requests,
    };
  }

  /** The running containers whose resources differ from the spec. */
  unappliedResizes(pod: coreV1.Pod, rt: RuntimePod): Resize[] {
    return initAndRegularContainers(pod.spec).flatMap((spec) => {
      const container = findContainer(rt, spec.name);
      if (container?.state !== "running") return [];
      const desired = desiredResources(pod, spec);
      // A container without the annotation was created by another kubelet. Assume that it matches
      // the spec.
      const actuated = this.#actuated.get(container.id) ?? {
        containerResources: container.resources ?? desired.containerResources,
        podLimits: container.podLimits ?? desired.podLimits,
      };
      if (!container.resources || (desired.podLimits && !container.podLimits))
        this.#actuated.set(container.id, actuated);
      const [before, after] = [effectiveResources(actuated), effectiveResources(desired)];
      return deepEqual(before, after) &&
        deepEqual(actuated.containerResources, desired.containerResources)
        ? []
        : [{ container, spec, before, after }];
    });
  }

  /** Whether the pod's total requests and limits have yet to be applied to its cgroup. */
  needsPodCgroupUpdate({ spec }: coreV1.Pod): boolean {
    return (
      this.podSpec !== undefined &&
      this.podSpec !== spec &&
      !deepEqual(podTotals(this.podSpec), podTotals(spec))
    );
  }

  /** Adds the restarts that a resize requires to the pod's actions. */
  addRestarts(actions: PodActions, pod: coreV1.Pod, rt: RuntimePod): void {
    if (actions.killPod || actions.containersToReset) return;
    for (const { container, spec, before, after } of this.unappliedResizes(pod, rt)) {
      const changed = changedResourceNames(before, after);
      const restarts = spec.resizePolicy?.some(
        (p) => p.restartPolicy === "RestartContainer" && changed.includes(p.resourceName),
      );
      if (!restarts || actions.containersToKill.some((k) => k.container === container)) continue;
      this.#restarting.set(spec.name, container.id);
      actions.containersToKill.push({
        container,
        spec,
        message: `Container ${spec.name} resize requires restart`,
        reason: "Changed",
      });
      (pod.spec.containers.includes(spec) ? actions.containers : actions.initContainers).push(spec);
    }
  }

  /** Records that a running container now has the resources of its spec. */
  markApplied(pod: coreV1.Pod, container: RuntimeContainer, spec: coreV1.Container): void {
    this.#actuated.set(container.id, desiredResources(pod, spec));
  }

  /** Whether a container does not yet have the resources that the pod was granted. */
  isResizeInProgress(pod: coreV1.Pod, rt: RuntimePod): boolean {
    const awaitsRestart = this.#restarting
      .entries()
      .some(([name, id]) => findContainer(rt, name)?.id === id);
    return (
      awaitsRestart ||
      this.unappliedResizes(pod, rt).length > 0 ||
      (this.needsPodCgroupUpdate(pod) && pod.spec.resources !== undefined)
    );
  }
}

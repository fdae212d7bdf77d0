// In-place pod resize (KEP-1287). Containers are updated or restarted according to their resizePolicy, and
// memory-backed volumes are resized too.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { cgroupUsage } from "../../platform/linux/cgroup.ts";
import { rpcMessage } from "../cri/client.ts";
import { podCgroup } from "../model/cgroup-names.ts";
import { podTotals } from "../model/resources.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "../model/runtime-pod.ts";
import type { MemoryVolumes } from "../volumes/memory-volumes.ts";
import type { PodActions } from "./actions.ts";
import { resizeMessage } from "./allocations.ts";
import { linuxResources } from "./config.ts";
import { type PodContext, recorder } from "./context.ts";

type Resources = coreV1.ResourceRequirements;
type ResizeContext = Pick<PodContext, "cri" | "cgroups" | "node" | "events">;

interface Resize {
  container: RuntimeContainer;
  spec: coreV1.Container;
  before: Resources;
  after: Resources;
}

/** Returns which of CPU and memory changed. */
const changes = (before: Resources, after: Resources): string[] =>
  ["cpu", "memory"].filter((name) => before.limits?.[name] !== after.limits?.[name] || before.requests?.[name] !== after.requests?.[name]);

/** The resources applied to a container. */
interface Given {
  readonly own: Resources;
  readonly podLimits: Resources["limits"];
}

const wantedBy = (pod: coreV1.Pod, container: coreV1.Container): Given => ({
  own: container.resources ?? {},
  podLimits: pod.spec.resources?.limits,
});

/** A container without a CPU or memory limit has that of its pod. */
function effective({ own, podLimits = {} }: Given): Resources {
  const inherited = Object.entries(podLimits).filter(([name]) => name === "cpu" || name === "memory");
  return inherited.length === 0 ? own : { ...own, limits: { ...Object.fromEntries(inherited), ...own.limits } };
}

export class Resizes {
  /** By container ID. */
  readonly #actuated = new Map<string, Given>();

  /** The spec whose totals the pod's cgroup has; undefined until its worker has looked at it once. */
  ofPod: coreV1.PodSpec | undefined;

  /** The containers may have their new resources, and the pod's cgroup not yet. */
  #isApplying = false;

  /** By name, the last container that was stopped for a resize. */
  readonly #restarting = new Map<string, string>();

  readonly #volumes: Pick<MemoryVolumes, "due" | "resize"> | undefined;

  /** Without `volumes`, memory-backed volumes keep their size. */
  constructor(volumes?: Pick<MemoryVolumes, "due" | "resize">) {
    this.#volumes = volumes;
  }

  /** Returns a running container's actual resources for its status, if known. */
  has({ id, resources, podLimits, state }: RuntimeContainer): Resources | undefined {
    if (state !== "running") return undefined;
    const given = this.#actuated.get(id) ?? (resources && { own: resources, podLimits });
    if (!given) return undefined;
    // Upstream reads the cgroup's values only into the lists that the container has. Its CPU weight follows an inherited limit too.
    const { limits } = effective(given);
    const { requests } = given.own;
    return { limits: given.own.limits && limits, requests: requests && limits?.cpu ? { cpu: limits.cpu, ...requests } : requests };
  }

  #due(pod: coreV1.Pod, rt: RuntimePod): Resize[] {
    return [...(pod.spec.initContainers ?? []), ...pod.spec.containers].flatMap((spec) => {
      const container = findContainer(rt, spec.name);
      if (container?.state !== "running") return [];
      const wanted = wantedBy(pod, spec);
      // A container without the annotation was created by another kubelet. Assume that it matches the spec.
      const given = this.#actuated.get(container.id) ?? {
        own: container.resources ?? wanted.own,
        podLimits: container.podLimits ?? wanted.podLimits,
      };
      if (!container.resources || (wanted.podLimits && !container.podLimits)) this.#actuated.set(container.id, given);
      const [before, after] = [effective(given), effective(wanted)];
      return deepEqual(before, after) && deepEqual(given.own, wanted.own) ? [] : [{ container, spec, before, after }];
    });
  }

  /** Whether the pod's cgroup does not have the totals of the pod yet. */
  #isPodDue({ spec }: coreV1.Pod): boolean {
    return this.ofPod !== undefined && this.ofPod !== spec && !deepEqual(podTotals(this.ofPod), podTotals(spec));
  }

  /** Adds the restarts that a resize requires to the pod's actions. */
  addRestarts(actions: PodActions, pod: coreV1.Pod, rt: RuntimePod): void {
    if (actions.killPod || actions.reset) return;
    for (const { container, spec, before, after } of this.#due(pod, rt)) {
      const changed = changes(before, after);
      const restarts = spec.resizePolicy?.some((p) => p.restartPolicy === "RestartContainer" && changed.includes(p.resourceName));
      if (!restarts || actions.kill.some((k) => k.container === container)) continue;
      this.#restarting.set(spec.name, container.id);
      actions.kill.push({ container, spec, message: `Container ${spec.name} resize requires restart`, reason: "Changed" });
      (pod.spec.containers.includes(spec) ? actions.containers : actions.initContainers).push(spec);
    }
  }

  /** Whether a container or a volume does not yet have the resources that the pod was granted. */
  isInProgress(pod: coreV1.Pod, rt: RuntimePod): boolean {
    if (this.#volumes?.due(pod).length) return true;
    const awaitsSuccessor = this.#restarting.entries().some(([name, id]) => findContainer(rt, name)?.id === id);
    return (
      this.#isApplying || awaitsSuccessor || this.#due(pod, rt).length > 0 || (this.#isPodDue(pod) && pod.spec.resources !== undefined)
    );
  }

  /** The error of the last attempt, if it failed. */
  failure: string | undefined;

  /**
   * Resizes the pod's cgroup and running containers. Call it before starting containers, whose limits may not exceed
   * the pod's. Returns whether the pod's status changed.
   */
  async carryOut(ctx: ResizeContext, pod: coreV1.Pod, rt: RuntimePod): Promise<boolean> {
    const before = this.failure;
    try {
      const any = await this.#carryOut(ctx, pod, rt);
      this.failure = undefined;
      return any || before !== undefined;
    } catch (error) {
      this.failure = rpcMessage(error);
      if (this.failure !== before) recorder(ctx, pod)("Warning", "ResizeError", resizeMessage("error", pod, this.failure, ctx.node.gates));
      return true;
    } finally {
      this.#isApplying = false;
    }
  }

  /** Throws if memory usage exceeds a new limit, which the kernel would reject or enforce with an OOM kill. */
  async #checkMemory(ctx: ResizeContext, pod: coreV1.Pod, due: readonly Resize[]): Promise<void> {
    const [podLimit, podLimitBefore] = [pod.spec, this.ofPod!].map((spec) => podTotals(spec).memoryLimit);
    const isLowered = pod.spec.resources && podLimit && podLimit < (podLimitBefore ?? Number.POSITIVE_INFINITY);
    const podUsed = isLowered ? Number(cgroupUsage(podCgroup(ctx.node, pod))?.memory ?? 0) : 0;
    if (podLimit && podUsed >= podLimit)
      throw new Error(`cannot decrease memory limits: attempting to set pod memory limit (${podLimit}) below current usage (${podUsed})`);
    for (const { container, spec, before, after } of due) {
      const [limit, old] = [after, before].map((r) => toBytes(r.limits?.memory ?? "0"));
      if (!limit || (old && limit >= old)) continue;
      const { stats } = await ctx.cri.runtime.containerStats({ containerId: container.id });
      const used = Number(stats?.memory?.usageBytes?.value ?? stats?.memory?.workingSetBytes?.value ?? 0n);
      if (used >= limit)
        throw new Error(
          `cannot decrease memory limits: attempting to set container ${JSON.stringify(spec.name)} memory limit (${limit}) below current usage (${used})`,
        );
    }
  }

  async #carryOut(ctx: ResizeContext, pod: coreV1.Pod, rt: RuntimePod): Promise<boolean> {
    const due = this.#due(pod, rt);
    this.ofPod ??= pod.spec;
    const isPodLevel = !deepEqual(this.ofPod.resources, pod.spec.resources);
    const volumes = this.#volumes?.due(pod) ?? [];
    const isResize = due.length > 0 || isPodLevel || volumes.length > 0;
    if (!isResize && !this.#isPodDue(pod)) return false;
    this.#isApplying = due.length > 0;
    await this.#checkMemory(ctx, pod, due);
    // So that no volume can at any time hold more than the pod may use.
    for (const volume of volumes) if (volume.to < volume.from) this.#volumes!.resize(pod, volume);
    await ctx.cgroups.resize(pod, "more");
    for (const { container, spec } of due) {
      const linux = linuxResources(pod, spec, ctx.node);
      await ctx.cri.runtime.updateContainerResources({ containerId: container.id, linux });
      this.#actuated.set(container.id, wantedBy(pod, spec));
    }
    await ctx.cgroups.resize(pod, "all");
    this.ofPod = pod.spec;
    for (const volume of volumes) if (volume.to > volume.from) this.#volumes!.resize(pod, volume);
    if (!isResize) return true;
    recorder(ctx, pod)("Normal", "ResizeCompleted", resizeMessage("completed", pod, undefined, ctx.node.gates));
    return true;
  }
}

// In-place pod resize (KEP-1287). Containers are updated or restarted according to their
// resizePolicy, and memory-backed volumes are resized too.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { cgroupUsage } from "../../platform/linux/cgroup.ts";
import { ActuatedResources, type Resize } from "../../pod/actuated.ts";
import { resizeMessage } from "../../pod/allocations.ts";
import { podTotals } from "../../pod/resources.ts";
import type { RuntimePod } from "../../pod/runtime-pod.ts";
import { formatRpcError } from "../cri/client.ts";
import { podCgroup } from "../model/cgroup-names.ts";
import type { MemoryVolumes } from "../volumes/memory-volumes.ts";
import { linuxResources } from "./config.ts";
import { type PodContext, recorder } from "./context.ts";
import { unenforcedLimitEvents } from "./unenforced.ts";

type ResizeContext = Pick<PodContext, "cri" | "cgroups" | "node" | "events">;

export class ResizeActuator extends ActuatedResources {
  readonly #volumes: Pick<MemoryVolumes, "pendingResizes" | "resize"> | undefined;

  /** Without `volumes`, memory-backed volumes keep their size. */
  constructor(volumes?: Pick<MemoryVolumes, "pendingResizes" | "resize">) {
    super();
    this.#volumes = volumes;
  }

  /** Whether a container or a volume does not yet have the resources that the pod was granted. */
  override isResizeInProgress(pod: coreV1.Pod, rt: RuntimePod): boolean {
    return Boolean(this.#volumes?.pendingResizes(pod).length) || super.isResizeInProgress(pod, rt);
  }

  /** The error of the last attempt, if it failed. */
  failure: string | undefined;

  /**
   * Resizes the pod's cgroup and running containers. Call it before starting containers, whose
   * limits may not exceed the pod's. Returns whether the pod's status changed.
   */
  async actuate(ctx: ResizeContext, pod: coreV1.Pod, rt: RuntimePod): Promise<boolean> {
    const before = this.failure;
    try {
      const changed = await this.#actuate(ctx, pod, rt);
      this.failure = undefined;
      return changed || before !== undefined;
    } catch (error) {
      this.failure = formatRpcError(error);
      if (this.failure !== before)
        recorder(ctx, pod)(
          "Warning",
          "ResizeError",
          resizeMessage("error", pod, this.failure, ctx.node.gates),
        );
      return true;
    }
  }

  /**
   * Throws if memory usage exceeds a new limit, which the kernel would reject or enforce with an
   * OOM kill.
   */
  async #checkMemory(
    ctx: ResizeContext,
    pod: coreV1.Pod,
    resizes: readonly Resize[],
  ): Promise<void> {
    const [podLimit, podLimitBefore] = [pod.spec, this.podSpec!].map(
      (spec) => podTotals(spec).memoryLimit,
    );
    const isLowered =
      pod.spec.resources && podLimit && podLimit < (podLimitBefore ?? Number.POSITIVE_INFINITY);
    const podUsed = isLowered ? Number(cgroupUsage(podCgroup(ctx.node, pod))?.memory ?? 0) : 0;
    if (podLimit && podUsed >= podLimit)
      throw new Error(
        `cannot decrease memory limits: attempting to set pod memory limit (${podLimit}) below current usage (${podUsed})`,
      );
    for (const { container, spec, before, after } of resizes) {
      const [limit, old] = [after, before].map((r) => toBytes(r.limits?.memory ?? "0"));
      if (!limit || (old && limit >= old)) continue;
      const { stats } = await ctx.cri.runtime.containerStats({ containerId: container.id });
      const used = Number(
        stats?.memory?.usageBytes?.value ?? stats?.memory?.workingSetBytes?.value ?? 0n,
      );
      if (used >= limit)
        throw new Error(
          `cannot decrease memory limits: attempting to set container ${JSON.stringify(spec.name)} memory limit (${limit}) below current usage (${used})`,
        );
    }
  }

  async #actuate(ctx: ResizeContext, pod: coreV1.Pod, rt: RuntimePod): Promise<boolean> {
    const resizes = this.unappliedResizes(pod, rt);
    this.podSpec ??= pod.spec;
    const isPodLevel = !deepEqual(this.podSpec.resources, pod.spec.resources);
    const volumes = this.#volumes?.pendingResizes(pod) ?? [];
    const isResize = resizes.length > 0 || isPodLevel || volumes.length > 0;
    if (!isResize && !this.needsPodCgroupUpdate(pod)) return false;
    await this.#checkMemory(ctx, pod, resizes);
    // Shrink volumes before the cgroups are resized and grow them afterwards, so that a volume
    // never exceeds the pod's memory limit.
    for (const volume of volumes) if (volume.to < volume.from) this.#volumes!.resize(pod, volume);
    await ctx.cgroups.resize(pod, "more");
    for (const { container, spec } of resizes) {
      const linux = linuxResources(pod, spec, ctx.node);
      await ctx.cri.runtime.updateContainerResources({ containerId: container.id, linux });
      this.markApplied(pod, container, spec);
    }
    await ctx.cgroups.resize(pod, "all");
    this.podSpec = pod.spec;
    for (const volume of volumes) if (volume.to > volume.from) this.#volumes!.resize(pod, volume);
    if (!isResize) return true;
    for (const event of unenforcedLimitEvents(pod, ctx.node)) recorder(ctx, pod)(...event);
    recorder(ctx, pod)(
      "Normal",
      "ResizeCompleted",
      resizeMessage("completed", pod, undefined, ctx.node.gates),
    );
    return true;
  }
}

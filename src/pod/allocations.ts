// Tracks the resources allocated to pods. A resized pod keeps its allocation until the new one fits
// (KEP-1287; upstream's pkg/kubelet/allocation). Pure.
import { deepEqual } from "../api/equal.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { resizeEvaluationOf } from "../api/rules/deferred-resize.ts";
import { memoryVolumesOf, resizesMemoryVolume } from "../api/rules/memory-volumes.ts";
import { initAndRegularContainers, longRunningContainers } from "../api/rules/pods.ts";
import { podQos } from "../api/rules/qos.ts";
import { podRequests, resourceAmount } from "../api/rules/resources.ts";
import {
  type AdmissionContext,
  admissionFailure,
  INSUFFICIENT_RESOURCE_PREFIX,
} from "./admission.ts";
import { isStaticPod } from "./labels.ts";

/** Resources by container name, with pod-level resources under POD_LEVEL. */
type PodAllocation = ReadonlyMap<string, coreV1.ResourceRequirements>;

export const POD_LEVEL = "";

/** Why a resize is pending. A Deferred resize may fit later; an Infeasible one never will. */
export interface PendingResize {
  reason: "Deferred" | "Infeasible";
  message: string;
}

const PENDING = "PodResizePending";

const allocationOf = ({ spec }: coreV1.Pod): PodAllocation =>
  new Map([
    [POD_LEVEL, spec.resources ?? {}],
    ...initAndRegularContainers(spec).map((c) => [c.name, c.resources ?? {}] as const),
  ]);

/** Returns the pod with its allocated resources in the spec, or the same object if they match. */
export function withAllocation(pod: coreV1.Pod, allocation: PodAllocation): coreV1.Pod {
  const differs = (c: Pick<coreV1.Container, "name" | "resources">) =>
    allocation.has(c.name) && !deepEqual(allocation.get(c.name), c.resources ?? {});
  const podLevelDiffers = differs({ name: POD_LEVEL, resources: pod.spec.resources });
  if (!podLevelDiffers && !initAndRegularContainers(pod.spec).some(differs)) return pod;
  const withAllocatedResources = (c: coreV1.Container) =>
    differs(c) ? { ...c, resources: allocation.get(c.name)! } : c;
  const { initContainers } = pod.spec;
  const spec = {
    ...pod.spec,
    ...(podLevelDiffers ? { resources: allocation.get(POD_LEVEL)! } : {}),
    containers: pod.spec.containers.map(withAllocatedResources),
    ...(initContainers ? { initContainers: initContainers.map(withAllocatedResources) } : {}),
  };
  return { ...pod, spec };
}

/** Maps the name of each memory-backed volume to its sizeLimit. */
type SizeLimits = ReadonlyMap<string, string | undefined>;

const sizeLimitsOf = ({ spec }: coreV1.Pod): SizeLimits =>
  new Map(memoryVolumesOf(spec).map((v) => [v.name, v.emptyDir.sizeLimit]));

/** Returns the pod with these volume size limits, or the same object if they match. */
function withSizeLimits(pod: coreV1.Pod, limits: SizeLimits): coreV1.Pod {
  if (limits.size === 0) return pod;
  const volumes = pod.spec.volumes?.map((v) =>
    v.emptyDir && limits.has(v.name)
      ? { ...v, emptyDir: { ...v.emptyDir, sizeLimit: limits.get(v.name) } }
      : v,
  );
  const spec = { ...pod.spec, volumes };
  return resizesMemoryVolume(spec, pod.spec) ? { ...pod, spec } : pod;
}

/**
 * Whether a resize would change a running container's swap limit, which is derived from its memory
 * request.
 */
function changesSwap(
  pod: coreV1.Pod,
  allocated: coreV1.Pod,
  { usesSwap }: AdmissionContext,
): boolean {
  const before = longRunningContainers(allocated.spec);
  return longRunningContainers(pod.spec).some((c, i) => {
    const restarts = c.resizePolicy?.some(
      (p) => p.resourceName === "memory" && p.restartPolicy === "RestartContainer",
    );
    return (
      !restarts &&
      c.resources?.requests?.memory !== before[i]!.resources?.requests?.memory &&
      (usesSwap?.(pod, c) || usesSwap?.(allocated, before[i]!))
    );
  });
}

function checkResize(
  pod: coreV1.Pod,
  allocated: coreV1.Pod,
  others: readonly coreV1.Pod[],
  admission: AdmissionContext,
): PendingResize | undefined {
  if (isStaticPod(pod))
    return { reason: "Infeasible", message: "In-place resize of static-pods is not supported" };
  if (admission.volumeResizeUnsupportedReason && resizesMemoryVolume(allocated.spec, pod.spec))
    return {
      reason: "Infeasible",
      message: `Memory-backed emptyDir volume resize ${admission.volumeResizeUnsupportedReason}`,
    };
  if (
    admission.staticPolicyName &&
    podQos(pod) === "Guaranteed" &&
    withAllocation(pod, allocationOf(allocated)) !== pod
  )
    return {
      reason: "Infeasible",
      message: `Resize is infeasible for Guaranteed Pods alongside ${admission.staticPolicyName}`,
    };
  if (changesSwap(pod, allocated, admission))
    return {
      reason: "Infeasible",
      message: "In-place resize of containers with swap is not supported.",
    };
  const desired = podRequests(pod.spec);
  for (const name of ["memory", "cpu"] as const) {
    const [requested, capacity] = [
      desired.get(name) ?? 0,
      resourceAmount(name, admission.allocatable[name]),
    ];
    if (requested <= capacity) continue;
    return {
      reason: "Infeasible",
      message: `Node didn't have enough capacity: ${name}, requested: ${requested}, capacity: ${capacity}`,
    };
  }
  const failure = admissionFailure(pod, others, admission);
  return failure && { reason: "Deferred", message: failure.message };
}

export interface AllocationResult {
  /** The pod with its allocated resources. */
  pod: coreV1.Pod;
  pending?: PendingResize;
  /** Whether the allocation changed. */
  resized?: boolean;
}

export class Allocations {
  readonly #allocated = new Map<string, PodAllocation>();
  /**
   * By pod UID, the generation and admission message for which the kubelet last asked the scheduler
   * to reevaluate a resize.
   */
  readonly #reevaluationRequests = new Map<string, string>();
  readonly #sizeLimits = new Map<string, SizeLimits>();

  /**
   * Adds a pod. If a resize was pending before a kubelet restart, the allocation is restored from
   * the pod's status and mounts.
   */
  add(
    pod: coreV1.Pod,
    volumes?: { pendingResizes(pod: coreV1.Pod): readonly { name: string; from: number }[] },
  ): AllocationResult {
    const condition = pod.status?.conditions?.find((c) => c.type === PENDING);
    const statuses = [
      ...(pod.status?.containerStatuses ?? []),
      ...(pod.status?.initContainerStatuses ?? []),
    ];
    const allocation = new Map(allocationOf(pod));
    if (condition)
      for (const { name, resources } of statuses)
        if (resources && allocation.has(name)) allocation.set(name, resources);
    if (condition && pod.spec.resources && pod.status?.resources)
      allocation.set(POD_LEVEL, pod.status.resources);
    this.#allocated.set(pod.metadata.uid!, allocation);
    const limits = new Map(sizeLimitsOf(pod));
    if (condition)
      for (const { name, from } of volumes?.pendingResizes(withAllocation(pod, allocation)) ?? [])
        limits.set(name, String(from));
    this.#sizeLimits.set(pod.metadata.uid!, limits);
    const allocated = this.#withAllocatedResources(pod);
    if (allocated === pod || !condition) return { pod };
    return {
      pod: allocated,
      pending: {
        reason: condition.reason === "Infeasible" ? "Infeasible" : "Deferred",
        message: condition.message ?? "",
      },
    };
  }

  /** Allocates an updated pod's resources if they fit beside the other pods. */
  allocate(
    pod: coreV1.Pod,
    others: readonly coreV1.Pod[],
    admission: AdmissionContext,
  ): AllocationResult {
    const allocated = this.#withAllocatedResources(pod);
    if (allocated === pod) return { pod };
    const pending = checkResize(pod, allocated, others, admission);
    if (pending) return { pod: allocated, pending };
    this.#allocated.set(pod.metadata.uid!, allocationOf(pod));
    this.#sizeLimits.set(pod.metadata.uid!, sizeLimitsOf(pod));
    return { pod, resized: true };
  }

  /**
   * Whether the scheduler should evaluate a resize again, because it found capacity and the kubelet
   * did not. Returns true only once per shortage until `clearReevaluationRequests`, or the
   * scheduler and the kubelet would loop while they disagree.
   */
  shouldRequestReevaluation(pod: coreV1.Pod, { message }: PendingResize): boolean {
    if (!resizeEvaluationOf(pod) || !message.startsWith(INSUFFICIENT_RESOURCE_PREFIX)) return false;
    const shortage = `${pod.metadata.generation} ${message}`;
    if (this.#reevaluationRequests.get(pod.metadata.uid!) === shortage) return false;
    this.#reevaluationRequests.set(pod.metadata.uid!, shortage);
    return true;
  }

  clearReevaluationRequests(): void {
    this.#reevaluationRequests.clear();
  }

  /**
   * Orders pending resizes: those that do not grow first, then by priority, Guaranteed QoS and
   * arrival. If the scheduler `preempts` for resizes, pods with preemptionPolicy Never come last
   * among pods of equal priority.
   */
  sortPendingResizes(waiting: Iterable<coreV1.Pod>, preempts: boolean): coreV1.Pod[] {
    const grows = (pod: coreV1.Pod) => {
      const [desired, current] = [
        podRequests(pod.spec),
        podRequests(this.#withAllocatedResources(pod).spec),
      ];
      return Number([...desired].some(([name, requested]) => requested > (current.get(name) ?? 0)));
    };
    const guaranteed = (pod: coreV1.Pod) => Number(podQos(pod) === "Guaranteed");
    const neverPreempts = (pod: coreV1.Pod) =>
      Number(preempts && pod.spec.preemptionPolicy === "Never");
    return [...waiting].sort(
      (a, b) =>
        grows(a) - grows(b) ||
        (b.spec.priority ?? 0) - (a.spec.priority ?? 0) ||
        neverPreempts(a) - neverPreempts(b) ||
        guaranteed(b) - guaranteed(a),
    );
  }

  #withAllocatedResources(pod: coreV1.Pod): coreV1.Pod {
    const uid = pod.metadata.uid!;
    return withSizeLimits(
      withAllocation(pod, this.#allocated.get(uid) ?? new Map()),
      this.#sizeLimits.get(uid) ?? new Map(),
    );
  }

  removePod(uid: string): void {
    this.#allocated.delete(uid);
    this.#reevaluationRequests.delete(uid);
    this.#sizeLimits.delete(uid);
  }
}

/** Formats upstream's resize event message. */
export function resizeMessage(
  what: string,
  { metadata, spec }: coreV1.Pod,
  error: string | undefined,
  gates: FeatureGates,
): string {
  const sorted = (list: Record<string, string> | undefined) =>
    list && Object.keys(list).length > 0
      ? Object.fromEntries(Object.entries(list).sort(([a], [b]) => (a < b ? -1 : 1)))
      : undefined;
  const summary = (c: coreV1.Container) => ({
    name: c.name,
    resources: { limits: sorted(c.resources?.limits), requests: sorted(c.resources?.requests) },
  });
  const volumes = gates.has("ResizeEventVolumes") ? memoryVolumesOf(spec) : [];
  const text = JSON.stringify({
    initContainers: spec.initContainers?.length ? spec.initContainers.map(summary) : undefined,
    containers: spec.containers.map(summary),
    resources: spec.resources && summary({ name: POD_LEVEL, resources: spec.resources }).resources,
    volumes: volumes.length > 0 ? volumes : undefined,
    generation: metadata.generation,
    error,
  });
  return `Pod resize ${what}: ${text}`;
}

// The cgroups above containers: one for all pods, one per QoS class, and one per pod,
// which is created before its sandbox and removed after it (upstream's pkg/kubelet/cm).

import { existsSync } from "node:fs";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { podQos } from "../../api/rules/qos.ts";
import { podRequests } from "../../api/rules/resources.ts";
import { cgroupDir, cgroupsError } from "../../platform/linux/cgroup.ts";
import {
  type CgroupLimits,
  limitCgroup,
  raisedLimits,
  releaseCgroup,
} from "../../platform/linux/cgroup-limits.ts";
import type { Logger } from "../../platform/log.ts";
import { sum } from "../../platform/sum.ts";
import { type HugePages, hugePageLimits } from "../../pod/huge-pages.ts";
import { cpuQuota, cpuShares, DEFAULT_CPU_PERIOD, podTotals } from "../../pod/resources.ts";
import {
  type CgroupLayout,
  podCgroup,
  podsCgroup,
  possibleCgroups,
  qosCgroup,
} from "../model/cgroup-names.ts";
import { podMemoryHigh } from "../model/memory.ts";
import { metrics } from "../model/metrics.ts";
import { PID_MAX_LIMIT } from "../node/machine.ts";

export interface PodLimits {
  /** The PID limit per pod; -1 for unlimited. */
  pids: number;
  /** The CFS quota period, in microseconds. */
  cpuPeriod?: number;
  /**
   * The node's unreserved CPU in millicores, which determines the CPU shares of the kubepods
   * cgroup.
   */
  cpu: number;
  /** The memory limit for all pods together, in bytes; undefined for unlimited. */
  memory: number | undefined;
  /** The PID limit for all pods together; undefined for unlimited. */
  allPids?: number | undefined;
  /** With --qos-reserved: the bytes that pods may use, and the fraction of requests that is reserved. */
  qosMemory?: { total: number; reserved: number } | undefined;
  /** Places memory.high between the request and the limit of a pod; undefined for none. */
  memoryThrottlingFactor?: number | undefined;
  /** Whether pods run although their cgroup cannot be set up. */
  allowsUnenforced?: boolean;
  /** False if CPU limits are not enforced. */
  hasCpuQuota?: boolean;
  /** The node's huge page capacity. */
  hugePages: HugePages;
  /** A pod with exclusive CPUs has no CPU quota. */
  hasExclusiveCpus(pod: coreV1.Pod): boolean;
}

export type PodCgroups = Pick<ManagedPodCgroups, keyof ManagedPodCgroups>;

const nothing = async (): Promise<void> => {};

const noPodCgroups: PodCgroups = {
  start: nothing,
  hasMemoryFile: () => false,
  updateQosShares: nothing,
  create: nothing,
  resize: nothing,
  remove: nothing,
  removeOrphaned: nothing,
};

/** The pods' cgroups, or a stand-in without effect where the kubelet cannot create any. */
export function podCgroups(layout: CgroupLayout, limits: PodLimits, log: Logger): PodCgroups {
  return cgroupsError() === undefined ? new ManagedPodCgroups(layout, limits, log) : noPodCgroups;
}

type Operation = "create" | "update";

const setLimits = async (
  path: string,
  limits: () => CgroupLimits,
  operation: Operation = "update",
): Promise<void> =>
  metrics.cgroups.time({ operation_type: operation }, () => limitCgroup(path, limits()));

class ManagedPodCgroups {
  readonly #limits: PodLimits;
  readonly #layout: CgroupLayout;
  readonly #log: Logger;
  /** Milli-CPUs that each Burstable pod requests, by UID. */
  readonly #burstable = new Map<string, number>();
  /** The memory requests of the pods that reserve memory from lower classes, by UID. */
  readonly #memoryRequests = new Map<string, { qos: coreV1.PodQOSClass; bytes: number }>();
  /**
   * The queue of updates to the cgroups of QoS classes. They run one at a time, so that the
   * last one wins.
   */
  #sharesUpdates: Promise<void> = Promise.resolve();
  #burstableShares: number | undefined;
  #warned = false;

  constructor(layout: CgroupLayout, limits: PodLimits, log: Logger) {
    this.#limits = limits;
    this.#layout = layout;
    this.#log = log;
  }

  /** Sets up the cgroups that pods share. */
  async start(): Promise<void> {
    const { cpu, memory = Number.POSITIVE_INFINITY } = this.#limits;
    const pids = this.#limits.allPids ?? Number.POSITIVE_INFINITY;
    await this.#set(podsCgroup(this.#layout), () => ({ cpuShares: cpuShares(cpu), memory, pids }));
    await this.#set(qosCgroup(this.#layout, "BestEffort"), () => ({ cpuShares: cpuShares(0) }));
    await this.#updateQosMemory();
  }

  /** Whether the cgroups of pods have this file of the memory controller. */
  hasMemoryFile(name: string): boolean {
    const dir = cgroupDir("memory", podsCgroup(this.#layout));
    return dir !== undefined && existsSync(`${dir}/${name}`);
  }

  /** Counts the current requests of a running pod toward the weight and reserve of its QoS class. */
  async updateQosShares({ metadata, spec, status }: coreV1.Pod): Promise<void> {
    const qos = podQos({ spec, status });
    const bytes = this.#limits.qosMemory && (podRequests(spec).get("memory") ?? 0);
    if (bytes !== undefined && this.#memoryRequests.get(metadata.uid!)?.bytes !== bytes) {
      this.#memoryRequests.set(metadata.uid!, { qos, bytes });
      await this.#updateQosMemory();
    }
    if (qos !== "Burstable") return;
    const request = podRequests(spec).get("cpu") ?? 0;
    if (this.#burstable.get(metadata.uid!) === request) return;
    this.#burstable.set(metadata.uid!, request);
    await this.#updateBurstableShares();
  }

  /** Limits each class to what the higher ones have not reserved. */
  #updateQosMemory(): Promise<void> {
    const { total, reserved = 0 } = this.#limits.qosMemory ?? {};
    const reserveOf = (wanted: coreV1.PodQOSClass): number => {
      const requests = [...this.#memoryRequests.values()].filter(({ qos }) => qos === wanted);
      return Math.floor(requests.reduce((sum, { bytes }) => sum + bytes, 0) * reserved);
    };
    this.#sharesUpdates = this.#sharesUpdates.then(async () => {
      if (total === undefined) return;
      const burstable = total - reserveOf("Guaranteed");
      const bestEffort = burstable - reserveOf("Burstable");
      await this.#set(qosCgroup(this.#layout, "Burstable"), () => ({ memory: burstable }));
      await this.#set(qosCgroup(this.#layout, "BestEffort"), () => ({ memory: bestEffort }));
    });
    return this.#sharesUpdates;
  }

  #updateBurstableShares(): Promise<void> {
    this.#sharesUpdates = this.#sharesUpdates.then(async () => {
      const shares = cpuShares(sum(this.#burstable.values()));
      if (shares === this.#burstableShares) return;
      this.#burstableShares = shares;
      await this.#set(qosCgroup(this.#layout, "Burstable"), () => ({ cpuShares: shares }));
    });
    return this.#sharesUpdates;
  }

  /** Creates the cgroup of a pod. Throws if that fails, unless `allowsUnenforced` is set. */
  create(pod: coreV1.Pod): Promise<void> {
    return this.#setForPod(podCgroup(this.#layout, pod), () => this.#limitsOf(pod), "create");
  }

  /**
   * Updates the cgroup of a resized pod.
   * @param which "more" only raises limits, because a pod's limits must be raised before its
   *   containers' limits
   */
  resize(pod: coreV1.Pod, which: "more" | "all"): Promise<void> {
    const path = podCgroup(this.#layout, pod);
    return this.#setForPod(path, () =>
      which === "all" ? this.#limitsOf(pod) : raisedLimits(path, this.#limitsOf(pod)),
    );
  }

  #limitsOf(pod: coreV1.Pod): CgroupLimits {
    const { cpuRequest, cpuLimit, memoryLimit } = podTotals(pod.spec);
    const { pids, cpuPeriod, hugePages, hasExclusiveCpus, hasCpuQuota = true } = this.#limits;
    const factor = this.#limits.memoryThrottlingFactor;
    return {
      cpuShares: cpuShares(cpuRequest),
      cpuQuota:
        cpuLimit && hasCpuQuota && !hasExclusiveCpus(pod)
          ? cpuQuota(cpuLimit, cpuPeriod)
          : undefined,
      cpuPeriod: cpuLimit && cpuPeriod !== DEFAULT_CPU_PERIOD ? cpuPeriod : undefined,
      memory: memoryLimit || undefined,
      memoryHigh: factor === undefined ? undefined : podMemoryHigh(pod, factor),
      pids: pids > 0 ? Math.min(pids, PID_MAX_LIMIT) : undefined,
      hugePages: hugePageLimits(hugePages, (resource) => podRequests(pod.spec).get(resource) ?? 0),
    };
  }

  async #setForPod(path: string, limits: () => CgroupLimits, operation?: Operation): Promise<void> {
    try {
      await setLimits(path, limits, operation);
    } catch (error) {
      if (this.#limits.allowsUnenforced) return this.#warnOnce(path, error);
      throw new Error(
        `failed to set the limits of the pod's cgroup (${(error as Error).message}): to run pods without them, add --allow-unenforced-limits`,
        { cause: error },
      );
    }
  }

  /** As upstream, a failure in a cgroup that pods share stops none of them. */
  #set(path: string, limits: () => CgroupLimits): Promise<void> {
    return setLimits(path, limits).catch((error: unknown) => this.#warnOnce(path, error));
  }

  #warnOnce(cgroup: string, err: unknown): void {
    if (!this.#warned) this.#log.warn("Failed to set the limits of a cgroup", { cgroup, err });
    this.#warned = true;
  }

  async remove(pod: coreV1.Pod): Promise<void> {
    await this.#remove(podCgroup(this.#layout, pod));
    if (this.#memoryRequests.delete(pod.metadata.uid!)) await this.#updateQosMemory();
    if (this.#burstable.delete(pod.metadata.uid!)) await this.#updateBurstableShares();
  }

  async removeOrphaned(uid: string): Promise<void> {
    for (const path of possibleCgroups(this.#layout, uid)) await this.#remove(path);
  }

  async #remove(path: string): Promise<void> {
    try {
      await metrics.cgroups.time({ operation_type: "destroy" }, () => releaseCgroup(path));
    } catch (error) {
      this.#log.warn("Failed to remove the cgroup of a pod", { cgroup: path, err: error });
    }
  }
}

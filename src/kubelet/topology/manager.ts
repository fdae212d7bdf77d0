// The CPU, memory and topology managers. Assigns CPUs and NUMA nodes at admission, and enforces
// them with cpusets.
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, every, type Timer, UNREF } from "../../platform/time/clock.ts";
import type { AdmissionFailure } from "../../pod/admission.ts";
import { isLive } from "../../pod/runtime-pod.ts";
import { type Cri, formatRpcError } from "../cri/client.ts";
import type { Pleg } from "../cri/pleg.ts";
import {
  type AssignableResources,
  assign,
  type ContainerAssignment,
  type PodAssignment,
  TopologyAdmissionError,
} from "./assign.ts";
import { ASSIGNMENTS_FILE } from "./checkpoint.ts";
import { machineCpus, machineMemory, type NumaAmounts } from "./machine.ts";
import { assignableResources, type ReservationSettings } from "./supply.ts";

/**
 * A lower bound for cpuManagerReconcilePeriod, in milliseconds, because kubeadm's configuration
 * files set the period to 0s.
 */
const MIN_RECONCILE_PERIOD = 1000;
const cpuOptions = ["full-pcpus-only", "strict-cpu-reservation"];

export interface TopologyOptions extends ReservationSettings {
  rootDir: string;
  cri: Cri;
  pleg: Pleg;
  /** Healthy devices that report a NUMA node, of the resources in which some or all do. */
  devices(which: "some" | "all"): NumaAmounts;
  /** Whether a pod still holds its assignment. */
  isActive(uid: string): boolean;
  log: Logger;
  clock: Clock;
}

export class TopologyManager {
  readonly #o: TopologyOptions;
  readonly #file: string;
  readonly assignable: AssignableResources;
  /** By the pod's UID. */
  readonly #assigned: Map<string, PodAssignment>;
  /** The last cpuset applied, by container ID. */
  #appliedCpusets = new Map<string, string>();
  #reconciling = Promise.resolve();
  #timer: Timer | undefined;

  /**
   * Throws a UsageError if the settings conflict with each other or with the machine's CPUs and
   * memory.
   */
  constructor(options: TopologyOptions) {
    this.#o = options;
    this.#file = join(options.rootDir, ASSIGNMENTS_FILE);
    this.assignable = assignableResources(machineCpus(), machineMemory(), options);
    this.#assigned = new Map(
      Object.entries(readJson<Record<string, PodAssignment>>(this.#file) ?? {}),
    );
    for (const [name, isOn] of Object.entries(options.cpuManagerPolicyOptions))
      if (isOn && !cpuOptions.includes(name))
        options.log.warn(
          `Ignoring unsupported CPU manager policy option ${name}; supported options are ${cpuOptions.join(" and ")}`,
        );
  }

  /** The policy that prevents resizing Guaranteed pods, as upstream's message names it. */
  get staticPolicyName(): string | undefined {
    if (this.#o.cpuManagerPolicy === "static") return 'CPU Manager policy "static"';
    return this.#o.memoryManagerPolicy === "Static" ? 'Memory Manager policy "Static"' : undefined;
  }

  /** Call this once the runtime's pods are known. */
  start(): void {
    if (this.#o.cpuManagerPolicy !== "static") return;
    this.#timer = every(
      this.#o.clock,
      Math.max(MIN_RECONCILE_PERIOD, this.#o.cpuManagerReconcilePeriod),
      () => this.#reconcile(),
      UNREF,
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Assigns a pod's resources once. Returns the admission failure, if any. */
  admit({ metadata, spec }: coreV1.Pod): AdmissionFailure | undefined {
    const uid = metadata.uid!;
    if (this.#assigned.has(uid)) return undefined;
    this.#release();
    // Unlike upstream, devices without a topology remain usable when the others are taken.
    return this.#assign(uid, spec, "some") && this.#assign(uid, spec, "all");
  }

  #assign(uid: string, spec: coreV1.PodSpec, which: "some" | "all"): AdmissionFailure | undefined {
    const devices = this.#o.topologyManagerPolicy === "none" ? {} : this.#o.devices(which);
    const assignable = { ...this.assignable, amounts: { ...this.assignable.amounts, ...devices } };
    try {
      const assignment = assign(spec, assignable, [...this.#assigned.values()], this.#o);
      if (Object.keys(assignment).length > 0) this.#assigned.set(uid, assignment);
      return undefined;
    } catch (error) {
      if (error instanceof TopologyAdmissionError)
        return { reason: error.reason, message: error.message };
      throw error;
    }
  }

  /** Whether any of a pod's containers has exclusive CPUs. */
  hasExclusiveCpus({ metadata }: coreV1.Pod): boolean {
    return Object.values(this.#assigned.get(metadata.uid!) ?? {}).some(
      ({ cpus }) => cpus.length > 0,
    );
  }

  /** Returns the NUMA nodes for a container's devices; empty for any. */
  deviceNodes({ metadata }: coreV1.Pod, container: string): readonly number[] {
    return this.containerAssignment(metadata.uid!, container)?.deviceNodes ?? [];
  }

  /**
   * Returns a container's cpuset, after it is checkpointed and other containers have left its
   * exclusive CPUs.
   */
  async resourcesOf(
    { metadata }: coreV1.Pod,
    container: string,
  ): Promise<{ cpusetCpus: string; cpusetMems: string; cpuQuota?: bigint }> {
    const assigned = this.containerAssignment(metadata.uid!, container);
    const hasExclusiveCpus = assigned !== undefined && assigned.cpus.length > 0;
    if (assigned) writeDurable(this.#file, JSON.stringify(Object.fromEntries(this.#assigned)));
    if (hasExclusiveCpus) await this.#reconcile();
    return {
      cpusetCpus:
        this.#o.cpuManagerPolicy === "static" ? this.#cpusOf(metadata.uid!, container) : "",
      cpusetMems: assigned?.memoryNodes.join() ?? "",
      // The cpuset already limits the container, and an equal quota would sometimes throttle it.
      ...(hasExclusiveCpus ? { cpuQuota: -1n } : {}),
    };
  }

  containerAssignment(uid: string, container: string): ContainerAssignment | undefined {
    const assignment = this.#assigned.get(uid) ?? {};
    return Object.hasOwn(assignment, container) ? assignment[container] : undefined;
  }

  #cpusOf(uid: string, container: string): string {
    const exclusiveCpus = this.containerAssignment(uid, container)?.cpus;
    if (exclusiveCpus?.length) return exclusiveCpus.join();
    const { cpus, reserved } = this.assignable;
    const taken = new Set(
      [...this.#assigned.values()].flatMap((assignment) =>
        Object.values(assignment).flatMap((assigned) => assigned.cpus),
      ),
    );
    const shared = cpus.map(({ id }) => id).filter((id) => !taken.has(id));
    const unreserved = shared.filter((id) => !reserved.includes(id));
    // An empty cpuset would mean all CPUs.
    return (
      this.#o.cpuManagerPolicyOptions["strict-cpu-reservation"] && unreserved.length > 0
        ? unreserved
        : shared
    ).join();
  }

  /**
   * Releases the assignments of terminated pods. The checkpoint is not rewritten, because a
   * restarted kubelet releases them again.
   */
  #release(): void {
    for (const uid of this.#assigned.keys())
      if (!this.#o.isActive(uid) && !this.#o.pleg.get(uid).containers.some(isLive))
        this.#assigned.delete(uid);
  }

  /** Serialized, so that an older cpuset never overwrites a newer one. */
  #reconcile(): Promise<void> {
    this.#reconciling = this.#reconciling.then(() => this.#updateCpusets());
    return this.#reconciling;
  }

  async #updateCpusets(): Promise<void> {
    this.#release();
    const applied = new Map<string, string>();
    for (const { uid, containers } of [...this.#o.pleg.pods.values()])
      for (const { id, name } of containers.filter(isLive)) {
        const cpusetCpus = this.#cpusOf(uid, name);
        try {
          if (this.#appliedCpusets.get(id) !== cpusetCpus)
            await this.#o.cri.runtime.updateContainerResources({
              containerId: id,
              linux: { cpusetCpus },
            });
          applied.set(id, cpusetCpus);
        } catch (error) {
          this.#o.log.warn("Failed to update the container's cpuset; will retry", {
            container: id,
            err: formatRpcError(error),
          });
        }
      }
    this.#appliedCpusets = applied;
  }
}

// The write hook that allocates a Service's cluster IPs and node ports before the Service is
// stored.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import { internalError, invalid } from "../../api/status.ts";
import { Errors } from "../../api/validation/errors.ts";
import { logger } from "../../platform/log.ts";
import type { AllocationHook, Reservation } from "../registry/hook.ts";
import { CoalescedTask } from "../storage/coalesced-task.ts";
import { objectKey } from "../storage/keys.ts";
import { AllocationError, type PortRange } from "./allocator.ts";
import { type ClusterIpOptions, ClusterIps, throwInvalidField } from "./cluster-ips.ts";
import { initIPFamilies } from "./ip-families.ts";
import { NodePorts } from "./node-ports.ts";
import {
  allocateNodePorts,
  hasUnallocatedPorts,
  needsHealthCheckNodePort,
  nodePortsOf,
  PortUnavailableError,
} from "./port-plan.ts";

const log = logger("kube-apiserver");
/** The interval of the allocation repair loop, in milliseconds. Matches upstream. */
const REPAIR_INTERVAL = 180_000;

export interface ServiceAllocationOptions extends ClusterIpOptions {
  nodePorts: PortRange;
  /** Whether a Service's Endpoints go with it, even if no controller runs. */
  deletesEndpoints: boolean;
}

const logFailure = (error: unknown): void =>
  log.error("Failed to repair ClusterIP and node port allocations", error);

type Spec = core.ServiceSpec;

export class ServiceAllocation implements AllocationHook<core.Service> {
  readonly #options: ServiceAllocationOptions;
  readonly #addresses: ClusterIps;
  readonly #ports: NodePorts;
  readonly #addressRepairs = new CoalescedTask(async () => {
    if (this.#seesAllServices) await this.#addresses.repair();
  });
  readonly #unsubscribers: (() => void)[] = [];
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(options: ServiceAllocationOptions) {
    this.#options = options;
    this.#addresses = new ClusterIps(options);
    this.#ports = new NodePorts({
      storage: options.storage,
      range: options.nodePorts,
      portsInUse: () => this.#portsInUse(),
    });
  }

  /** Repairs the allocations now and periodically. */
  async start(): Promise<void> {
    await this.repair();
    const repairAddresses = (): void => void this.#addressRepairs.call().catch(logFailure);
    this.#unsubscribers.push(
      this.#addresses.onAddressLost(repairAddresses),
      this.#addresses.onAddressMissing(repairAddresses),
    );
    this.#timer = setInterval(() => void this.repair().catch(logFailure), REPAIR_INTERVAL);
    this.#timer.unref?.();
  }

  stop(): void {
    for (const undo of this.#unsubscribers.splice(0)) undo();
    clearInterval(this.#timer);
  }

  async repair(): Promise<void> {
    if (!this.#seesAllServices) return;
    await Promise.all([this.#addressRepairs.call(), this.#ports.repair()]);
    await this.#reportPorts();
  }

  /** The address and ports of a Service that cannot be read would look leaked. */
  get #seesAllServices(): boolean {
    return this.#options.resources.mustFind("", "v1", "services").watchCache.unreadable.size === 0;
  }

  /** Reports the node ports that cannot be repaired. */
  async #reportPorts(): Promise<void> {
    const { resources, nodePorts: range, warn } = this.#options;
    const used = new Set<number>();
    for (const { object } of resources.mustFind("", "v1", "services").watchCache.all())
      for (const port of nodePortsOf((object as core.Service).spec)) {
        const report = (reason: string, problem: string): Promise<void> =>
          warn(object, reason, `Port ${port} ${problem}; please recreate service`);
        if (used.has(port))
          await report("PortAlreadyAllocated", "was assigned to multiple services");
        else if (port < range.from || port > range.to)
          await report("PortOutOfRange", `is not within the port range ${range.from}-${range.to}`);
        used.add(port);
      }
  }

  prepare(
    { metadata, spec }: core.Service,
    old: core.Service | undefined,
    gates: FeatureGates,
  ): void {
    if (spec.type === "ExternalName") return;
    const errors = new Errors(gates);
    const clusterFamilies = this.#options.serviceCidrs.map(({ family }) => family);
    initIPFamilies(spec, old?.spec, clusterFamilies, errors);
    if (errors.list.length > 0)
      throw invalid({ kind: "Service" }, metadata.name ?? "", errors.list);
  }

  create(service: core.Service): Promise<Reservation> {
    return this.#reserve(service, undefined);
  }

  update(next: core.Service, old: core.Service): Promise<Reservation> {
    return this.#reserve(next, old.spec);
  }

  async delete(service: core.Service): Promise<Reservation> {
    const txnPart = await this.#addresses.release(service);
    return {
      txnPart,
      settle: async (stored) => {
        if (!stored) return;
        await Promise.all([
          this.#release(nodePortsOf(service.spec)),
          this.#options.deletesEndpoints && this.#deleteEndpoints(service),
        ]);
      },
    };
  }

  /** A failure is only logged. */
  async #deleteEndpoints({ metadata: { namespace, name } }: core.Service): Promise<void> {
    const { resources, now } = this.#options;
    const { storage, watchCache } = resources.mustFind("", "v1", "endpoints");
    const deleted = storage.update(watchCache, objectKey(namespace, name!), (current) => {
      if (!current || current.object.metadata.deletionTimestamp) return { keep: true };
      const { resourceVersion: _, ...metadata } = current.object.metadata;
      if (!metadata.finalizers?.length) return { delete: true };
      const marks = { deletionTimestamp: timestamp(now()), deletionGracePeriodSeconds: 0 };
      return { put: { ...current.object, metadata: { ...metadata, ...marks } } };
    });
    await deleted.catch((error: unknown) =>
      log.error("Failed to delete the Endpoints of a Service", error, { namespace, name }),
    );
  }

  async #reserve(service: core.Service, before: Spec | undefined): Promise<Reservation> {
    const spec = service.spec;
    const { txnPart, clearInFlight } = await this.#addresses.assign(service, before);
    const oldPorts = nodePortsOf(before);
    try {
      await this.#assignPorts(service, spec, before);
    } catch (error) {
      clearInFlight();
      throw error;
    }
    const ports = nodePortsOf(spec);
    return {
      txnPart,
      settle: async (stored) => {
        clearInFlight();
        // If the outcome is unknown, keep both the old and the new ports allocated. The repair loop
        // releases the unused ones.
        if (stored === true) await this.#release(oldPorts.difference(ports));
        if (stored === false) await this.#release(ports.difference(oldPorts));
      },
    };
  }

  async #assignPorts(service: core.Service, spec: Spec, before: Spec | undefined): Promise<void> {
    if (!needsHealthCheckNodePort(spec) && spec.type !== "LoadBalancer")
      delete spec.healthCheckNodePort;
    if (!hasUnallocatedPorts(spec, before)) return;
    try {
      const allocated = await this.#ports.updateBitmap((bitmap) =>
        allocateNodePorts(spec, before, bitmap),
      );
      for (const [i, p] of (spec.ports ?? []).entries())
        if (allocated.ports[i]) p.nodePort = allocated.ports[i];
      if (allocated.healthCheckNodePort) spec.healthCheckNodePort = allocated.healthCheckNodePort;
    } catch (error) {
      if (error instanceof PortUnavailableError)
        throwInvalidField(service, error.field, error.port, error.message);
      if (error instanceof AllocationError)
        throw internalError(`failed to allocate a nodePort: ${error.message}`);
      throw error;
    }
  }

  /**
   * Releases node ports after the Service write has finished. A failure is only logged, since the
   * repair loop frees leaked ports.
   */
  async #release(ports: Set<number>): Promise<void> {
    if (ports.size === 0) return;
    await this.#ports
      .release(ports)
      .catch((error: unknown) =>
        log.error("Failed to release node ports", error, { ports: [...ports] }),
      );
  }

  #portsInUse(): Set<number> {
    const used = new Set<number>();
    for (const { object } of this.#options.resources
      .mustFind("", "v1", "services")
      .watchCache.all())
      for (const port of nodePortsOf((object as unknown as core.Service).spec)) used.add(port);
    return used;
  }
}

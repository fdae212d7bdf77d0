// Assigns exclusive CPUs (KEP-3570) and memory (KEP-1769) to containers, NUMA-aligned with their
// devices (KEP-693). Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { qosClass } from "../../api/rules/qos.ts";
import { isNativeResource, resourceAmount } from "../../api/rules/resources.ts";
import { addAmounts, subsetsOf, takeFromNodes, totalOnNodes } from "./amounts.ts";
import { fullCoreCpus, takeByTopology, threadsPerCore } from "./cpus.ts";
import type { Cpu, NumaAmounts } from "./machine.ts";
import type { TopologySettings } from "./settings.ts";

/** The resources that are assigned to one container. */
export interface ContainerAssignment {
  /** Exclusive CPUs; empty for the shared pool. */
  cpus: readonly number[];
  /** NUMA nodes for memory; empty for any. */
  memoryNodes: readonly number[];
  /** NUMA nodes for devices; empty for any. */
  deviceNodes: readonly number[];
  /**
   * The memory and devices reserved for this container. Excludes what an init container reuses from
   * the pod's other containers. Do not rename this field: the checkpoint file stores it as `holds`.
   */
  holds: NumaAmounts;
}

/** A pod's assigned resources, by container name. */
export type PodAssignment = Readonly<Record<string, ContainerAssignment>>;

/** The node's assignable resources. */
export interface AssignableResources {
  nodes: readonly number[];
  cpus: readonly Cpu[];
  /** CPUs that are never assigned exclusively. */
  reserved: readonly number[];
  /**
   * Memory and huge pages under the Static memory policy, and devices with NUMA information under a
   * topology policy.
   */
  amounts: NumaAmounts;
}

export type Policies = Pick<
  TopologySettings,
  "cpuManagerPolicy" | "cpuManagerPolicyOptions" | "topologyManagerPolicy" | "topologyManagerScope"
>;

/** A pod's resources cannot be assigned. The reason matches upstream's. */
export class TopologyAdmissionError extends Error {
  readonly reason: string;
  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}

const allocationFailed = (why: string) =>
  new TopologyAdmissionError(
    "UnexpectedAdmissionError",
    `Allocate failed due to ${why}, which is unexpected`,
  );

/** The requested amount of each resource. "cpu" counts whole CPUs. */
type Demand = ReadonlyMap<string, number>;

/** Available resources. */
interface Pool {
  cpus: readonly Cpu[];
  amounts: NumaAmounts;
}

const isMemory = (resource: string) => resource !== "cpu" && isNativeResource(resource);
const filterDemand = (demand: Demand, which: (resource: string) => boolean): Demand =>
  new Map([...demand].filter(([resource]) => which(resource)));

const amountOn = ({ cpus, amounts }: Pool, resource: string, nodes: readonly number[]) =>
  resource === "cpu"
    ? cpus.filter((cpu) => nodes.includes(cpu.node)).length
    : totalOnNodes(amounts, resource, nodes);

/** Assigns free resources to a pod's containers, one at a time. */
class Assigner {
  readonly #assignable: AssignableResources;
  readonly #policies: Policies;
  readonly #spec: coreV1.PodSpec;
  readonly #others: readonly ContainerAssignment[];
  readonly assignments = new Map<string, ContainerAssignment>();

  constructor(
    spec: coreV1.PodSpec,
    assignable: AssignableResources,
    others: readonly ContainerAssignment[],
    policies: Policies,
  ) {
    this.#spec = spec;
    this.#assignable = assignable;
    this.#others = others;
    this.#policies = policies;
  }

  get #allAssignments(): ContainerAssignment[] {
    return [...this.#others, ...this.assignments.values()];
  }

  get #free(): Pool {
    const { cpus, reserved, amounts } = this.#assignable;
    const taken = new Set([
      ...reserved,
      ...this.#allAssignments.flatMap((assignment) => assignment.cpus),
    ]);
    const left = cpus.filter((cpu) => !taken.has(cpu.id));
    return {
      cpus: this.#policies.cpuManagerPolicyOptions["full-pcpus-only"]
        ? fullCoreCpus(left, cpus)
        : left,
      amounts: this.#allAssignments.reduce(
        (all, assignment) => addAmounts(all, assignment.holds, -1),
        amounts,
      ),
    };
  }

  demand({ resources }: coreV1.Container): Demand {
    const isGuaranteed = qosClass(this.#spec) === "Guaranteed" && !this.#spec.resources;
    const requested = Object.entries({ ...resources?.limits, ...resources?.requests }).map(
      ([resource, quantity]) =>
        [resource, resourceAmount(resource, quantity) / (resource === "cpu" ? 1000 : 1)] as const,
    );
    const isManaged = ([resource, n]: readonly [string, number]) =>
      resource === "cpu"
        ? isGuaranteed && this.#policies.cpuManagerPolicy === "static" && Number.isInteger(n)
        : Object.hasOwn(this.#assignable.amounts, resource) &&
          (isGuaranteed || !isMemory(resource));
    return new Map(requested.filter((entry) => entry[1] > 0 && isManaged(entry)));
  }

  /**
   * Two containers' NUMA node sets must be equal or disjoint, because the kernel may allocate
   * memory from any node in a set.
   */
  #isValidMemoryNodeSet(nodes: readonly number[]): boolean {
    return this.#allAssignments.every(
      ({ memoryNodes: theirs }) =>
        theirs.join() === nodes.join() || !theirs.some((node) => nodes.includes(node)),
    );
  }

  /** Returns the sets of NUMA nodes on which `pool` can satisfy `demand`, smallest set first. */
  #feasibleNodeSets(demand: Demand, pool: Pool): number[][] {
    const needsMemory = [...demand.keys()].some(isMemory);
    return subsetsOf(this.#assignable.nodes).filter(
      (nodes) =>
        [...demand].every(([resource, n]) => amountOn(pool, resource, nodes) >= n) &&
        (!needsMemory || this.#isValidMemoryNodeSet(nodes)),
    );
  }

  /** Returns the NUMA nodes for a whole demand, or undefined if its resources need no alignment. */
  align(demand: Demand, pool: Pool = this.#free): number[] | undefined {
    const policy = this.#policies.topologyManagerPolicy;
    if (policy === "none" || demand.size === 0) return undefined;
    const sets = subsetsOf(this.#assignable.nodes);
    const minNodeCounts = [...demand].map(
      ([resource, n]) =>
        sets.find((nodes) => amountOn(this.#assignable, resource, nodes) >= n)?.length,
    );
    // A preferred set has no more nodes than each resource would need on an idle machine.
    const isPreferred = ({ length }: number[]) =>
      minNodeCounts.every((n) => n === length) && (policy !== "single-numa-node" || length === 1);
    const feasible = this.#feasibleNodeSets(demand, pool);
    const preferred = feasible.find(isPreferred);
    if (preferred || policy === "best-effort") return preferred ?? feasible[0];
    throw new TopologyAdmissionError(
      "TopologyAffinityError",
      "Resources cannot be allocated with Topology locality",
    );
  }

  #cpus(count: number, nodes: readonly number[], reusable: readonly Cpu[]): number[] {
    const threads = threadsPerCore(this.#assignable.cpus);
    if (this.#policies.cpuManagerPolicyOptions["full-pcpus-only"] && count % threads !== 0)
      throw new TopologyAdmissionError(
        "SMTAlignmentError",
        `SMT Alignment Error: requested ${count} cpus not multiple cpus per core = ${threads}`,
      );
    const [reusableCpus, freeCpus] = [reusable, this.#free.cpus].map((cpus) =>
      cpus.filter((cpu) => nodes.includes(cpu.node)),
    ) as [Cpu[], Cpu[]];
    const available = reusableCpus.length + freeCpus.length;
    if (count > available)
      throw allocationFailed(
        `not enough cpus available to satisfy request: requested=${count}, available=${available}`,
      );
    return [
      ...takeByTopology(reusableCpus, Math.min(count, reusableCpus.length)),
      ...takeByTopology(freeCpus, Math.max(0, count - reusableCpus.length)),
    ];
  }

  /**
   * @param reusableFrom the containers that never run at the same time as `container`, so that it
   *   can reuse their resources
   * @param podNodes the pod's NUMA nodes, if the topology manager's scope is "pod"
   */
  assignContainer(
    container: coreV1.Container,
    reusableFrom: readonly string[],
    podNodes: number[] | undefined,
  ): void {
    const demand = this.demand(container);
    if (demand.size === 0) return;
    const reusableAssignments = reusableFrom.flatMap((name) => this.assignments.get(name) ?? []);
    const reusable: Pool = {
      cpus: this.#assignable.cpus.filter((cpu) =>
        reusableAssignments.some((assignment) => assignment.cpus.includes(cpu.id)),
      ),
      amounts: reusableAssignments.reduce<NumaAmounts>(
        (all, assignment) => addAmounts(all, assignment.holds),
        {},
      ),
    };
    const free = this.#free;
    const pool = {
      cpus: [...reusable.cpus, ...free.cpus],
      amounts: addAmounts(free.amounts, reusable.amounts),
    };
    const aligned =
      this.#policies.topologyManagerScope === "pod" ? podNodes : this.align(demand, pool);
    const nodes = aligned ?? this.#assignable.nodes;
    const memory = filterDemand(demand, isMemory);
    const memoryNodes =
      memory.size === 0 ? [] : (aligned ?? this.#feasibleNodeSets(memory, pool)[0]);
    if (!memoryNodes)
      throw allocationFailed(
        "[memorymanager] failed to get the default NUMA affinity, no NUMA nodes with enough memory is available",
      );
    let reservedAmounts: NumaAmounts = {};
    for (const [resource, n] of filterDemand(demand, (name) => name !== "cpu")) {
      const from = isMemory(resource) ? memoryNodes : nodes;
      reservedAmounts = addAmounts(
        reservedAmounts,
        takeFromNodes(
          free.amounts,
          resource,
          Math.max(0, n - totalOnNodes(reusable.amounts, resource, from)),
          from,
        ),
      );
    }
    const cpus = demand.has("cpu") ? this.#cpus(demand.get("cpu")!, nodes, reusable.cpus) : [];
    this.assignments.set(container.name, {
      cpus,
      memoryNodes,
      deviceNodes: aligned ?? [],
      holds: reservedAmounts,
    });
  }
}

const combine = (demands: readonly Demand[], reduce: (...amounts: number[]) => number): Demand =>
  new Map(
    demands
      .flatMap((d) => [...d.keys()])
      .map((resource) => [resource, reduce(...demands.map((d) => d.get(resource) ?? 0))]),
  );
const sum = (...amounts: number[]) => amounts.reduce((a, b) => a + b, 0);

/** @throws TopologyAdmissionError if the pod does not fit */
export function assign(
  spec: coreV1.PodSpec,
  assignable: AssignableResources,
  others: readonly PodAssignment[],
  policies: Policies,
): PodAssignment {
  const assigner = new Assigner(spec, assignable, others.flatMap(Object.values), policies);
  const demands = (containers: readonly coreV1.Container[]) =>
    containers.map((container) => assigner.demand(container));
  const longRunning = longRunningContainers(spec);
  const sidecars = longRunning.filter((container) => !spec.containers.includes(container));
  const inits = (spec.initContainers ?? []).filter((container) => !longRunning.includes(container));
  const peak = combine([combine(demands(spec.containers), sum), ...demands(inits)], Math.max);
  const podNodes =
    policies.topologyManagerScope === "pod"
      ? assigner.align(combine([peak, ...demands(sidecars)], sum))
      : undefined;
  for (const container of longRunning) assigner.assignContainer(container, [], podNodes);
  // Init containers run sequentially and before the app containers, so they can reuse each other's
  // and the app containers' resources.
  const reusableFrom = [...spec.containers, ...inits].map(({ name }) => name);
  for (const container of inits) assigner.assignContainer(container, reusableFrom, podNodes);
  return Object.fromEntries(assigner.assignments);
}

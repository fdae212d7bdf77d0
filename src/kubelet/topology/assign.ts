// Assigns exclusive CPUs (KEP-3570) and memory (KEP-1769) to containers, NUMA-aligned with their devices (KEP-693). Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { qosClass } from "../../api/rules/qos.ts";
import { isNativeResource, resourceAmount } from "../../api/rules/resources.ts";
import { plus, subsetsOf, takeFromNodes, total } from "./amounts.ts";
import { fullCoreCpus, take, threadsPerCore } from "./cpus.ts";
import type { Amounts, Cpu } from "./machine.ts";
import type { TopologySettings } from "./settings.ts";

/** The resources that are assigned to one container. */
export interface Share {
  /** Exclusive CPUs; empty for the shared pool. */
  cpus: readonly number[];
  /** NUMA nodes for memory; empty for any. */
  memoryNodes: readonly number[];
  /** NUMA nodes for devices; empty for any. */
  deviceNodes: readonly number[];
  /** The memory and devices reserved for this container. Excludes what an init container reuses from the pod's other containers. */
  holds: Amounts;
}

/** A pod's assigned resources, by container name. */
export type Assignment = Readonly<Record<string, Share>>;

/** The node's assignable resources. */
export interface Supply {
  nodes: readonly number[];
  cpus: readonly Cpu[];
  /** CPUs that are never assigned exclusively. */
  reserved: readonly number[];
  /** Memory and huge pages under the Static memory policy, and devices with NUMA information under a topology policy. */
  amounts: Amounts;
}

export type Policies = Pick<
  TopologySettings,
  "cpuManagerPolicy" | "cpuManagerPolicyOptions" | "topologyManagerPolicy" | "topologyManagerScope"
>;

/** A pod's resources cannot be assigned. The reason matches upstream's. */
export class Unassignable extends Error {
  readonly reason: string;
  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}

const allocationFailed = (why: string) =>
  new Unassignable("UnexpectedAdmissionError", `Allocate failed due to ${why}, which is unexpected`);

/** The requested amount of each resource. "cpu" counts whole CPUs. */
type Demand = ReadonlyMap<string, number>;

/** Available resources. */
interface Pool {
  cpus: readonly Cpu[];
  amounts: Amounts;
}

const isMemory = (resource: string) => resource !== "cpu" && isNativeResource(resource);
const filterDemand = (demand: Demand, which: (resource: string) => boolean): Demand =>
  new Map([...demand].filter(([resource]) => which(resource)));

const amountOn = ({ cpus, amounts }: Pool, resource: string, nodes: readonly number[]) =>
  resource === "cpu" ? cpus.filter((cpu) => nodes.includes(cpu.node)).length : total(amounts, resource, nodes);

/** Assigns free resources to a pod's containers, one at a time. */
class Assigner {
  readonly #supply: Supply;
  readonly #policies: Policies;
  readonly #spec: coreV1.PodSpec;
  readonly #others: readonly Share[];
  readonly given = new Map<string, Share>();

  constructor(spec: coreV1.PodSpec, supply: Supply, others: readonly Share[], policies: Policies) {
    this.#spec = spec;
    this.#supply = supply;
    this.#others = others;
    this.#policies = policies;
  }

  get #shares(): Share[] {
    return [...this.#others, ...this.given.values()];
  }

  get #free(): Pool {
    const { cpus, reserved, amounts } = this.#supply;
    const taken = new Set([...reserved, ...this.#shares.flatMap((share) => share.cpus)]);
    const left = cpus.filter((cpu) => !taken.has(cpu.id));
    return {
      cpus: this.#policies.cpuManagerPolicyOptions["full-pcpus-only"] ? fullCoreCpus(left, cpus) : left,
      amounts: this.#shares.reduce((all, share) => plus(all, share.holds, -1), amounts),
    };
  }

  demand({ resources }: coreV1.Container): Demand {
    const isGuaranteed = qosClass(this.#spec) === "Guaranteed" && !this.#spec.resources;
    const requested = Object.entries({ ...resources?.limits, ...resources?.requests }).map(
      ([resource, quantity]) => [resource, resourceAmount(resource, quantity) / (resource === "cpu" ? 1000 : 1)] as const,
    );
    const isManaged = ([resource, n]: readonly [string, number]) =>
      resource === "cpu"
        ? isGuaranteed && this.#policies.cpuManagerPolicy === "static" && Number.isInteger(n)
        : Object.hasOwn(this.#supply.amounts, resource) && (isGuaranteed || !isMemory(resource));
    return new Map(requested.filter((entry) => entry[1] > 0 && isManaged(entry)));
  }

  /** Two containers' NUMA node sets must be equal or disjoint, because the kernel may allocate memory from any node in a set. */
  #isValidMemoryNodeSet(nodes: readonly number[]): boolean {
    return this.#shares.every(({ memoryNodes: theirs }) => theirs.join() === nodes.join() || !theirs.some((node) => nodes.includes(node)));
  }

  /** Returns the sets of NUMA nodes on which `pool` can satisfy `demand`, smallest set first. */
  #feasibleNodeSets(demand: Demand, pool: Pool): number[][] {
    const needsMemory = [...demand.keys()].some(isMemory);
    return subsetsOf(this.#supply.nodes).filter(
      (nodes) =>
        [...demand].every(([resource, n]) => amountOn(pool, resource, nodes) >= n) && (!needsMemory || this.#isValidMemoryNodeSet(nodes)),
    );
  }

  /** Returns the NUMA nodes for a whole demand, or undefined if its resources need no alignment. */
  align(demand: Demand, pool: Pool = this.#free): number[] | undefined {
    const policy = this.#policies.topologyManagerPolicy;
    if (policy === "none" || demand.size === 0) return undefined;
    const sets = subsetsOf(this.#supply.nodes);
    const minNodeCounts = [...demand].map(([resource, n]) => sets.find((nodes) => amountOn(this.#supply, resource, nodes) >= n)?.length);
    // A preferred set has no more nodes than each resource would need on an idle machine.
    const isPreferred = ({ length }: number[]) =>
      minNodeCounts.every((n) => n === length) && (policy !== "single-numa-node" || length === 1);
    const feasible = this.#feasibleNodeSets(demand, pool);
    const preferred = feasible.find(isPreferred);
    if (preferred || policy === "best-effort") return preferred ?? feasible[0];
    throw new Unassignable("TopologyAffinityError", "Resources cannot be allocated with Topology locality");
  }

  #cpus(count: number, nodes: readonly number[], borrowed: readonly Cpu[]): number[] {
    const threads = threadsPerCore(this.#supply.cpus);
    if (this.#policies.cpuManagerPolicyOptions["full-pcpus-only"] && count % threads !== 0)
      throw new Unassignable("SMTAlignmentError", `SMT Alignment Error: requested ${count} cpus not multiple cpus per core = ${threads}`);
    const [borrowedCpus, freeCpus] = [borrowed, this.#free.cpus].map((cpus) => cpus.filter((cpu) => nodes.includes(cpu.node))) as [
      Cpu[],
      Cpu[],
    ];
    const available = borrowedCpus.length + freeCpus.length;
    if (count > available)
      throw allocationFailed(`not enough cpus available to satisfy request: requested=${count}, available=${available}`);
    return [...take(borrowedCpus, Math.min(count, borrowedCpus.length)), ...take(freeCpus, Math.max(0, count - borrowedCpus.length))];
  }

  /**
   * @param lenders the containers that never run at the same time as `container`, so that it can reuse their resources
   * @param podNodes the pod's NUMA nodes, if the topology manager's scope is "pod"
   */
  assignContainer(container: coreV1.Container, lenders: readonly string[], podNodes: number[] | undefined): void {
    const demand = this.demand(container);
    if (demand.size === 0) return;
    const lenderShares = lenders.flatMap((name) => this.given.get(name) ?? []);
    const borrowed: Pool = {
      cpus: this.#supply.cpus.filter((cpu) => lenderShares.some((share) => share.cpus.includes(cpu.id))),
      amounts: lenderShares.reduce<Amounts>((all, share) => plus(all, share.holds), {}),
    };
    const free = this.#free;
    const pool = { cpus: [...borrowed.cpus, ...free.cpus], amounts: plus(free.amounts, borrowed.amounts) };
    const aligned = this.#policies.topologyManagerScope === "pod" ? podNodes : this.align(demand, pool);
    const nodes = aligned ?? this.#supply.nodes;
    const memory = filterDemand(demand, isMemory);
    const memoryNodes = memory.size === 0 ? [] : (aligned ?? this.#feasibleNodeSets(memory, pool)[0]);
    if (!memoryNodes)
      throw allocationFailed("[memorymanager] failed to get the default NUMA affinity, no NUMA nodes with enough memory is available");
    let holds: Amounts = {};
    for (const [resource, n] of filterDemand(demand, (name) => name !== "cpu")) {
      const from = isMemory(resource) ? memoryNodes : nodes;
      holds = plus(holds, takeFromNodes(free.amounts, resource, Math.max(0, n - total(borrowed.amounts, resource, from)), from));
    }
    const cpus = demand.has("cpu") ? this.#cpus(demand.get("cpu")!, nodes, borrowed.cpus) : [];
    this.given.set(container.name, { cpus, memoryNodes, deviceNodes: aligned ?? [], holds });
  }
}

const combine = (demands: readonly Demand[], reduce: (...amounts: number[]) => number): Demand =>
  new Map(demands.flatMap((d) => [...d.keys()]).map((resource) => [resource, reduce(...demands.map((d) => d.get(resource) ?? 0))]));
const sum = (...amounts: number[]) => amounts.reduce((a, b) => a + b, 0);

/** @throws Unassignable if the pod does not fit */
export function assign(spec: coreV1.PodSpec, supply: Supply, others: readonly Assignment[], policies: Policies): Assignment {
  const assigner = new Assigner(spec, supply, others.flatMap(Object.values), policies);
  const demands = (containers: readonly coreV1.Container[]) => containers.map((container) => assigner.demand(container));
  const longRunning = longRunningContainers(spec);
  const sidecars = longRunning.filter((container) => !spec.containers.includes(container));
  const inits = (spec.initContainers ?? []).filter((container) => !longRunning.includes(container));
  const peak = combine([combine(demands(spec.containers), sum), ...demands(inits)], Math.max);
  const podNodes = policies.topologyManagerScope === "pod" ? assigner.align(combine([peak, ...demands(sidecars)], sum)) : undefined;
  for (const container of longRunning) assigner.assignContainer(container, [], podNodes);
  // Init containers run sequentially and before the app containers, so they can reuse each other's and the app containers' resources.
  const lenders = [...spec.containers, ...inits].map(({ name }) => name);
  for (const container of inits) assigner.assignContainer(container, lenders, podNodes);
  return Object.fromEntries(assigner.given);
}

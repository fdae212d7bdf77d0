// Computes the assignable CPUs and memory from the kubelet's settings. Pure.
import { UsageError } from "../../api/options/usage-error.ts";
import { fromValue } from "../../api/quantity.ts";
import { resourceAmount } from "../../api/rules/resources.ts";
import type { ResourceList } from "../node/reserved.ts";
import { addAmounts, totalOnNodes } from "./amounts.ts";
import type { AssignableResources } from "./assign.ts";
import { takeByTopology } from "./cpus.ts";
import type { Cpu, NumaAmounts } from "./machine.ts";
import type { TopologySettings } from "./settings.ts";

/** Limited because every subset of the nodes is considered for each container. */
const MAX_NUMA_NODES = 8;

export interface ReservationSettings extends TopologySettings {
  systemReserved: ResourceList;
  kubeReserved: ResourceList;
  /** The bytes of memory that reservations and the hard eviction threshold withhold from pods. */
  totalReservedMemory: number;
}

/** Returns the CPUs that are never exclusive, so that the shared pool is never empty. */
function reservedCpus(
  all: readonly Cpu[],
  { reservedSystemCPUs: named, systemReserved, kubeReserved }: ReservationSettings,
): readonly number[] {
  const unknown = named.find((id) => !all.some((cpu) => cpu.id === id));
  if (unknown !== undefined)
    throw new UsageError(`--reserved-cpus: this machine has no CPU ${unknown}`);
  if (named.length > 0) return named;
  const count = Math.ceil(
    (resourceAmount("cpu", systemReserved.cpu ?? "0") +
      resourceAmount("cpu", kubeReserved.cpu ?? "0")) /
      1000,
  );
  if (count === 0)
    throw new UsageError(
      "--cpu-manager-policy=static needs --reserved-cpus, or cpu in --kube-reserved or --system-reserved",
    );
  return takeByTopology(all, count);
}

function memoryForPods(
  memory: NumaAmounts,
  nodes: readonly number[],
  { reservedMemory, totalReservedMemory }: ReservationSettings,
): NumaAmounts {
  const text = (bytes: number) => fromValue(bytes, "BinarySI");
  for (const [resource, byNode] of Object.entries(reservedMemory))
    for (const [node, bytes] of Object.entries(byNode))
      if (bytes > totalOnNodes(memory, resource, [Number(node)]))
        throw new UsageError(
          `--reserved-memory: this machine has no NUMA node ${node} with ${text(bytes)} of ${resource}`,
        );
  const reserved = totalOnNodes(reservedMemory, "memory", nodes);
  if (reserved !== totalReservedMemory)
    throw new UsageError(
      `--memory-manager-policy=Static: --reserved-memory totals ${text(reserved)}, but must equal the ${text(totalReservedMemory)} of --kube-reserved, ` +
        `--system-reserved and --eviction-hard together, as in --reserved-memory=${nodes[0]}:memory=${text(totalReservedMemory)}`,
    );
  return addAmounts(memory, reservedMemory, -1);
}

/**
 * Throws a UsageError if the settings conflict with each other or with the machine's CPUs and
 * memory.
 */
export function assignableResources(
  cpus: readonly Cpu[],
  memory: NumaAmounts,
  settings: ReservationSettings,
): AssignableResources {
  const nodes = Object.keys(memory.memory!).map(Number);
  const pinsMemory = settings.memoryManagerPolicy === "Static";
  if (nodes.length > MAX_NUMA_NODES && (pinsMemory || settings.topologyManagerPolicy !== "none"))
    throw new UsageError(
      `the memory and topology managers support at most ${MAX_NUMA_NODES} NUMA nodes, and this machine has ${nodes.length}`,
    );
  return {
    nodes,
    cpus,
    reserved: settings.cpuManagerPolicy === "static" ? reservedCpus(cpus, settings) : [],
    amounts: pinsMemory ? memoryForPods(memory, nodes, settings) : {},
  };
}

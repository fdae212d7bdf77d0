// Reads the machine's CPUs and memory per NUMA node from sysfs, and parses the kernel's list
// format, such as "0-3,8".
import { readdirSync } from "node:fs";
import { totalmem } from "node:os";
import { readText } from "../../platform/files.ts";
import { hugePagesIn } from "../node/machine.ts";

export interface Cpu {
  id: number;
  /** The core's ID, which its hardware threads share. */
  core: number;
  /** The CPU's NUMA node. */
  node: number;
}

/** Maps resource name to NUMA node ID to an amount, which is a number of bytes or devices. */
export type NumaAmounts = Readonly<Record<string, Readonly<Record<number, number>>>>;

const CPU_DIR = "/sys/devices/system/cpu";
const NUMA_NODES_DIR = "/sys/devices/system/node";

/** Parses a CPU list. Throws if it is invalid. */
export function parseCpus(text: string): number[] {
  const ids = (text.trim() === "" ? [] : text.split(",")).flatMap((part) => {
    const [, first, last = first] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(part.trim()) ?? [];
    if (!(Number(first) <= Number(last)))
      throw new Error("must be a list of CPU numbers and ranges, such as 0-3,8");
    return Array.from({ length: Number(last) - Number(first) + 1 }, (_, i) => Number(first) + i);
  });
  return [...new Set(ids)];
}

/** Returns the CPUs in this process's affinity mask, which are the node's capacity. */
export function machineCpus(): Cpu[] {
  const allowed = new Set(
    parseCpus(/^Cpus_allowed_list:(.*)$/m.exec(readText("/proc/self/status") ?? "")?.[1] ?? ""),
  );
  return parseCpus(readText(`${CPU_DIR}/online`) ?? "")
    .filter((id) => allowed.has(id))
    .map((id) => ({
      id,
      core: parseCpus(readText(`${CPU_DIR}/cpu${id}/topology/thread_siblings_list`) ?? "")[0] ?? id,
      node: Number(
        readdirSync(`${CPU_DIR}/cpu${id}`)
          .find((name) => /^node\d+$/.test(name))
          ?.slice(4) ?? 0,
      ),
    }));
}

/** Returns regular memory and huge pages per NUMA node. A kernel without NUMA has one node. */
export function machineMemory(): NumaAmounts {
  const online = readText(`${NUMA_NODES_DIR}/online`);
  const amounts: Record<string, Record<number, number>> = {};
  for (const node of online === undefined ? [0] : parseCpus(online)) {
    const directory = `${NUMA_NODES_DIR}/node${node}`;
    const kB = /MemTotal:\s+(\d+) kB/.exec(readText(`${directory}/meminfo`) ?? "")?.[1];
    const huge = hugePagesIn(
      online === undefined ? "/sys/kernel/mm/hugepages" : `${directory}/hugepages`,
    );
    const memory = Object.values(huge).reduce(
      (left, bytes) => left - bytes,
      kB === undefined ? totalmem() : Number(kB) * 1024,
    );
    for (const [resource, bytes] of Object.entries({ memory, ...huge }))
      amounts[resource] = { ...amounts[resource], [node]: bytes };
  }
  return amounts;
}

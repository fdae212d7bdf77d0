// Settings of the CPU, memory and topology managers, with upstream's names.
import { choice, duration, type Option } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { toBytes } from "../../api/quantity.ts";
import { isHugePages } from "../../api/validation/resource-names.ts";
import { type NumaAmounts, parseCpus } from "./machine.ts";

/**
 * A policy option. Case is ignored, because upstream has both "static" and "Static". "", as in
 * kubeadm's files, means the default.
 */
function policy<const C extends string>(choices: readonly [C, ...C[]], help: string): Option<C> {
  const option = choice(choices, choices[0], help);
  return {
    ...option,
    parse: (s) =>
      option.parse(
        s === "" ? choices[0] : (choices.find((c) => c.toLowerCase() === s.toLowerCase()) ?? s),
      ),
  };
}

const reservedCpus: Option<readonly number[]> = {
  placeholder: "N-M,…",
  fallback: [],
  help: "CPUs reserved for the system, such as 0-1,4; overrides cpu in --system-reserved and --kube-reserved",
  flag: "reserved-cpus",
  parse: parseCpus,
};

const cpuOptions: Option<Readonly<Record<string, boolean>>> = {
  placeholder: "OPTION=BOOL,…",
  fallback: {},
  help: "static CPU manager options: full-pcpus-only allocates whole cores only; strict-cpu-reservation keeps all containers off the reserved CPUs",
  parse: (s) =>
    Object.fromEntries(
      (s === "" ? [] : s.split(",")).map((pair) => {
        const [, name, value] = /^([\w-]+)=(true|false)$/i.exec(pair.trim()) ?? [];
        if (name === undefined)
          throw new Error("must be comma-separated option=true or option=false pairs");
        return [name, value!.toLowerCase() === "true"];
      }),
    ),
  merge: (before, next) => ({ ...before, ...next }),
};

const mergeAmounts = (a: NumaAmounts, b: NumaAmounts): NumaAmounts =>
  Object.fromEntries(
    Object.keys({ ...a, ...b }).map((resource) => [resource, { ...a[resource], ...b[resource] }]),
  );

const reservedMemory: Option<NumaAmounts> = {
  placeholder: "NODE:RESOURCE=QUANTITY,…",
  fallback: {},
  help: "memory reserved for the system per NUMA node, such as 0:memory=1Gi,hugepages-2Mi=4Mi;1:memory=2Gi",
  parse(s) {
    let all: NumaAmounts = {};
    let node: string | undefined;
    for (const part of s === "" ? [] : s.split(/[;,]/)) {
      const [, named, resource, quantity] = /^(?:(\d+):)?([\w.-]+)=(.+)$/.exec(part.trim()) ?? [];
      node = named ?? node;
      if (node === undefined || resource === undefined)
        throw new Error("must be like 0:memory=1Gi,hugepages-2Mi=4Mi;1:memory=2Gi");
      if (resource !== "memory" && !isHugePages(resource))
        throw new Error(`can reserve memory and huge pages, not ${resource}`);
      if (toBytes(quantity!) < 0) throw new Error(`${resource} must not be negative`);
      all = mergeAmounts(all, { [resource]: { [node]: toBytes(quantity!) } });
    }
    return all;
  },
  merge: mergeAmounts,
};

export const topologyOptions = {
  reservedSystemCPUs: reservedCpus,
  cpuManagerPolicy: policy(
    ["none", "static"],
    "CPU manager policy; static gives exclusive CPUs to containers of Guaranteed pods that request whole CPUs",
  ),
  cpuManagerPolicyOptions: cpuOptions,
  cpuManagerReconcilePeriod: duration(
    10_000,
    "interval at which the CPU manager updates the cpusets of containers",
  ),
  memoryManagerPolicy: policy(
    ["None", "Static"],
    "memory manager policy; Static allocates the memory of Guaranteed pods from as few NUMA nodes as possible",
  ),
  reservedMemory,
  topologyManagerPolicy: policy(
    ["none", "best-effort", "restricted", "single-numa-node"],
    "topology manager policy: how strictly CPUs, memory and devices are aligned to the same NUMA nodes",
  ),
  topologyManagerScope: policy(
    ["container", "pod"],
    "whether the topology manager aligns resources per container or per pod",
  ),
};

export type TopologySettings = Settings<typeof topologyOptions>;

/** Whether any CPU, memory or topology policy is enabled. */
export const needsTopologyManager = (o: TopologySettings): boolean =>
  o.cpuManagerPolicy === "static" ||
  o.memoryManagerPolicy === "Static" ||
  o.topologyManagerPolicy !== "none";

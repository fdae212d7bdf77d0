import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { withDefaults } from "../../api/options/settings.ts";
import { addAmounts } from "./amounts.ts";
import {
  type AssignableResources,
  assign,
  type PodAssignment,
  type Policies,
  TopologyAdmissionError,
} from "./assign.ts";
import { takeByTopology } from "./cpus.ts";
import { type NumaAmounts, parseCpus } from "./machine.ts";
import { topologyOptions } from "./settings.ts";
import { assignableResources, type ReservationSettings } from "./supply.ts";

/** Two NUMA nodes of two cores; CPU n + 4 is the second thread of core n. */
const without = (...taken: number[]) =>
  parseCpus("0-7").flatMap((id) =>
    taken.includes(id) ? [] : [{ id, core: id % 4, node: (id % 4) >> 1 }],
  );

test("CPUs are taken as whole cores from one NUMA node, and single CPUs from partly used cores", () => {
  expect(takeByTopology(without(), 2)).toEqual([0, 4]);
  expect(takeByTopology(without(0), 1)).toEqual([4]);
  expect(takeByTopology(without(0), 2)).toEqual([1, 5]);
  expect(takeByTopology(without(0), 4)).toEqual([2, 6, 3, 7]);
  expect(takeByTopology(without(0), 5)).toEqual([2, 6, 3, 7, 4]);
  expect(() => takeByTopology(without(0), 8)).toThrow("requested=8, available=7");
});

const GIB = 2 ** 30;
const GPU = "example.com/gpu";
const memory = { memory: { 0: 4 * GIB, 1: 4 * GIB } };
const supply: AssignableResources = {
  nodes: [0, 1],
  cpus: without(),
  reserved: [],
  amounts: { ...memory, [GPU]: { 1: 2 } },
};

function sized(name: string, cpu: number | string, gibs = 1, more = {}): coreV1.Container {
  const all = { cpu: String(cpu), memory: `${gibs}Gi`, ...more };
  return { name, resources: { requests: all, limits: all } };
}

/** Assigns the pods in order, and returns each one's assignment or failure. */
function admitted(
  policies: Partial<Policies>,
  ...specs: coreV1.PodSpec[]
): (PodAssignment | string)[] {
  const all = { ...withDefaults(topologyOptions, { cpuManagerPolicy: "static" }), ...policies };
  const given: PodAssignment[] = [];
  return specs.map((spec) => {
    try {
      given.push(assign(spec, supply, given, all));
      return given.at(-1)!;
    } catch (error) {
      if (!(error instanceof TopologyAdmissionError)) throw error;
      return error.reason;
    }
  });
}

const pod = (...containers: coreV1.Container[]): coreV1.PodSpec => ({ containers });
/** The NUMA nodes of each container's CPUs and memory. */
const places = (outcomes: (PodAssignment | string)[]) =>
  outcomes.map((outcome) =>
    typeof outcome === "string"
      ? outcome
      : Object.values(outcome)
          .map(
            ({ cpus, memoryNodes }) =>
              `cpus ${[...new Set(cpus.map((id) => (id % 4) >> 1))].sort()} memory ${memoryNodes}`,
          )
          .join("; "),
  );

test("only Guaranteed pods get pinned memory, and exclusive CPUs for integer requests", () => {
  const [guaranteed, burstable] = admitted(
    {},
    pod(sized("a", 2), sized("b", "1500m")),
    pod(sized("a", 2), { name: "b" }),
  );
  expect(guaranteed).toMatchObject({
    a: { cpus: [0, 4], memoryNodes: [0] },
    b: { cpus: [], memoryNodes: [0] },
  });
  expect(burstable).toEqual({});
});

test("init containers reuse the CPUs of later containers, but not those of sidecars", () => {
  const initContainers = [
    { ...sized("sidecar", 1), restartPolicy: "Always" as const },
    sized("large", 3, 3),
    sized("small", 1),
  ];
  const given = admitted(
    {},
    { initContainers, containers: [sized("main", 1)] },
  )[0] as PodAssignment;
  expect(given.large!.cpus).toHaveLength(3);
  expect(given.large!.cpus).toEqual(
    expect.arrayContaining([...given.main!.cpus, ...given.small!.cpus]),
  );
  expect(given.large!.cpus).not.toContain(given.sidecar!.cpus[0]!);
  expect(
    Object.values(given).reduce<NumaAmounts>((all, share) => addAmounts(all, share.holds), {}),
  ).toEqual({ memory: { 0: 4 * GIB } });
});

test("memory comes from one NUMA node if it fits, and node sets never partly overlap", () => {
  const needs = (gibs: number) => pod(sized("a", "500m", gibs));
  expect(places(admitted({}, needs(3), needs(3), needs(2)))).toEqual([
    "cpus  memory 0",
    "cpus  memory 1",
    "UnexpectedAdmissionError",
  ]);
  expect(places(admitted({}, needs(5), needs(1)))).toEqual([
    "cpus  memory 0,1",
    "cpus  memory 0,1",
  ]);
  expect(places(admitted({}, needs(1), needs(5)))).toEqual([
    "cpus  memory 0",
    "UnexpectedAdmissionError",
  ]);
});

test.each([
  ["none", "cpus 0,1 memory 0", "cpus 0,1 memory 0,1"],
  ["best-effort", "cpus 0,1 memory 0", "cpus 0,1 memory 0,1"],
  ["restricted", "TopologyAffinityError", "cpus 0,1 memory 0,1"],
  ["single-numa-node", "TopologyAffinityError", "TopologyAffinityError"],
] as const)(
  "with the policy %s, a pod for which only scraps are left has %s, and one that no node holds %s",
  (policy, scraps, large) => {
    const policies = { topologyManagerPolicy: policy };
    expect(
      places(admitted(policies, pod(sized("a", 3)), pod(sized("a", 3)), pod(sized("a", 2)))).at(-1),
    ).toBe(scraps);
    expect(places(admitted(policies, pod(sized("a", 6, 6))))).toEqual([large]);
  },
);

test("CPUs and memory are aligned with the devices, until those nodes are full", () => {
  const gpuPod = pod(sized("a", 1, 1, { [GPU]: "1" }));
  const outcomes = admitted({ topologyManagerPolicy: "single-numa-node" }, gpuPod, gpuPod, gpuPod);
  expect(places(outcomes)).toEqual(["cpus 1 memory 1", "cpus 1 memory 1", "TopologyAffinityError"]);
  expect(outcomes[0]).toMatchObject({ a: { deviceNodes: [1] } });
});

test("the pod scope aligns containers that would each fit on different NUMA nodes", () => {
  const pods = [pod(sized("a", 2)), pod(sized("a", 2), sized("b", 2))];
  const last = (topologyManagerScope: "container" | "pod") =>
    places(admitted({ topologyManagerPolicy: "restricted", topologyManagerScope }, ...pods)).at(-1);
  expect(last("container")).toBe("cpus 0 memory 0; cpus 1 memory 1");
  expect(last("pod")).toBe("cpus 1 memory 1; cpus 1 memory 1");
});

test("full-pcpus-only refuses half a core", () => {
  expect(
    admitted({ cpuManagerPolicyOptions: { "full-pcpus-only": true } }, pod(sized("a", 3))),
  ).toEqual(["SMTAlignmentError"]);
});

test("no CPU is ever assigned to two pods, and no NUMA node is overcommitted", async () => {
  const containers = (prefix: string, minLength: number) =>
    fc
      .array(fc.tuple(fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: 5 })), {
        minLength,
        maxLength: 2,
      })
      .map((sizes) => sizes.map(([cpus, gibs], i) => sized(`${prefix}${i}`, cpus, gibs)));
  const specs = fc.array(
    fc.record({ containers: containers("c", 1), initContainers: containers("i", 0) }),
    { maxLength: 5 },
  );
  const policies = fc.record({
    topologyManagerPolicy: fc.constantFrom("none", "best-effort", "restricted", "single-numa-node"),
    topologyManagerScope: fc.constantFrom("container", "pod"),
  });
  await fc.assert(
    fc.property(policies, specs, (policy, pods) => {
      const given = admitted(policy, ...pods).flatMap((outcome, i) =>
        typeof outcome === "string" ? [] : [[pods[i]!, outcome] as const],
      );
      const cpus = given.flatMap(([, shares]) => [
        ...new Set(Object.values(shares).flatMap((share) => share.cpus)),
      ]);
      expect(new Set(cpus).size).toBe(cpus.length);
      for (const nodes of ["0", "1", "0,1"]) {
        const needs = given.map(([spec, shares]) => {
          const gibs = (c: coreV1.Container) =>
            shares[c.name]!.memoryNodes.join() === nodes
              ? Number.parseInt(c.resources!.limits!.memory!, 10)
              : 0;
          return Math.max(
            ...spec.initContainers.map(gibs),
            spec.containers.map(gibs).reduce((a, b) => a + b),
          );
        });
        expect(needs.reduce((a, b) => a + b, 0)).toBeLessThanOrEqual(4 * nodes.split(",").length);
      }
    }),
    { numRuns: 500 },
  );
});

test("reserved memory must match the node's reservations and name existing NUMA nodes", () => {
  const made = (reserved: string) => {
    const given = withDefaults(topologyOptions, {
      memoryManagerPolicy: "Static",
      reservedMemory: topologyOptions.reservedMemory.parse(reserved),
    });
    const settings: ReservationSettings = {
      ...given,
      systemReserved: {},
      kubeReserved: {},
      totalReservedMemory: GIB,
    };
    return assignableResources(without(), memory, settings).amounts;
  };
  expect(made("1:memory=1Gi")).toEqual({ memory: { 0: 4 * GIB, 1: 3 * GIB } });
  expect(() => made("")).toThrow("as in --reserved-memory=0:memory=1Gi");
  expect(() => made("2:memory=1Gi")).toThrow("this machine has no NUMA node 2 with 1Gi of memory");
});

test("lists of CPUs are read as the kernel writes them", () => {
  expect([parseCpus("0-2,8\n"), parseCpus("")]).toEqual([[0, 1, 2, 8], []]);
  for (const wrong of ["3-1", "a", "1,,2"]) expect(() => parseCpus(wrong)).toThrow("such as 0-3,8");
});

const reserving = (given: Partial<ReservationSettings>): ReservationSettings => ({
  ...withDefaults(topologyOptions, {}),
  systemReserved: {},
  kubeReserved: {},
  totalReservedMemory: 0,
  ...given,
});

test("the static CPU policy reserves the named CPUs, or else as many as the reservations need", () => {
  const reserved = (given: Partial<ReservationSettings>) =>
    assignableResources(without(), memory, reserving({ cpuManagerPolicy: "static", ...given }))
      .reserved;
  const amounts = { systemReserved: { cpu: "600m" }, kubeReserved: { cpu: "500m" } };
  expect(reserved(amounts)).toEqual([0, 4]);
  expect(reserved({ ...amounts, reservedSystemCPUs: [7] })).toEqual([7]);
  expect(reserved({ ...amounts, cpuManagerPolicy: "none" })).toEqual([]);
  expect(() => reserved({})).toThrow("needs --reserved-cpus");
  expect(() => reserved({ reservedSystemCPUs: [0, 8] })).toThrow("this machine has no CPU 8");
});

test("more than eight NUMA nodes are refused only by the policies that align to them", () => {
  const start = (count: number, given: Partial<ReservationSettings>) => () =>
    assignableResources(
      without(),
      { memory: Object.fromEntries(Array(count).fill(GIB).entries()) },
      reserving(given),
    );
  expect(start(9, {})).not.toThrow();
  expect(start(8, { topologyManagerPolicy: "restricted" })).not.toThrow();
  expect(start(9, { topologyManagerPolicy: "restricted" })).toThrow("at most 8 NUMA nodes");
  expect(start(9, { memoryManagerPolicy: "Static" })).toThrow("at most 8 NUMA nodes");
});

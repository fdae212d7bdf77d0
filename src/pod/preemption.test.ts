import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { defaultGates } from "../testing/default-version.ts";
import type { AdmissionContext } from "./admission.ts";
import { decideAdmission } from "./preemption.ts";
import { SysctlAllowlist } from "./sysctls.ts";
import { makePod } from "./testing.ts";

const CLUSTER_CRITICAL = 2_000_000_000;
const NODE_CRITICAL = 2_000_001_000;

const node: AdmissionContext = {
  allocatable: { pods: 4, cpu: "10", memory: "1Gi", "ephemeral-storage": "10Gi" },
  node: { metadata: { name: "n1" }, spec: {} },
  sysctls: new SysctlAllowlist([], defaultGates),
  apparmor: false,
  pressureConditions: () => [],
};

const podWith = (name: string, resources: object, spec: Partial<coreV1.PodSpec> = {}): coreV1.Pod =>
  makePod({ containers: [{ name: "a", image: "img:1", resources }], ...spec }, { name });
const burstable = (cpu: number, spec: Partial<coreV1.PodSpec> = {}): coreV1.Pod =>
  podWith(`b${cpu}`, { requests: { cpu: String(cpu) } }, spec);
const guaranteed = (cpu: number): coreV1.Pod =>
  podWith(`g${cpu}`, { limits: { cpu: String(cpu), memory: "1Mi" } });
const critical = (cpu: number, priority = NODE_CRITICAL): coreV1.Pod =>
  burstable(cpu, { priority });

test.each<[string, number, coreV1.Pod[], string[] | undefined]>([
  ["nothing if it fits", 1, [burstable(9)], undefined],
  ["the smallest pod that suffices", 3, [burstable(1), burstable(4), burstable(5)], ["b4"]],
  [
    "two Burstable pods before a Guaranteed one",
    3,
    [guaranteed(7), burstable(1), burstable(2)],
    ["b2", "b1"],
  ],
  [
    "no other pod if a Guaranteed one must go and suffices",
    4,
    [guaranteed(7), burstable(3)],
    ["g7"],
  ],
  [
    "a BestEffort pod for a place",
    1,
    [burstable(1), podWith("e", {}), burstable(2), guaranteed(1)],
    ["e"],
  ],
  ["a critical pod of lower priority", 1, [critical(2), critical(8, CLUSTER_CRITICAL)], ["b8"]],
])("a critical pod preempts %s", (_, cpu, others, expected) => {
  const { victims, failure } = decideAdmission(critical(cpu), others, node);
  expect(failure).toBeUndefined();
  expect(victims?.map(({ metadata }) => metadata.name)).toEqual(expected);
});

test.each<[string, coreV1.Pod, string]>([
  ["is not critical", burstable(1, { priority: 1_000_000_000 }), "OutOfcpu"],
  [
    "does not match the node",
    burstable(1, { priority: NODE_CRITICAL, nodeSelector: { a: "b" } }),
    "NodeAffinity",
  ],
  ["would still not fit", critical(7), "UnexpectedAdmissionError"],
])("nothing is preempted for a pod that %s", (_, pod, reason) => {
  expect(decideAdmission(pod, [burstable(6), critical(4)], node)).toEqual({
    failure: { reason, message: expect.any(String) },
  });
});

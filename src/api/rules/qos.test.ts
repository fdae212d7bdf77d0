import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import { qosClass } from "./qos.ts";

const pod = (
  requests?: Record<string, string>,
  limits?: Record<string, string>,
): coreV1.PodSpec => ({
  containers: [{ name: "a", resources: { requests, limits } }],
});
const both = { cpu: "1", memory: "1Gi" };

const cases: [title: string, spec: coreV1.PodSpec, expected: coreV1.PodQOSClass][] = [
  ["asks for nothing", pod(), "BestEffort"],
  ["asks for zero in other words", pod({ cpu: "0e3" }, { memory: "0.0Ki" }), "BestEffort"],
  ["requests something", pod({ cpu: "1" }), "Burstable"],
  ["limits both resources", pod(undefined, both), "Guaranteed"],
  [
    "requests its limits in other words",
    pod({ cpu: "1000m", memory: "1024Mi" }, both),
    "Guaranteed",
  ],
  ["limits one resource", pod(undefined, { cpu: "1" }), "Burstable"],
  ["requests less than its limit", pod({ cpu: "500m", memory: "1Gi" }, both), "Burstable"],
  [
    "has one container without a limit",
    { containers: [...pod(both, both).containers, { name: "b" }] },
    "Burstable",
  ],
  ["is limited as a whole", { ...pod({ cpu: "1" }), resources: { limits: both } }, "Guaranteed"],
  [
    "is asked about as a whole and says nothing",
    { ...pod({ cpu: "1" }), resources: {} },
    "BestEffort",
  ],
];

test.each(cases)("a pod that %s has its class", (_, spec, expected) => {
  expect(qosClass(spec)).toBe(expected);
});

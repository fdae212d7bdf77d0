import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import { podLimits, podRequests } from "./resources.ts";

type List = Record<string, string>;
const container = (requests: List, limits: List = {}): coreV1.Container => ({
  name: "c",
  resources: { requests, limits },
});
const sidecar = (requests: List): coreV1.Container => ({
  ...container(requests),
  restartPolicy: "Always",
});

// The expected values are those of k8s.io/component-helpers v0.35.
const cases: [title: string, spec: coreV1.PodSpec, requests: Record<string, number>][] = [
  ["nothing where it says nothing", { containers: [{ name: "c" }] }, {}],
  [
    "what its containers and sidecars do together",
    {
      containers: [container({ cpu: "100m" }), container({ cpu: "200m" })],
      initContainers: [sidecar({ cpu: "50m", "example.com/gpu": "1" })],
    },
    { cpu: 350, "example.com/gpu": 1 },
  ],
  [
    "what an init container does with the sidecars before it, where that is more",
    {
      containers: [container({ cpu: "100m" })],
      initContainers: [
        sidecar({ cpu: "50m" }),
        container({ cpu: "400m" }),
        sidecar({ cpu: "10m" }),
      ],
    },
    { cpu: 450 },
  ],
  [
    "what it says as a whole, also nothing, and its overhead",
    {
      containers: [container({ cpu: "1", memory: "1Gi", "ephemeral-storage": "1Ki" })],
      resources: { requests: { cpu: "0", memory: "2Gi" } },
      overhead: { cpu: "20m" },
    },
    { cpu: 20, memory: 2 ** 31, "ephemeral-storage": 1024 },
  ],
  [
    "whole bytes and thousandths of the sum, not of each part",
    {
      containers: [
        container({ cpu: "100u", memory: "1500m" }),
        container({ cpu: "100u", memory: "500m" }),
      ],
    },
    { cpu: 1, memory: 2 },
  ],
];

test.each(cases)("a pod requests %s", (_, spec, requests) => {
  expect(Object.fromEntries(podRequests(spec))).toEqual(requests);
});

test("an unset request can have an assumed value, but an explicit zero cannot", () => {
  const spec = { containers: [container({}), container({ cpu: "0" })] };
  expect(Object.fromEntries(podRequests(spec, { cpu: "100m" }))).toEqual({ cpu: 100 });
});

test("overhead is added only to limits that are set", () => {
  const spec = {
    containers: [container({}, { cpu: "1", memory: "0" })],
    overhead: { cpu: "250m", memory: "1Ki", "example.com/x": "1" },
  };
  expect(Object.fromEntries(podLimits(spec))).toEqual({ cpu: 1250, memory: 0 });
  expect(Object.fromEntries(podLimits({ ...spec, resources: { limits: { cpu: "3" } } }))).toEqual({
    cpu: 3250,
    memory: 0,
  });
});

import { expect, test } from "bun:test";
import { defaultGates } from "../../testing/default-version.ts";
import { kindNamed } from "../kinds/mod.ts";
import { validate } from "./mod.ts";

type Name = Parameters<typeof kindNamed>[0];

function refused(kind: Name, before: object, status: object, spec: object = {}): string[] {
  const [next, old] = [status, before].map((status) => ({
    metadata: { name: "x", namespace: "n" },
    spec,
    status,
  }));
  return validate(kindNamed(kind), next!, old, "status", defaultGates).map(
    (e) => `${e.field}: ${e.message}`,
  );
}

const counters: [kind: Name, before: object, status: object, finding: string][] = [
  [
    "apps/v1/Deployment",
    {},
    { replicas: 1, updatedReplicas: 2 },
    "status.updatedReplicas: Invalid value: 2: cannot be greater than status.replicas",
  ],
  [
    "apps/v1/Deployment",
    { collisionCount: 1 },
    {},
    "status.collisionCount: Invalid value: 0: cannot be decremented",
  ],
  [
    "apps/v1/ReplicaSet",
    {},
    { replicas: 1, availableReplicas: 1 },
    "status.availableReplicas: Invalid value: 1: cannot be greater than readyReplicas",
  ],
  [
    "apps/v1/StatefulSet",
    {},
    { currentReplicas: 1 },
    "status.currentReplicas: Invalid value: 1: cannot be greater than status.replicas",
  ],
  [
    "apps/v1/DaemonSet",
    {},
    { numberReady: -1 },
    "status.numberReady: Invalid value: -1: must be greater than or equal to 0",
  ],
  [
    "v1/ReplicationController",
    {},
    { readyReplicas: 1 },
    "status.readyReplicas: Invalid value: 1: cannot be greater than status.replicas",
  ],
  [
    "autoscaling/v2/HorizontalPodAutoscaler",
    {},
    { desiredReplicas: -1 },
    "status.desiredReplicas: Invalid value: -1: must be greater than or equal to 0",
  ],
  [
    "policy/v1/PodDisruptionBudget",
    {},
    { expectedPods: -1 },
    "status.expectedPods: Invalid value: -1: must be greater than or equal to 0",
  ],
  [
    "policy/v1/PodDisruptionBudget",
    {},
    { conditions: [{ type: "A", status: "True", reason: "R" }] },
    "status.conditions[0].lastTransitionTime: Required value",
  ],
];

test.each(counters)(
  "the status of a %s can't go from %j to %j",
  (kind, before, status, finding) => {
    expect(refused(kind, before, status)).toEqual([finding]);
    // An earlier release may have stored an invalid status.
    expect(refused(kind, status, status)).toEqual([]);
  },
);

const spec = {
  nodeName: "n",
  restartPolicy: "OnFailure",
  containers: [{ name: "a" }, { name: "b" }],
  initContainers: [{ name: "sidecar", restartPolicy: "Always" }, { name: "init" }],
};
const ended = (name: string, exitCode = 0) => ({ name, state: { terminated: { exitCode } } });
const running = (name: string) => ({ name, state: { running: {} } });

test("a container that cannot restart stays terminated", () => {
  const before = {
    containerStatuses: [ended("a", 1), ended("b")],
    initContainerStatuses: [ended("sidecar"), ended("init")],
    ephemeralContainerStatuses: [ended("debug", 1)],
  };
  const next = Object.fromEntries(
    Object.entries(before).map(([list, all]) => [list, all.map(({ name }) => running(name))]),
  );
  expect(refused("v1/Pod", before, next, spec)).toEqual(
    ["containerStatuses[1]", "initContainerStatuses[1]", "ephemeralContainerStatuses[0]"].map(
      (at) => `status.${at}.state: Forbidden: may not be transitioned to non-terminated state`,
    ),
  );
});

const ofPods: [status: object, finding: string][] = [
  [{ qosClass: "Guaranteed" }, "field is immutable"],
  [{ nominatedNodeName: "m" }, "may not be set on pods that are already bound to a node"],
  [{ observedGeneration: -1 }, "must be a non-negative integer"],
  [
    { podIPs: [{ ip: "192.0.2.1" }, { ip: "192.0.2.2" }] },
    "may specify no more than one IP for each IP family",
  ],
  [{ hostIPs: [{ ip: "192.0.2.1" }] }, "must be equal to `hostIP`"],
  [
    { resourceClaimStatuses: [{ name: "gpu" }] },
    "must match the name of an entry in `spec.resourceClaims`",
  ],
];

test.each(ofPods)("a pod's status can't get %j", (status, finding) => {
  const before = { qosClass: "BestEffort" };
  expect(refused("v1/Pod", before, { ...before, ...status }, spec)).toEqual([
    expect.stringContaining(finding),
  ]);
});

test("any phase is accepted, which controller tests rely on", () => {
  expect(
    refused(
      "v1/Pod",
      {},
      { phase: "Tested", podIPs: [{ ip: "192.0.2.1" }, { ip: "2001:db8::1" }] },
      spec,
    ),
  ).toEqual([]);
});

test("a pod's status names only containers, resources and devices that it has", () => {
  const spec = { containers: [{ name: "c", resources: { requests: { "example.com/a": "1" } } }] };
  const fields = (status: object): string[] =>
    refused("v1/Pod", {}, status, spec).map((error) => error.split(": ")[0]!);
  const mapped = (resourceName: string): object => ({
    extendedResourceClaimStatus: {
      resourceClaimName: "a",
      requestMappings: [{ containerName: "c", resourceName, requestName: "r" }],
    },
  });
  const allocated = (name: string, health: string): object => ({
    containerStatuses: [
      { name: "c", allocatedResourcesStatus: [{ name, resources: [{ resourceID: "d", health }] }] },
    ],
  });
  const at = "status.containerStatuses[0].allocatedResourcesStatus[0]";
  expect(fields({ ...mapped("example.com/a"), ...allocated("claim:a/r", "Healthy") })).toEqual([]);
  expect(fields(mapped("example.com/b"))).toEqual([
    "status.extendedResourceClaimStatus.requestMappings[0].resourceName",
  ]);
  expect(fields(allocated("claim:a/r", "Well"))).toEqual([
    `${at}.name`,
    `${at}.resources[0].health`,
  ]);
});

test("a Job counts each terminated pod once", () => {
  expect(
    refused("batch/v1/Job", {}, { uncountedTerminatedPods: { succeeded: ["a"], failed: ["a"] } }),
  ).toEqual(['status.uncountedTerminatedPods.failed[0]: Duplicate value: "a"']);
});

test("a driver reports a device's addresses with their prefix length, and its share by a UUID", () => {
  const device = { driver: "d.example.com", pool: "p", device: "d" };
  const fields = (more: object): string[] => {
    const allocation = { devices: { results: [{ ...device, request: "r" }] } };
    const errors = refused(
      "resource.k8s.io/v1/ResourceClaim",
      { allocation },
      { allocation, devices: [{ ...device, ...more }] },
    );
    return errors.map((error) => error.split(": ")[0]!);
  };
  expect(fields({ networkData: { ips: ["192.0.2.7/24", "2001:db8::7/64"] } })).toEqual([]);
  expect(fields({ networkData: { ips: ["192.0.2.7"] } })).toEqual([
    "status.devices[0].networkData.ips[0]",
  ]);
  expect(fields({ shareID: "a" })).toContain("status.devices[0].shareID");
});

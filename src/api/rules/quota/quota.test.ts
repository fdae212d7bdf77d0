// The expected values are those of upstream's evaluators.
import { expect, test } from "bun:test";
import type { KubeObject } from "../../object.ts";
import {
  evaluatorOf,
  type GroupResource,
  inScopes,
  resourceForQuotaName,
  toResourceList,
} from "./mod.ts";

const pods = { group: "", resource: "pods" };
const now = Date.parse("2026-01-01T12:00:00Z");
const usage = (of: GroupResource, object: object) =>
  toResourceList(evaluatorOf(of)!.usage(object as KubeObject, now));
const pod = (requests: object, more: object = {}, status: object = {}) => ({
  metadata: {},
  spec: {
    containers: [
      { name: "c", resources: { requests, limits: { cpu: "2", "example.com/gpu": "1" } } },
    ],
    ...more,
  },
  status,
});

test("a pod counts with what it requests, extended resources and huge pages included", () => {
  expect(
    usage(
      pods,
      pod(
        { cpu: "500m", "hugepages-2Mi": "4Mi", "example.com/gpu": "1" },
        { overhead: { cpu: "100m" } },
      ),
    ),
  ).toEqual({
    "count/pods": "1",
    cpu: "600m",
    "hugepages-2Mi": "4Mi",
    "limits.cpu": "2100m",
    pods: "1",
    "requests.cpu": "600m",
    "requests.example.com/gpu": "1",
    "requests.hugepages-2Mi": "4Mi",
  });
});

test("a pod that is being resized is charged the larger of its desired and actual resources", () => {
  const status = (reason: string) => ({
    conditions: [{ type: "PodResizePending", reason }],
    containerStatuses: [
      { name: "c", resources: { requests: { cpu: "1" } }, allocatedResources: { cpu: "1500m" } },
    ],
  });
  expect(usage(pods, pod({ cpu: "3" }, {}, status("Deferred")))["requests.cpu"]).toBe("3");
  expect(usage(pods, pod({ cpu: "3" }, {}, status("Infeasible")))["requests.cpu"]).toBe("1500m");
});

test("a terminal pod, or one past its grace period, counts only as an object", () => {
  const gone = {
    ...pod({ cpu: "1" }),
    metadata: { deletionTimestamp: "2026-01-01T11:00:00Z", deletionGracePeriodSeconds: 30 },
  };
  for (const object of [pod({ cpu: "1" }, {}, { phase: "Failed" }), gone])
    expect(usage(pods, object)).toEqual({ "count/pods": "1" });
});

test("a claim counts in whole bytes, also for its storage class", () => {
  const claim = {
    metadata: {},
    spec: { storageClassName: "gold", resources: { requests: { storage: "1500m" } } },
  };
  expect(usage({ group: "", resource: "persistentvolumeclaims" }, claim)).toEqual({
    "count/persistentvolumeclaims": "1",
    "gold.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
    "gold.storageclass.storage.k8s.io/requests.storage": "2",
    persistentvolumeclaims: "1",
    "requests.storage": "2",
  });
});

test("a claim with subrequests is charged its worst case", () => {
  const exactly = { deviceClassName: "gpu", allocationMode: "ExactCount", count: 2 };
  const firstAvailable = [
    { ...exactly, count: 5 },
    { ...exactly, deviceClassName: "nic", allocationMode: "All" },
    exactly,
  ];
  const claim = {
    metadata: {},
    spec: { devices: { requests: [{ exactly }, { firstAvailable }] } },
  };
  expect(usage({ group: "resource.k8s.io", resource: "resourceclaims" }, claim)).toEqual({
    "count/resourceclaims.resource.k8s.io": "1",
    "gpu.deviceclass.resource.k8s.io/devices": "7",
    "nic.deviceclass.resource.k8s.io/devices": "32",
  });
});

test("each quota resource name maps to one API resource", () => {
  const about = (name: string) => {
    const of = resourceForQuotaName(name);
    return of && `${of.group}/${of.resource}`;
  };
  expect(about("requests.example.com/gpu")).toBe("/pods");
  expect(about("services.nodeports")).toBe("/services");
  expect(about("gold.storageclass.storage.k8s.io/requests.storage")).toBe(
    "/persistentvolumeclaims",
  );
  expect(about("secrets")).toBe("/secrets");
  expect(about("count/widgets.a.example.com")).toBe("a.example.com/widgets");
  expect(about("example.com/gpu")).toBeUndefined();
});

test("a quota covers a pod only if all of its scopes match", () => {
  const term = { topologyKey: "zone", namespaceSelector: {} };
  const affinity = {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: term }],
    },
  };
  const object = pod(
    { cpu: "1" },
    { priorityClassName: "high", activeDeadlineSeconds: 0, affinity },
  ) as unknown as KubeObject;
  const isIn = (...scopes: string[]) => inScopes(evaluatorOf(pods)!, { scopes } as never, object);
  expect(isIn("Terminating", "NotBestEffort", "PriorityClass", "CrossNamespacePodAffinity")).toBe(
    true,
  );
  for (const other of ["NotTerminating", "BestEffort", "VolumeAttributesClass"])
    expect(isIn("Terminating", other)).toBe(false);
  const selected = (operator: string, ...values: string[]) =>
    inScopes(
      evaluatorOf(pods)!,
      {
        scopeSelector: { matchExpressions: [{ scopeName: "PriorityClass", operator, values }] },
      } as never,
      object,
    );
  expect([
    selected("In", "high"),
    selected("NotIn", "high"),
    selected("NotIn", "low"),
    selected("DoesNotExist"),
  ]).toEqual([true, false, true, false]);
  expect(
    inScopes(evaluatorOf({ group: "", resource: "secrets" })!, { scopes: ["Terminating"] }, object),
  ).toBe(false);
});

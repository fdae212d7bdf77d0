import { describe, expect, test } from "bun:test";
import { kinds } from "../../testing/default-version.ts";
import type * as core from "../gen/core/v1.ts";
import { kindNamed } from "../kinds/mod.ts";
import { humanDuration } from "./column.ts";

describe("humanDuration", () => {
  const second = 1000;
  const rows: [milliseconds: number, text: string][] = [
    [-5 * second, "<invalid>"],
    [-1 * second, "0s"],
    [0, "0s"],
    [119 * second, "119s"],
    [120 * second, "2m"],
    [150 * second, "2m30s"],
    [600 * second, "10m"],
    [3 * 3600 * second, "3h"],
    [(3 * 3600 + 61) * second, "3h1m"],
    [9 * 3600 * second, "9h"],
    [49 * 3600 * second, "2d1h"],
    [8 * 86_400 * second, "8d"],
    [3 * 365 * 86_400 * second, "3y"],
  ];
  for (const [ms, text] of rows)
    test(`shows ${ms} ms as ${text}`, () => expect(humanDuration(ms)).toBe(text));
});

const running = (ready: boolean, restartCount = 0): core.ContainerStatus =>
  ({
    name: "c",
    ready,
    restartCount,
    image: "",
    imageID: "",
    state: { running: {} },
  }) as core.ContainerStatus;
const waiting = (reason: string): core.ContainerStatus => ({
  ...running(false),
  state: { waiting: { reason } },
});
const ended = (exitCode: number, reason = ""): core.ContainerStatus =>
  ({ ...running(false), state: { terminated: { exitCode, reason } } }) as core.ContainerStatus;

const pod = (
  status: core.PodStatus,
  more: Partial<core.Pod> = {},
  spec: Partial<core.PodSpec> = {},
): core.Pod => ({
  metadata: { name: "p" },
  spec: { containers: [{ name: "c" }], ...spec } as core.PodSpec,
  status,
  ...more,
});

describe("a pod's status", () => {
  const rows: [title: string, pod: core.Pod, ready: string, status: string][] = [
    ["waiting for a node", pod({ phase: "Pending" }), "0/1", "Pending"],
    [
      "being made",
      pod({ phase: "Pending", containerStatuses: [waiting("ContainerCreating")] }),
      "0/1",
      "ContainerCreating",
    ],
    ["running", pod({ phase: "Running", containerStatuses: [running(true)] }), "1/1", "Running"],
    [
      "running, not ready",
      pod({ phase: "Running", containerStatuses: [running(false)] }),
      "0/1",
      "Running",
    ],
    [
      "crashing",
      pod({ phase: "Running", containerStatuses: [waiting("CrashLoopBackOff")] }),
      "0/1",
      "CrashLoopBackOff",
    ],
    [
      "done",
      pod({ phase: "Succeeded", containerStatuses: [ended(0, "Completed")] }),
      "0/1",
      "Completed",
    ],
    [
      "failed in one of two",
      pod(
        { phase: "Failed", containerStatuses: [ended(0, "Completed"), ended(1, "Error")] },
        {},
        { containers: [{}, {}] as core.Container[] },
      ),
      "0/2",
      "Error",
    ],
    [
      "failed without a reason",
      pod({ phase: "Failed", containerStatuses: [ended(3)] }),
      "0/1",
      "ExitCode:3",
    ],
    [
      "being deleted",
      pod(
        { phase: "Running", containerStatuses: [running(true)] },
        { metadata: { name: "p", deletionTimestamp: "2026-01-01T00:00:00Z" } },
      ),
      "1/1",
      "Terminating",
    ],
    [
      "initializing",
      pod(
        {
          phase: "Pending",
          initContainerStatuses: [{ ...running(false), name: "i" }],
          containerStatuses: [waiting("PodInitializing")],
        },
        {},
        { initContainers: [{ name: "i" }] as core.Container[] },
      ),
      "0/1",
      "Init:0/1",
    ],
    [
      "failing to initialize",
      pod(
        { phase: "Pending", initContainerStatuses: [{ ...ended(1, "Error"), name: "i" }] },
        {},
        { initContainers: [{ name: "i" }] as core.Container[] },
      ),
      "0/1",
      "Init:Error",
    ],
  ];
  for (const [title, object, ready, status] of rows) {
    test(title, () =>
      expect(kindNamed("v1/Pod").table.cells(object).slice(1, 3)).toEqual([ready, status]),
    );
  }
});

test("every kind's row has a cell for each column", () => {
  // Every stored object has the fields that a printer reads unconditionally.
  const spec = { scaleTargetRef: {}, source: {}, containers: [] };
  const object = {
    metadata: { name: "x" },
    spec,
    roleRef: {},
    involvedObject: {},
    usage: {},
    containers: [],
  };
  for (const kind of kinds)
    expect(kind.table.cells(object).length, kind.kind).toBe(kind.table.columns.length);
});

describe("cells are upstream's", () => {
  const ingress = [{ ip: "9.1.1.1" }, { hostname: "a.b" }, { ip: "9.1.1.1" }];
  const average = { type: "AverageValue", averageValue: "2" };
  const metrics = [
    { resource: { name: "memory", target: average } },
    { external: { target: average } },
    { pods: { target: average } },
  ];
  const scaler = { spec: { scaleTargetRef: {}, maxReplicas: 3, metrics } };
  const rows: [
    kind: Parameters<typeof kindNamed>[0],
    column: string,
    object: object,
    cell: string | number,
  ][] = [
    ["v1/Event", "Object", { involvedObject: { kind: "Pod" } }, "pod"],
    ["v1/Event", "Count", {}, 1],
    [
      "v1/Node",
      "External-IP",
      { spec: {}, status: { addresses: [{ type: "ExternalIP", address: "" }] } },
      "",
    ],
    [
      "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding",
      "ParamRef",
      {
        spec: {
          paramRef: {
            selector: {
              matchLabels: { a: "b" },
              matchExpressions: [{ key: "k", operator: "In", values: ["x", "y"] }],
            },
          },
        },
      },
      "&LabelSelector{MatchLabels:map[string]string{a: b,},MatchExpressions:[]LabelSelectorRequirement{LabelSelectorRequirement{Key:k,Operator:In,Values:[x y],},},}",
    ],
    [
      "v1/Event",
      "Last Seen",
      { firstTimestamp: "2020-01-01T00:00:00Z", series: { count: 2 } },
      "<unknown>",
    ],
    [
      "v1/Endpoints",
      "Endpoints",
      { subsets: [{ addresses: [{ ip: "fd::1" }], ports: [{ port: 80 }] }] },
      "[fd::1]:80",
    ],
    ["v1/Endpoints", "Endpoints", { subsets: [{ notReadyAddresses: [{ ip: "9.1.1.1" }] }] }, ""],
    [
      "v1/Service",
      "External-IP",
      { spec: { type: "LoadBalancer" }, status: { loadBalancer: { ingress } } },
      "9.1.1.1,a.b",
    ],
    [
      "v1/PersistentVolume",
      "Access Modes",
      { spec: { accessModes: ["ReadWriteMany", "ReadWriteOnce"] } },
      "RWO,RWX",
    ],
    ["v1/PersistentVolume", "Claim", { spec: { claimRef: { name: "c" } } }, "/c"],
    ["discovery.k8s.io/v1/EndpointSlice", "Ports", { ports: [{ name: "x" }, { port: 2 }] }, "x,2"],
    [
      "networking.k8s.io/v1/Ingress",
      "Hosts",
      { spec: { rules: [..."abcde"].map((host) => ({ host })) } },
      "a,b,c + 2 more...",
    ],
    [
      "networking.k8s.io/v1/IngressClass",
      "Parameters",
      { spec: { parameters: { kind: "Mine", name: "n" } } },
      "Mine/n",
    ],
    [
      "rbac.authorization.k8s.io/v1/RoleBinding",
      "ServiceAccounts",
      { roleRef: {}, subjects: [{ kind: "ServiceAccount", name: "s" }] },
      "/s",
    ],
    [
      "autoscaling/v2/HorizontalPodAutoscaler",
      "Targets",
      scaler,
      "memory: <unknown>/2, <unknown>/2 (avg) + 1 more...",
    ],
    ["autoscaling/v2/HorizontalPodAutoscaler", "MaxPods", scaler, 3],
  ];
  test.each(rows)("%s, %s", (kind, column, object, cell) => {
    const { columns, cells } = kindNamed(kind).table;
    expect(
      cells({ metadata: { name: "x" }, ...object } as never)[
        columns.findIndex(({ name }) => name === column)
      ],
    ).toBe(cell);
  });
});

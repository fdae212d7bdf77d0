import { expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { healthOf } from "./health.ts";
import { reasonOf } from "./reasons.ts";

const metadata = { name: "web", namespace: "default", uid: "1", labels: { app: "web" } };
const waitingPod = (reason: string): core.Pod =>
  ({
    metadata,
    spec: { containers: [{ name: "app" }] },
    status: {
      phase: "Pending",
      containerStatuses: [{ name: "app", state: { waiting: { reason } } }],
    },
  }) as unknown as core.Pod;
const deployment = {
  metadata: { ...metadata, uid: "2" },
  spec: { replicas: 1, selector: { matchLabels: metadata.labels } },
};
const failedMount = {
  involvedObject: { uid: "1" },
  message: 'secret "keys" not found',
} as core.Event;

test.each<[string, object, core.Pod[], core.Event[], string]>([
  ["pods", waitingPod("ContainerCreating"), [], [failedMount], 'secret "keys" not found'],
  [
    "pods",
    waitingPod("ContainerCreating"),
    [],
    [],
    "The kubelet is pulling its images and mounting its volumes",
  ],
  [
    "deployments.apps",
    deployment,
    [waitingPod("ImagePullBackOff")],
    [],
    "Pod web: Container app cannot start (ImagePullBackOff)",
  ],
  [
    "deployments.apps",
    deployment,
    [waitingPod("ContainerCreating")],
    [failedMount],
    'Pod web: secret "keys" not found',
  ],
  ["deployments.apps", deployment, [], [], "Its pods are being created"],
  [
    "persistentvolumeclaims",
    { metadata, status: { phase: "Pending" } },
    [],
    [],
    "It waits for a PersistentVolume, or for the first pod that uses it",
  ],
  [
    "persistentvolumeclaims",
    {
      metadata: {
        ...metadata,
        deletionTimestamp: "2026-01-01T00:00:00Z",
        finalizers: ["kubernetes.io/pvc-protection"],
      },
    },
    [],
    [],
    "It is being deleted, and waits for kubernetes.io/pvc-protection",
  ],
])("a row of %s that needs attention has a reason (%#)", (kind, object, pods, warnings, reason) => {
  expect(
    reasonOf(kind, object as KubeObject, healthOf(kind, object as KubeObject, 0)!, {
      pods,
      warnings,
      now: 0,
    }),
  ).toBe(reason);
});

test.each([
  ["pods", { schedulerName: "typo" }, [{ type: "Ready" }], "No scheduler named typo has tried"],
  ["pods", {}, [], "No scheduler named default-scheduler has tried"],
  ["pods", { nodeName: "n" }, [], "It has not started yet"],
  ["pods", {}, [{ type: "Ready" }, { type: "PodScheduled" }], "It has not started yet"],
  ["boxes.example.com", {}, [], "It has not started yet"],
])(
  "only a pod that no scheduler has tried blames one: %s %j %j",
  (kind, spec, conditions, text) => {
    const object = { metadata, spec: { containers: [], ...spec }, status: { conditions } };
    const evidence = { pods: [], warnings: [], now: 0 };
    expect(reasonOf(kind, object, { label: "Pending", tone: "busy" }, evidence)).toStartWith(text);
  },
);

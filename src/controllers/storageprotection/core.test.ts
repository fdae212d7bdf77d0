import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { changedFinalizers, claimsInUse, protectedClaims, withUnusedCondition } from "./core.ts";

const NOW = "2026-01-01T00:00:00Z";
const deleted = { deletionTimestamp: NOW };
const both = ["shop/data", "shop/web-scratch"];

/** A scheduled pod with a PVC, an ephemeral PVC and a volume that is neither. */
const pod = (metadata: core.Pod["metadata"] = {}, status?: core.PodStatus): core.Pod => ({
  metadata: { namespace: "shop", name: "web", ...metadata },
  spec: {
    nodeName: "one",
    containers: [],
    volumes: [
      { name: "v", persistentVolumeClaim: { claimName: "data" } },
      { name: "scratch", ephemeral: {} },
      { name: "tmp", emptyDir: {} },
    ],
  },
  status,
});

const unscheduled: core.Pod = { ...pod(), spec: { ...pod().spec, nodeName: undefined } };
const withoutVolumes: core.Pod = { ...pod(), spec: { nodeName: "one", containers: [] } };

const containers = (...states: (core.ContainerState | undefined)[]): core.ContainerStatus[] =>
  states.map((state) => ({
    name: "c",
    image: "c",
    imageID: "",
    ready: false,
    restartCount: 0,
    state,
  }));
const terminated = { terminated: { exitCode: 0 } };
const waiting = { waiting: {} };
const running = { running: {} };

test.each<[string, string[], core.Pod]>([
  ["is scheduled", both, pod()],
  ["has finished", both, pod({}, { phase: "Succeeded" })],
  ["is terminating", both, pod({ ...deleted, deletionGracePeriodSeconds: 30 })],
  ["has no grace period, but is not deleted", both, pod({ deletionGracePeriodSeconds: 0 })],
  ["is shut down", ["shop/data"], pod({ ...deleted, deletionGracePeriodSeconds: 0 })],
  ["is unscheduled", [], unscheduled],
  ["has no volumes", [], withoutVolumes],
])("a pod that %s blocks the deletion of %p", (_, claims, given) => {
  expect(protectedClaims(given)).toEqual(claims);
});

test.each<[string, string[], core.Pod]>([
  ["is unscheduled", both, unscheduled],
  ["waits to restart", both, pod({}, { containerStatuses: containers(terminated, waiting) })],
  ["has succeeded", [], pod({}, { phase: "Succeeded" })],
  ["has failed", [], pod({}, { phase: "Failed" })],
  ["has no volumes", [], withoutVolumes],
  ["was deleted before it started", [], pod(deleted)],
])("a pod that %s uses %p", (_, claims, given) => {
  expect(claimsInUse(given)).toEqual(claims);
});

test.each(["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"])(
  "a terminating pod uses its PVCs while one of its %s may be running",
  (field) => {
    const inUse = (last: core.ContainerState | undefined) =>
      claimsInUse(pod(deleted, { [field]: containers(terminated, last) }));
    expect([running, undefined, waiting].map(inUse)).toEqual([both, both, []]);
  },
);

test.each<[string, core.Pod["metadata"], boolean, string[] | undefined]>([
  ["is added to a new object", {}, false, ["own"]],
  ["is added after others", { finalizers: ["a"] }, true, ["a", "own"]],
  ["stays on an unused object", { finalizers: ["own"] }, false, undefined],
  ["stays on a deleted object in use", { ...deleted, finalizers: ["own"] }, true, undefined],
  ["alone leaves a deleted, unused one", { ...deleted, finalizers: ["a", "own"] }, false, ["a"]],
  ["is not added to a deleted one in use", { ...deleted, finalizers: ["a"] }, true, undefined],
  ["is not removed twice", { ...deleted, finalizers: ["a"] }, false, undefined],
])("the finalizer %s", (_, metadata, isUsed, finalizers) => {
  expect(changedFinalizers({ metadata }, "own", isUsed)).toEqual(finalizers);
});

const resizing = { type: "Resizing", status: "True" } as const;
const bound = (...conditions: core.PersistentVolumeClaimCondition[]) =>
  ({
    metadata: { name: "data" },
    spec: {},
    status: { phase: "Bound", conditions },
  }) satisfies core.PersistentVolumeClaim;

test("a bound PVC's Unused condition follows its use, and keeps its time until that changes", () => {
  const unused = withUnusedCondition(bound(resizing), false, Date.parse(NOW))!;
  expect(unused).toEqual(
    bound(resizing, {
      type: "Unused",
      status: "True",
      reason: "NoPodsUsingPVC",
      message: "No pods are currently referencing this PVC",
      lastTransitionTime: NOW,
    }),
  );
  const later = "2026-01-02T00:00:00Z";
  expect(withUnusedCondition(unused, false, Date.parse(later))).toBeUndefined();
  expect(withUnusedCondition(unused, true, Date.parse(later))).toEqual(
    bound(resizing, {
      type: "Unused",
      status: "False",
      reason: "PodUsingPVC",
      message: "A pod is currently referencing this PVC",
      lastTransitionTime: later,
    }),
  );
});

test("a PVC that is pending or terminating gets no Unused condition", () => {
  const claims: core.PersistentVolumeClaim[] = [
    { ...bound(), status: undefined },
    { ...bound(), status: { phase: "Pending" } },
    { ...bound(), metadata: deleted },
  ];
  for (const claim of claims) expect(withUnusedCondition(claim, false, 0)).toBeUndefined();
});

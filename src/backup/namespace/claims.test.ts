import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import {
  type ClaimDecision,
  type ClaimState,
  decideClaim,
  podsHolding,
  volumeForCreation,
} from "./claims.ts";

const deleting = { deletionTimestamp: "2030-01-01T00:00:00Z" };

const volume = (policy: string, claimRef: object | undefined, metadata = {}) =>
  ({
    metadata: { name: "pv", ...metadata },
    spec: {
      persistentVolumeReclaimPolicy: policy,
      claimRef: claimRef && { namespace: "team", name: "data", ...claimRef },
    },
  }) as core.PersistentVolume;

const claim = (volumeName: string, metadata = {}) =>
  ({ metadata: { uid: "new", ...metadata }, spec: { volumeName } }) as core.PersistentVolumeClaim;

const released = volume("Delete", { uid: "old" });
const lostNode = { hasData: true, hasLostNode: true };
const noData = { hasData: false, hasLostNode: false };

test.each<[string, Partial<ClaimState>, ClaimDecision]>([
  ["both are gone", {}, "create"],
  ["only the PVC exists", { liveClaim: claim("pv") }, "create"],
  ["the backup lacks the data", { provisioned: noData }, "no data"],
  ["a driver has deleted the data", { provisioned: undefined }, "no data"],
  ["an NFS volume is gone", { provisioned: undefined, saved: volume("Retain", {}) }, "create"],
  [
    "both are bound",
    { liveClaim: claim("pv"), liveVolume: volume("Delete", { uid: "new" }) },
    "keep",
  ],
  ["an interrupted restore has made the PV", { liveVolume: volume("Delete", {}) }, "keep"],
  ["that PV has no data", { liveVolume: volume("Delete", {}), provisioned: noData }, "no data"],
  ["the PV was retained", { liveVolume: volume("Retain", { uid: "old" }) }, "rebind"],
  ["the PV was made available", { liveVolume: volume("Retain", undefined) }, "rebind"],
  ["the PV is about to be deleted", { liveVolume: released }, "wait"],
  ["the PV is being deleted", { liveVolume: volume("Retain", {}, deleting) }, "wait"],
  ["the PVC is being deleted", { liveClaim: claim("pv", deleting) }, "wait"],
  ["no node is left to delete the PV", { liveVolume: released, provisioned: lostNode }, "recreate"],
  ["the PVC has another volume", { liveClaim: claim("other") }, "superseded"],
  ["the PV has another PVC", { liveVolume: volume("Retain", { name: "other" }) }, "taken"],
  ["the PV is another namespace's", { liveVolume: volume("Retain", { namespace: "x" }) }, "taken"],
  [
    "only a removed node had the data",
    { liveVolume: released, provisioned: { ...lostNode, hasData: false } },
    "no data",
  ],
  ["a driver is about to delete the PV", { liveVolume: released, provisioned: undefined }, "wait"],
  [
    "an NFS volume was retained",
    { liveVolume: volume("Retain", { uid: "old" }), provisioned: undefined },
    "rebind",
  ],
  [
    "a PVC holds its deleted PV",
    { liveClaim: claim("pv"), liveVolume: volume("Delete", { uid: "new" }, deleting) },
    "keep",
  ],
  [
    "the PV is reserved for the PVC",
    { liveClaim: claim("pv"), liveVolume: volume("Delete", {}) },
    "keep",
  ],
])("if %s, the decision is right", (_, state, decision) => {
  const provisioned = { hasData: true, hasLostNode: false };
  const usual = { saved: released, liveClaim: undefined, liveVolume: undefined, provisioned };
  expect(decideClaim({ ...usual, ...state })).toBe(decision);
});

test("a deleted PVC is held by the scheduled pods that use it, and are not being deleted", () => {
  const pod = (name: string, claimName: string, nodeName?: string, metadata = {}) =>
    ({
      metadata: { name, ...metadata },
      spec: { nodeName, volumes: [{ name: "v", persistentVolumeClaim: { claimName } }] },
    }) as core.Pod;
  const pods = [
    pod("user", "data", "n"),
    pod("other", "logs", "n"),
    pod("pending", "data"),
    pod("ending", "data", "n", deleting),
  ];
  expect(podsHolding(claim("pv", { name: "data" }), pods)).toEqual(["user"]);
});

test("a restored PV is reserved by its PVC's name, which the controller does not undo", () => {
  const annotations = { "pv.kubernetes.io/bound-by-controller": "yes", own: "yes" };
  const kept = { labels: { a: "b" }, finalizers: ["a/b"] };
  const saved = volume(
    "Delete",
    { uid: "old", resourceVersion: "1" },
    { ...kept, annotations, uid: "1" },
  );
  expect(volumeForCreation(saved, undefined)).toEqual(
    volume("Delete", {}, { ...kept, annotations: { own: "yes" } }),
  );
});

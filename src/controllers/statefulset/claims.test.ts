import { expect, test } from "bun:test";
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { claimsOf, desiredClaimOwners, isClaimStale } from "./claims.ts";

type Policy = appsV1.StatefulSetPersistentVolumeClaimRetentionPolicy;

const set = (policy?: Policy): appsV1.StatefulSet => ({
  metadata: { name: "db", namespace: "n", uid: "S" },
  spec: {
    selector: {},
    template: {},
    ...(policy ? { persistentVolumeClaimRetentionPolicy: policy } : {}),
  },
});
const pod: coreV1.Pod = { metadata: { name: "db-1", uid: "P" }, spec: { containers: [] } };
const claim = (
  ...ownerReferences: NonNullable<coreV1.PersistentVolumeClaim["metadata"]["ownerReferences"]>
): coreV1.PersistentVolumeClaim => ({
  metadata: { name: "data-db-1", ownerReferences },
  spec: {},
});
const owner = (apiVersion: string, kind: string, name: string, uid: string, controller = true) => ({
  apiVersion,
  kind,
  name,
  uid,
  controller,
});
const bySet = owner("apps/v1", "StatefulSet", "db", "S");
const byPod = owner("v1", "Pod", "db-1", "P");
const byOther = owner("example.com/v1", "Backup", "b", "B");

test("a PVC's owner follows the retention policy", () => {
  const cases: [policy: Policy | undefined, staying: string[], scaledDown: string[]][] = [
    [undefined, [], []],
    [{ whenDeleted: "Retain", whenScaled: "Retain" }, [], []],
    [{ whenDeleted: "Delete", whenScaled: "Retain" }, ["S"], ["S"]],
    [{ whenDeleted: "Retain", whenScaled: "Delete" }, [], ["P"]],
    [{ whenDeleted: "Delete", whenScaled: "Delete" }, ["S"], ["P"]],
  ];
  for (const [policy, ...wanted] of cases)
    for (const before of [
      claim(),
      claim(bySet),
      claim(byPod),
      claim({ ...bySet, controller: false }),
    ])
      expect(
        [true, false].map((stays) => {
          const { owners } = desiredClaimOwners(set(policy), before, pod, stays);
          const next = {
            ...before,
            metadata: {
              ...before.metadata,
              ownerReferences: owners ?? before.metadata.ownerReferences,
            },
          };
          expect(desiredClaimOwners(set(policy), next, pod, stays)).toEqual({
            hasUnexpectedController: false,
          });
          return next.metadata.ownerReferences!.map((o) => o.uid);
        }),
      ).toEqual(wanted);
});

test("a PVC of another controller or of an earlier pod is not adopted", () => {
  const all = set({ whenDeleted: "Delete", whenScaled: "Delete" });
  expect(desiredClaimOwners(all, claim(byOther), pod, true)).toEqual({
    hasUnexpectedController: true,
  });
  expect(desiredClaimOwners(all, claim(byOther, bySet), pod, true)).toEqual({
    hasUnexpectedController: true,
    owners: [byOther],
  });
  const left = claim({ ...byPod, uid: "before" });
  expect([
    desiredClaimOwners(all, left, pod, true),
    isClaimStale(all, left, pod),
    isClaimStale(set(), left, pod),
  ]).toEqual([{ hasUnexpectedController: false }, true, false]);
});

const deleteAlways = set({ whenDeleted: "Delete", whenScaled: "Delete" });
const newSetOwner = { ...bySet, blockOwnerDeletion: true };

test("a pod's PVCs have its name, the set's namespace and selector, and no status", () => {
  const spec = { storageClassName: "fast" };
  const annotations = { note: "kept" };
  const db = set();
  expect(claimsOf(db, "db-1")).toEqual([]);
  db.spec.selector = { matchLabels: { app: "db" } };
  db.spec.volumeClaimTemplates = [
    {
      metadata: { name: "data", namespace: "x", labels: { app: "x", tier: "1" }, annotations },
      spec,
      status: { phase: "Bound" },
    },
  ];
  expect(claimsOf(db, "db-1")).toEqual([
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: {
        name: "data-db-1",
        namespace: "n",
        labels: { app: "db", tier: "1" },
        annotations,
      },
      spec,
    },
  ]);
});

test.each([{ apiVersion: "example.com/v1" }, { kind: "Backup" }, { name: "other" }])(
  "an owner that differs from the set or the pod in %p is another controller",
  (difference) => {
    for (const own of [bySet, byPod]) {
      const pvc = claim({ ...own, ...difference, uid: "other" });
      expect(desiredClaimOwners(deleteAlways, pvc, pod, true)).toEqual({
        hasUnexpectedController: true,
      });
      expect(isClaimStale(deleteAlways, pvc, pod)).toBe(false);
    }
  },
);

test.each<[Policy, boolean]>([
  [{ whenDeleted: "Retain", whenScaled: "Retain" }, false],
  [{ whenDeleted: "Delete", whenScaled: "Retain" }, true],
  [{ whenDeleted: "Retain", whenScaled: "Delete" }, true],
])("with %j, another controller is unexpected: %p", (policy, hasUnexpectedController) => {
  const pvc = claim({ ...byOther, uid: "A", controller: false }, byOther);
  expect(desiredClaimOwners(set(policy), pvc, pod, false)).toEqual({ hasUnexpectedController });
});

test("owners that are no controllers are kept, and their order causes no update", () => {
  const backup = { ...byOther, controller: false };
  expect(desiredClaimOwners(deleteAlways, claim(backup), pod, true)).toEqual({
    hasUnexpectedController: false,
    owners: [backup, newSetOwner],
  });
  expect(desiredClaimOwners(deleteAlways, claim(bySet, backup), pod, true).owners).toBeUndefined();
});

test("a set that owns a PVC without controlling it becomes its controller", () => {
  const pvc = claim({ ...bySet, controller: undefined });
  expect(desiredClaimOwners(deleteAlways, pvc, pod, true).owners).toEqual([newSetOwner]);
});

test("a policy's missing half is Retain", () => {
  const ownersWith = (policy: Policy, isInRange: boolean) =>
    desiredClaimOwners(set(policy), claim(), pod, isInRange).owners;
  expect(ownersWith({ whenDeleted: "Delete" }, false)).toEqual([newSetOwner]);
  expect(ownersWith({ whenScaled: "Delete" }, true)).toBeUndefined();
});

test("a PVC of an earlier set of this name is left to the garbage collector", () => {
  const pvc = claim({ ...byOther, controller: false }, { ...bySet, uid: "before" });
  expect(desiredClaimOwners(deleteAlways, pvc, pod, true)).toEqual({
    hasUnexpectedController: false,
  });
  expect(isClaimStale(deleteAlways, pvc, pod)).toBe(false);
});

test("a PVC without owners, or of the pod itself, is not stale", () => {
  for (const pvc of [{ metadata: {}, spec: {} }, claim(byPod)])
    expect(isClaimStale(deleteAlways, pvc, pod)).toBe(false);
});

import { expect, test } from "bun:test";
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { desiredClaimOwners, isClaimStale } from "./claims.ts";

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

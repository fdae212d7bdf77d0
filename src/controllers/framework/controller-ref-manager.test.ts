import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { byController } from "./controller-ref-manager.ts";

test("an owner reference from another namespace does not count", () => {
  const owner = { metadata: { name: "rs", namespace: "a", uid: "U" } };
  const pod = (namespace: string, uid?: string): coreV1.Pod => ({
    metadata: {
      namespace,
      ownerReferences: uid
        ? [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "rs", uid, controller: true }]
        : [],
    },
    spec: { containers: [] },
  });
  const has = (p: coreV1.Pod) => byController.values(p).includes(byController.ownerKey(owner));
  expect([has(pod("a", "U")), has(pod("b", "U")), has(pod("a", "V")), has(pod("a"))]).toEqual([
    true,
    false,
    false,
    false,
  ]);
  expect(byController.values(pod("a"))).toEqual([byController.orphanKey("a")]);
});

import { expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";

const taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };

test("a new node is tainted until it is known to be ready", async () => {
  await using s = await startApiServer();
  const own = { key: "own", effect: "NoExecute" };
  expect(
    (await s.call("POST", "/api/v1/nodes", { metadata: { name: "a" } })).body.spec.taints,
  ).toEqual([taint]);
  expect(
    (await s.call("POST", "/api/v1/nodes", { metadata: { name: "b" }, spec: { taints: [own] } }))
      .body.spec.taints,
  ).toEqual([own, taint]);
  expect(
    (
      await s.call(
        "PATCH",
        "/api/v1/nodes/a",
        { spec: { taints: null } },
        "application/merge-patch+json",
      )
    ).body.spec.taints,
  ).toBeUndefined();
});

test("a disabled plugin does nothing", async () => {
  await using s = await startApiServer({
    disabledAdmission: ["TaintNodesByCondition", "ServiceAccount"],
  });
  expect(
    (await s.call("POST", "/api/v1/nodes", { metadata: { name: "a" } })).body.spec.taints,
  ).toBeUndefined();
  const pod = { metadata: { name: "p" }, spec: { containers: [{ name: "c", image: "c" }] } };
  expect((await s.call("POST", "/api/v1/namespaces/default/pods", pod)).code).toBe(201);
});

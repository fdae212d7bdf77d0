import { expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";

test("an update keeps the fields that admission added to a pod", async () => {
  await using s = await startApiServer();
  const pods = "/api/v1/namespaces/default/pods";
  await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
    metadata: { name: "default" },
  });
  const { body: created } = await s.call("POST", pods, {
    metadata: { name: "p" },
    spec: { containers: [{ name: "c", image: "x" }] },
  });
  const own = { key: "disk", operator: "Equal", value: "slow", effect: "NoSchedule" };
  const { priority, preemptionPolicy, ...spec } = created.spec;
  const { code, body } = await s.call("PUT", `${pods}/p`, {
    ...created,
    spec: { ...spec, tolerations: [own] },
  });
  expect(code).toBe(200);
  expect(body.spec.tolerations).toEqual([own, ...created.spec.tolerations]);
  expect([body.spec.priority, body.spec.preemptionPolicy]).toEqual([priority, preemptionPolicy]);
  expect(body.metadata.generation).toBe(2);
});

test("a pod cannot override its class's preemption policy", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  await s.call("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", {
    metadata: { name: "polite" },
    value: 9,
    preemptionPolicy: "Never",
  });
  const create = (preemptionPolicy?: string) => {
    const spec = {
      priorityClassName: "polite",
      preemptionPolicy,
      containers: [{ name: "c", image: "i" }],
    };
    return s.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", {
      metadata: { name: "p" },
      spec,
    });
  };
  expect((await create()).body.spec.preemptionPolicy).toBe("Never");
  expect((await create("Never")).code).toBe(201);
  expect(await create("PreemptLowerPriority")).toMatchObject({
    code: 403,
    body: { message: expect.stringContaining("computed Never") },
  });
});

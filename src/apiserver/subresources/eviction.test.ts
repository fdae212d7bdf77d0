// Evictions and PodDisruptionBudgets.

import { expect, test } from "bun:test";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer } from "../../testing/api-server.ts";

test("a denied eviction has a reason, and Retry-After only if retrying helps", async () => {
  await using s = await startApiServer();
  const core = "/api/v1/namespaces/default";
  const budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
  const merge = "application/merge-patch+json";
  await s.call("POST", `${core}/serviceaccounts`, { metadata: { name: "default" } });
  const pod = {
    metadata: { name: "p", labels: { a: "b" } },
    spec: { nodeName: "n", containers: [{ name: "c", image: "c" }] },
  };
  await s.call("POST", `${core}/pods`, pod);
  const running = { status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } };
  await s.call("PATCH", `${core}/pods/p/status`, running, merge);
  await s.call("POST", budgets, {
    metadata: { name: "one" },
    spec: { minAvailable: 1, selector: { matchLabels: { a: "b" } } },
  });
  const evict = async (deleteOptions?: object) => {
    const { code, headers, body } = await s.call("POST", `${core}/pods/p/eviction`, {
      metadata: { name: "p" },
      deleteOptions,
    });
    return { code, after: headers.get("retry-after"), why: body.details?.causes?.[0].message };
  };
  const report = (status: object) =>
    s.call(
      "PATCH",
      `${budgets}/one/status`,
      { status: { observedGeneration: 1, desiredHealthy: 1, currentHealthy: 1, ...status } },
      merge,
    );
  expect(await evict()).toEqual({
    code: 429,
    after: "10",
    why: "The disruption budget one is still being processed by the server.",
  });
  await report({ disruptionsAllowed: 0 });
  expect(await evict()).toEqual({
    code: 429,
    after: null,
    why: "The disruption budget one needs 1 healthy pods and has 1 currently",
  });
  const none = "The disruption budget one does not allow evicting pods currently";
  const because = (reason: string) => [
    {
      type: "DisruptionAllowed",
      status: "False",
      reason,
      message: "no scale",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    },
  ];
  await report({ currentHealthy: 2 });
  expect((await evict()).why).toBe(none);
  await report({ conditions: because("SyncFailed") });
  expect((await evict()).why).toBe(`${none} because it failed sync: no scale`);
  await report({ currentHealthy: 2, conditions: because("Other") });
  expect((await evict()).why).toBe(`${none} (Other): no scale`);
  await report({ disruptionsAllowed: 1, conditions: null });
  expect(await evict({ propagationPolicy: "Foo" })).toMatchObject({ code: 422 });
  expect((await s.call("GET", `${budgets}/one`)).body.status).toMatchObject({
    disruptionsAllowed: 1,
  });
  expect(await evict()).toMatchObject({ code: 201 });
  expect((await s.call("GET", `${budgets}/one`)).body.status).toMatchObject({
    disruptionsAllowed: 0,
    disruptedPods: { p: expect.any(String) },
    conditions: [
      {
        type: "DisruptionAllowed",
        status: "False",
        reason: "InsufficientPods",
        observedGeneration: 1,
      },
    ],
  });
});

test("an evicted pod gets the DisruptionTarget condition", async () => {
  await using s = await startApiServer();
  const pods = "/api/v1/namespaces/default/pods";
  await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
    metadata: { name: "default" },
  });
  const { body } = await s.call("POST", pods, {
    metadata: { name: "p" },
    spec: { nodeName: "n", containers: [{ name: "c", image: "c" }] },
  });
  const running = { status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } };
  await s.call("PATCH", `${pods}/p/status`, running, "application/merge-patch+json");
  const evict = async (deleteOptions: object, apiVersion = "policy/v1") =>
    (
      await s.call("POST", `${pods}/p/eviction`, {
        apiVersion,
        kind: "Eviction",
        metadata: { name: "p" },
        deleteOptions,
      })
    ).code;
  const conditions = async () =>
    (await s.call("GET", `${pods}/p`)).body.status.conditions.map((c: { type: string }) => c.type);
  expect(await evict({ preconditions: { uid: "another" } })).toBe(409);
  expect(await evict({ dryRun: ["All"] })).toBe(201);
  const otherDryRun = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { name: "p" },
    deleteOptions: { dryRun: ["a"] },
  };
  expect((await s.call("POST", `${pods}/p/eviction?dryRun=All`, otherDryRun)).body).toMatchObject({
    code: 500,
    message: "Non-matching dry-run options in request and content: [All] and [a]",
  });
  // Java's fabric8 sends policy/v1beta1.
  expect(await evict({ dryRun: ["All"] }, "policy/v1beta1")).toBe(201);
  expect(await evict({ dryRun: ["All"] }, "policy/v2")).toBe(400);
  expect(await conditions()).toEqual(["Ready"]);
  const { resourceVersion } = (await s.call("GET", `${pods}/p`)).body.metadata;
  expect(await evict({ preconditions: { uid: body.metadata.uid, resourceVersion } })).toBe(201);
  expect((await s.call("GET", `${pods}/p`)).body).toMatchObject({
    metadata: { deletionTimestamp: expect.any(String) },
    status: {
      conditions: [
        { type: "Ready" },
        { type: "DisruptionTarget", status: "True", reason: "EvictionByEvictionAPI" },
      ],
    },
  });
});

test("a pod that becomes ready during its eviction is protected by its budget", async () => {
  const store = new MemoryStore();
  await using s = await startApiServer({ store });
  const pods = "/api/v1/namespaces/default/pods";
  await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
    metadata: { name: "default" },
  });
  await s.call("POST", pods, {
    metadata: { name: "p" },
    spec: { nodeName: "n", containers: [{ name: "c", image: "c" }] },
  });
  const setReady = (status: string) =>
    s.call(
      "PATCH",
      `${pods}/p/status`,
      { status: { phase: "Running", conditions: [{ type: "Ready", status }] } },
      "application/merge-patch+json",
    );
  await setReady("False");
  await s.call("POST", "/apis/policy/v1/namespaces/default/poddisruptionbudgets", {
    metadata: { name: "one" },
    spec: { minAvailable: 1, selector: {}, unhealthyPodEvictionPolicy: "AlwaysAllow" },
  });
  const txn = store.txn.bind(store);
  store.txn = async (compare, success, failure) => {
    if (success.some(({ key }) => Buffer.from(key).toString().endsWith("/pods/default/p"))) {
      store.txn = txn;
      await setReady("True");
    }
    return txn(compare, success, failure);
  };
  const { code } = await s.call("POST", `${pods}/p/eviction`, { metadata: { name: "p" } });
  expect(code).toBe(429);
  expect((await s.call("GET", `${pods}/p`)).body.metadata.deletionTimestamp).toBeUndefined();
});

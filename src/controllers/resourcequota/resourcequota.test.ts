// Runs the controller together with quota admission. The usage must match the existing objects.
import { afterAll, beforeAll, expect, onTestFinished, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { fromMilli, toMilli } from "../../api/quantity.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { configMaps, resource, resourceQuotas, secrets } from "../../client/resources.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { seeded } from "../../testing/seed.ts";
import { until } from "../../testing/until.ts";
import { Cluster } from "../testing.ts";
import { syncDelay } from "./core.ts";

let servers: TestApiServer[] = [];
let manager: CheckedManager;

async function startController(resourceQuotaSyncPeriod: number): Promise<CheckedManager> {
  const transport = servers[1]!.api.transport({
    name: "system:kube-controller-manager",
    groups: ["system:authenticated"],
  });
  const started = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport,
    controllers: ["resourcequota"],
    resourceQuotaSyncPeriod,
  });
  await started.start();
  return started;
}

beforeAll(async () => {
  const store = new MemoryStore();
  const start = () => startApiServer({ store, disabledAdmission: ["ServiceAccount"] });
  servers = [await start(), await start()];
  manager = await startController(0);
});
afterAll(async () => {
  await manager?.stop();
  for (const server of servers) await server[Symbol.asyncDispose]();
});

const call: TestApiServer["call"] = (...request) => servers[0]!.call(...request);

/** A namespace with a quota that has been counted. */
async function limited(name: string, spec: core.ResourceQuotaSpec) {
  const at = `/api/v1/namespaces/${name}`;
  await call("POST", "/api/v1/namespaces", { metadata: { name } });
  await call("POST", `${at}/resourcequotas`, { metadata: { name: "q" }, spec });
  const status = async (): Promise<core.ResourceQuotaStatus> =>
    (await call("GET", `${at}/resourcequotas/q`)).body.status ?? {};
  const uses = (used: Record<string, string>) =>
    until(`${name} uses ${JSON.stringify(used)}`, async () =>
      Bun.deepEquals((await status()).used, used),
    );
  return { at, status, uses };
}

test("a new quota counts the existing objects, and follows a change of its limits", async () => {
  const at = "/api/v1/namespaces/before";
  await call("POST", "/api/v1/namespaces", { metadata: { name: "before" } });
  for (const name of ["a", "b"]) await call("POST", `${at}/configmaps`, { metadata: { name } });
  const { uses, status } = await limited("before", {
    hard: { configmaps: "5", "count/deployments.apps": "1" },
  });
  await uses({ configmaps: "2", "count/deployments.apps": "0" });
  await call(
    "PATCH",
    `${at}/resourcequotas/q`,
    { spec: { hard: { configmaps: "1", secrets: "3" } } },
    "application/merge-patch+json",
  );
  await uses({ configmaps: "2", "count/deployments.apps": "0", secrets: "0" });
  expect((await status()).hard).toEqual({
    configmaps: "1",
    "count/deployments.apps": "1",
    secrets: "3",
  });
});

test("a status that another client wrote is corrected", async () => {
  const { at, uses, status } = await limited("foreign", { hard: { configmaps: "5" } });
  await uses({ configmaps: "0" });
  for (const wrong of [{ hard: { configmaps: "9" } }, { hard: { configmaps: "5" }, used: null }]) {
    await call(
      "PATCH",
      `${at}/resourcequotas/q/status`,
      { status: wrong },
      "application/merge-patch+json",
    );
    await until("the status is right", async () =>
      Bun.deepEquals(await status(), { hard: { configmaps: "5" }, used: { configmaps: "0" } }),
    );
  }
});

test("a finished pod releases its quota before it is deleted", async () => {
  const { at, uses } = await limited("ending", {
    hard: { pods: "1", "count/pods": "5", "requests.cpu": "1" },
  });
  await uses({ pods: "0", "count/pods": "0", "requests.cpu": "0" });
  const spec = { containers: [{ name: "c", image: "i", resources: { requests: { cpu: "1" } } }] };
  const { body } = await call("POST", `${at}/pods`, { metadata: { name: "p" }, spec });
  await uses({ pods: "1", "count/pods": "1", "requests.cpu": "1" });
  await call("PUT", `${at}/pods/p/status`, {
    ...body,
    status: { ...body.status, phase: "Succeeded" },
  });
  await uses({ pods: "0", "count/pods": "1", "requests.cpu": "0" });
});

test("the periodic resync finds changes that caused no event", async () => {
  const { at, status, uses } = await limited("intervals", { hard: { configmaps: "5" } });
  await uses({ configmaps: "0" });
  const { body } = await call("GET", `${at}/resourcequotas/q`);
  await call("PUT", `${at}/resourcequotas/q/status`, {
    ...body,
    status: { ...(await status()), used: { configmaps: "4" } },
  });
  const counting = await startController(20);
  try {
    await uses({ configmaps: "0" });
    await call("PUT", `${at}/resourcequotas/q/status`, {
      ...body,
      metadata: { name: "q" },
      status: { ...(await status()), used: { configmaps: "3" } },
    });
    await uses({ configmaps: "0" });
  } finally {
    await counting.stop();
  }
});

test("custom resources are counted", async () => {
  const names = { plural: "widgets", singular: "widget", kind: "Widget" };
  const versions = [
    { name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } },
  ];
  const definition = {
    metadata: { name: "widgets.example.com" },
    spec: { group: "example.com", scope: "Namespaced", names, versions },
  };
  await call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition);
  const served = "/apis/example.com/v1/widgets";
  await until("widgets are served", async () => (await call("GET", served)).code === 200);
  const { uses } = await limited("widgets", { hard: { "count/widgets.example.com": "1" } });
  await uses({ "count/widgets.example.com": "0" });
  const make = (name: string) =>
    call("POST", "/apis/example.com/v1/namespaces/widgets/widgets", {
      apiVersion: "example.com/v1",
      kind: "Widget",
      metadata: { name },
    });
  expect((await make("a")).code).toBe(201);
  expect((await make("b")).body.message).toContain(
    "exceeded quota: q, requested: count/widgets.example.com=1",
  );
});

test("concurrent creates and deletes through two API servers never exceed a quota, and the final usage is exact", async () => {
  const next = seeded();
  const random = (below: number) => Math.floor(next() * below);
  // There are two quotas, and neither may be charged for an object that the other rejects.
  const { at, uses, status } = await limited("many", { hard: { pods: "7", "requests.cpu": "2" } });
  await uses({ pods: "0", "requests.cpu": "0" });
  await call("POST", `${at}/resourcequotas`, {
    metadata: { name: "small" },
    spec: { hard: { "count/pods": "6" } },
  });
  const small = async (): Promise<string | undefined> =>
    (await call("GET", `${at}/resourcequotas/small`)).body.status?.used?.["count/pods"];
  await until("the second quota is counted", async () => (await small()) === "0");
  const existingPods = async () => {
    const items = (await call("GET", `${at}/pods`)).body.items as core.Pod[];
    const cpu = items.reduce(
      (sum, { spec }) => sum + toMilli(spec.containers[0]!.resources!.requests!.cpu!),
      0,
    );
    return { pods: items.length, cpu };
  };
  const codes = new Map<number, number>();
  const worker = async (id: number) => {
    const own: string[] = [];
    for (let i = 0; i < 25; i++) {
      const server = servers[random(2)]!;
      if (own.length > 0 && random(2) === 0) {
        const { code } = await server.call(
          "DELETE",
          `${at}/pods/${own.pop()}?gracePeriodSeconds=0`,
        );
        expect(code).toBe(200);
      } else {
        // Some creates reuse an existing name.
        const name = own.length > 0 && random(4) === 0 ? own[0]! : `p${id}-${i}`;
        const resources = { requests: { cpu: `${100 * (1 + random(6))}m` } };
        const { code } = await server.call("POST", `${at}/pods`, {
          metadata: { name },
          spec: { containers: [{ name: "c", image: "i", resources }] },
        });
        codes.set(code, (codes.get(code) ?? 0) + 1);
        if (code === 201) own.push(name);
      }
      const { pods, cpu } = await existingPods();
      expect(pods).toBeLessThanOrEqual(6);
      expect(cpu).toBeLessThanOrEqual(2000);
    }
  };
  await Promise.all(Array.from({ length: 8 }, (_, id) => worker(id)));
  expect([...codes.keys()].filter((code) => ![201, 403, 409].includes(code))).toEqual([]);
  expect(codes.get(201)).toBeGreaterThan(6);
  const { pods, cpu } = await existingPods();
  await uses({ pods: String(pods), "requests.cpu": fromMilli(cpu) });
  await until("the second quota says the same", async () => (await small()) === String(pods));
  expect((await status()).hard).toEqual({ pods: "7", "requests.cpu": "2" });
});

test("a slow sync on a busy machine does not delay the next one for long", () => {
  expect([5, 100, 1000, 5000].map(syncDelay)).toEqual([100, 2000, 2000, 10_000]);
});

test("a kind that cannot be listed keeps its count, and the others are still counted", async () => {
  const cluster = new Cluster(["resourcequota"]);
  const { api } = cluster;
  api.resources.push(secrets, configMaps);
  await resource(api, secrets, "default").create({ metadata: { name: "a" } });
  await resource(api, configMaps, "default").create({ metadata: { name: "a" } });
  const spec = { hard: { secrets: "3", configmaps: "3" } };
  await resource(api, resourceQuotas, "default").create({ metadata: { name: "q" }, spec });
  const usedAfterDeleting = async (of?: typeof secrets | typeof configMaps) => {
    if (of) await api.delete({ ...of, namespace: "default", name: "a" });
    await cluster.settle();
    return cluster.list(resourceQuotas)[0]?.status?.used;
  };
  onTestFinished(() => cluster.stop());
  await cluster.start();
  expect(await usedAfterDeleting()).toEqual({ secrets: "1", configmaps: "1" });

  const list = api.list.bind(api);
  api.list = async (target, options) => {
    if (target.resource === "secrets") throw new Error("conversion webhook failed");
    return list(target, options);
  };
  expect(await usedAfterDeleting(secrets)).toEqual({ secrets: "1", configmaps: "1" });
  expect(await usedAfterDeleting(configMaps)).toEqual({ secrets: "1", configmaps: "0" });
  api.list = list;
  expect(await usedAfterDeleting()).toEqual({ secrets: "0", configmaps: "0" });
});

import { afterAll, beforeAll, expect, test } from "bun:test";
import { MemoryStore } from "../../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

type List = Record<string, string>;

/** Creates a namespace with one quota and the given usage. */
async function limited(name: string, hard: List, used: List = {}, spec: object = {}) {
  const core = `/api/v1/namespaces/${name}`;
  await s.call("POST", "/api/v1/namespaces", { metadata: { name } });
  const created = await s.call("POST", `${core}/resourcequotas`, {
    metadata: { name: "q" },
    spec: { hard, ...spec },
  });
  expect([created.code, created.headers.get("warning")]).toEqual([201, null]);
  const zero = Object.fromEntries(Object.keys(hard).map((key) => [key, "0"]));
  const status = { hard, used: { ...zero, ...used } };
  expect(
    (await s.call("PUT", `${core}/resourcequotas/q/status`, { ...created.body, status })).code,
  ).toBe(200);
  return {
    core,
    used: async (): Promise<List> =>
      (await s.call("GET", `${core}/resourcequotas/q`)).body.status.used,
    create: (resource: string, object: string, more: object = {}, query = "") =>
      s.call("POST", `${core}/${resource}${query}`, { metadata: { name: object }, ...more }),
  };
}

const pod = (requests?: List, limits?: List, more: object = {}) => ({
  spec: {
    containers: [
      {
        name: "c",
        image: "i",
        resources: { ...(requests && { requests }), ...(limits && { limits }) },
      },
    ],
    ...more,
  },
});

test("a write over quota is rejected and not charged", async () => {
  const { create, used } = await limited("words", {
    pods: "2",
    "requests.cpu": "1",
    "limits.memory": "1Gi",
  });
  expect((await create("pods", "a", pod({ cpu: "600m" }, { memory: "1Gi" }))).code).toBe(201);
  expect(await used()).toEqual({ pods: "1", "requests.cpu": "600m", "limits.memory": "1Gi" });
  const { code, body } = await create("pods", "b", pod({ cpu: "500m" }, { memory: "1Mi" }));
  expect([code, body.reason]).toEqual([403, "Forbidden"]);
  expect(body.message).toBe(
    'pods "b" is forbidden: exceeded quota: q, requested: limits.memory=1Mi,requests.cpu=500m, ' +
      "used: limits.memory=1Gi,requests.cpu=600m, limited: limits.memory=1Gi,requests.cpu=1",
  );
  expect((await create("pods", "b", pod())).body.message).toBe(
    'pods "b" is forbidden: failed quota: q: must specify limits.memory for: c; requests.cpu for: c',
  );
  expect(await used()).toEqual({ pods: "1", "requests.cpu": "600m", "limits.memory": "1Gi" });
});

test("failed writes and dry runs are not charged", async () => {
  const { create, used } = await limited("failing", { configmaps: "5", "count/configmaps": "5" });
  expect((await create("configmaps", "a")).code).toBe(201);
  expect((await create("configmaps", "a")).code).toBe(409);
  expect((await create("configmaps", "b", {}, "?dryRun=All")).code).toBe(201);
  expect((await create("configmaps", "-")).code).toBe(422);
  expect(await used()).toEqual({ configmaps: "1", "count/configmaps": "1" });
});

test("writes that use the same quota don't wait for each other", async () => {
  /** Holds ConfigMap creates until `together` of them have arrived. */
  class Gate extends MemoryStore {
    together = 0;
    #release = Promise.withResolvers<void>();
    override async txn(...[compare, ...ops]: Parameters<MemoryStore["txn"]>) {
      if (
        this.together > 0 &&
        compare.some(({ key }) => Buffer.from(key).includes("/configmaps/"))
      ) {
        if (--this.together === 0) this.#release.resolve();
        await this.#release.promise;
      }
      return super.txn(compare, ...ops);
    }
  }
  const store = new Gate();
  await using server = await startApiServer({ store });
  const core = "/api/v1/namespaces/default";
  const hard = { configmaps: "5" };
  const { body } = await server.call("POST", `${core}/resourcequotas`, {
    metadata: { name: "q" },
    spec: { hard },
  });
  await server.call("PUT", `${core}/resourcequotas/q/status`, {
    ...body,
    status: { hard, used: { configmaps: "0" } },
  });
  store.together = 5;
  const create = async (i: number) =>
    (await server.call("POST", `${core}/configmaps`, { metadata: { name: `c${i}` } })).code;
  expect(await Promise.all([1, 2, 3, 4, 5].map(create))).toEqual([201, 201, 201, 201, 201]);
  expect((await server.call("GET", `${core}/resourcequotas/q`)).body.status.used).toEqual({
    configmaps: "5",
  });
});

test("a quota applies to objects in another etcd cluster", async () => {
  await using other = await startApiServer({
    storeOverrides: new Map([["/configmaps", new MemoryStore()]]),
  });
  const core = "/api/v1/namespaces/default";
  const hard = { configmaps: "1" };
  const { body } = await other.call("POST", `${core}/resourcequotas`, {
    metadata: { name: "q" },
    spec: { hard },
  });
  await other.call("PUT", `${core}/resourcequotas/q/status`, {
    ...body,
    status: { hard, used: { configmaps: "0" } },
  });
  const create = async (name: string, query = "") =>
    (await other.call("POST", `${core}/configmaps${query}`, { metadata: { name } })).code;
  expect([await create("a", "?dryRun=All"), await create("a"), await create("b")]).toEqual([
    201, 201, 403,
  ]);
});

test("a dry run is refused as the write would be", async () => {
  const { create } = await limited("dry", { configmaps: "0" });
  expect((await create("configmaps", "a", {}, "?dryRun=All")).body.message).toContain(
    "exceeded quota: q, requested: configmaps=1",
  );
});

test("writes are rejected until the quota's usage is known", async () => {
  const { core, create } = await limited("uncounted", { configmaps: "1" });
  const { body } = await s.call("GET", `${core}/resourcequotas/q`);
  await s.call("PUT", `${core}/resourcequotas/q/status`, {
    ...body,
    status: { hard: { configmaps: "1" } },
  });
  expect((await create("configmaps", "a")).body.message).toBe(
    'configmaps "a" is forbidden: status unknown for quota: q, resources: configmaps',
  );
});

test("changing a Service's type is charged for the increase", async () => {
  const hard = { services: "2", "services.nodeports": "3", "services.loadbalancers": "1" };
  const { core, create, used } = await limited("services", hard);
  const ports = [80, 81].map((port) => ({ port, name: `p${port}` }));
  const { body } = await create("services", "a", { spec: { ports } });
  const as = async (type: string, extra: object[] = []) => {
    const spec = { type, ports: [...ports, ...extra] };
    return s.call("PATCH", `${core}/services/a`, { spec }, "application/merge-patch+json");
  };
  expect(body.kind).toBe("Service");
  expect((await as("NodePort")).code).toBe(200);
  expect(await used()).toEqual({
    services: "1",
    "services.nodeports": "2",
    "services.loadbalancers": "0",
  });
  expect((await as("LoadBalancer")).code).toBe(200);
  expect(await used()).toEqual({
    services: "1",
    "services.nodeports": "2",
    "services.loadbalancers": "1",
  });
  const more = [82, 83].map((port) => ({ port, name: `p${port}` }));
  expect((await as("LoadBalancer", more)).body.message).toContain(
    "requested: services.nodeports=2, used: services.nodeports=2",
  );
});

test("a quota applies only within its scopes", async () => {
  const high = {
    matchExpressions: [{ scopeName: "PriorityClass", operator: "In", values: ["high"] }],
  };
  await s.call("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", {
    metadata: { name: "high" },
    value: 1,
  });
  const prior = await limited("prior", { pods: "0" }, {}, { scopeSelector: high });
  expect((await prior.create("pods", "a", pod())).code).toBe(201);
  expect(
    (await prior.create("pods", "b", pod(undefined, undefined, { priorityClassName: "high" })))
      .code,
  ).toBe(403);
  const effort = await limited(
    "effort",
    { pods: "0" },
    {},
    { scopes: ["BestEffort", "NotTerminating"] },
  );
  expect((await effort.create("pods", "a", pod({ cpu: "1" }))).code).toBe(201);
  expect(
    (await effort.create("pods", "b", pod(undefined, undefined, { activeDeadlineSeconds: 5 })))
      .code,
  ).toBe(201);
  expect((await effort.create("pods", "c", pod())).code).toBe(403);
});

test("concurrent creates use exactly the available quota", async () => {
  const { create, used, core } = await limited("many", {
    configmaps: "10",
    "count/configmaps": "12",
  });
  const answers = await Promise.all(
    Array.from({ length: 40 }, (_, i) => create("configmaps", `c${i}`)),
  );
  expect(answers.filter(({ code }) => code === 201)).toHaveLength(10);
  expect(answers.filter(({ code }) => code === 403)).toHaveLength(30);
  expect(await used()).toEqual({ configmaps: "10", "count/configmaps": "10" });
  expect((await s.call("GET", `${core}/configmaps`)).body.items).toHaveLength(10);
});

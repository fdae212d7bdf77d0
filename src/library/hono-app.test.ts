// @integration

import { afterAll, expect, test } from "bun:test";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { Hono as Hono4 } from "hono4";
import { Objects } from "../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { until } from "../testing/until.ts";
import { type AppOptions, Cluster, createApp } from "./web.ts";

const cluster = await Cluster.start();
afterAll(() => cluster.stop());

const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const guarded = createApp(cluster, { token: "secret" });
const open = createApp(cluster, { token: false });
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });
const statusOf = async (app: Hono | Hono4, path: string, headers: Record<string, string> = {}) =>
  (await app.request(path, { headers })).status;
const post = (app: Hono | Hono4, path: string, body: object) =>
  app.request(path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });

test.each([undefined, {}, { token: "" }, { token: "a b" }, { token: true }])(
  "the options %j are rejected",
  (options) => {
    expect(() => createApp(cluster, options as AppOptions)).toThrow("token must be");
  },
);

test.each([CONFIG_MAPS, "/version", "/healthz"])("%s needs the token", async (path) => {
  for (const headers of [{}, bearer("wrong"), bearer(""), { authorization: "Basic secret" }])
    expect(await statusOf(guarded, path, headers)).toBe(401);
  expect(await statusOf(guarded, path, bearer("secret"))).toBe(200);
});

test("a service account has only its RBAC permissions, even where no token is required", async () => {
  const { status } = await (
    await post(open, "/api/v1/namespaces/default/serviceaccounts/default/token", { spec: {} })
  ).json();
  await cluster.apply(`
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: view}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:aggregate-to-view"}
    subjects: [{kind: ServiceAccount, name: default}]
  `);
  for (const app of [guarded, open]) {
    expect(await statusOf(app, CONFIG_MAPS, bearer(status.token))).toBe(200);
    expect(await statusOf(app, "/api/v1/secrets", bearer(status.token))).toBe(403);
    expect(await statusOf(app, CONFIG_MAPS, bearer("wrong"))).toBe(401);
  }
});

test.each(["secret", false] as const)(
  "with `user` and the token %j, a request without a session gets 401",
  async (token) => {
    const app = createApp(cluster, {
      token,
      user: ({ req }) => (req.header("cookie") ? { name: "ada" } : undefined),
    });
    expect(
      await (await app.request(CONFIG_MAPS, { headers: { cookie: "session" } })).json(),
    ).toMatchObject({
      code: 403,
      message: expect.stringContaining('User "ada"'),
    });
    expect(await statusOf(app, CONFIG_MAPS)).toBe(401);
  },
);

test.each(["secret", false] as const)(
  "a user without a name is not authenticated when the token is %j",
  async (token) => {
    const app = createApp(cluster, {
      token,
      user: ({ req }) => ({ name: req.header("x-user")!, groups: ["system:masters"] }),
    });
    expect(await statusOf(app, CONFIG_MAPS, { "x-user": "ada" })).toBe(200);
    expect(await statusOf(app, CONFIG_MAPS, { "x-user": "" })).toBe(401);
    expect(await statusOf(app, CONFIG_MAPS)).toBe(401);
  },
);

test.each([
  ["/k8s", "/k8s"],
  ["/k8s/", "/k8s"],
  ["/teams/:team/api", "/teams/a%20b/api"],
  ["/teams/:team{[^/]+}", "/teams/a%2Fb"],
])("mounted at %s, the app serves the API and redirects below that path", async (route, prefix) => {
  const apps = [
    new Hono().route(route, open),
    new Hono4().use((_, next) => next()).route(route, createApp<Hono4>(cluster, { token: false })),
  ];
  for (const app of apps) {
    for (const path of ["", "/apis", CONFIG_MAPS])
      expect(await statusOf(app, prefix + path)).toBe(200);
    const redirect = await app.request(`${prefix}/openapi/v3/apis/policy/v1?hash=old`);
    expect(redirect.headers.get("location")).toStartWith(
      `${prefix}/openapi/v3/apis/policy/v1?hash=`,
    );
  }
});

test("in an application of Hono 4, the app checks the token and takes a body that was read", async () => {
  const api: Hono4 = createApp(cluster, { token: "secret" });
  expect(await statusOf(new Hono4().route("/", api), CONFIG_MAPS)).toBe(401);
  const app = new Hono4()
    .use(({ req }, next) => req.json().then(next))
    .route("/", createApp<Hono4>(cluster, { token: false }));
  expect((await post(app, CONFIG_MAPS, { metadata: { name: "hono-4" } })).status).toBe(201);
});

test("the app also works with Hono's mount", async () => {
  expect(await statusOf(new Hono().all("/k8s/*", mount(open.fetch)), `/k8s${CONFIG_MAPS}`)).toBe(
    200,
  );
});

test("a middleware may read the request's body", async () => {
  const app = new Hono().use(({ req }, next) => req.json().then(next)).route("/", open);
  expect((await post(app, CONFIG_MAPS, { metadata: { name: "read-twice" } })).status).toBe(201);
});

test("large bodies arrive whole and uncompressed, and a request above the limit is rejected", async () => {
  const withData = (name: string, bytes: number) => ({
    metadata: { name, labels: { size: "large" } },
    data: { a: name.repeat(bytes) },
  });
  const items = [withData("a", 900_000), ...[..."bcdefgh"].map((name) => withData(name, 50_000))];
  for (const item of items) await post(open, CONFIG_MAPS, item);
  const list = await open.request(`${CONFIG_MAPS}?labelSelector=size`, {
    headers: { "accept-encoding": "gzip" },
  });
  expect(await list.json()).toMatchObject({ items });
  expect((await post(open, CONFIG_MAPS, withData("z", 4_000_000))).status).toBe(413);
});

test.each(["cancel", "abort"])(
  "a watch streams events, and %s ends it in the server",
  async (ending) => {
    const request = new AbortController();
    const { body } = await open.request(
      `${CONFIG_MAPS}?watch&fieldSelector=metadata.name=${ending}`,
      { signal: request.signal },
    );
    const hasWatch = async () =>
      /^apiserver_longrunning_requests.*configmaps.* 1$/m.test(
        await (await open.request("/metrics")).text(),
      );
    await post(open, CONFIG_MAPS, { metadata: { name: ending } });
    const reader = body!.getReader();
    expect(new TextDecoder().decode((await reader.read()).value)).toContain('"ADDED"');
    expect(await hasWatch()).toBe(true);
    if (ending === "cancel") await reader.cancel();
    else request.abort();
    await until("the watch to end", async () => !(await hasWatch()));
  },
);

test("gRPC-Web calls and streams work below a path, and need the token", async () => {
  const app = new Hono().route("/k8s", guarded);
  const objects = createClient(
    Objects,
    createGrpcWebTransport({ baseUrl: "http://localhost/k8s", fetch: app.request as typeof fetch }),
  );
  const namespaces = { apiVersion: "v1", kind: "Namespace" };
  await expect(objects.list(namespaces)).rejects.toMatchObject({ code: Code.Unauthenticated });
  expect((await objects.list(namespaces, { headers: bearer("secret") })).items).toHaveLength(4);
  const { value } = await objects
    .watch(namespaces, { headers: bearer("secret") })
    [Symbol.asyncIterator]()
    .next();
  expect(JSON.stringify(value)).toContain("Namespace");
});

test.each<[string, AppOptions, Record<string, string>]>([
  ["no token", { token: false }, {}],
  ["the token", { token: "secret" }, bearer("secret")],
  ["a session", { token: false, user: () => ({ name: "ada", groups: ["system:masters"] }) }, {}],
])("behind a proxy, a page with %s lists Secrets", async (_, options, credentials) => {
  const listWith = (given: AppOptions, headers: Record<string, string>) =>
    createClient(
      Objects,
      createGrpcWebTransport({
        baseUrl: "http://localhost",
        fetch: createApp(cluster, given).request as typeof fetch,
      }),
    ).list(
      { apiVersion: "v1", kind: "Secret" },
      { headers: { ...headers, "x-forwarded-proto": "https" } },
    );
  expect((await listWith(options, credentials)).items).toEqual([]);
  await expect(listWith({ ...options, user: () => ({ name: "eve" }) }, {})).rejects.toThrow(
    'User "eve" cannot list',
  );
});

test("injected faults apply", async () => {
  await using _ = await cluster.faults.add({ resources: ["configmaps"], type: "error", code: 503 });
  expect(await statusOf(open, CONFIG_MAPS)).toBe(503);
});

test("requests share one start, a failed start is repeated, and a stop ends watches", async () => {
  await using started = await Cluster.start();
  let starts = 0;
  const start = async () => (++starts === 1 ? Promise.reject(new Error("no storage")) : started);
  const app = createApp(start, { token: false }).onError(({ message }, context) =>
    context.text(message, 500),
  );
  expect(await (await app.request("/api")).text()).toBe("no storage");
  const [watch] = await Promise.all([app.request("/api/v1/pods?watch"), app.request("/api")]);
  expect(starts).toBe(2);
  await started.stop();
  expect([await watch.text(), await statusOf(app, "/api")]).toEqual(["", 503]);
});

test("a table counts ages by the cluster's clock", async () => {
  await using advanced = await Cluster.start();
  const app = createApp(advanced, { token: false });
  await advanced.clock.advance(7_200_000);
  await post(app, CONFIG_MAPS, { metadata: { name: "young" } });
  await advanced.clock.advance(1_200_000);
  const accept = "application/json;as=Table;v=v1;g=meta.k8s.io";
  const { rows } = await (
    await app.request(`${CONFIG_MAPS}/young`, { headers: { accept } })
  ).json();
  expect(rows[0].cells).toEqual(["young", 0, "20m"]);
});

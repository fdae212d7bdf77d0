import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { StatusError } from "../api/status.ts";
import { Client } from "../client/client.ts";
import { type FaultRule, messageOfRule } from "../client/fault-rule.ts";
import { Code, connectServices, type Services } from "../client/services.ts";
import type { ApiTransport, WatchOptions } from "../client/transport.ts";
import { untilTrue } from "../testing/until.ts";
import { Cluster } from "./mod.ts";

const configMaps = { group: "", version: "v1", resource: "configmaps", namespace: "default" };
const settings = { ...configMaps, name: "settings" };

let cluster: Cluster;
let services: Services;
let remote: ApiTransport;

beforeAll(async () => {
  cluster = await Cluster.start();
  await cluster.apply(
    ["settings", "other"].map((name) => ({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name },
    })),
  );
  const kubeconfig = await cluster.kubeconfig();
  services = await connectServices({ kubeconfig });
  remote = (await Client.connect("test", { kubeconfig })).transport;
});
afterEach(() => cluster.faults.clear());
afterAll(async () => {
  services[Symbol.dispose]();
  await cluster.stop();
});

/** The status code of a request; 200 if it succeeds. */
const codeOf = (request: Promise<unknown>): Promise<number> =>
  request.then(
    () => 200,
    (error: StatusError) => error.code,
  );

async function drain(api: ApiTransport, options: WatchOptions): Promise<void> {
  for await (const _ of api.watch(configMaps, options, new AbortController().signal));
}

/** Resolves once the watch is open. `ended` has the status code that it ends with. */
async function openWatch(api: ApiTransport): Promise<{ ended: Promise<number> }> {
  const opened = Promise.withResolvers<void>();
  const ended = codeOf(drain(api, { opened: opened.resolve }));
  await opened.promise;
  return { ended };
}

/** Collects the values of the changes from now on. */
async function watchValues(api: ApiTransport): Promise<Disposable & { values: string[] }> {
  const { resourceVersion } = (await api.list(configMaps)).metadata;
  const [values, end, opened] = [
    [] as string[],
    new AbortController(),
    Promise.withResolvers<void>(),
  ];
  void (async () => {
    for await (const event of api.watch<core.ConfigMap>(
      configMaps,
      { resourceVersion, opened: opened.resolve },
      end.signal,
    ))
      if (event.type === "MODIFIED") values.push(event.object.data!.value!);
  })();
  await opened.promise;
  return { values, [Symbol.dispose]: () => end.abort() };
}

describe.each<[string, () => ApiTransport, (rule: FaultRule) => Promise<unknown>]>([
  ["in process", () => cluster.client.transport, (rule) => cluster.faults.add(rule)],
  ["at the port", () => remote, (rule) => services.faults.add(messageOfRule(rule))],
])("a fault %s", (_, api, add) => {
  test("fails the requests that it selects, and no others", async () => {
    await add({
      type: "error",
      code: 503,
      message: "etcd is down",
      verbs: ["get"],
      resources: ["configmaps"],
      names: ["settings"],
    });
    await expect(api().get(settings)).rejects.toMatchObject({
      code: 503,
      reason: "ServiceUnavailable",
      message: "etcd is down",
    });
    expect(await codeOf(api().get({ ...settings, name: "other" }))).toBe(200);
    expect(await codeOf(api().list(configMaps))).toBe(200);
  });

  test("matches a create by the name in its body, only if the rule names that verb", async () => {
    const create = (metadata: object) =>
      codeOf(api().create(configMaps, { metadata }, { dryRun: true }));
    await add({ type: "error", code: 503, verbs: ["create"], names: ["refused"] });
    await add({ type: "lost", verbs: ["create"], names: ["lost"] });
    await add({ type: "error", code: 500, names: ["accepted"] });
    expect(await create({ name: "refused" })).toBe(503);
    expect(await create({ name: "lost" })).toBe(504);
    expect(await create({ name: "accepted" })).toBe(200);
    expect(await codeOf(api().get({ ...configMaps, name: "accepted" }))).toBe(500);
    expect(await create({ generateName: "refused" })).toBe(200);
    expect(await create({ name: 7 })).toBe(400);
  });

  test("takes kubectl's names of a resource, and keeps one that it does not know", async () => {
    const given = ["cm", "pod/status", "deploy.apps", "jobs.v1.batch/*", "events", "widgets"];
    await add({ type: "error", code: 503, resources: given });
    expect(await codeOf(api().get(settings))).toBe(503);
    expect((await cluster.faults.list()).map(({ rule }) => rule.resources)).toEqual([
      ["configmaps", "pods/status", "deployments.apps", "jobs.batch/*", "events", "widgets"],
    ]);
  });

  test("conflicts with every second write, twice", async () => {
    await add({ type: "conflict", every: 2, times: 2 });
    const codes: number[] = [];
    for (let i = 0; i < 6; i++) codes.push(await codeOf(api().patch(settings, "merge", {})));
    expect(codes).toEqual([200, 409, 200, 409, 200, 200]);
    expect((await cluster.faults.list())[0]?.hits).toBe(2);
  });

  test("holds a request until its delay is over or it is removed", async () => {
    await add({ type: "latency", delayMs: 3_600_000, verbs: ["get"] });
    let code: number | undefined;
    const done = codeOf(api().get(settings)).then((result) => (code = result));
    await untilTrue(async () => (await cluster.faults.list())[0]?.hits === 1);
    await api().list(configMaps);
    expect(code).toBeUndefined();
    await services.faults.clear({});
    expect(await done).toBe(200);
  });

  test("loses the answer to the second write that succeeds", async () => {
    await add({ type: "lost", nth: 2 });
    const write = (value: string) => codeOf(api().patch(settings, "merge", { data: { value } }));
    expect([
      await write("1"),
      await codeOf(api().delete({ ...settings, name: "absent" })),
      await write("2"),
    ]).toEqual([200, 404, 504]);
    expect(await api().get(settings)).toMatchObject({ data: { value: "2" } });
    expect(await write("3")).toBe(200);
  });

  test.each<FaultRule>([{ type: "hold" }, { type: "lag", delayMs: 3_600_000 }])(
    "%j delays events, but no read",
    async (rule) => {
      using watch = await watchValues(api());
      await add(rule);
      for (const value of ["a", "b"]) await api().patch(settings, "merge", { data: { value } });
      expect(await api().get(settings)).toMatchObject({ data: { value: "b" } });
      expect(watch.values).toEqual([]);
      await cluster.faults.clear();
      await untilTrue(() => watch.values.length === 2);
      expect(watch.values).toEqual(["a", "b"]);
    },
  );

  test.each(["lag", "hold"] as const)(
    "%s delivers events by itself after its delay",
    async (type) => {
      await add({ type, delayMs: 20 });
      using watch = await watchValues(api());
      await api().patch(settings, "merge", { data: { value: type } });
      await untilTrue(() => watch.values[0] === type);
    },
  );

  test("expires a watch that is held", async () => {
    await add({ type: "hold" });
    const { ended } = await openWatch(api());
    await add({ type: "expire" });
    expect(await ended).toBe(410);
  });

  test("drops open watches and new ones", async () => {
    const { ended } = await openWatch(api());
    await add({ type: "drop", resources: ["configmaps"] });
    expect([await ended, await codeOf(drain(api(), {}))]).toEqual([200, 200]);
  });

  test("expires open watches, resumed watches and later pages, but not a new list", async () => {
    const { ended } = await openWatch(api());
    await add({ type: "expire" });
    expect(await ended).toBe(410);
    const { metadata } = await api().list(configMaps, { limit: 1 });
    expect(await codeOf(api().list(configMaps, { limit: 1, continue: metadata.continue }))).toBe(
      410,
    );
    expect(await codeOf(drain(api(), { resourceVersion: metadata.resourceVersion }))).toBe(410);
  });
});

test("a rule selects users, and ends when it is disposed", async () => {
  const operator = cluster.clientOf("operator", "system:masters").transport;
  {
    await using _ = await cluster.faults.add({
      type: "throttle",
      users: ["operator"],
      retryAfterSeconds: 7,
    });
    await expect(operator.get(settings)).rejects.toMatchObject({
      code: 429,
      status: { details: { retryAfterSeconds: 7 } },
    });
    expect(await codeOf(remote.get(settings))).toBe(200);
  }
  expect(await codeOf(operator.get(settings))).toBe(200);
});

test.each<[object, string]>([
  [{ type: "fire" }, "type must be one of"],
  [{ type: "latency" }, "needs a delay"],
  [{ type: "lag" }, "needs a delay"],
  [{ type: "lost", verbs: ["get"] }, "the verbs of lost must be among create"],
  [{ type: "error", code: 200 }, "from 400 to 599"],
  [{ type: "drop", verbs: ["get"] }, "the verbs of drop must be among watch"],
  [{ type: "error", resources: ["Pod"] }, "a resource must be a plural name"],
])("the rule %j is refused", async (rule, text) => {
  await expect(services.faults.add(rule)).rejects.toMatchObject({
    code: Code.InvalidArgument,
    message: expect.stringContaining(text),
  });
});

test("the service advances the clock, and steps of two callers add up", async () => {
  const before = await services.clock.now({});
  await Promise.all([
    services.clock.advance({ milliseconds: 600_000n }),
    services.clock.advance({ milliseconds: 600_000n }),
  ]);
  expect(cluster.clock.now() - Number(before.milliseconds)).toBeGreaterThanOrEqual(1_200_000);
  await expect(services.clock.advance({ milliseconds: -1n })).rejects.toMatchObject({
    code: Code.InvalidArgument,
  });
});

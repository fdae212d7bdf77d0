// A test has the same results with a cluster in its own process, as on Bun, and in a child process,
// as on Node.js.
//
// @integration
import { describe, expect, test } from "bun:test";
import { setLogWriter } from "../platform/log.ts";
import { eventually } from "../testing/until.ts";
import { startBackend } from "./child-backend.ts";
import { builtin, Client, Cluster, collection, operate, StatusError } from "./mod.ts";

const HOUR = 3_600_000;

const inChild = async (): Promise<Cluster> => Reflect.construct(Cluster, [await startBackend({})]);

const hourOf = (time: number, start: number): number => Math.floor((time - start) / HOUR);

describe.each([
  ["this process", () => Cluster.start()],
  ["a child process", inChild],
])("with a cluster in %s", (_, start) => {
  test("an advance waits for each call of a reconcile, and the cluster has the operator's time", async () => {
    await using cluster = await start();
    let log = "";
    using _log = { [Symbol.dispose]: setLogWriter((line) => (log += line)) };
    const begin = cluster.clock.now() - 2000;
    const hours: number[][] = [];
    void operate(cluster.client, {
      of: { ...builtin("v1/Namespace"), fieldSelector: "metadata.name=default" },
      reconcileTimeout: 600_000,
      async reconcile(_, { client }) {
        for (let i = 0; i < 30; i++) await client.in("v1/Namespace").get("default");
        const { metadata } = await client
          .in("v1/ConfigMap")
          .create({ metadata: { generateName: "a" } });
        const times = [client.clock.now(), Date.parse(metadata.creationTimestamp!)];
        hours.push(times.map((time) => hourOf(time, begin)));
        return { requeueAfter: HOUR };
      },
    });
    await eventually(() => expect(hours).toHaveLength(1));
    await cluster.clock.advance(6.5 * HOUR);
    expect(hours).toEqual([0, 1, 2, 3, 4, 5, 6].map((hour) => [hour, hour]));
    expect(log).not.toContain("reconcile");
  });

  test("an operator sees what the cluster's timers do at the time that they do it", async () => {
    await using cluster = await start();
    const delays: number[] = [];
    void operate(cluster.client, {
      of: builtin("batch/v1/Job"),
      generationChangesOnly: true,
      async reconcile({ metadata }, { client }) {
        delays.push(hourOf(client.clock.now(), Date.parse(metadata.creationTimestamp!)));
      },
    });
    const pod = { restartPolicy: "Never" as const, containers: [{ name: "a", image: "a" }] };
    await cluster.client.apply("batch/v1/CronJob", {
      metadata: { name: "a" },
      spec: { schedule: "0 * * * *", jobTemplate: { spec: { template: { spec: pod } } } },
    });
    await cluster.clock.advance(4 * HOUR);
    expect(delays).toEqual([0, 0, 0, 0]);
  });
});

/** What a program can tell about the failure of each call. */
async function failuresOf(client: Client): Promise<Record<string, unknown>> {
  const maps = client.in("v1/ConfigMap", "default");
  const unknown = client.in(collection("example.com", "v1", "things", "Thing"), "default");
  const taken = await client.apply("v1/ConfigMap", { metadata: { name: "a" }, data: { a: "1" } });
  const stale = { ...taken, metadata: { ...taken.metadata, resourceVersion: "1" } };
  const calls: Record<string, () => Promise<unknown>> = {
    missing: () => maps.get("absent"),
    "missing kind": () => unknown.list(),
    "missing subresource": () => maps.subresource("scale").get("a"),
    "missing namespace": () =>
      client.in("v1/ConfigMap", "absent").create({ metadata: { name: "a" } }),
    "taken name": () => maps.create({ metadata: { name: "a" } }),
    "invalid name": () => maps.create({ metadata: { name: "A" } }),
    "wrong type": () => maps.create({ metadata: { name: "b" }, data: { a: 1 as never } }),
    "unknown field": () =>
      client.apply("v1/ConfigMap", { metadata: { name: "b" }, spec: {} } as never),
    "stale update": () => maps.update(stale),
    "failed test": () => maps.patch("a", "json", [{ op: "test", path: "/data/a", value: "2" }]),
    "field conflict": () =>
      client
        .named("other")
        .apply("v1/ConfigMap", { metadata: { name: "a" }, data: { a: "2" } }, { force: false }),
    "invalid selector": () => maps.list({ labelSelector: "a in" }),
    "unknown field selector": () => maps.list({ fieldSelector: "data.a=1" }),
    "invalid continue": () => maps.list({ continue: "x" }),
    "too large": () => maps.create({ metadata: { name: "b" }, data: { a: "x".repeat(2_000_000) } }),
    "far too large": () =>
      maps.create({ metadata: { name: "b" }, data: { a: "x".repeat(4_000_000) } }),
    "invalid watch": () => Array.fromAsync(maps.watch({ labelSelector: "a in" })),
    "missing log": () => Array.fromAsync(client.logs("absent")),
  };
  const failures: Record<string, unknown> = {};
  for (const [name, call] of Object.entries(calls)) {
    const error = await call().then(
      () => undefined,
      (each) => each,
    );
    const { code, reason, details } = error?.status ?? {};
    // gRPC names a field where REST has only a message.
    const causes = details?.causes?.filter((cause: object) => "message" in cause) ?? [];
    const message = error?.message.replace(/\d{4}-\S+Z|[\da-f-]{36}/g, "");
    failures[name] = [error instanceof StatusError, code, reason, message, causes];
  }
  return failures;
}

test("a call fails in the same way over each transport", async () => {
  await using own = await Cluster.start();
  await using child = await inChild();
  const expected = await failuresOf(own.client);
  for (const failure of Object.values(expected)) expect(failure).toContain(true);
  expect(await failuresOf(child.client)).toEqual(expected);
  for (const protocol of ["rest", "grpc-web"] as const) {
    using client = await Client.connect("kubun", { kubeconfig: await own.kubeconfig(), protocol });
    expect({ protocol, ...(await failuresOf(client)) }).toEqual({ protocol, ...expected });
  }
});

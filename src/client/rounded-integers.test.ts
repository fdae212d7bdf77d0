import { afterAll, expect, test } from "bun:test";
import type { KubeObject } from "../api/object.ts";
import { defineWidgets, send, WIDGETS, widget } from "../apiserver/testing/raw-requests.ts";
import { startApiServer } from "../testing/api-server.ts";
import { connect } from "./connect.ts";
import { builtin, Client, collection } from "./mod.ts";

const server = await startApiServer();
afterAll(() => server[Symbol.asyncDispose]());
await defineWidgets(server);

interface Widget extends KubeObject {
  spec: { numbers: (number | bigint)[] };
}
const widgets = collection<Widget>("example.com", "v1", "widgets", "Widget");

/** The first two round to the same number. */
const nanoseconds = [1767225600123456789n, 1767225600123456790n, 1767225699123456789n];

const create = (name: string, numbers: bigint[]) =>
  send(server, { method: "POST", path: WIDGETS, body: widget(name, { numbers }) });
const stored = async (name: string): Promise<string> =>
  (await send(server, { method: "GET", path: `${WIDGETS}/${name}` })).text;

test("with bigInts off, a large integer is read as a number, and an update or an apply of any copy keeps the stored integer", async () => {
  await create("kept", nanoseconds);
  using client = await Client.connect("test", { kubeconfig: server.kubeconfig, bigInts: false });
  const read = await client.in(widgets, "default").get("kept");
  expect(read.spec.numbers).toEqual(nanoseconds.map(Number));
  const copy = JSON.parse(JSON.stringify(read)) as Widget;
  copy.metadata.labels = { a: "b" };
  await client.in(widgets, "default").update(copy);
  await client.apply(widgets, {
    metadata: { name: "kept", namespace: "default" },
    spec: read.spec,
  });
  expect(await stored("kept")).toContain(`"numbers":[${nanoseconds}]`);
});

test("an integer survives a move within its list, and a changed one is written", async () => {
  await create("moved", nanoseconds.slice(1));
  using client = await Client.connect("test", { kubeconfig: server.kubeconfig, bigInts: false });
  const numbers = [Number(nanoseconds[2]), 2e18, Number(nanoseconds[1]), 9007199254740993n];
  await client.in(widgets, "default").patch("moved", "merge", { spec: { numbers } });
  expect(await stored("moved")).toContain(
    `"numbers":[${nanoseconds[2]},2000000000000000000,${nanoseconds[1]},9007199254740993]`,
  );
});

test("by default, untyped JSON is exact in a get, a list and a watch, and typed fields are numbers", async () => {
  using client = await Client.connect("test", { kubeconfig: server.kubeconfig });
  const revisions = client.in(builtin("apps/v1/ControllerRevision"), "default");
  const fields = { revision: 2 ** 60, data: { nanoseconds } };
  expect(await revisions.create({ metadata: { name: "a" }, ...fields })).toMatchObject(fields);
  expect((await revisions.list()).items).toMatchObject([fields]);
  const events = client.transport
    .watch(builtin("apps/v1/ControllerRevision"), {}, new AbortController().signal)
    [Symbol.asyncIterator]();
  expect((await events.next()).value).toMatchObject({ type: "ADDED", object: fields });
  await events.return?.();
});

test("a copy of a custom resource has the original's integers, over each protocol", async () => {
  await create("original", nanoseconds);
  const { kubeconfig, ca, admin } = server;
  const tls = { ca, cert: admin.cert, key: admin.key };
  const clients = {
    rest: await Client.connect("test", { kubeconfig }),
    grpc: await Client.connect("test", { kubeconfig, protocol: "grpc-web" }),
    page: connect({ baseUrl: server.server, fetch: (request) => fetch(request, { tls }) }),
  };
  for (const [name, each] of Object.entries(clients)) {
    using client = each;
    const { spec } = await client.in(widgets, "default").get("original");
    await client.in(widgets, "default").create({ metadata: { name }, spec });
    expect(await stored(name)).toContain(`"numbers":[${nanoseconds}]`);
  }
});

test("in a page, the integers of a built-in kind are numbers", async () => {
  const { ca, admin } = server;
  const tls = { ca, cert: admin.cert, key: admin.key };
  using client = connect({ baseUrl: server.server, fetch: (request) => fetch(request, { tls }) });
  const revisions = client.in("apps/v1/ControllerRevision", "kube-public");
  await revisions.create({ metadata: { name: "page" }, revision: 2 ** 60, data: {} });
  expect(await revisions.list()).toMatchObject({
    kind: "ControllerRevisionList",
    metadata: { resourceVersion: expect.any(String) },
    items: [{ revision: 2 ** 60 }],
  });
});

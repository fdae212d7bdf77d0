// The limits of docs/reference/limitations.md#size-limits that bound what a request expands to, and
// that a large request, which the worker handles, gets the same response as a small one.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { decodeYaml } from "../api/codec/yaml.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { times } from "./testing/dimensions.ts";
import {
  CONFIG_MAPS,
  keys,
  nested,
  overLimitRequests,
  post,
  prepareOverLimitRequests,
  yaml,
} from "./testing/past-limits.ts";
import { type RawRequest, send, types, WIDGETS, widget } from "./testing/raw-requests.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
  await prepareOverLimitRequests(s);
});
afterAll(() => s?.[Symbol.asyncDispose]());

test.each(overLimitRequests)("%s: a short error with the reason", async (_, request, code, why) => {
  const response = await send(s, request);
  expect([response.code, JSON.parse(response.text).message]).toEqual([
    code,
    expect.stringContaining(why),
  ]);
  expect(response.text.length).toBeLessThan(200_000);
});

test("thousands of small YAML aliases are accepted", async () => {
  const request = yaml(`[${times(2000, (i) => `&a${i} ${i}, *a${i}`).join(", ")}]`);
  const { text } = await send(s, { ...request, path: `${WIDGETS}?dryRun=All` });
  expect(JSON.parse(text).spec.any).toEqual(times(4000, (i) => i >> 1));
});

test("warnings are truncated as upstream does", async () => {
  const { code, warnings } = await send(
    s,
    post(`${CONFIG_MAPS}?dryRun=All`, { metadata: { name: "m" }, ...keys(100, "x".repeat(1000)) }),
  );
  expect([code, warnings.match(/299 - /g)?.length]).toEqual([201, 16]);
  expect(warnings.length).toBeLessThan(4500);
});

test("an object that is nested 9900 levels deep can be created, patched in every way and read in every format", async () => {
  const path = `${WIDGETS}/deep`;
  const deep = (leaf: string) =>
    JSON.stringify(widget("deep", { any: 0 })).replace('"any":0', `"any":${nested(9900, leaf)}`);
  const requests: RawRequest[] = [
    post(WIDGETS, deep("1")),
    { method: "PATCH", path, type: types.merge, body: { metadata: { labels: { a: "b" } } } },
    { method: "PATCH", path, type: types.merge, body: deep("2") },
    {
      method: "PATCH",
      path,
      type: types.jsonPatch,
      body: [{ op: "add", path: "/spec/ruled", value: "yes" }],
    },
    {
      method: "PATCH",
      path: `${path}?fieldManager=m&force=true`,
      type: types.apply,
      body: deep("3"),
    },
    ...[types.yaml, types.cbor].map((accept) => ({ method: "GET", path, headers: { accept } })),
    { method: "GET", path: `${path}?pretty=true` },
    { method: "DELETE", path },
  ];
  for (const [i, request] of requests.entries()) {
    const { code, text } = await send(s, request);
    expect([i, code < 300 || text.slice(0, 200), text.length < 500_000]).toEqual([i, true, true]);
  }
});

describe.each([
  ["small", 3],
  ["large", 6000],
])("a %s object", (name, n) => {
  test("is applied, and its conflicts are reported", async () => {
    const apply = (manager: string, value: string): RawRequest => ({
      method: "PATCH",
      path: `${CONFIG_MAPS}/${name}?fieldManager=${manager}`,
      type: types.apply,
      body: {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { name },
        data: { ...keys(n), k0: value },
      },
    });
    const created = JSON.parse((await send(s, apply("a", "1"))).text);
    expect(Object.keys(created.metadata.managedFields[0].fieldsV1["f:data"])).toHaveLength(n);
    expect(JSON.parse((await send(s, apply("a", "1"))).text)).toEqual(created);
    expect(JSON.parse((await send(s, apply("b", "2"))).text).message).toBe(
      'Apply failed with 1 conflict: conflict with "a": .data.k0',
    );
    const asYaml = await send(s, {
      method: "GET",
      path: `${CONFIG_MAPS}/${name}`,
      headers: { accept: types.yaml },
    });
    expect(asYaml.text).toStartWith("apiVersion: v1\n");
    expect(decodeYaml(asYaml.text).value).toEqual(created);
  });

  test("of a custom kind is pruned, defaulted and validated, and keeps 64-bit integers", async () => {
    const body = (ruled: string) =>
      JSON.stringify(
        widget(name, { map: keys(n), numbers: [0], defaulted: [{}], ruled, stray: 1 }),
      ).replace("[0]", "[9007199254740993]");
    const refused = await send(s, post(WIDGETS, body("no")));
    expect(refused).toMatchObject({
      code: 422,
      text: expect.stringContaining("not that"),
      warnings: expect.stringContaining("spec.stray"),
    });
    await send(s, post(WIDGETS, body("yes")));
    const { text } = await send(s, {
      method: "PATCH",
      path: `${WIDGETS}/${name}`,
      type: types.merge,
      body: { spec: { ruled: "fine" } },
    });
    expect(text).toContain('"numbers":[9007199254740993]');
    expect(JSON.parse(text)).toMatchObject({
      metadata: { generation: 2 },
      spec: { ruled: "fine", defaulted: [{ text: expect.any(String) }] },
    });
  });
});

test("/metrics reports stalls of the event loop", async () => {
  expect((await send(s, { method: "GET", path: "/metrics" })).text).toContain(
    "# TYPE kubun_event_loop_stall_seconds histogram",
  );
});

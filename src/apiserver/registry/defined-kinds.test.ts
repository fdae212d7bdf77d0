// Tests that a kind added to running servers is served like a built-in one.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mergeTypeOf } from "../../api/apply/types.ts";
import { definedKind } from "../../api/kinds/model/kind.ts";
import { untyped } from "../../api/merge-type.ts";
import type { KubeObject } from "../../api/object.ts";
import { age, ageColumn, name, nameColumn, text } from "../../api/printers/column.ts";
import { MessageSchema, messageSchema } from "../../api/schema.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

interface Widget extends KubeObject {
  spec?: { colour?: string; size?: number };
}

const objectMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta");
const spec = new MessageSchema("com.example.v1.WidgetSpec", () => ({
  fields: [
    { json: "colour", number: 1, type: "string", omitEmpty: true },
    { json: "size", number: 2, type: "int32", pointer: true, omitEmpty: true },
  ],
}));
const schema = new MessageSchema("com.example.v1.Widget", () => ({
  kind: true,
  fields: [
    { json: "metadata", number: 1, message: objectMeta, omitEmpty: true },
    { json: "spec", number: 2, message: spec, omitEmpty: true },
  ],
}));

const common = {
  group: "example.com",
  version: "v1",
  namespaced: true,
  categories: [],
  subresources: [],
};
const widgets = definedKind(
  {
    ...common,
    kind: "Widget",
    listKind: "WidgetList",
    singular: "widget",
    plural: "widgets",
    shortNames: ["wd"],
    schema,
  },
  {
    fields: { "spec.colour": (w: Widget) => w.spec?.colour },
    defaults(w: Widget) {
      w.spec = { size: 1, ...w.spec };
    },
    validate: (w: Widget, errors) => errors.nonNegative("spec.size", w.spec?.size),
    table: {
      columns: [nameColumn, text("Colour"), ageColumn],
      cells: (w: Widget) => [name(w), w.spec?.colour ?? "", age(w)],
    },
  },
);

/** A schema that accepts anything, like a CRD that preserves unknown fields. */
const free = new MessageSchema("com.example.v1.Note", () => ({
  kind: true,
  customShape: {
    decode: (value) => ({
      object: structuredClone(value) as Record<string, unknown>,
      unknownFields: [],
      duplicates: [],
    }),
    mergeType: {
      kind: "struct",
      field: (name) =>
        name === "metadata"
          ? mergeTypeOf(objectMeta)
          : name === "kind" || name === "apiVersion"
            ? { kind: "leaf" }
            : untyped,
    },
    openApiSchema: () => ({ type: "object", "x-kubernetes-preserve-unknown-fields": true }),
  },
}));
const notes = definedKind({
  ...common,
  kind: "Note",
  listKind: "NoteList",
  singular: "note",
  plural: "notes",
  shortNames: [],
  schema: free,
});

const AT = "/apis/example.com/v1/namespaces/default/widgets";
const widget = (called: string, colour = "red") => ({
  metadata: { name: called },
  spec: { colour },
});

const store = new MemoryStore();
let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ store });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const ask = (path: string, accept: string, on = s) =>
  fetch(on.server + path, {
    headers: { accept },
    tls: { ca: on.ca, cert: on.admin.cert, key: on.admin.key },
  });

/** Events of a watch, as "TYPE name", until it ends. */
async function* events(path: string, on: TestApiServer): AsyncGenerator<string> {
  let rest = "";
  const decoder = new TextDecoder();
  for await (const part of (await ask(path, "application/json", on)).body!) {
    const lines = (rest + decoder.decode(part, { stream: true })).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      const { type, object } = JSON.parse(line) as { type: string; object: KubeObject };
      yield `${type} ${object.metadata.name}`;
    }
  }
}

test("a kind that was not added is not served", async () => {
  expect((await s.call("GET", AT)).code).toBe(404);
});

test("a kind is served from when it is added", async () => {
  await s.api.resources.add(widgets);
  const created = await s.call("POST", AT, widget("a"));
  expect([created.code, created.body.spec, created.body.metadata.generation]).toEqual([
    201,
    { size: 1, colour: "red" },
    1,
  ]);
  const wrong = await s.call("POST", AT, { ...widget("b"), spec: { size: -1 } });
  expect(wrong.body.message).toBe(
    'Widget.example.com "b" is invalid: spec.size: Invalid value: -1: must be greater than or equal to 0',
  );
  await s.call("POST", AT, widget("b", "blue"));
  const list = await s.call("GET", `${AT}?fieldSelector=spec.colour%3Dblue`);
  expect([list.body.kind, list.body.items.map((w: Widget) => w.metadata.name)]).toEqual([
    "WidgetList",
    ["b"],
  ]);
  const applied = { apiVersion: "example.com/v1", kind: "Widget", spec: { size: 2 } };
  const patched = await s.call(
    "PATCH",
    `${AT}/a?fieldManager=t&force=true`,
    applied,
    "application/apply-patch+yaml",
  );
  expect([patched.code, patched.body.spec, patched.body.metadata.generation]).toEqual([
    200,
    { colour: "red", size: 2 },
    2,
  ]);
});

test("an added kind is in discovery and in the OpenAPI documents", async () => {
  const discovered = await s.call("GET", "/apis/example.com/v1");
  expect(discovered.body.resources).toMatchObject([
    { name: "widgets", kind: "Widget", shortNames: ["wd"], namespaced: true },
  ]);
  expect((await s.call("GET", "/apis")).body.groups.map((g: { name: string }) => g.name)).toContain(
    "example.com",
  );
  const index = (await s.call("GET", "/openapi/v3")).body.paths["apis/example.com/v1"];
  const { paths, components } = (await s.call("GET", index.serverRelativeURL)).body;
  expect(paths[AT.replace("default", "{namespace}")].get["x-kubernetes-action"]).toBe("list");
  expect(components.schemas["com.example.v1.WidgetSpec"].properties.size).toEqual({
    type: "integer",
    format: "int32",
  });
  const gvk = (kind: string) => ({
    "x-kubernetes-group-version-kind": [{ group: "example.com", kind, version: "v1" }],
  });
  expect(components.schemas["com.example.v1.Widget"]).toMatchObject(gvk("Widget"));
  expect(components.schemas["com.example.v1.WidgetList"]).toMatchObject(gvk("WidgetList"));
  expect(
    (await s.call("GET", "/openapi/v2")).body.definitions["com.example.v1.Widget"],
  ).toMatchObject(gvk("Widget"));
});

test("a client that prefers protobuf gets JSON, and one that accepts nothing else gets 406", async () => {
  const protobuf = "application/vnd.kubernetes.protobuf";
  const either = await ask(AT, `${protobuf},application/json`);
  expect([either.status, either.headers.get("content-type")]).toEqual([200, "application/json"]);
  const only = await ask(AT, protobuf);
  expect([only.status, only.headers.get("content-type")]).toEqual([406, protobuf]);
  const table = await ask(AT, `${protobuf};as=Table;g=meta.k8s.io;v=v1`);
  expect(table.status).toBe(406);
});

test("another server finds the existing objects, and sees the first one's writes", async () => {
  await using other = await startApiServer({ store });
  expect((await other.call("GET", AT)).code).toBe(404);
  await other.api.resources.add(widgets);
  const found = await other.call("GET", AT);
  expect(found.body.items.map((w: Widget) => w.metadata.name)).toEqual(["a", "b"]);
  const seen = events(
    `${AT}?watch=1&resourceVersion=${found.body.metadata.resourceVersion}`,
    other,
  );
  const first = seen.next();
  await s.call("POST", AT, widget("c"));
  expect((await first).value).toBe("ADDED c");
  await s.call("DELETE", `${AT}/c`);
  expect((await seen.next()).value).toBe("DELETED c");
  other.api.resources.remove(widgets);
  expect((await seen.next()).done).toBe(true);
});

test("a removed kind is not served, and its objects return when it is added again", async () => {
  s.api.resources.remove(widgets);
  expect((await s.call("GET", `${AT}/a`)).code).toBe(404);
  expect((await s.call("GET", "/apis/example.com/v1")).code).toBe(404);
  expect((await s.call("GET", "/openapi/v3")).body.paths["apis/example.com/v1"]).toBeUndefined();
  await s.api.resources.add(widgets);
  expect((await s.call("GET", `${AT}/a`)).body.spec).toEqual({ colour: "red", size: 2 });
});

test("a schema can supply its own decoding, merge type and OpenAPI document", async () => {
  await s.api.resources.add(notes);
  const path = AT.replace("widgets", "notes");
  const created = await s.call("POST", path, {
    metadata: { name: "n" },
    text: { lines: ["a"], empty: "" },
  });
  expect([created.code, created.body.text]).toEqual([201, { lines: ["a"], empty: "" }]);
  const more = { apiVersion: "example.com/v1", kind: "Note", text: { author: { name: "me" } } };
  const applied = await s.call(
    "PATCH",
    `${path}/n?fieldManager=t`,
    more,
    "application/apply-patch+yaml",
  );
  expect(applied.body.text).toEqual({ lines: ["a"], empty: "", author: { name: "me" } });
  const { definitions } = (await s.call("GET", "/openapi/v2")).body;
  expect(definitions["com.example.v1.Note"]["x-kubernetes-preserve-unknown-fields"]).toBe(true);
});

// The life cycle of a CRD, through the API.
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { decodeCbor } from "../../api/codec/cbor.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";

const store = new MemoryStore();
let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ store });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const WIDGETS = "/apis/example.com/v1/namespaces/default/widgets";

const schema = {
  type: "object",
  properties: {
    spec: {
      type: "object",
      required: ["colour"],
      properties: { colour: { type: "string" }, size: { type: "integer", minimum: 1, default: 3 } },
    },
    status: { type: "object", properties: { ready: { type: "boolean" } } },
  },
};
const definition = {
  metadata: { name: "widgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { plural: "widgets", kind: "Widget", shortNames: ["wd"] },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: schema },
        subresources: { status: {} },
      },
    ],
  },
};

function untilAnswer<T>(ask: () => Promise<T>, holds: (answer: T) => boolean): Promise<T> {
  return eventually(async () => {
    const answer = await ask();
    expect(answer).toSatisfy(holds);
    return answer;
  });
}

test("a new CRD is served and reported as established", async () => {
  const created = await s.call("POST", DEFINITIONS, definition);
  expect([created.code, created.headers.get("warning")]).toEqual([201, null]);
  expect(created.body.spec.names).toEqual({
    plural: "widgets",
    singular: "widget",
    shortNames: ["wd"],
    kind: "Widget",
    listKind: "WidgetList",
  });
  const { body } = await untilAnswer(
    () => s.call("GET", WIDGETS),
    ({ code }) => code === 200,
  );
  expect(body).toMatchObject({ kind: "WidgetList", apiVersion: "example.com/v1", items: [] });
  const { status } = (await s.call("GET", `${DEFINITIONS}/widgets.example.com`)).body;
  expect(
    status.conditions.map((c: { type: string; status: string }) => `${c.type}=${c.status}`),
  ).toEqual(["NamesAccepted=True", "Established=True"]);
  expect([status.acceptedNames.plural, status.storedVersions]).toEqual(["widgets", ["v1"]]);
});

test("a CRD that discovery shows has its status, so an update of it meets no conflict", async () => {
  const slow = new MemoryStore();
  await using own = await startApiServer({ store: slow });
  const isWritingStatus = Promise.withResolvers<void>();
  const txn = slow.txn.bind(slow);
  using _ = spyOn(slow, "txn").mockImplementation(async (compare, success, failure) => {
    const [op] = success;
    if (op?.type === "put" && Buffer.from(op.value).includes("Established")) {
      isWritingStatus.resolve();
      await Bun.sleep(100);
    }
    return txn(compare, success, failure);
  });
  await own.call("POST", DEFINITIONS, definition);
  await isWritingStatus.promise;
  expect((await own.call("GET", "/apis/example.com/v1")).code).toBe(200);
  const { status } = (await own.call("GET", `${DEFINITIONS}/widgets.example.com`)).body;
  expect(status.conditions).toContainEqual(expect.objectContaining({ type: "Established" }));
});

test("CRDs are served without waiting for a timer", async () => {
  await using own = await startApiServer();
  for (let i = 0; i < 9; i++) {
    const group = `g${i}.example.com`;
    await own.call("POST", DEFINITIONS, {
      metadata: { name: `widgets.${group}` },
      spec: { ...definition.spec, group },
    });
    // Counted in requests, which a busy machine slows down as much as the server.
    let misses = 0;
    while ((await own.call("GET", `/apis/${group}/v1/widgets`)).code !== 200)
      expect(++misses).toBeLessThan(200);
  }
});

test("its OpenAPI document has all that it refers to", async () => {
  const { components } = (await s.call("GET", "/openapi/v3/apis/example.com/v1")).body;
  const named = [...JSON.stringify(components).matchAll(/#\/components\/schemas\/([\w.-]+)/g)].map(
    ([, name]) => name,
  );
  expect(named).toContain("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta");
  expect(named.filter((name) => !(name! in components.schemas))).toEqual([]);
});

test("objects are defaulted and validated against the schema", async () => {
  const created = await s.call("POST", WIDGETS, {
    metadata: { name: "a" },
    spec: { colour: "red", nope: 1 },
    status: { ready: true },
  });
  expect([created.code, created.headers.get("warning")]).toEqual([
    201,
    '299 - "unknown field \\"spec.nope\\""',
  ]);
  expect([created.body.spec, created.body.status, created.body.metadata.generation]).toEqual([
    { colour: "red", size: 3 },
    undefined,
    1,
  ]);
  const wrong = await s.call("POST", WIDGETS, { metadata: { name: "b" }, spec: { size: 0 } });
  expect([wrong.code, wrong.body.message]).toEqual([
    422,
    'Widget.example.com "b" is invalid: [spec.size: Invalid value: 0: spec.size in body should be greater than or equal to 1, spec.colour: Required value]',
  ]);
  const strict = await s.call("POST", `${WIDGETS}?fieldValidation=Strict`, {
    metadata: { name: "b" },
    spec: { colour: "red", nope: 1 },
  });
  expect([strict.code, strict.body.message]).toEqual([
    400,
    'Widget in version "v1" cannot be handled as a Widget: strict decoding error: unknown field "spec.nope"',
  ]);
});

test("an object is changed by every kind of patch but the strategic one", async () => {
  const patch = (body: unknown, type: string, query = "") =>
    s.call("PATCH", `${WIDGETS}/a${query}`, body, `application/${type}`);
  const merged = await patch({ spec: { size: 5 } }, "merge-patch+json");
  expect([merged.code, merged.body.spec, merged.body.metadata.generation]).toEqual([
    200,
    { colour: "red", size: 5 },
    2,
  ]);
  const replaced = await patch(
    [{ op: "replace", path: "/spec/size", value: 6 }],
    "json-patch+json",
  );
  expect([replaced.code, replaced.body.spec.size]).toEqual([200, 6]);
  const applied = {
    apiVersion: "example.com/v1",
    kind: "Widget",
    metadata: { name: "a" },
    spec: { colour: "blue" },
  };
  const conflict = await patch(applied, "apply-patch+yaml", "?fieldManager=other");
  expect([conflict.code, conflict.body.details.causes[0].field]).toEqual([409, ".spec.colour"]);
  const forced = await patch(applied, "apply-patch+yaml", "?fieldManager=other&force=true");
  expect([forced.code, forced.body.spec]).toEqual([200, { colour: "blue", size: 6 }]);
  const strategic = await patch({ spec: { size: 7 } }, "strategic-merge-patch+json");
  expect([strategic.code, strategic.body.reason]).toEqual([415, "UnsupportedMediaType"]);
});

test("the status is written through its subresource", async () => {
  const { body } = await s.call("GET", `${WIDGETS}/a`);
  const written = await s.call("PUT", `${WIDGETS}/a/status`, {
    ...body,
    spec: { colour: "green" },
    status: { ready: true },
  });
  expect([written.code, written.body.spec.colour, written.body.status]).toEqual([
    200,
    "blue",
    { ready: true },
  ]);
  expect(written.body.metadata.generation).toBe(body.metadata.generation);
  const wrong = await s.call("PUT", `${WIDGETS}/a/status`, {
    ...written.body,
    status: { ready: 1 },
  });
  expect(wrong.body.message).toContain(
    'status.ready: Invalid value: "integer": ready in body must be of type boolean: "integer"',
  );
});

test("objects are served as JSON, YAML and CBOR, but not as protobuf, which needs a message in proto/", async () => {
  const get = (accept: string) =>
    fetch(`${s.server}${WIDGETS}/a`, {
      headers: { accept },
      tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
    });
  const protobuf = "application/vnd.kubernetes.protobuf";
  expect(await (await get("application/yaml")).text()).toContain("\n  colour: blue\n");
  const binary = await get("application/cbor");
  expect([
    binary.headers.get("content-type"),
    decodeCbor(new Uint8Array(await binary.arrayBuffer())),
  ]).toMatchObject(["application/cbor", { kind: "Widget", spec: { colour: "blue" } }]);
  expect([
    (await get(protobuf)).status,
    (await get(`${protobuf},application/json`)).status,
  ]).toEqual([406, 200]);
});

test("a 64-bit integer keeps its precision when other fields change", async () => {
  const send = async (path: string, method: string, body?: string, type = "application/json") => {
    const { cert, key } = s.admin;
    const response = await fetch(s.server + path, {
      method,
      body,
      headers: { "content-type": type },
      tls: { ca: s.ca, cert, key },
    });
    return response.text();
  };
  const size = '"size":9007199254740993';
  expect(
    await send(
      WIDGETS,
      "POST",
      `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"n"},"spec":{"colour":"red",${size}}}`,
    ),
  ).toContain(size);
  expect(
    await send(
      `${WIDGETS}/n`,
      "PATCH",
      '{"spec":{"colour":"blue"}}',
      "application/merge-patch+json",
    ),
  ).toContain(size);
  expect(await send(WIDGETS, "GET")).toContain(size);
  // A server that starts now has only what is stored.
  await using other = await startApiServer({ store });
  const { cert, key } = other.admin;
  expect(
    await (await fetch(`${other.server}${WIDGETS}/n`, { tls: { ca: other.ca, cert, key } })).text(),
  ).toContain(size);
  const apply = `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"n"},"spec":{"size":9007199254740995}}`;
  expect(
    await send(
      `${WIDGETS}/n?fieldManager=a&force=true`,
      "PATCH",
      apply,
      "application/apply-patch+yaml",
    ),
  ).toContain("9007199254740995");
  await send(`${WIDGETS}/n`, "DELETE");
});

test("a finalizer without a domain is only warned of", async () => {
  const created = await s.call("POST", `${WIDGETS}?dryRun=All`, {
    metadata: { name: "n", finalizers: ["end.example.com"] },
    spec: { colour: "red" },
  });
  expect([created.code, created.headers.get("warning")]).toEqual([
    201,
    expect.stringContaining("prefer a domain-qualified finalizer name"),
  ]);
});

test("a changed schema applies at once, and stored objects get its defaults", async () => {
  const { body } = await s.call("GET", `${DEFINITIONS}/widgets.example.com`);
  const { properties } = body.spec.versions[0].schema.openAPIV3Schema.properties.spec;
  properties.shape = { type: "string", enum: ["round", "square"], default: "round" };
  const changed = await s.call("PUT", `${DEFINITIONS}/widgets.example.com`, body);
  expect([changed.code, changed.body.metadata.generation]).toEqual([200, 2]);
  expect((await s.call("GET", `${WIDGETS}/a`)).body.spec).toEqual({
    colour: "blue",
    size: 6,
    shape: "round",
  });
  const wrong = await s.call("POST", WIDGETS, {
    metadata: { name: "b" },
    spec: { colour: "red", shape: "odd" },
  });
  expect(wrong.body.message).toContain(
    'spec.shape: Unsupported value: "odd": supported values: "round", "square"',
  );
});

test("kinds are served after a restart, and by a second server", async () => {
  await using other = await startApiServer({ store });
  expect(
    (await other.call("GET", WIDGETS)).body.items.map(
      (w: { metadata: { name: string } }) => w.metadata.name,
    ),
  ).toEqual(["a"]);
  expect(
    (await other.call("POST", WIDGETS, { metadata: { name: "c" }, spec: { colour: "red" } })).code,
  ).toBe(201);
  expect((await s.call("GET", `${WIDGETS}/c`)).code).toBe(200);
});

test("a kind defined through one server is served at once by the others", async () => {
  const shared = new MemoryStore();
  await using one = await startApiServer({ store: shared });
  await using other = await startApiServer({ store: shared });
  await one.call("POST", DEFINITIONS, definition);
  expect(
    (await other.call("POST", WIDGETS, { metadata: { name: "a" }, spec: { colour: "red" } })).code,
  ).toBe(201);
});

test("deleting a CRD first deletes its objects", async () => {
  const { body } = await s.call("GET", `${WIDGETS}/a`);
  await s.call("PUT", `${WIDGETS}/a`, {
    ...body,
    metadata: { ...body.metadata, finalizers: ["example.com/wait"] },
  });
  const deleted = await s.call("DELETE", `${DEFINITIONS}/widgets.example.com`);
  expect(deleted.body.status.conditions.at(-1)).toMatchObject({
    type: "Terminating",
    status: "True",
    reason: "InstanceDeletionPending",
  });
  const refused = await s.call("POST", WIDGETS, {
    metadata: { name: "d" },
    spec: { colour: "red" },
  });
  expect([refused.code, refused.body.message]).toEqual([
    403,
    'widgets.example.com "d" is forbidden: create not allowed while custom resource definition is terminating',
  ]);
  const { body: left } = await untilAnswer(
    () => s.call("GET", WIDGETS),
    (answer) => answer.body.items.length === 1,
  );
  expect(left.items[0].metadata.name).toBe("a");
  await s.call(
    "PATCH",
    `${WIDGETS}/a`,
    { metadata: { finalizers: null } },
    "application/merge-patch+json",
  );
  await untilAnswer(
    () => s.call("GET", `${DEFINITIONS}/widgets.example.com`),
    ({ code }) => code === 404,
  );
  await eventually(async () => expect((await s.call("GET", WIDGETS)).code).toBe(404));
});

test("a conflicting name is accepted once the other CRD is deleted", async () => {
  const other = (plural: string) => ({
    metadata: { name: `${plural}.example.com` },
    spec: { ...definition.spec, names: { plural, singular: plural.slice(0, -1), kind: "Gadget" } },
  });
  await s.call("POST", DEFINITIONS, other("gadgets"));
  await untilAnswer(
    () => s.call("GET", "/apis/example.com/v1/gadgets"),
    ({ code }) => code === 200,
  );
  await s.call("POST", DEFINITIONS, other("gizmos"));
  const { body } = await untilAnswer(
    () => s.call("GET", `${DEFINITIONS}/gizmos.example.com`),
    (answer) => answer.body.status.conditions?.length > 0,
  );
  expect(body.status.conditions[0]).toMatchObject({
    type: "NamesAccepted",
    status: "False",
    reason: "ListKindConflict",
  });
  expect((await s.call("GET", "/apis/example.com/v1/gizmos")).code).toBe(404);
  await s.call("DELETE", `${DEFINITIONS}/gadgets.example.com`);
  await untilAnswer(
    () => s.call("GET", "/apis/example.com/v1/gizmos"),
    ({ code }) => code === 200,
  );
});

test("objects are deleted with a CRD that has no served version", async () => {
  const path = `${DEFINITIONS}/crates.example.com`;
  await s.call("POST", DEFINITIONS, {
    metadata: { name: "crates.example.com" },
    spec: { ...definition.spec, names: { plural: "crates", kind: "Crate" } },
  });
  const crates = "/apis/example.com/v1/namespaces/default/crates";
  await untilAnswer(
    () => s.call("GET", crates),
    ({ code }) => code === 200,
  );
  await s.call("POST", crates, { metadata: { name: "a" }, spec: { colour: "red" } });
  await s.call(
    "PATCH",
    path,
    [{ op: "replace", path: "/spec/versions/0/served", value: false }],
    "application/json-patch+json",
  );
  await untilAnswer(
    () => s.call("GET", crates),
    ({ code }) => code === 404,
  );
  await s.call("DELETE", path);
  await untilAnswer(
    () => s.call("GET", path),
    ({ code }) => code === 404,
  );
  const left = await store.range(Buffer.from("/registry/example.com/crates/"), {
    end: Buffer.from("/registry/example.com/crates0"),
  });
  expect(left.count).toBe(0);
});

test("the limits of a schema see every digit of a 64-bit integer", async () => {
  const odd = 2n ** 53n + 1n;
  const cases: [limits: object, good: bigint, bad: bigint][] = [
    [{ multipleOf: 2 }, odd + 1n, odd],
    [{ multipleOf: 3 }, -odd, odd + 1n],
    [{ multipleOf: 1000 }, 1700000000000001000n, 1700000000000000001n],
    [{ maximum: 2 ** 53 }, odd - 1n, odd],
    [{ minimum: -(2 ** 53) }, 1n - odd, -odd],
    [{ minimum: 2 ** 53, exclusiveMinimum: true }, odd, odd - 1n],
    [{ enum: [odd] }, odd, odd - 1n],
    [{ enum: [odd - 1n] }, odd - 1n, odd],
  ];
  const post = async (path: string, object: object): Promise<number> => {
    const { cert, key } = s.admin;
    const { status } = await fetch(s.server + path, {
      method: "POST",
      body: stringifyJson(object),
      headers: { "content-type": "application/json" },
      tls: { ca: s.ca, cert, key },
    });
    return status;
  };
  const properties = Object.fromEntries(
    cases.map(([limits], i) => [`n${i}`, { type: "integer", ...limits }]),
  );
  const schema = { openAPIV3Schema: { type: "object", properties } };
  await post(DEFINITIONS, {
    metadata: { name: "counts.example.org" },
    spec: {
      group: "example.org",
      scope: "Cluster",
      names: { plural: "counts", kind: "Count" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  const count = { apiVersion: "example.org/v1", kind: "Count", metadata: { generateName: "a-" } };
  const create = (fields: object) => post("/apis/example.org/v1/counts", { ...count, ...fields });
  await eventually(async () => expect(await create({})).toBe(201));
  for (const [i, [limits, good, bad]] of cases.entries()) {
    const codes = [await create({ [`n${i}`]: good }), await create({ [`n${i}`]: bad })];
    expect([limits, codes]).toEqual([limits, [201, 422]]);
  }
});

import { expect, test } from "bun:test";
import * as z from "zod";
import { customResource } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { applyProblemOf } from "./applied.ts";
import { checkConversions } from "./check-conversions.ts";
import { convertedTo } from "./conversion.ts";
import { conversionWebhook } from "./conversion-webhook.ts";
import { matchItems } from "./match-items.ts";
import { lossProblemOf } from "./protection.ts";

// biome-ignore lint/suspicious/noExplicitAny: the objects change their version
type Any = any;

const V1 = "example.com/v1";
const V2 = "example.com/v2";
const KEPT = "operator.kubun.dev/v2";
const LABEL = "operator.kubun.dev/conversion";
const text = z.string().optional();
const number = z.int().optional();
const names = { group: "example.com", kind: "Site", plural: "sites" };

function versioned(
  first: Any,
  second: Any,
  up: (spec: Any) => Any,
  down: (spec: Any) => Any,
  storage = false,
): Any {
  const of = customResource({ ...names, version: "v1", spec: first });
  const previous: Any = {
    of,
    storage,
    up: ({ spec }: Any) => ({ spec: up(spec) }),
    down: ({ spec }: Any) => ({ spec: down(spec) }),
  };
  return customResource({
    ...names,
    version: "v2",
    spec: second,
    status: z.object({ url: text }),
    previous,
  });
}

const same = (spec: Any): Any => spec;
const sitesStoredAs = (version: string) =>
  versioned(
    z.object({ port: number, secret: text, layout: text }),
    z.object({
      listeners: z.array(z.object({ port: z.int().max(65_535), name: text })).optional(),
      tls: z.object({ secret: z.string(), version: text }).optional(),
      env: z.record(z.string(), z.string()).optional(),
    }),
    ({ port, secret }) => ({ listeners: port && [{ port }], tls: secret && { secret } }),
    ({ listeners, tls }) => ({ port: listeners?.[0]?.port, secret: tls?.secret }),
    version === "v1",
  );
const sites = sitesStoredAs("v2");

const objectOf = (apiVersion: string, spec: object, metadata = {}): Any => ({
  apiVersion,
  kind: "Site",
  metadata: { name: "a", uid: "1", ...metadata },
  spec,
});

/** The v2 spec, after a client of v1 has replaced the spec that it saw. */
function afterEdit(of: Collection, before: object, edited: object): unknown {
  const view = convertedTo(of, objectOf(V2, before), V1);
  return convertedTo(of, { ...view, spec: edited }, V2).spec;
}

const listeners = [{ port: 80, name: "http" }, { port: 443 }];

test("an edit of a list's first item keeps its hidden fields, and the other items", () => {
  expect(afterEdit(sites, { listeners }, { port: 81 })).toEqual({
    listeners: [{ port: 81, name: "http" }, { port: 443 }],
  });
});

test("an edit that would bring a hidden item into view is refused", () => {
  expect(() => afterEdit(sites, { listeners }, {})).toThrow(
    "hidden part of spec.listeners; make the change as v2",
  );
  expect(afterEdit(sites, { listeners: listeners.slice(0, 1) }, {})).toEqual({});
});

test("hidden fields outlast their parent only if they are valid without it", () => {
  expect(afterEdit(sites, { tls: { secret: "a", version: "1.3" } }, {})).toEqual({});
  const network = z.object({ port: number, mtu: number }).optional();
  const of = versioned(
    z.object({ port: number }),
    z.object({ network }),
    ({ port }) => ({ network: port && { port } }),
    (spec) => ({ port: spec.network?.port }),
  );
  expect(afterEdit(of, { network: { port: 1, mtu: 9000 } }, {})).toEqual({
    network: { mtu: 9000 },
  });
});

test("an edit wins over the value that it saw, and is refused if a CEL rule forbids the rest", () => {
  const range = z.object({ min: z.int(), max: z.int(), bytes: z.int() });
  const rules = { "x-kubernetes-validations": [{ rule: "self.min <= self.max" }] };
  const of = versioned(
    z.object({ items: z.array(z.object({ size: z.int(), kb: z.int() })) }),
    z.object({ items: z.array(range.meta(rules)) }),
    ({ items }) => ({
      items: items.map(({ size, kb }: Any) => ({ min: size, max: size, bytes: kb * 1000 })),
    }),
    ({ items }) => ({
      items: items.map(({ min, bytes }: Any) => ({ size: min, kb: Math.floor(bytes / 1000) })),
    }),
  );
  const before = { items: [{ min: 1, max: 5, bytes: 1500 }] };
  expect(afterEdit(of, before, { items: [{ size: 2, kb: 2 }] })).toEqual({
    items: [{ min: 2, max: 5, bytes: 2000 }],
  });
  expect(() => afterEdit(of, before, { items: [{ size: 9, kb: 1 }] })).toThrow(
    "self.min <= self.max",
  );
});

test("a list keeps its order through a version that has a map", () => {
  const of = versioned(
    z.object({ env: z.record(z.string(), z.string()) }),
    z.object({ env: z.array(z.object({ name: z.string(), value: z.string() })) }),
    ({ env }) => ({ env: Object.entries(env).map(([name, value]) => ({ name, value })) }),
    ({ env }) => ({ env: Object.fromEntries(env.map(({ name, value }: Any) => [name, value])) }),
  );
  const listOf = (...pairs: string[]) => ({ env: pairs.map(([name, value]) => ({ name, value })) });
  expect(afterEdit(of, listOf("z1", "b2", "y3"), { env: { a: "0", b: "4", z: "1" } })).toEqual(
    listOf("z1", "b4", "a0"),
  );
});

test.each([
  [
    ["a", "b", "c"],
    ["c", "a"],
    [1, undefined, 0],
  ],
  [
    ["a", "b", "c"],
    ["a", "x", "c"],
    [0, 1, 2],
  ],
  [
    ["a", "b"],
    ["b", "x"],
    [undefined, 0],
  ],
  [
    ["a", "a"],
    ["a", "b", "a"],
    [0, 2],
  ],
  [
    [{ port: 1 }, { port: 1 }],
    [
      { port: 2, x: 1 },
      { port: 1, x: 2 },
      { port: 1, x: 3 },
    ],
    [1, 2],
  ],
  [
    [
      { id: 1, n: 0 },
      { id: 2, n: 0 },
    ],
    [
      { id: 2, n: 5 },
      { id: 1, n: 6 },
    ],
    [1, 0],
  ],
])("the items of %j are found in %j", (first, second, indexes) => {
  expect(matchItems(first, second)).toEqual(indexes);
});

test("an object with an annotation for each field, as 0.10.0 wrote them, converts and can be edited", () => {
  const annotations = {
    "operator.kubun.dev/v2.cb773aab":
      '{"path":["spec","listeners"],"value":[{"port":80,"name":"http"},{"port":443}]}',
    "operator.kubun.dev/v2.4f42224b": '{"path":["spec","tls","version"],"value":"1.3"}',
    "operator.kubun.dev/v2.b5b494aa": '{"path":["spec","env","a"],"value":"1","parents":1}',
    "operator.kubun.dev/v2.de9b2553": '{"path":["spec","env","b"],"value":"2","parents":1}',
  };
  const { spec, metadata } = convertedTo(
    sites,
    objectOf(V1, { port: 81, secret: "a" }, { annotations }),
    V2,
  );
  expect(spec).toEqual({
    listeners: [{ port: 81, name: "http" }, { port: 443 }],
    tls: { secret: "a", version: "1.3" },
    env: { a: "1", b: "2" },
  });
  expect(metadata.annotations).toBeUndefined();
});

test("a status that the conversions leave out keeps the fields that fit, and the others return", () => {
  const spec = z.object({});
  const of = customResource({
    ...names,
    version: "v1",
    spec,
    status: z.object({ phase: text, url: text }),
  });
  const convert = () => ({ spec: {}, status: undefined });
  const status = z.object({ phase: number, url: text, ready: z.boolean() });
  const current = customResource({
    ...names,
    version: "v2",
    spec,
    status,
    previous: { of, up: convert, down: convert },
  });
  const stored = { ...objectOf(V1, {}), status: { phase: "Done", url: "a" } };
  const view = convertedTo(current, stored, V2);
  expect(view.status).toEqual({ url: "a" });
  expect(convertedTo(current, view, V1).status).toEqual(stored.status);
});

const envOf = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`key${i}`, "value"]));
const applied = { managedFields: [{ operation: "Apply", apiVersion: V2 }] };

/** What server-side apply converts back, after it has removed the annotations that `after` lacks. */
function afterRemoval(
  before: object,
  after: object,
  prunedMetadata: object = applied,
  of = sites,
): unknown {
  const merged = convertedTo(of, objectOf(V2, before, applied), V1);
  const pruned = convertedTo(of, objectOf(V2, after, prunedMetadata), V1);
  const kept = Object.entries(merged.metadata.annotations!).filter(
    ([key]) => key in pruned.metadata.annotations!,
  );
  return convertedTo(of, objectOf(V1, {}, { annotations: Object.fromEntries(kept) }), V2).spec;
}

test("server-side apply removes one hidden field, or is refused if there are too many", () => {
  expect(afterRemoval({ env: envOf(3000) }, { env: envOf(2999) })).toEqual({ env: envOf(2999) });
  expect(afterRemoval({ env: envOf(2) }, { env: envOf(1) }, { uid: undefined })).toEqual({
    env: envOf(1),
  });
  expect(afterRemoval({ env: envOf(8000) }, { env: envOf(8000) })).toEqual({ env: envOf(8000) });
  expect(() => afterRemoval({ env: envOf(8000) }, { env: envOf(7999) })).toThrow("use a patch");
});

test("no default takes the place of a hidden field that server-side apply has dropped", () => {
  const mode = z.string().default("standard");
  const empty = () => ({});
  const of = versioned(z.object({}), z.object({ a: mode, b: mode }), empty, empty);
  for (const b of ["standard", "fast"])
    expect(afterRemoval({ a: "fast", b }, { b }, applied, of)).toEqual({ b });
});

test("an apply is refused if it has lost a field or an item that its manager still has", () => {
  const fields = {
    "f:ports": { 'k:{"port":80,"protocol":"TCP"}': { ".": {}, "f:name": {} } },
    "f:tags": { 'v:"a"': {} },
  };
  const port = { protocol: "TCP", port: 80 };
  const before = { ports: [{ port: 53 }, { ...port, name: "http" }], tags: ["b", "a"], other: 1 };
  const problemOf = (spec: object, entry = {}, part: "spec" | "status" = "spec") => {
    const managedFields = [
      { operation: "Apply", apiVersion: V2, fieldsV1: { "f:spec": fields }, ...entry },
    ];
    return applyProblemOf(
      { object: objectOf(V2, spec, { managedFields }), old: objectOf(V2, before) },
      part,
    );
  };
  expect(problemOf({ ports: [{ ...port, name: "web" }], tags: ["a"] })).toBeUndefined();
  expect(problemOf({ ...before, ports: [port] })).toContain(
    'spec.ports.{"port":80,"protocol":"TCP"}.name,',
  );
  expect(problemOf({ ...before, tags: ["b"] })).toContain('spec.tags."a",');
  expect(problemOf({})).toContain("spec.ports,");
  for (const entry of [{ operation: "Update" }, { apiVersion: V1 }])
    expect(problemOf({}, entry)).toBeUndefined();
  expect(problemOf({}, {}, "status")).toBeUndefined();
});

const withKept = (losses: unknown): Any =>
  objectOf(
    V1,
    {},
    { annotations: { [KEPT]: typeof losses === "string" ? losses : JSON.stringify(losses) } },
  );

test.each([
  ["[", "is damaged"],
  [[{ path: ["metadata", "name"], value: "b" }], "is damaged"],
  [[{ path: ["spec", "env"], value: { a: 1 } }], "spec.env.a"],
  [[{ path: ["spec", "tls"], value: { version: "1" } }], "spec.tls.secret"],
])("a write with the annotation %j is refused", (losses, problem) => {
  expect(lossProblemOf(sites, { object: withKept(losses), old: undefined })).toContain(problem);
});

test("an annotation sets neither a prototype nor a status", () => {
  const losses = [
    { path: ["spec", "__proto__", "polluted"], value: 1, isDropped: true },
    { path: ["status", "url"], value: "forged", isDropped: true },
  ];
  expect(convertedTo(sites, withKept(losses), V2)).toEqual(objectOf(V2, {}));
  expect({}).not.toHaveProperty("polluted");
  const object = { ...withKept(losses), status: {} };
  const old = { ...objectOf(V1, {}), status: {} };
  expect(lossProblemOf(sites, { object, old })).toContain("cannot change status.url");
  expect(
    lossProblemOf(sites, { object: { ...object, spec: { port: 1 } }, old: object }),
  ).toBeUndefined();
});

const large = objectOf(V1, { port: 1, layout: "x".repeat(300_000) });
const unfit = objectOf(V1, { port: 70_000 });
const huge = objectOf(V2, { env: { a: "x".repeat(300_000) } });
const deletionTimestamp = "2030-01-01T00:00:00Z";

const withMetadata = (object: Any, change: object): Any => ({
  ...object,
  metadata: { ...object.metadata, ...change },
});

async function review(objects: object[], desiredAPIVersion: string): Promise<Any> {
  const failures: string[] = [];
  const webhook = conversionWebhook(sites, (_, { message }) => failures.push(message));
  const { response }: Any = await webhook({ request: { uid: "1", desiredAPIVersion, objects } });
  return { ...response, failures };
}

test("objects that cannot be converted get stand-ins, which cannot be written", async () => {
  const { convertedObjects, failures } = await review(
    [large, unfit, objectOf(V1, { port: 2 })],
    V2,
  );
  expect(convertedObjects.map(({ unconverted: _, ...rest }: Any) => rest)).toEqual([
    objectOf(V2, { listeners: [{ port: 1 }] }, { labels: { [LABEL]: "ReadOnly" } }),
    objectOf(V2, {}, { labels: { [LABEL]: "Failed" } }),
    objectOf(V2, { listeners: [{ port: 2 }] }),
  ]);
  expect(failures).toEqual([
    expect.stringContaining("as v1 to shrink spec.layout"),
    expect.stringContaining("65535"),
  ]);
  const [standIn] = convertedObjects;
  for (const object of [standIn, withMetadata(standIn, { labels: {} })])
    expect(lossProblemOf(sites, { object, old: standIn })).toContain("cannot be converted");
  const deleted = withMetadata(standIn, { deletionTimestamp });
  expect(lossProblemOf(sites, { object: deleted, old: deleted })).toBeUndefined();
});

test.each([
  ["ReadOnly", large],
  ["Failed", unfit],
])("a %s stand-in converts back to its original, but not within an apply", async (_, object) => {
  const stored = withMetadata(object, { resourceVersion: "1", labels: { a: "b" } });
  const [standIn] = (await review([stored], V2)).convertedObjects;
  for (const change of [{ deletionTimestamp }, { resourceVersion: "2" }])
    expect((await review([withMetadata(standIn, change)], V1)).convertedObjects).toEqual([
      withMetadata(stored, change),
    ]);
  const pruned = withMetadata(standIn, { uid: undefined, resourceVersion: undefined });
  for (const refused of [standIn, pruned, { ...standIn, unconverted: undefined }])
    expect((await review([refused], V1)).result.message).toContain("cannot be converted");
});

test("a deleted object that does not fit the storage version can still get a status", () => {
  const problemOf = (env: object, metadata: object) => {
    const old = objectOf(V2, { env }, metadata);
    const object = { ...objectOf(V2, { env: huge.spec.env }, metadata), status: { url: "a" } };
    return lossProblemOf(sitesStoredAs("v1"), { object, old });
  };
  expect(problemOf(huge.spec.env, { deletionTimestamp })).toBeUndefined();
  expect(problemOf(huge.spec.env, {})).toContain("the limit is");
  expect(problemOf({}, { deletionTimestamp })).toContain("the limit is");
});

test("a write must convert to the storage version and to the newest", () => {
  const problemsIn = (version: string, old?: Any) =>
    [large, unfit, huge].map((object) =>
      Boolean(lossProblemOf(sitesStoredAs(version), { object, old: old && object })),
    );
  expect(problemsIn("v1")).toEqual([true, true, true]);
  expect(problemsIn("v2")).toEqual([true, true, false]);
  // A stored object can still lose its finalizers.
  expect(problemsIn("v1", true)).toEqual([false, false, true]);
});

const ports = z.object({ ports: z.array(z.int()) });
const note = z.object({ note: text });
let calls = 0;

test("checkConversions accepts conversions that hide fields and items", async () => {
  const port = z.int().min(1).max(65_535);
  await checkConversions(
    versioned(
      z.object({ host: z.hostname(), port }),
      z.object({ listeners: z.array(z.object({ host: z.hostname(), port, name: text })).min(1) }),
      (spec) => ({ listeners: [spec] }),
      (spec) => spec.listeners[0],
    ),
  );
});

test.each([
  [
    "throws",
    versioned(
      note,
      ports,
      () => ({ ports: [] }),
      (spec) => ({ note: spec.ports[0].toString() }),
    ),
    '{"ports":[]}}: cannot convert',
  ],
  ["gives what its schema refuses", sites, "listeners"],
  ["forgets a field", versioned(note, note, () => ({}), same), "spec.note"],
  [
    "depends on the time",
    versioned(note, note, () => ({ note: `${calls++}` }), same),
    "twice gives two results",
  ],
])("checkConversions finds a conversion that %s", async (_, of, message) => {
  await expect(checkConversions(of)).rejects.toThrow(message);
});

test("checkConversions asks for examples of a pattern that it cannot meet", async () => {
  const spec = z.object({ id: z.string().regex(/^id-\d{4}$/) });
  const of = versioned(spec, spec, same, same);
  await expect(checkConversions(of)).rejects.toThrow("pass examples");
  await checkConversions(
    of,
    [V1, V2].map((version) => objectOf(version, { id: "id-1234" })),
  );
  await expect(checkConversions(of, [objectOf(V2, { id: "x" })])).rejects.toThrow(
    "an example of v2 is invalid",
  );
});

test("the hidden entries of a map stay if a client leaves out the map that it sees as empty", () => {
  const entries = (env: Any, change: (entry: Any) => Any): Any =>
    env &&
    Object.fromEntries(
      Object.entries(env)
        .map(([name, entry]) => [name, change(entry)])
        .filter(([, entry]) => entry !== undefined),
    );
  const of = versioned(
    z.object({ port: number, env: z.record(z.string(), z.string()).optional() }),
    z.object({
      port: number,
      env: z.record(z.string(), z.object({ value: text, secret: text })).optional(),
    }),
    ({ port, env }) => ({ port, env: entries(env, (value) => ({ value })) }),
    ({ port, env }) => ({ port, env: entries(env, ({ value }) => value) }),
  );
  const env = { S: { secret: "s" } };
  for (const before of [env, { ...env, A: { value: "a" } }])
    expect(afterEdit(of, { port: 1, env: before }, { port: 2 })).toEqual({ port: 2, env });
});

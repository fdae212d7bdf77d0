import { expect, test } from "bun:test";
import * as z from "zod";
import { MAX_ANNOTATIONS_BYTES } from "../../api/validation/meta.ts";
import { customResource } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { applyProblemOf } from "./applied.ts";
import { convertedTo } from "./conversion.ts";
import { conversionWebhook } from "./conversion-webhook.ts";
import { sizeOf } from "./losses.ts";
import { lossProblemOf } from "./protection.ts";
import {
  type Any,
  deletionTimestamp,
  huge,
  KEPT,
  LABEL,
  large,
  names,
  number,
  objectOf,
  same,
  sites,
  sitesStoredAs,
  text,
  unfit,
  V1,
  V2,
  versioned,
  withKept,
  withMetadata,
} from "./testing/sites.ts";

/** The v2 spec, after a client of v1 has replaced the spec that it saw. */
function afterEdit(of: Collection, before: object, edited: object): unknown {
  const view = convertedTo(of, objectOf(V2, before), V1);
  return convertedTo(of, { ...view, spec: edited }, V2).spec;
}

const empty = () => ({});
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

function failureOf(of: Collection, object: Any, apiVersion: string): Any {
  try {
    convertedTo(of, object, apiVersion);
  } catch (error) {
    return error;
  }
}

/** A resource whose `up` and `down` get and return whole objects. */
const withFunctions = (up: Any, down: Any, status: Any = z.object({ url: text })): Any => {
  const spec = z.object({ note: text });
  const of = customResource({ ...names, version: "v1", spec, status: z.object({ host: text }) });
  return customResource({ ...names, version: "v2", spec, status, previous: { of, up, down } });
};

test("an object passes through each version between two, and keeps the fields of all", () => {
  const V3 = "example.com/v3";
  const of = customResource({
    ...names,
    version: "v3",
    spec: z.object({ c: z.int(), third: text }),
    previous: {
      of: versioned(
        z.object({ a: z.int(), first: text }),
        z.object({ b: z.int() }),
        ({ a }) => ({ b: a + 1 }),
        ({ b }) => ({ a: b - 1 }),
      ),
      up: ({ spec }: Any) => ({ spec: { c: spec.b * 10 } }),
      down: ({ spec }: Any) => ({ spec: { b: spec.c / 10 } }),
    } as Any,
  });
  const oldest = objectOf(V1, { a: 1, first: "x" });
  const newest = convertedTo(of, oldest, V3);
  expect(newest).toMatchObject({ apiVersion: V3, spec: { c: 20 } });
  expect(convertedTo(of, newest, V2)).toEqual(convertedTo(of, oldest, V2));
  expect(convertedTo(of, oldest, V2).spec).toEqual({ b: 2 });
  expect(convertedTo(of, newest, V1)).toEqual(oldest);
  expect(convertedTo(of, newest, V3)).toEqual(newest);
  const edited = convertedTo(of, { ...newest, spec: { c: 50, third: "y" } }, V1);
  expect(edited.spec).toEqual({ a: 4, first: "x" });
  expect(convertedTo(of, edited, V3).spec).toEqual({ c: 50, third: "y" });
});

test("a version that the operator lacks fails the whole review, and gets no stand-in", async () => {
  const unknown = "example.com/v9";
  for (const [from, to] of [
    [unknown, V2],
    [V1, unknown],
  ] as const)
    expect(await review([objectOf(from, {})], to)).toEqual({
      uid: "1",
      result: { status: "Failure", message: expect.stringContaining(`does not know ${unknown}`) },
      failures: [expect.stringContaining(unknown)],
    });
});

test("up gets a copy of the object in its own version, and down one in the next", () => {
  const seen: Any[] = [];
  const convert = (object: Any): Any => {
    seen.push(structuredClone(object));
    object.metadata.name = "changed";
    return { spec: object.spec };
  };
  const object = objectOf(V1, { note: "n" });
  expect(convertedTo(withFunctions(convert, convert), object, V2)).toEqual(
    objectOf(V2, { note: "n" }),
  );
  expect(seen).toEqual([objectOf(V1, { note: "n" }), objectOf(V2, { note: "n" })]);
});

test.each([
  ["is async", async (object: Any) => object, "cannot be async"],
  ["returns the spec itself", ({ spec }: Any) => spec, "must return { spec }"],
  [
    "returns a wrong spec",
    () => ({ spec: { note: 1 } }),
    "v2 does not allow the result: spec.note",
  ],
  ["returns a wrong status", () => ({ spec: {}, status: { url: 1 } }), "the result: status.url"],
])("an up that %s fails the conversion, and the image gets the blame", (_, up, reason) => {
  const { message } = failureOf(withFunctions(up, same), objectOf(V1, {}), V2);
  expect(message).toStartWith(`cannot convert a to ${V2}: `);
  expect(message).toContain(reason);
  expect(message).toEndWith("deploy an image whose up and down accept this object");
});

test("a refused edit names its cause and the version in which to make it", () => {
  expect(() => afterEdit(sites, { listeners }, {})).toThrow(
    `cannot convert a to ${V2}: this edit would lose`,
  );
});

test("a converted status keeps its conditions, and may lack required fields", () => {
  const of = withFunctions(
    ({ spec, status }: Any) => ({ spec, status: status && { url: status.host } }),
    ({ spec, status }: Any) => ({ spec, status: status && { host: status.url } }),
    z.object({ url: text, ready: z.boolean() }),
  );
  const conditions = [{ type: "Ready", status: "True" }];
  const stored = { ...objectOf(V1, {}), status: { host: "a", conditions } };
  expect(convertedTo(of, stored, V2).status).toEqual({ url: "a", conditions });
  expect(convertedTo(of, objectOf(V1, {}), V2)).toStrictEqual(objectOf(V2, {}));
});

test("an up that returns a status converts the spec too", () => {
  const of = withFunctions(() => ({ spec: { note: "new" }, status: {} }), same);
  expect(convertedTo(of, objectOf(V1, { note: "old" }), V2).spec).toEqual({ note: "new" });
});

test("the result gets the defaults of its version, and loses the fields that this lacks", () => {
  const of = versioned(
    z.object({}),
    z.object({ mode: z.string().default("standard") }),
    () => ({ unknown: 1 }),
    empty,
  );
  expect(convertedTo(of, objectOf(V1, {}), V2)).toEqual(objectOf(V2, { mode: "standard" }));
});

const hosts = (up: (spec: Any) => Any): Any =>
  versioned(
    z.object({ host: z.string(), port: number, note: text }),
    z.object({ url: z.string(), number, note: text, mode: z.string().default("standard") }),
    up,
    ({ url, number, note }) => ({ host: url.slice(2), port: number, note }),
  );

test("an object that apply has stripped of a required field gets no placeholder and no default", () => {
  const of = hosts(({ host, port }) => ({ url: `//${host.trim()}`, number: port }));
  expect(convertedTo(of, objectOf(V1, { port: 1 }), V2).spec).toEqual({ number: 1 });
  expect(convertedTo(of, objectOf(V1, {}), V2).spec).toBeUndefined();
});

test("if up refuses a placeholder, the fields that both versions have remain", () => {
  const of = hosts(({ host }) => ({ url: new URL(host).href }));
  expect(convertedTo(of, objectOf(V1, { port: 1, note: "n" }), V2).spec).toEqual({ note: "n" });
  expect(failureOf(of, objectOf(V1, { host: "x" }), V2).message).toContain("cannot convert");
});

test("a null that apply has left converts as an empty list or object", () => {
  const spec = z.object({
    items: z.array(z.object({ tags: z.array(z.string()).optional() })),
    env: z.record(z.string(), z.string()).optional(),
    maybe: z.array(z.string()).nullable(),
    note: text,
  });
  const given = { items: [{ tags: null }], env: null, maybe: null, note: null };
  expect(convertedTo(versioned(spec, spec, same, same), objectOf(V1, given), V2).spec).toEqual({
    items: [{ tags: [] }],
    env: {},
    maybe: null,
  });
});

test("an object that is older than a rule of its own version converts, and keeps hidden fields", () => {
  const port = z.int().max(10);
  const of = versioned(z.object({ port }), z.object({ port, note: text }), same, same);
  expect(afterEdit(of, { port: 11, note: "n" }, { port: 12 })).toEqual({ port: 12, note: "n" });
});

test("hidden items stay if a client leaves out a list that it sees as empty, also within an item", () => {
  const groupsOf = (item: Any) =>
    z.object({ groups: z.array(z.object({ id: z.int(), ports: z.array(item).optional() })) });
  const mapped = (change: (ports: Any[]) => Any[]) => (spec: Any) => ({
    groups: spec.groups.map(({ id, ports }: Any) => ({ id, ports: ports && change(ports) })),
  });
  const of = versioned(
    groupsOf(z.int()),
    groupsOf(z.object({ port: z.int(), udp: z.boolean().optional() })),
    mapped((ports) => ports.map((port) => ({ port }))),
    mapped((ports) => ports.filter(({ udp }) => !udp).map(({ port }) => port)),
  );
  const ports = [{ port: 53, udp: true }];
  expect(afterEdit(of, { groups: [{ id: 1, ports }] }, { groups: [{ id: 2 }] })).toEqual({
    groups: [{ id: 2, ports }],
  });
});

test("an empty object is a value, so its hidden fields do not bring it back", () => {
  const of = versioned(
    z.object({ tls: z.object({}).optional() }),
    z.object({ tls: z.object({ version: text }).optional() }),
    same,
    same,
  );
  expect(afterEdit(of, { tls: { version: "1.3" } }, { tls: {} })).toEqual({
    tls: { version: "1.3" },
  });
  expect(afterEdit(of, { tls: { version: "1.3" } }, {})).toEqual({});
});

test("a hidden field goes with its parent if down refuses it alone", () => {
  const of = versioned(
    z.object({ host: text }),
    z.object({ server: z.object({ host: text, mtu: number }).optional() }),
    ({ host }) => ({ server: host && { host } }),
    ({ server }) => ({ host: server?.host.trim() }),
  );
  expect(afterEdit(of, { server: { host: "a", mtu: 1 } }, {})).toEqual({});
});

test("an edit that up normalizes keeps the hidden fields, and is read back as it was written", () => {
  const of = versioned(
    z.object({ host: z.string() }),
    z.object({ name: z.string(), note: text }),
    ({ host }) => ({ name: host.toLowerCase() }),
    ({ name }) => ({ host: name }),
  );
  const view = convertedTo(of, objectOf(V2, { name: "a", note: "n" }), V1);
  const stored = convertedTo(of, { ...view, spec: { host: "B" } }, V2);
  expect(stored.spec).toEqual({ name: "b", note: "n" });
  expect(convertedTo(of, stored, V1).spec).toEqual({ host: "B" });
});

test("a user's annotations stay, and those of the object's own version are replaced", () => {
  const stale = { [KEPT]: '[{"path":["spec","env"],"value":{"a":"1"}}]', [`${KEPT}.x`]: "" };
  const object = objectOf(V2, {}, { annotations: { ...stale, team: "blue" } });
  expect(convertedTo(sites, object, V1).metadata.annotations).toEqual({ team: "blue" });
});

test.each<[string, object, boolean]>([
  ["has no managers", {}, false],
  [
    "is applied in the other version",
    { managedFields: [{ operation: "Apply", apiVersion: V1 }] },
    false,
  ],
  ["is only updated", { managedFields: [{ operation: "Update", apiVersion: V2 }] }, false],
  ["is new, and only updated", { uid: undefined, managedFields: [{ operation: "Update" }] }, false],
  ["is applied by one of its managers", { managedFields: [{}, ...applied.managedFields] }, true],
])("an object that %s has one annotation, or one for each hidden field", (_, metadata, isEach) => {
  const view = convertedTo(sites, objectOf(V2, { env: envOf(2) }, metadata), V1);
  expect(Object.keys(view.metadata.annotations!).length > 1).toBe(isEach);
});

const paddedTo = (size: number, spec: object, metadata: object = {}): Any => {
  const kept = convertedTo(sites, objectOf(V2, spec, metadata), V1).metadata.annotations ?? {};
  const annotations = { a: "x".repeat(size - sizeOf(kept) - 1) };
  return objectOf(V2, spec, { ...metadata, annotations });
};

test("the kept fields may fill the annotations to the last byte", () => {
  const spec = { env: envOf(9), listeners, tls: { secret: "a", version: "1" } };
  expect(failureOf(sites, paddedTo(MAX_ANNOTATIONS_BYTES, spec), V1)).toBeUndefined();
  const object = paddedTo(MAX_ANNOTATIONS_BYTES + 1, spec);
  const { message, readable } = failureOf(sites, object, V1);
  expect(message).toEndWith(
    "262145 bytes, and the limit is 262144; patch it as v2 to shrink spec.env",
  );
  expect(readable).toEqual(objectOf(V1, { port: 80, secret: "a" }, object.metadata));
});

test("an object without hidden fields converts whatever the size of its annotations", () => {
  expect(failureOf(sites, paddedTo(MAX_ANNOTATIONS_BYTES + 1, {}), V1)).toBeUndefined();
});

test("an applied object converts even if its own annotations leave no room for one for each field", () => {
  const spec = { env: envOf(20) };
  const view = convertedTo(sites, paddedTo(MAX_ANNOTATIONS_BYTES + 1, spec, applied), V1);
  expect(convertedTo(sites, view, V2).spec).toEqual(spec);
});

const listed = versioned(
  z.object({}),
  z.object({
    ports: z
      .array(z.object({ port: z.int(), name: text }))
      .meta({ "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["port"] })
      .optional(),
    tags: z.array(z.string()).meta({ "x-kubernetes-list-type": "set" }).optional(),
    args: z.array(z.string()).optional(),
  }),
  empty,
  empty,
);
const lists = {
  ports: [
    { port: 1, name: "a" },
    { port: 2, name: "b" },
  ],
  tags: ["a", "b"],
  args: ["x", "y"],
};

test.each([
  ["an item of a keyed list", { ports: [{ port: 2, name: "b" }] }],
  ["a field of such an item", { ports: [{ port: 1 }, { port: 2, name: "b" }] }],
  ["an item of a set", { tags: ["b"] }],
  ["a whole list", { args: undefined }],
])("server-side apply removes %s that is hidden, and nothing else", (_, change) => {
  const after = { ...lists, ...change };
  expect(afterRemoval(lists, after, applied, listed)).toEqual(after);
});

test("server-side apply removes no item of a hidden atomic list", () => {
  expect(afterRemoval(lists, { ...lists, args: ["x"] }, applied, listed)).toEqual(lists);
});

test("no default takes the place of the only hidden field, and the other defaults stay", () => {
  const mode = z.string().default("standard");
  const of = versioned(z.object({}), z.object({ a: mode, b: mode }), empty, empty);
  expect(afterRemoval({ a: "fast", b: "standard" }, {}, applied, of)).toEqual({ b: "standard" });
  const whole = objectOf(V2, { a: "standard", b: "standard" }, applied);
  expect(convertedTo(of, whole, V1).metadata.annotations).toBeUndefined();
});

test("the check of an apply ignores what the object never had, and reads the status for a status", () => {
  const fields = { ".": {}, "f:a": {}, "f:b": {} };
  const managedFields = [{ operation: "Apply", apiVersion: V2, fieldsV1: { "f:status": fields } }];
  const problemOf = (before: object, status: object) =>
    applyProblemOf(
      {
        object: { ...objectOf(V2, {}, { managedFields }), status },
        old: { ...objectOf(V2, {}), status: before },
      },
      "status",
    );
  expect(problemOf({ "": 1, a: 1 }, { a: 2 })).toBeUndefined();
  expect(problemOf({ a: 1, b: 1 }, { a: 2 })).toContain("would lose status.b,");
});

test("a stand-in has placeholders for the required fields, and its CRD a field for the original", async () => {
  const spec = z.object({ mode: z.enum(["a", "b"]), note: text });
  const of = versioned(z.object({}), spec, empty, empty);
  const request = { uid: "1", desiredAPIVersion: V2, objects: [objectOf(V1, {})] };
  const { response }: Any = await conversionWebhook(of, () => {})({ request });
  expect(response.convertedObjects[0].spec).toEqual({ mode: "a" });
  for (const { schema } of of.crd.spec.versions)
    expect(schema.openAPIV3Schema.properties.unconverted.type).toBe("string");
});

test("the stand-in of a deleted object converts back, even without its metadata", async () => {
  const stored = withMetadata(unfit, { resourceVersion: "1", deletionTimestamp });
  const [standIn] = (await review([stored], V2)).convertedObjects;
  const pruned = withMetadata(standIn, { uid: undefined, deletionTimestamp: undefined });
  expect((await review([pruned], V1)).convertedObjects).toMatchObject([{ spec: unfit.spec }]);
});

const storedAsV1 = sitesStoredAs("v1");
const dropsEnv = { [KEPT]: '[{"path":["spec","env"],"value":{"a":1}}]' };
const forged = (url: string) => ({ [KEPT]: `[{"path":["status","url"],"value":"${url}"}]` });
const finalized = (object: Any): Any =>
  withMetadata(object, { finalizers: ["a/b"], ownerReferences: [{}], resourceVersion: "2" });
const plain = objectOf(V1, {});
const labeled = withMetadata(plain, { labels: { [LABEL]: "Failed" } });
const withStatus = (annotations: object): Any => ({
  ...objectOf(V1, {}, { annotations }),
  status: {},
});
const annotated = (annotations: object): Any => withMetadata(plain, { annotations });
const ofV1 = { "operator.kubun.dev/v1": "[" };

test.each<[string, string, Any, Any, string | undefined]>([
  ["a new stand-in", "v2", labeled, undefined, "cannot be converted"],
  ["the label of a stand-in", "v2", labeled, plain, "cannot be converted"],
  ["a finalizer of a stand-in", "v2", finalized(labeled), labeled, "cannot be converted"],
  [
    "an edit of a deleted stand-in",
    "v2",
    { ...labeled, spec: { port: 1 } },
    withMetadata(labeled, { deletionTimestamp }),
    "cannot be converted",
  ],
  ["an empty label", "v2", withMetadata(plain, { labels: { [LABEL]: "" } }), plain, undefined],
  ["a finalizer of an unfit object", "v1", finalized(unfit), unfit, undefined],
  ["a label of an unfit object", "v1", withMetadata(unfit, { labels: { a: "b" } }), unfit, "65535"],
  [
    "a finalizer beside unfit kept fields",
    "v1",
    finalized(annotated(dropsEnv)),
    annotated(dropsEnv),
    undefined,
  ],
  [
    "a damaged annotation of another version",
    "v2",
    objectOf(V2, {}, { annotations: { a: "b", ...ofV1 } }),
    objectOf(V2, {}),
    "is damaged",
  ],
  [
    "the same in a new object",
    "v2",
    objectOf(V2, {}, { annotations: ofV1 }),
    undefined,
    "is damaged",
  ],
  [
    "an edit beside such an annotation",
    "v2",
    objectOf(V2, { env: {} }, { annotations: ofV1 }),
    objectOf(V2, {}, { annotations: ofV1 }),
    undefined,
  ],
  [
    "growth beyond a version that is not needed",
    "v2",
    withMetadata(huge, { annotations: { a: "b" } }),
    objectOf(V2, {}),
    undefined,
  ],
  ["another kept status", "v2", withStatus(forged("b")), withStatus(forged("a")), "status.url"],
  [
    "a kept status in place of a damaged one",
    "v2",
    withStatus(forged("b")),
    withStatus({ [KEPT]: "[" }),
    "status.url",
  ],
  ["a kept status where there is no status", "v2", annotated(forged("b")), plain, undefined],
  ["a copy with a kept status", "v2", annotated(forged("b")), undefined, undefined],
  [
    "a kept spec beside a status",
    "v2",
    withStatus({ [KEPT]: '[{"path":["spec","env"],"value":{}}]' }),
    withStatus({}),
    undefined,
  ],
  [
    "the removal of one kept status field",
    "v2",
    withStatus(forged("a")),
    withStatus({ [KEPT]: '[{"path":["status","x"]},{"path":["status","url"],"value":"a"}]' }),
    undefined,
  ],
])("the protection judges %s, stored as %s", (_, storage, object, old, problem) => {
  expect(lossProblemOf(storage === "v2" ? sites : storedAsV1, { object, old })).toEqual(
    problem && expect.stringContaining(problem),
  );
});

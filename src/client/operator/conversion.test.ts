import { expect, test } from "bun:test";
import * as z from "zod";
import { MAX_ANNOTATIONS_BYTES } from "../../api/validation/meta.ts";
import { customResource } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo } from "./conversion.ts";
import { answerConversion } from "./conversion-webhook.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import { settled, writeProblemOf } from "./protection.ts";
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
  return convertedTo(of, { ...view, spec: edited }, V2, true).spec;
}

const empty = () => ({});
const listeners = [{ port: 80, name: "http" }, { port: 443 }];

test("an edit of a list's first item keeps the other items, unless that item has hidden fields", () => {
  expect(afterEdit(sites, { listeners: listeners.toReversed() }, { port: 81 })).toEqual({
    listeners: [{ port: 81 }, { port: 80, name: "http" }],
  });
  expect(() => afterEdit(sites, { listeners }, { port: 81 })).toThrow("part of spec.listeners");
});

/** v1 lacks the users' roles, and the users that are robots. */
function usersOf(meta: Any): Any {
  const user = z.object({ name: z.string(), mail: text, home: z.object({ dir: text }).optional() });
  const newer = user.extend({
    role: text,
    robot: z.boolean().optional(),
    home: z.object({ dir: text, quota: number }).optional(),
  });
  return versioned(
    z.object({ users: z.array(user).meta(meta) }),
    z.object({ users: z.array(newer).meta(meta) }),
    same,
    ({ users }) => ({ users: users.filter(({ robot }: Any) => !robot) }),
  );
}
const keyed = { "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"] };
const [ann, bob, eve] = ["ann", "bob", "eve"].map((name) => ({ name }));
const admin = { ...ann, role: "admin" };
const robot = { name: "ci", robot: true };
const mail = { mail: "a" };

test.each<[string, object, Any[], Any[], Any[] | undefined]>([
  ["appends an item", {}, [admin, bob], [ann, bob, eve], [admin, bob, eve]],
  ["inserts an item before one with a hidden field", {}, [admin, bob], [eve, ann, bob], undefined],
  ["moves such an item", {}, [admin, bob], [bob, ann], undefined],
  ["removes such an item", {}, [bob, admin], [bob], undefined],
  ["removes such an item by its key", keyed, [admin, bob], [bob], [bob]],
  ["replaces an item without one", {}, [admin, bob], [ann, eve], [admin, eve]],
  ["changes an item after a hidden one", {}, [robot, bob], [eve], undefined],
  ["removes all that it sees", keyed, [admin, robot], [], [robot]],
  ["replaces an item that has a hidden field", {}, [admin, bob], [eve, bob], undefined],
  ["changes such an item", {}, [admin], [{ ...ann, ...mail }], undefined],
  ["removes one of two that look the same", {}, [ann, admin], [ann], undefined],
  ["appends to two that look the same", {}, [ann, admin], [ann, ann, eve], [ann, admin, eve]],
  [
    "changes an item with a key, and adds one",
    keyed,
    [robot, admin, bob],
    [{ ...ann, ...mail }, bob, eve],
    [robot, { ...admin, ...mail }, bob, eve],
  ],
  ["moves such an item, and inserts one", keyed, [admin, bob], [eve, bob, ann], [eve, bob, admin]],
  ["changes the key of such an item", keyed, [admin], [eve], undefined],
  ["removes an object of such an item", keyed, [{ ...ann, home: { quota: 1 } }], [ann], undefined],
])("an edit that %s is merged, or refused", (_, meta, before, users, after) => {
  const edit = () => afterEdit(usersOf(meta), { users: before }, { users });
  if (after) expect(edit()).toEqual({ users: after });
  else expect(edit).toThrow(/hidden part of spec\.users.*; make the change as v2$/);
});

/** v1 spells a timeout in minutes or seconds, and v2 counts its seconds. */
function checksOf(meta: Any): Any {
  const listOf = (more: object) =>
    z.object({
      checks: z
        .array(z.object({ name: z.string(), ...more }))
        .meta(meta)
        .optional(),
    });
  const each = (change: (check: Any) => Any) => (spec: Any) => ({
    checks: spec.checks?.map(change),
  });
  return versioned(
    listOf({ timeout: z.string(), note: text }),
    listOf({ seconds: z.int() }),
    each(({ name, timeout }) => ({
      name,
      seconds: Number.parseInt(timeout, 10) * (timeout.endsWith("m") ? 60 : 1),
    })),
    each(({ name, seconds }) => ({ name, timeout: `${seconds}s` })),
  );
}
const pairsOf = (list: string): string[][] =>
  list.match(/\S+/g)?.map((each) => each.split("=")) ?? [];
const spelled = (list: string): Any => ({
  checks: pairsOf(list).map(([name, timeout, note]) => ({ name, timeout, note })),
});
const counted = (list: string): Any => ({
  checks: pairsOf(list).map(([name, seconds]) => ({ name, seconds: Number(seconds) })),
});

test.each<[string, object, string, string, string | undefined]>([
  ["changes it", {}, "a=5m b=2m", "a=1 b=120", "a=1s b=2m"],
  ["changes it beside an equal value", {}, "a=5m b=300s", "a=1 b=300", "a=1s b=300s"],
  ["changes it in a list with keys", keyed, "a=5m=n", "a=1", "a=1s=n"],
  ["removes its item", {}, "a=2m b=5m", "a=120", "a=2m"],
  ["removes all items", {}, "a=2m b=5m", "", ""],
  ["moves it", {}, "a=5m a=1s", "a=1 a=300", undefined],
  ["moves and renames its item", {}, "a=5m b=1s", "b=1 c=300", undefined],
  ["removes one of two that look the same", {}, "a=300s a=5m", "a=300", undefined],
  ["changes it beside a hidden field", {}, "a=5m=n", "a=1", undefined],
])("an edit of a value that v1 spells otherwise %s", (_, meta, before, edited, after) => {
  const of = checksOf(meta);
  const view = convertedTo(of, objectOf(V1, spelled(before)), V2);
  const edit = () => convertedTo(of, { ...view, spec: counted(edited) }, V1, true).spec;
  if (after === undefined) expect(edit).toThrow(/part of spec.checks; make the change as v1$/);
  else expect(edit()).toEqual(spelled(after));
});

test("a list that hides only spellings can be removed", () => {
  const view = convertedTo(checksOf({}), objectOf(V1, spelled("a=5m")), V2);
  expect(convertedTo(checksOf({}), { ...view, spec: {} }, V1, true).spec).toEqual({});
});

test("a value that is shown as empty is not lost with a client that omits it", () => {
  const spec = z.object({ users: z.array(z.object({ role: text })) });
  const of = versioned(spec, spec, same, ({ users }) => ({
    users: users.map(({ role }: Any) => ({ role: role === "a" ? "" : role })),
  }));
  expect(() => afterEdit(of, { users: [{ role: "a" }] }, { users: [{}] })).toThrow("hidden part");
});

test("the read of a stored edit that hides a value names two remedies that work", () => {
  const of = checksOf({});
  const before = convertedTo(of, objectOf(V1, spelled("a=1s=n b=2s")), V2);
  const old = { ...before, spec: counted("b=2 a=1") };
  expect(() => convertedTo(of, old, V1)).toThrow(
    "If it is stored, undo it as v2, or remove the annotation operator.kubun.dev/v1 and its fields",
  );
  const repairs = [
    [before, "a=1s=n b=2s"],
    [withMetadata(old, { annotations: {} }), "b=2s a=1s"],
  ] as const;
  for (const [object, read] of repairs) {
    expect(settled(of, { object, old })).toBeObject();
    expect(writeProblemOf(of, { object, old })).toBeUndefined();
    expect(convertedTo(of, object, V1).spec).toEqual(spelled(read));
  }
});

test("a refusal names the version that shows all of an item", () => {
  const V3 = "example.com/v3";
  const listOf = (more: object) =>
    z.object({ users: z.array(z.object({ name: z.string(), ...more })) });
  const keep = ({ spec }: Any) => ({ spec });
  const older = versioned(listOf({}), listOf({ role: text }), same, same);
  const of = customResource({
    ...names,
    version: "v3",
    spec: listOf({ role: text, mail: text }),
    previous: { of: older, up: keep, down: keep } as Any,
  });
  const rename = (user: object, version: string) => {
    const view: Any = convertedTo(of, objectOf(V3, { users: [user] }), version);
    const users = [{ ...view.spec.users[0], ...eve }];
    return writeProblemOf(of, { object: { ...view, spec: { users } }, old: view });
  };
  expect(rename({ ...admin, ...mail }, V1)).toEndWith("make the change as v3");
  expect(rename({ ...admin, ...mail }, V3)).toBeUndefined();
  expect(rename(admin, V1)).toEndWith("make the change as v3");
  expect(rename(admin, V3)).toBeUndefined();
});

test("an item to which a round trip only adds a default has no hidden field", () => {
  const listOf = (protocol: Any) =>
    z.object({ ports: z.array(z.object({ port: z.int(), protocol })) });
  const of = versioned(listOf(z.string().default("TCP")), listOf(text), same, same);
  const ports = [{ port: 81, protocol: "UDP" }];
  expect(afterEdit(of, { ports: [{ port: 80 }] }, { ports })).toEqual({ ports });
});

test("the writer of a status replaces a list that has hidden fields", () => {
  const statusOf = (more: object) =>
    z.object({ nodes: z.array(z.object({ name: z.string(), ...more })), ...more });
  const spec = z.object({});
  const of = customResource({ ...names, version: "v1", spec, status: statusOf({ legacy: text }) });
  const previous = { of, up: same, down: same };
  const current = customResource({ ...names, version: "v2", spec, status: statusOf({}), previous });
  const status = { legacy: "a", nodes: [{ name: "a", legacy: "b" }] };
  const old = convertedTo(current, { ...objectOf(V1, {}), status }, V2);
  const nodes = [{ name: "b" }, { name: "c" }];
  const object = { ...old, status: { nodes } };
  expect(writeProblemOf(current, { object, old })).toBeUndefined();
  expect(convertedTo(current, object, V1).status).toEqual({ legacy: "a", nodes });
});

test("a hidden field is judged with the defaults beside it", () => {
  const mode = z.string().default("standard");
  const of = versioned(
    z.object({ modes: z.array(z.string()) }),
    z.object({ first: z.object({ mode, note: text }).optional() }),
    ({ modes: [first] }) => ({ first: first && { mode: first } }),
    ({ first }) => ({ modes: first ? [first.mode] : [] }),
  );
  const before = { first: { mode: "fast", note: "n" } };
  expect(() => afterEdit(of, before, { modes: [] })).toThrow("spec.first.note");
});

test("the null annotations that an apply leaves are none", () => {
  expect(convertedTo(sites, objectOf(V1, {}, { annotations: null }), V2)).toEqual(objectOf(V2, {}));
});

test("a value that the round trip only moves follows an edit", () => {
  const tags = z.record(z.string(), z.string());
  const of = versioned(
    z.object({ tags, summary: text }),
    z.object({ tags }),
    ({ tags, summary }) => ({ tags: summary ? { ...tags, summary } : tags }),
    ({ tags: { summary, ...rest } }) => ({ tags: rest, summary }),
  );
  const view = convertedTo(of, objectOf(V1, { tags: { env: "a", summary: "old" } }), V2);
  const edited = (tags: object): Any => ({ ...view, spec: { tags } });
  expect(convertedTo(of, edited({ env: "a", summary: "new" }), V1, true).spec).toEqual({
    tags: { env: "a" },
    summary: "new",
  });
  expect(convertedTo(of, edited({ env: "a" }), V1, true).spec).toEqual({ tags: { env: "a" } });
  expect(forgottenFieldsOf(of, edited({ env: "a" }))).toBeUndefined();
});

test("an entry of a map takes its hidden fields along", () => {
  const of = versioned(
    z.object({ users: z.record(z.string(), z.object({})).optional() }),
    z.object({ users: z.record(z.string(), z.object({ role: text })).optional() }),
    same,
    same,
  );
  const users = { ann: { role: "a" }, bob: { role: "b" } };
  expect(afterEdit(of, { users }, { users: { bob: {} } })).toEqual({ users: { bob: users.bob } });
  expect(afterEdit(of, { users }, {})).toEqual({});
});

test("an edit that would bring a hidden item into view is refused", () => {
  expect(() => afterEdit(sites, { listeners }, {})).toThrow(
    "hidden part of spec.listeners; make the change as v2",
  );
  expect(afterEdit(sites, { listeners: listeners.slice(1) }, {})).toEqual({});
});

test("hidden fields outlast the visible ones beside them, or the edit is refused", () => {
  expect(() => afterEdit(sites, { tls: { secret: "a", version: "1.3" } }, {})).toThrow(
    "spec.tls.version",
  );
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

test("an edit wins only over the value that it saw, and is refused if a CEL rule forbids the rest", () => {
  const rules = { "x-kubernetes-validations": [{ rule: "self.min <= self.max" }] };
  const of = versioned(
    z.object({ size: z.int(), kb: z.int() }),
    z.object({ min: z.int(), max: z.int(), bytes: z.int() }).meta(rules),
    ({ size, kb }) => ({ min: size, max: size, bytes: kb * 1000 }),
    ({ min, bytes }) => ({ size: min, kb: Math.floor(bytes / 1000) }),
  );
  const before = { min: 1, max: 5, bytes: 1500 };
  expect(afterEdit(of, before, { size: 2, kb: 2 })).toEqual({ min: 2, max: 5, bytes: 2000 });
  expect(afterEdit(of, before, { size: 2, kb: 1 })).toEqual({ min: 2, max: 5, bytes: 1500 });
  expect(() => afterEdit(of, before, { size: 9, kb: 1 })).toThrow("invalidate a hidden part");
});

test("a list with keys keeps its order through a version that has a map", () => {
  const of = versioned(
    z.object({ env: z.record(z.string(), z.string()) }),
    z.object({ env: z.array(z.object({ name: z.string(), value: z.string() })).meta(keyed) }),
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

test("an object with the annotations of 0.11.0 converts, also with an edit that it has not merged", () => {
  const annotations = {
    [KEPT]:
      '[{"isDropped":true,"path":["spec","env"],"value":{"a":"1"}},{"path":["spec","listeners"],"value":[{"name":"http","port":80},{"port":443}]}]',
    [`${KEPT}.witnesses`]: "",
    [`${KEPT}.1b2c3d`]: "",
  };
  const spec = { env: { a: "1" }, listeners };
  expect(convertedTo(sites, objectOf(V1, { port: 80 }, { annotations }), V2)).toEqual(
    objectOf(V2, spec),
  );
  expect(convertedTo(sites, objectOf(V1, { port: 81 }, { annotations }), V2).spec).toEqual({
    ...spec,
    listeners: [{ port: 81, name: "http" }, { port: 443 }],
  });
  // An image of 0.11.0 reads this after a rollback.
  expect(convertedTo(sites, objectOf(V2, spec), V1).metadata.annotations).toEqual({
    [KEPT]: annotations[KEPT],
  });
});

test("a stored stand-in of 0.11.0 is not taken for the object", () => {
  const object = objectOf(V1, {}, { labels: { [LABEL]: "Failed" }, deletionTimestamp });
  expect(() => convertedTo(sites, object, V2)).toThrow("finish its deletion");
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

test.each([
  ["[", "is damaged"],
  [[{ path: ["metadata", "name"], value: "b" }], "is damaged"],
  [[{ path: ["spec", "env"], value: { a: 1 } }], "spec.env"],
  [[{ path: ["spec", "tls"], value: { version: "1" } }], "spec.tls"],
])("a write with the annotation %j is refused", (losses, problem) => {
  expect(writeProblemOf(sites, { object: withKept(losses), old: undefined })).toContain(problem);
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
  expect(writeProblemOf(sites, { object, old })).toContain("cannot change status.url");
  expect(
    writeProblemOf(sites, { object: { ...object, spec: { port: 1 } }, old: object }),
  ).toBeUndefined();
});

function review(objects: object[], desiredAPIVersion: string): Any {
  const request = { uid: "1", desiredAPIVersion, objects };
  return (answerConversion(sites, { request }, { event() {} }) as Any).response;
}

test("a review fails if any object cannot be converted, and names each", () => {
  const plain = objectOf(V1, { port: 2 });
  expect(review([plain], V2).convertedObjects).toEqual([
    objectOf(V2, { listeners: [{ port: 2 }] }),
  ]);
  const message = expect.stringMatching(/^cannot convert a .*65535.*2 fail: also b$/);
  expect(review([plain, unfit, withMetadata(large, { name: "b" })], V2)).toEqual({
    uid: "1",
    result: { status: "Failure", message },
  });
});

test.each(["v1", "v2"])("stored as %s, a write must convert to every served version", (version) => {
  for (const object of [large, unfit, huge])
    expect(writeProblemOf(sitesStoredAs(version), { object, old: undefined })).toStartWith(
      "cannot convert a to",
    );
});

/** v2 adds the tier "vault". */
const tiers = (down: (spec: Any) => Any, previous: object = {}): Any =>
  customResource({
    ...names,
    version: "v2",
    spec: z.object({ tier: z.enum(["public", "private", "vault"]) }),
    previous: {
      of: customResource({
        ...names,
        version: "v1",
        spec: z.object({ tier: z.enum(["public", "private"]) }),
      }),
      up: same,
      down: ({ spec }: Any) => ({ spec: down(spec) }),
      ...previous,
    } as Any,
  });
const vault = objectOf(V2, { tier: "vault" });
const mapsVault = ({ tier }: Any) => ({ tier: tier === "vault" ? "private" : tier });

test("a new value is refused until down maps it, or the old version is neither served nor stored", () => {
  const problemOf = (of: Any) => writeProblemOf(of, { object: vault, old: undefined });
  for (const previous of [{}, { served: false, storage: true }])
    expect(problemOf(tiers(same, previous))).toMatch(
      /spec\.tier: Unsupported value: "vault".*make down map it to v1, or stop serving and storing v1$/,
    );
  expect(problemOf(tiers(mapsVault))).toBeUndefined();
  expect(problemOf(tiers(same, { served: false }))).toBeUndefined();
  // Server-side apply asks for this while the object has a manager of v1.
  expect(convertedTo(tiers(same, { served: false }), vault, V1).spec).toEqual(vault.spec);
});

test("a value that an edit has replaced does not return with a later edit", () => {
  const of = tiers(mapsVault, { storage: true });
  const edit = (old: Any, tier: string): Any =>
    settled(of, { object: { ...old, spec: { tier } }, old });
  const stored = convertedTo(of, vault, V1);
  expect(convertedTo(of, edit(stored, "private"), V2).spec).toEqual({ tier: "vault" });
  expect(convertedTo(of, edit(edit(stored, "public"), "private"), V2).spec).toEqual({
    tier: "private",
  });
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

test.each([
  ["example.com/v9", V2],
  [V1, "example.com/v9"],
])("a review from %s to %s fails for the version that the operator lacks", (from, to) => {
  const { result } = review([objectOf(from, {})], to);
  expect(result.message).toContain("does not know example.com/v9");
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
  expect(message).toEndWith("change the object, or make up map it to v2");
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

test("an object that apply has stripped of a required field gets no value for it, and no default", () => {
  const of = hosts(({ host, port }) => ({ url: `//${host.trim()}`, number: port }));
  expect(convertedTo(of, objectOf(V1, { port: 1 }), V2).spec).toEqual({ number: 1 });
  expect(convertedTo(of, objectOf(V1, {}), V2).spec).toBeUndefined();
});

test("an up that needs a missing field fails, unless an apply may have stripped it", () => {
  const of = hosts(({ host }) => ({ url: new URL(host).href }));
  const spec = { port: 1, note: "n" };
  expect(convertedTo(of, objectOf(V1, spec, applied), V2).spec).toEqual({ note: "n" });
  for (const object of [objectOf(V1, spec), objectOf(V1, { host: "x" }, applied)])
    expect(failureOf(of, object, V2).message).toContain("cannot convert");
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
  expect(afterEdit(of, { groups: [{ id: 1, ports }] }, { groups: [{ id: 1 }] })).toEqual({
    groups: [{ id: 1, ports }],
  });
});

test("the removal of an object that has hidden fields is refused, but a read leaves them out", () => {
  const of = versioned(
    z.object({ tls: z.object({}).optional() }),
    z.object({ tls: z.object({ version: text }).optional() }),
    same,
    same,
  );
  expect(afterEdit(of, { tls: { version: "1.3" } }, { tls: {} })).toEqual({
    tls: { version: "1.3" },
  });
  expect(() => afterEdit(of, { tls: { version: "1.3" } }, {})).toThrow("spec.tls.version");
  const view = convertedTo(of, objectOf(V2, { tls: { version: "1.3" } }), V1);
  expect(convertedTo(of, { ...view, spec: {} }, V2).spec).toEqual({});
});

test("an edit is refused if down cannot take the hidden fields that remain", () => {
  const of = versioned(
    z.object({ host: text }),
    z.object({ server: z.object({ host: text, mtu: number }).optional() }),
    ({ host }) => ({ server: host && { host } }),
    ({ server }) => ({ host: server?.host.trim() }),
  );
  expect(() => afterEdit(of, { server: { host: "a", mtu: 1 } }, {})).toThrow("cannot convert");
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

test("an applied object has one annotation, too", () => {
  const view = convertedTo(sites, objectOf(V2, { env: envOf(2), listeners }, applied), V1);
  expect(Object.keys(view.metadata.annotations!)).toEqual([KEPT]);
});

const paddedTo = (size: number, spec: object, metadata: object = {}): Any => {
  const kept = convertedTo(sites, objectOf(V2, spec, metadata), V1).metadata.annotations ?? {};
  const annotations = { a: "x".repeat(size - Object.entries(kept).flat().join("").length - 1) };
  return objectOf(V2, spec, { ...metadata, annotations });
};

test("the kept fields may fill the annotations to the last byte", () => {
  const spec = { env: envOf(9), listeners, tls: { secret: "a", version: "1" } };
  expect(failureOf(sites, paddedTo(MAX_ANNOTATIONS_BYTES, spec), V1)).toBeUndefined();
  const object = paddedTo(MAX_ANNOTATIONS_BYTES + 1, spec);
  expect(failureOf(sites, object, V1).message).toContain("exceed the 256 KiB");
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
  ["the label of a stand-in", "v2", labeled, plain, LABEL],
  ["an empty label", "v2", withMetadata(plain, { labels: { [LABEL]: "" } }), plain, undefined],
  ["a finalizer of an unfit object", "v1", finalized(unfit), unfit, undefined],
  [
    "a label of an unfit object",
    "v1",
    withMetadata(unfit, { labels: { a: "b" } }),
    unfit,
    undefined,
  ],
  ["a status of an unfit object", "v1", { ...unfit, status: {} }, unfit, undefined],
  ["another unfit spec", "v1", { ...unfit, spec: { port: 70_001 } }, unfit, "65535"],
  ["the repair of an unfit object", "v1", plain, unfit, undefined],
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
    "the removal of such an annotation",
    "v2",
    objectOf(V2, {}),
    objectOf(V2, {}, { annotations: ofV1 }),
    undefined,
  ],
  ["growth beyond the annotations of another version", "v2", huge, objectOf(V2, {}), "256 KiB"],
  ["another kept status", "v2", withStatus(forged("b")), withStatus(forged("a")), "status.url"],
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
  expect(writeProblemOf(storage === "v2" ? sites : storedAsV1, { object, old })).toEqual(
    problem && expect.stringContaining(problem),
  );
});

import { expect, test } from "bun:test";
import * as z from "zod";
import { customResource } from "../custom-resource.ts";
import { checkConversions } from "./check-conversions.ts";
import { convertedTo } from "./conversion.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import {
  type Any,
  names,
  objectOf,
  same,
  sites,
  text,
  unversioned,
  V1,
  V2,
  versioned,
} from "./testing/sites.ts";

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
    "an example is invalid: spec.id",
  );
});

const failIf = (isFailing: (spec: Any) => unknown) => (spec: Any) => {
  if (isFailing(spec)) throw new Error("unexpected");
  return spec;
};

/** A resource whose `up` and `down` get whole objects. */
function withFunctions(first: Any, second: Any, up: Any, down: Any, scope?: "Cluster"): Any {
  const common = { ...names, ...(scope && { scope }) };
  const of = customResource({ ...common, version: "v1", spec: first });
  return customResource({ ...common, version: "v2", spec: second, previous: { of, up, down } });
}

test.each([
  [
    "a down that depends on the time",
    versioned(note, note, same, () => ({ note: `${calls++}` })),
    /v2 object.*two results/,
  ],
  [
    "an up that depends on the time",
    versioned(note, note, () => ({ note: `${calls++}` }), same),
    /v1 object \{"spec":\{\}\}: converting it twice/,
  ],
  [
    "a value that up refuses",
    versioned(
      z.object({ own: z.boolean() }),
      z.object({}),
      failIf(({ own }) => own),
      () => ({ own: false }),
    ),
    /v1 object \{"spec":\{"own":true\}\}: cannot convert/,
  ],
])("checkConversions finds %s", async (_, of, message) => {
  await expect(checkConversions(of)).rejects.toThrow(message);
});

const strings = z.array(z.string());
const set = strings.meta({ "x-kubernetes-list-type": "set" });
const map = z.record(z.string(), z.string());
const deep = (field: Any): Any =>
  Array(7)
    .fill(0)
    .reduce((inner) => z.array(z.object({ other: text, inner })).optional(), field);

const bounded: [string, Any, Any][] = [
  ["a length", z.string(), z.string().max(63)],
  ["a large length", z.string(), z.string().max(5000)],
  ["a length that is one less", z.string().max(254), z.string().max(253)],
  ["a least length", z.string().min(40), z.string().min(41)],
  ["the length of a URL", z.url(), z.url().max(2000)],
  ["the length of an address", z.email(), z.email().max(60)],
  ["a maximum", z.int(), z.int().max(86_400_000)],
  ["a minimum", z.int(), z.int().min(-5000)],
  ["an exclusive bound", z.number().lte(7000.5), z.number().lt(7000.5)],
  ["32 bits", z.int(), z.int32()],
  ["whole numbers", z.number().min(100).max(200), z.int().min(100).max(200)],
  ["a count", strings, strings.max(64)],
  ["a least count", strings.min(10), strings.min(11)],
  ["the count of a set", set, set.max(64)],
  ["the size of a map", map, map.meta({ maxProperties: 64 })],
  ["the length of a map's values", map, z.record(z.string(), z.string().max(4096))],
  ["an enum", z.enum([..."abcdefghijklmnopqrstuvwxyz"]), z.enum([..."abcdefghijklmnopqrstuvwxy"])],
  ["null", z.string().nullable(), z.string()],
  ["a deep length", deep(z.string()), deep(z.string().max(63))],
];

test.each(bounded)(
  "checkConversions tries both sides of %s, in a renamed field",
  async (_, wide, narrow) => {
    const check = (first: Any, second: Any) =>
      checkConversions(
        versioned(
          z.object({ a: first }),
          z.object({ b: second }),
          ({ a }) => ({ b: a }),
          ({ b }) => ({ a: b }),
        ),
      );
    await expect(check(wide, narrow)).rejects.toThrow(/v2 does not allow the result: .*spec\.b/);
    await expect(check(narrow, wide)).rejects.toThrow(/v1 does not allow the result: .*spec\.a/);
    await check(narrow, narrow);
  },
);

test("checkConversions tries a bound in the entry of a map that its field has become", async () => {
  const of = versioned(
    z.object({ summary: z.string().max(255).optional() }),
    z.object({ tags: map }),
    ({ summary }) => ({ tags: summary === undefined ? {} : { summary } }),
    ({ tags }) => ({ summary: tags.summary }),
  );
  await expect(checkConversions(of)).rejects.toThrow("spec.summary: Too long");
});

test("checkConversions stretches an example to the bounds of a pattern", async () => {
  const id = z.string().regex(/^id-\d+$/);
  const of = versioned(z.object({ id }), z.object({ id: id.max(30) }), same, same);
  const examples = [V1, V2].map((version) => objectOf(version, { id: "id-1" }));
  await expect(checkConversions(of, examples)).rejects.toThrow("spec.id: Too long");
  const ids = z.array(id);
  const counted = versioned(z.object({ ids }), z.object({ ids: ids.max(30) }), same, same);
  await expect(checkConversions(counted, [objectOf(V1, { ids: ["id-1"] })])).rejects.toThrow(
    "spec.ids: Too many",
  );
});

test("checkConversions reports an object that has only what fails", async () => {
  const of = versioned(
    z.object({}),
    z.object({ note: text, id: z.enum(["x"]), ports: z.array(z.int()).optional(), z: text }),
    () => ({ id: "x" }),
    failIf((spec) => spec.ports?.includes(1)),
  );
  await expect(checkConversions(of)).rejects.toThrow(
    'for the v2 object {"spec":{"id":"x","ports":[1]}}: cannot convert default/example',
  );
});

test("checkConversions varies the examples, and generates objects beside them", async () => {
  const spec = z.object({ id: z.string(), on: z.boolean() });
  const examples = [objectOf(V2, { id: "special", on: false })];
  const check = (isFailing: (spec: Any) => boolean) =>
    checkConversions(
      versioned(
        z.object({}),
        spec.extend({ extra: text }),
        () => ({ id: "", on: false }),
        failIf(isFailing),
      ),
      examples,
    );
  await expect(check(({ id, on }) => id === "special" && on)).rejects.toThrow('"special"');
  await expect(check(({ id, on, extra }) => id !== "special" && on && extra)).rejects.toThrow(
    '"extra"',
  );
});

test("checkConversions tries the same, varied, valid objects in each run", async () => {
  const spec = z
    .object({ port: z.int().min(1).max(9), note: text })
    .meta({ "x-kubernetes-validations": [{ rule: "self.port != 2" }] });
  const run = async (): Promise<Any[]> => {
    const seen: Any[] = [];
    const record = (object: Any): Any => seen.push(object) && object;
    await checkConversions(withFunctions(spec, spec, record, record, "Cluster"));
    return seen;
  };
  const seen = await run();
  expect(await run()).toEqual(seen);
  expect(new Set(seen.map((each) => each.spec.port))).toEqual(new Set([1, 3, 8, 9]));
  expect(new Set(seen.map((each) => JSON.stringify(each.spec))).size).toBeGreaterThan(30);
  expect(seen.filter(({ metadata }) => metadata.namespace)).toEqual([]);
});

test("an example of one version is not taken for another", async () => {
  const id = z.string().regex(/^id-\d{4}$/);
  const of = versioned(z.object({ id }), z.object({ id }), same, same);
  await expect(checkConversions(of, [objectOf(V2, { id: "id-1234" })])).rejects.toThrow(
    "cannot generate an object of v1",
  );
});

test.each<[string, Any, Any, string]>([
  ["no collection", undefined, [], "the first argument"],
  [
    "a collection without versions",
    { ...unversioned, crd: {} },
    [],
    "newest version's customResource",
  ],
  ["a single example", sites, objectOf(V2, {}), "examples"],
  ["an example without an apiVersion", sites, [objectOf(V2, {}), { spec: {} }], "no apiVersion"],
])("checkConversions refuses %s", async (_, of, examples, message) => {
  const error = await checkConversions(of, examples).catch((each) => each);
  expect(error).toBeInstanceOf(TypeError);
  expect(error.message).toStartWith("checkConversions: ");
  expect(error.message).toContain(message);
});

const forgottenIn = (of: Any, spec: object): string | undefined =>
  /^up drops (.*) of a,/.exec(
    forgottenFieldsOf(of, convertedTo(of, objectOf(V1, spec), V2)) ?? "",
  )?.[1];

test("a field counts as forgotten if the new version has a place for it, also under another name", () => {
  const of = versioned(
    z.object({ note: text, legacy: text, tls: z.object({ secret: text, old: text }).optional() }),
    z.object({ note: text, secretName: text, unrelated: text }),
    () => ({}),
    ({ note, secretName }) => ({ note, tls: secretName && { secret: secretName } }),
  );
  expect(forgottenIn(of, { note: "n", legacy: "l" })).toBe("spec.note");
  expect(forgottenIn(of, { tls: { secret: "s", old: "o" } })).toBe("spec.tls.secret");
  expect(forgottenIn(of, { legacy: "l", tls: {} })).toBeUndefined();
});

test("a forgotten field of a list's item is named, and a down that throws finds no renamed field", () => {
  const items = z.array(z.object({ id: z.int(), note: text })).optional();
  const of = versioned(
    z.object({ items, legacy: text }),
    z.object({ items, url: text }),
    (spec) => ({ items: spec.items?.map(({ id }: Any) => ({ id })) }),
    failIf(({ url }) => url),
  );
  expect(forgottenIn(of, { items: [{ id: 1 }, { id: 2, note: "n" }] })).toBe("spec.items.1.note");
  expect(forgottenIn(of, { legacy: "l" })).toBeUndefined();
});

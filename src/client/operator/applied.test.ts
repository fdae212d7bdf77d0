import { expect, test } from "bun:test";
import * as z from "zod";
import { applyProblemOf, withoutDroppedFields } from "./applied.ts";
import { type Any, number, objectOf, text, V1, V2, versioned } from "./testing/sites.ts";

const entryOf = (manager: string, fields: object, more = {}): object => ({
  manager,
  operation: "Apply",
  apiVersion: V2,
  fieldsV1: { "f:spec": fields },
  ...more,
});

const of = versioned(
  z.object({ size: number }),
  z.object({
    replicas: number,
    ports: z.array(z.object({ port: z.int(), name: text })).optional(),
    tags: z.array(z.string()).optional(),
    env: z.record(z.string(), z.string()).optional(),
  }),
  ({ size }) => ({ replicas: size }),
  ({ replicas }) => ({ size: replicas }),
);
const spec = {
  replicas: 1,
  ports: [{ port: 1, name: "a" }, { port: 2 }],
  tags: ["a", "b"],
  env: { a: "1", b: "2" },
};
const first = { 'k:{"port":1}': { ".": {}, "f:port": {}, "f:name": {} } };
const second = { 'k:{"port":2}': { ".": {}, "f:port": {} } };
const all = {
  "f:replicas": {},
  "f:ports": { ...first, ...second },
  "f:tags": { 'v:"a"': {}, 'v:"b"': {} },
  "f:env": { "f:a": {}, "f:b": {} },
};

/** The spec after ann's entry has changed, although the API server has removed nothing. */
function afterApply(change: object, others: object[] = [], manager = "ann"): unknown {
  const fields = JSON.parse(JSON.stringify({ ...all, ...change }));
  const withEntry = (own: object): Any =>
    objectOf(V2, spec, { managedFields: [entryOf("ann", own), ...others] });
  const write = { object: withEntry(fields), old: withEntry(all) };
  return withoutDroppedFields(of, write, "spec", manager).spec;
}

test.each<[string, object, object]>([
  ["nothing", {}, {}],
  ["an entry of a map", { "f:env": { "f:b": {} } }, { env: { b: "2" } }],
  ["all entries of a map", { "f:env": {} }, { env: {} }],
  ["a whole map", { "f:env": undefined }, { env: undefined }],
  ["an item of a set", { "f:tags": { 'v:"b"': {} } }, { tags: ["b"] }],
  ["an item with a key", { "f:ports": second }, { ports: [{ port: 2 }] }],
  [
    "a field of such an item",
    { "f:ports": { ...second, 'k:{"port":1}': { ".": {}, "f:port": {} } } },
    { ports: [{ port: 1 }, { port: 2 }] },
  ],
])("an apply that drops %s removes just that", (_, fields, change) => {
  expect(afterApply(fields)).toEqual({ ...spec, ...change });
});

test("a dropped field stays if another manager has it, in any version", () => {
  const others = [
    entryOf("bob", { "f:env": { "f:a": {} } }),
    entryOf("eve", { "f:size": {} }, { apiVersion: V1, operation: "Update" }),
  ];
  expect(afterApply({ "f:env": undefined, "f:replicas": undefined }, others)).toEqual({
    ...spec,
    env: { a: "1" },
  });
});

test("another's edit of managedFields removes nothing", () => {
  expect(afterApply({ "f:env": undefined }, [], "kubectl-patch")).toEqual(spec);
});

test("an apply is refused if it has lost a field or an item that its manager still has", () => {
  const problemOf = (change: object, more = {}, part: "spec" | "status" = "spec") => {
    const object = objectOf(
      V2,
      { ...spec, ...change },
      { managedFields: [entryOf("ann", all, more)] },
    );
    return applyProblemOf({ object, old: objectOf(V2, spec) }, part);
  };
  expect(problemOf({ env: { a: "3", b: "4" } })).toBeUndefined();
  expect(problemOf({ ports: [{ port: 1 }, { port: 2 }] })).toContain("spec.ports.[1].name,");
  expect(problemOf({ tags: ["b"] })).toContain('spec.tags."a",');
  for (const more of [{ operation: "Update" }, { apiVersion: V1 }])
    expect(problemOf({ tags: [] }, more)).toBeUndefined();
  expect(problemOf({ tags: [] }, {}, "status")).toBeUndefined();
});

import { expect, test } from "bun:test";
import { deepFreeze } from "../equal.ts";
import { messageSchema } from "../schema.ts";
import { applyJsonPatch } from "./json.ts";
import { applyMergePatch } from "./merge.ts";
import { applyStrategicMergePatch } from "./strategic.ts";

const pod = (original: unknown, patch: unknown) =>
  applyStrategicMergePatch(
    deepFreeze(original),
    deepFreeze(patch),
    messageSchema("k8s.io.api.core.v1.Pod"),
  ) as Record<string, never>;
const deployment = (original: unknown, patch: unknown) =>
  applyStrategicMergePatch(
    deepFreeze(original),
    deepFreeze(patch),
    messageSchema("k8s.io.api.apps.v1.Deployment"),
  ) as Record<string, never>;

test("RFC 7386's examples merge as the RFC says", () => {
  const cases: [unknown, unknown, unknown][] = [
    [{ a: "b" }, { a: "c" }, { a: "c" }],
    [{ a: "b" }, { b: "c" }, { a: "b", b: "c" }],
    [{ a: "b" }, { a: null }, {}],
    [{ a: ["b"] }, { a: "c" }, { a: "c" }],
    [{ a: { b: "c" } }, { a: { b: "d", c: null } }, { a: { b: "d" } }],
    [{ a: [{ b: "c" }] }, { a: [1] }, { a: [1] }],
    [
      ["a", "b"],
      ["c", "d"],
      ["c", "d"],
    ],
    [{ a: "foo" }, null, null],
    [[1, 2], { a: "b", c: null }, { a: "b" }],
    [{}, { a: { bb: { ccc: null } } }, { a: { bb: {} } }],
    [{ a: [1] }, { a: [{ b: null, c: [{ d: null }] }, null] }, { a: [{ c: [{}] }, null] }],
    [{ a: {} }, { a: [{ b: null }] }, { a: [{ b: null }] }],
  ];
  for (const [original, patch, want] of cases)
    expect(applyMergePatch(deepFreeze(original), patch)).toEqual(want);
});

test("JSON patch operations apply in order", () => {
  const doc = deepFreeze({ a: { b: [1, 2] }, "x/y": 1 });
  const cases: [unknown[], unknown][] = [
    [[{ op: "add", path: "/a/b/-", value: 3 }], { a: { b: [1, 2, 3] }, "x/y": 1 }],
    [[{ op: "add", path: "/a/b/0", value: 0 }], { a: { b: [0, 1, 2] }, "x/y": 1 }],
    [[{ op: "remove", path: "/x~1y" }], { a: { b: [1, 2] } }],
    [[{ op: "replace", path: "/a/b/1", value: 9 }], { a: { b: [1, 9] }, "x/y": 1 }],
    [[{ op: "move", from: "/a/b", path: "/c" }], { a: {}, "x/y": 1, c: [1, 2] }],
    [[{ op: "copy", from: "/a/b/0", path: "/c" }], { a: { b: [1, 2] }, "x/y": 1, c: 1 }],
    [[{ op: "test", path: "/a/b", value: [1, 2] }], doc],
    [[{ op: "test", path: "/none", value: null }], doc],
    [[{ op: "replace", path: "", value: 1 }], 1],
    [[{ op: "replace", path: "/a/none", value: 1 }], { a: { b: [1, 2], none: 1 }, "x/y": 1 }],
    [[{ op: "copy", from: "/none", path: "/a" }], { a: null, "x/y": 1 }],
  ];
  for (const [patch, want] of cases) expect(applyJsonPatch(doc, patch)).toEqual(want);
});

test("a JSON patch that does not apply fails with upstream's message", () => {
  const cases: [unknown, string][] = [
    [[{ op: "test", path: "/a", value: 2 }], "testing value /a failed: test failed"],
    [
      [{ op: "replace", path: "/b/c", value: 2 }],
      "replace operation does not apply: doc is missing path: /b/c: missing value",
    ],
    [
      [{ op: "replace", path: "/list/1", value: 2 }],
      "replace operation does not apply: doc is missing key: /list/1: missing value",
    ],
    [
      [{ op: "move", from: "/b", path: "/c" }],
      "Unable to remove nonexistent key: b: missing value",
    ],
    [
      [{ op: "add", path: "/b/c", value: 2 }],
      'add operation does not apply: doc is missing path: "/b/c": missing value',
    ],
    [
      [{ op: "remove", path: "/b" }],
      "error in remove for path: '/b': Unable to remove nonexistent key: b: missing value",
    ],
    [[{ op: "spin", path: "/b" }], "Unexpected kind: spin"],
    [{}, "json: cannot unmarshal object into Go value of type jsonpatch.Patch"],
  ];
  for (const [patch, error] of cases)
    expect(() => applyJsonPatch({ a: 1, list: [0] }, patch)).toThrow(error);
});

test("lists merge by their merge key; what is new comes first, the rest keeps its order", () => {
  const original = {
    spec: {
      containers: [
        { name: "a", image: "1" },
        { name: "b", image: "1" },
      ],
    },
  };
  expect(pod(original, { spec: { containers: [{ name: "b", image: "2" }] } })).toEqual({
    spec: {
      containers: [
        { name: "a", image: "1" },
        { name: "b", image: "2" },
      ],
    },
  } as never);
  expect(pod(original, { spec: { containers: [{ name: "c", image: "3" }] } }).spec).toEqual({
    containers: [
      { name: "c", image: "3" },
      { name: "a", image: "1" },
      { name: "b", image: "1" },
    ],
  } as never);
  expect(pod(original, { spec: { containers: [{ name: "a", $patch: "delete" }] } }).spec).toEqual({
    containers: [{ name: "b", image: "1" }],
  } as never);
  expect(
    pod(original, { spec: { containers: [{ name: "z" }, { $patch: "replace" }] } }).spec,
  ).toEqual({
    containers: [{ name: "z" }],
  } as never);
});

test("atomic lists and fields with strategy replace are replaced", () => {
  const original = {
    spec: {
      containers: [{ name: "a", command: ["x", "y"], args: ["1"] }],
      tolerations: [{ key: "a" }],
    },
  };
  expect(
    pod(original, {
      spec: { containers: [{ name: "a", command: ["z"] }], tolerations: [{ key: "b" }] },
    }).spec,
  ).toEqual({
    containers: [{ name: "a", command: ["z"], args: ["1"] }],
    tolerations: [{ key: "b" }],
  } as never);
});

test("lists of strings with the merge strategy are united, and $deleteFromPrimitiveList removes items", () => {
  const original = { metadata: { finalizers: ["a", "b"] } };
  expect(pod(original, { metadata: { finalizers: ["c", "a"] } }).metadata).toEqual({
    finalizers: ["c", "a", "b"],
  } as never);
  expect(
    pod(original, { metadata: { "$deleteFromPrimitiveList/finalizers": ["a"] } }).metadata,
  ).toEqual({ finalizers: ["b"] } as never);
});

test("$setElementOrder sorts the listed elements, and server-only elements keep their positions", () => {
  const original = { spec: { containers: [{ name: "a" }, { name: "server" }, { name: "b" }] } };
  const patch = {
    spec: {
      $setElementOrder: 1,
      "$setElementOrder/containers": [{ name: "b" }, { name: "c" }, { name: "a" }],
      containers: [{ name: "c" }],
    },
  };
  Reflect.deleteProperty(patch.spec, "$setElementOrder");
  expect(pod(original, patch).spec).toEqual({
    containers: [{ name: "server" }, { name: "b" }, { name: "c" }, { name: "a" }],
  } as never);
});

test("$retainKeys clears the members it does not name", () => {
  const original = {
    spec: { strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: 1 } } },
  };
  expect(
    deployment(original, { spec: { strategy: { $retainKeys: ["type"], type: "Recreate" } } }).spec,
  ).toEqual({
    strategy: { type: "Recreate" },
  } as never);
});

test("$patch replaces or empties a map", () => {
  const original = { metadata: { labels: { a: "1", b: "2" } } };
  expect(pod(original, { metadata: { labels: { $patch: "replace", c: "3" } } }).metadata).toEqual({
    labels: { c: "3" },
  } as never);
  expect(pod(original, { metadata: { labels: { $patch: "delete" } } }).metadata).toEqual({
    labels: {},
  } as never);
  expect(() => pod(original, { metadata: { labels: { $patch: "spin" } } })).toThrow(
    "unknown patch type",
  );
});

test("null deletes a field, and is ignored if the field is absent", () => {
  expect(
    pod(
      { metadata: { labels: { a: "1" } } },
      { metadata: { labels: { a: null }, annotations: { x: null, y: "1" } } },
    ).metadata,
  ).toEqual({
    labels: {},
    annotations: { y: "1" },
  } as never);
});

test("an element without its merge key is refused", () => {
  expect(() =>
    pod({ spec: { containers: [{ name: "a" }] } }, { spec: { containers: [{ image: "x" }] } }),
  ).toThrow("map: map[image:x] does not contain declared merge key: name");
});

test("a JSON patch replaces members that are not there, and tests nothing below a value", () => {
  expect(applyJsonPatch({ a: 1 }, [{ op: "replace", path: "/b", value: 2 }])).toEqual({
    a: 1,
    b: 2,
  });
  expect(() => applyJsonPatch({ a: "x" }, [{ op: "test", path: "/a/b", value: null }])).toThrow(
    "missing path",
  );
});

test("a JSON patch's operation without a value sets null", () => {
  const patch = [
    { op: "replace", path: "/a" },
    { op: "add", path: "/b" },
    { op: "add", path: "/list/-" },
  ];
  expect(applyJsonPatch({ a: 1, list: [1] }, patch)).toStrictEqual({
    a: null,
    b: null,
    list: [1, null],
  });
});

test("a JSON patch shares what it leaves alone, and changes each alias of a part separately", () => {
  const part = { list: [1] };
  const original = { a: part, b: part, c: part };
  const patched = applyJsonPatch(original, [
    { op: "add", path: "/a/list/-", value: 2 },
    { op: "move", from: "/b", path: "/d" },
    { op: "remove", path: "/d/list/0" },
  ]);
  expect(patched).toEqual({ a: { list: [1, 2] }, c: part, d: { list: [] } });
  expect((patched as typeof original).c).toBe(part);
  expect(original).toEqual({ a: { list: [1] }, b: { list: [1] }, c: { list: [1] } });
});

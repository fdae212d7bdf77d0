// Tests the page's text handling, which needs no browser.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { diffLines, hunks } from "../../../platform/diff.ts";
import { cursorPosition, type OpenApiDocument, type Schema, suggestions } from "./complete.ts";
import { mergeLines } from "./lines.ts";
import { differences, mergePatch, threeWayMerge } from "./merge.ts";
import { formatAge, parseDuration, toneOf } from "./text.ts";

test("a diff reproduces both texts, and is minimal", async () => {
  const text = fc
    .array(fc.constantFrom("a", "b", "c"), { maxLength: 12 })
    .map((lines) => lines.join("\n"));
  await fc.assert(
    fc.property(text, text, (before, after) => {
      const lines = diffLines(before, after);
      const side = (mark: string) =>
        lines.filter((line) => line.mark !== mark).map((line) => line.text);
      expect(side("+").join("\n")).toBe(before);
      expect(side("-").join("\n")).toBe(after);
      if (before === after) expect(lines.every(({ mark }) => mark === " ")).toBe(true);
    }),
  );
  const marks = diffLines("a\nb\nc\nd", "a\nc\nx\nd").map(({ mark, text }) => mark + text);
  expect(marks).toEqual([" a", "-b", " c", "+x", " d"]);
});

test("lines far from a change are left out", () => {
  const many = Array.from({ length: 20 }, (_, i) => String(i));
  const shown = hunks(
    diffLines(many.join("\n"), [...many.slice(0, 10), "new", ...many.slice(10)].join("\n")),
    1,
  );
  expect(shown.map((line) => line && line.mark + line.text)).toEqual([
    undefined,
    " 9",
    "+new",
    " 10",
    undefined,
  ]);
});

test("ages and states are formatted as kubectl formats them", () => {
  const now = Date.now();
  expect([5, 119, 120, 7199, 7200, 86_400 * 3].map((s) => formatAge(now - s * 1000, now))).toEqual([
    "5s",
    "119s",
    "2m",
    "119m",
    "2h",
    "3d",
  ]);
  expect(["5s", "2m10s", "3d4h", "1y", "", "<none>", "web-1"].map(parseDuration)).toEqual(
    [5, 130, 3 * 86_400 + 14_400, 365 * 86_400]
      .map((s) => s * 1000)
      .concat(Array(3).fill(undefined)),
  );
  const states = ["Running", "1/1", "0/1", "CrashLoopBackOff", "Pending", "NotReady", "web"];
  expect(states.map(toneOf)).toEqual(["good", "good", "busy", "bad", "busy", "bad", undefined]);
});

const schemaOf = (properties: Record<string, Schema>): Schema => ({ type: "object", properties });
const document: OpenApiDocument = {
  components: {
    schemas: {
      Pod: {
        ...schemaOf({
          kind: { type: "string" },
          metadata: schemaOf({
            labels: { type: "object", additionalProperties: { type: "string" } },
          }),
        }),
        "x-kubernetes-group-version-kind": [{ group: "", version: "v1", kind: "Pod" }],
      },
      Container: schemaOf({
        name: { type: "string", description: "Its name." },
        stdin: { type: "boolean" },
        imagePullPolicy: { type: "string", enum: ["Always", "Never"] },
        ports: { type: "array", items: schemaOf({ containerPort: { type: "integer" } }) },
      }),
    },
  },
};
document.components!.schemas!.Pod!.properties!.spec = schemaOf({
  containers: { type: "array", items: { allOf: [{ $ref: "#/components/schemas/Container" }] } },
});

test("completion suggests the fields that are valid at the cursor, however lists are indented", () => {
  const at = (text: string) => {
    const place = cursorPosition(text.split("\n"));
    return (
      place &&
      suggestions(document, { group: "", version: "v1", kind: "Pod" }, place).map(
        (found) => found.text,
      )
    );
  };
  const container = ["name", "stdin", "imagePullPolicy", "ports"];
  expect(at("ki")).toEqual(["kind", "metadata", "spec"]);
  expect(at("spec:\n  con")).toEqual(["containers"]);
  for (const dash of ["", "  "]) {
    const list = `spec:\n  containers:\n  ${dash}- name: a\n\n  ${dash}  # more\n`;
    expect(at(`${list}  ${dash}  im`)).toEqual(container);
    expect(at(`${list}  ${dash}- `)).toEqual(container);
    expect(at(`${list}  ${dash}  ports:\n  ${dash}  - containerPort: 1\n  ${dash}    x`)).toEqual([
      "containerPort",
    ]);
    expect(at(`${list}  ${dash}- ports:\n  ${dash}    - c`)).toEqual(["containerPort"]);
    expect(at(`${list}  ${dash}  imagePullPolicy: A`)).toEqual(["Always", "Never"]);
    expect(at(`${list}  ${dash}  stdin: `)).toEqual(["true", "false"]);
  }
  expect(at("spec:\n  containers: []\nmetadata:\n  ")).toEqual(["labels"]);
  expect(at("metadata:\n  labels:\n    app: x")).toEqual([]);
  expect(at("# spec")).toBeUndefined();
});

test("a three-way merge keeps both changes, and names the fields that both have changed", async () => {
  const merge = threeWayMerge<unknown>;
  const list = (a: string, b: string) => ({
    l: [
      { name: "a", v: a },
      { name: "b", v: b },
    ],
  });
  expect(merge({ a: 1, b: 1 }, { a: 2, m: { x: 1 } }, { a: 1, b: 1, m: { y: 1 } })).toEqual({
    merged: { a: 2, m: { x: 1, y: 1 } },
    conflicts: [],
  });
  expect(merge(list("1", "1"), list("2", "2"), list("1", "3"))).toEqual({
    merged: list("2", "2"),
    conflicts: ["l[1].v"],
  });
  const reordered = { l: list("1", "1").l.toReversed() };
  expect(merge(list("1", "1"), list("2", "1"), reordered).conflicts).toEqual(["l"]);
  const items = (names: string) => ({ l: [...names].map((name) => ({ name })) });
  expect(merge(items("abc"), items("mab"), items("boc"))).toEqual({
    merged: items("mbo"),
    conflicts: [],
  });
  expect(merge({}, items("m"), items("o"))).toEqual({ merged: items("om"), conflicts: [] });
  expect(merge(list("1", "1"), { l: [] }, list("1", "2")).conflicts).toEqual(["l"]);
  expect(merge({ l: ["a"] }, { l: ["a", "m"] }, { l: ["a", "o"] }).conflicts).toEqual(["l"]);
  expect(merge({ a: 1 }, {}, { a: 2 })).toEqual({ merged: {}, conflicts: ["a"] });
  expect(merge({ a: 1 }, { a: 2 }, {})).toEqual({ merged: { a: 2 }, conflicts: ["a"] });
  const value = fc.dictionary(
    fc.constantFrom("a", "b", "constructor"),
    fc.jsonValue({ maxDepth: 2 }),
  );
  await fc.assert(
    fc.property(value, value, (before, after) => {
      for (const [mine, theirs] of [
        [after, before],
        [before, after],
        [after, after],
      ]) {
        const { merged, conflicts } = merge(before, mine, theirs);
        expect([JSON.parse(JSON.stringify(merged)), conflicts]).toEqual([
          JSON.parse(JSON.stringify(after)),
          [],
        ]);
      }
    }),
  );
});

test.each<[unknown, unknown, unknown, [string, unknown[]][]]>([
  [{ a: { b: [1] } }, { a: { b: [1] } }, {}, []],
  [{ a: { b: 1, c: 1 } }, { a: { b: 0, c: 1 } }, { a: { b: 0 } }, [["a.b", [1, 0]]]],
  [{ a: { b: 1 } }, {}, { a: null }, [["a.b", [1, undefined]]]],
  [{}, { a: { b: 1 } }, { a: { b: 1 } }, [["a.b", [undefined, 1]]]],
  [{ a: [1, 2] }, { a: [1] }, { a: [1] }, [["a", [[1, 2], [1]]]]],
  [{ a: { b: 1 } }, { a: "x" }, { a: "x" }, [["a", [{ b: 1 }, "x"]]]],
  [{ a: "x" }, { a: { b: 1 } }, { a: { b: 1 } }, [["a", ["x", { b: 1 }]]]],
])("from %j to %j, the merge patch is %j", (from, to, patch, fields) => {
  expect(mergePatch(from, to)).toEqual(patch);
  expect(differences(from, to)).toEqual(fields);
});

test.each([
  ["0", 0],
  ["1.5s", 1500],
  ["1m500ms", 60_500],
  ["5", undefined],
  ["5m ago", undefined],
])("the duration %p has %p milliseconds", (text, ms) => {
  expect<unknown>(parseDuration(text)).toBe(ms);
});

test("log lines of several containers are sorted by timestamp", () => {
  const line = (time: string, source: string) => ({ time, source, text: "", spans: [] });
  const first = mergeLines([], [line("1", "a"), line("3", "a")]);
  expect(mergeLines(first, [line("2", "b"), line("4", "b")]).map(({ time }) => time)).toEqual([
    "1",
    "2",
    "3",
    "4",
  ]);
});

import { expect, test } from "bun:test";
import { jsonPatchErrors, sortedErrors, structErrors, warningsOf } from "./strict.ts";

const unknown = (...paths: string[]): string[] => paths.map((path) => `unknown field "${path}"`);
const value = { z: 1, spec: { paused: true, list: [{ b: 1, a: 1 }], other: { x: 1 } }, a: 1 };
const found = unknown("spec.list[0].a", "spec.list[0].b", "spec.other", "a", "z");

test("the errors of JSON come in the order of its text, without duplicates in unknown fields", () => {
  const duplicates = ["z", "spec.paused", "spec.paused", "spec.other.x"];
  expect(structErrors(value, found, { duplicates })).toEqual([
    ...unknown("z"),
    'duplicate field "spec.paused"',
    ...unknown("spec.list[0].b", "spec.list[0].a", "spec.other", "a"),
  ]);
});

test("those of YAML and patches come after the duplicates, by sorted keys", () => {
  expect(sortedErrors(value, found, ["first"])).toEqual([
    "first",
    ...unknown("a", "spec.list[0].a", "spec.list[0].b", "spec.other", "z"),
  ]);
});

test("a JSON patch's own members are checked", () => {
  const patch = [{ op: "add", path: "/a", value: { b: 1 } }, null, { form: "", path: "" }];
  expect(jsonPatchErrors(patch, { duplicates: ["[0].path"] })).toEqual([
    'json patch duplicate field "[0].path"',
    'json patch unknown field "[2].form"',
  ]);
});

test("each duplicate YAML key is a warning of its own", () => {
  expect(warningsOf("yaml: unmarshal errors:\n  line 1: a\n  line 2: b")).toEqual([
    "line 1: a",
    "line 2: b",
  ]);
  expect(warningsOf('unknown field "a"')).toEqual(unknown("a"));
});

import { expect, test } from "bun:test";
import { compileJq } from "./run.ts";

const node = {
  metadata: { name: "n-1", annotations: { "a.b/c": "5" }, finalizers: [] },
  status: {
    conditions: [
      { type: "Ready", status: "True" },
      { type: "Full", status: "False" },
    ],
    phase: "Running",
  },
};

test.each<[expression: string, values: unknown[] | undefined]>([
  ['.status.conditions.[] | select( .type == "Ready" ) | .status', ["True"]],
  ['.metadata.annotations["a.b/c"]', ["5"]],
  ['.metadata.labels["x"]', []],
  ['.metadata.labels["x"] // "none"', ["none"]],
  [".metadata.ownerReferences.[].kind", undefined],
  [".metadata.ownerReferences[]?.kind", []],
  ['.status.conditions[0].type, .metadata."name"', ["Ready", "n-1"]],
  ['[.status.conditions[] | select(.status == "True" and .type != "x")] | length > 0', [true]],
  ['any(.status.conditions[]; .type == "Ready")', [true]],
  ['if .metadata.name | test("^n-") then "y" elif true then "z" else "n" end', ["y"]],
  ['.metadata.annotations["a.b/c"] | tonumber * 2 + 1', [11]],
  ['"\\(.metadata.name):\\(.status.phase | ascii_downcase)"', ["n-1:running"]],
  ['.status.conditions | map(.type) | join(",")', ["Ready,Full"]],
  ["{name: .metadata.name, phase: .status.phase} | .phase", ["Running"]],
  [".metadata.finalizers | length", [0]],
  [".. | .type? | select(. != null)", ["Ready", "Full"]],
  ["1 - 2 - 3", [-4]],
  ["[1, 2, 3][1:] | add", [5]],
])("%s", (expression, values) => {
  expect(compileJq(expression)(node)).toEqual(values);
});

test("an unsupported expression is rejected when it is compiled", () => {
  expect(() => compileJq(".a | reduce .[] as $x (0; . + $x)")).toThrow("reduce is not supported");
  expect(() => compileJq(".a | frobnicate")).toThrow("function not defined: frobnicate/0");
  expect(() => compileJq(".a[")).toThrow("unexpected");
  expect(() => compileJq("")).toThrow('unexpected "end"');
});

import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import {
  matchesNodeSelectorAndAffinity,
  matchesTerm,
  preferredAffinityCacheKey,
  preferredTermsScore,
  requiredAffinityCacheKey,
  requiredNodeNames,
} from "./node-affinity.ts";

const node: coreV1.Node = {
  metadata: { name: "n1", labels: { disk: "ssd", cores: "16", version: "4.5" } },
  spec: {},
};
const pod = (...nodeSelectorTerms: coreV1.NodeSelectorTerm[]): coreV1.PodSpec => ({
  containers: [],
  affinity: {
    nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
  },
});
const nameIn = (...values: string[]): coreV1.NodeSelectorRequirement => ({
  key: "metadata.name",
  operator: "In",
  values,
});

type Row = [
  key: string,
  operator: coreV1.NodeSelectorOperator,
  values: string[] | undefined,
  expected: boolean,
];

test.each([
  ["disk", "In", ["hdd", "ssd"], true],
  ["disk", "NotIn", ["hdd"], true],
  ["absent", "In", [""], false],
  ["absent", "NotIn", [""], true],
  ["disk", "Exists", undefined, true],
  ["disk", "DoesNotExist", undefined, false],
  ["cores", "Gt", ["8"], true],
  ["cores", "Lt", ["8"], false],
  ["absent", "Lt", ["8"], false],
  ["cores", "Gt", undefined, false],
  // Valid label keys, which every JavaScript object inherits.
  ["constructor", "Exists", undefined, false],
  ["toString", "DoesNotExist", undefined, true],
  // Non-integer labels and bounds that overflow int64 never match.
  ["version", "Gt", ["3"], false],
  ["cores", "Lt", ["9223372036854775808"], false],
] satisfies Row[])("a node whose label %s %s %j", (key, operator, values, expected) => {
  expect(matchesTerm({ matchExpressions: [{ key, operator, values }] }, node)).toBe(expected);
});

test("all requirements of one term must match, and an empty term matches nothing", () => {
  const byName = {
    key: "metadata.name",
    operator: "In",
    values: ["n1"],
  } satisfies coreV1.NodeSelectorRequirement;
  const ssd = {
    key: "disk",
    operator: "In",
    values: ["ssd"],
  } satisfies coreV1.NodeSelectorRequirement;
  expect(
    matchesNodeSelectorAndAffinity(
      pod({}, { matchFields: [byName], matchExpressions: [ssd] }),
      node,
    ),
  ).toBe(true);
  expect(
    matchesNodeSelectorAndAffinity(
      pod({}, { matchFields: [{ ...byName, operator: "NotIn" }], matchExpressions: [ssd] }),
      node,
    ),
  ).toBe(false);
  expect(matchesNodeSelectorAndAffinity(pod({}), node)).toBe(false);
  expect(
    matchesNodeSelectorAndAffinity(
      { ...pod({ matchFields: [byName] }), nodeSelector: { disk: "hdd" } },
      node,
    ),
  ).toBe(false);
});

test("a node's score is the total weight of its matching terms, excluding empty ones", () => {
  const prefers = (weight: number, preference: coreV1.NodeSelectorTerm) => ({ weight, preference });
  const exists = (key: string): coreV1.NodeSelectorTerm => ({
    matchExpressions: [{ key, operator: "Exists" }],
  });
  const preferredDuringSchedulingIgnoredDuringExecution = [
    prefers(1, exists("disk")),
    prefers(10, exists("absent")),
    prefers(100, {}),
  ];
  expect(preferredTermsScore({ preferredDuringSchedulingIgnoredDuringExecution }, node)).toBe(1);
});

test("a term fails if any of its requirements does", () => {
  const exists = (key: string): coreV1.NodeSelectorRequirement => ({ key, operator: "Exists" });
  expect(matchesTerm({ matchExpressions: [exists("disk"), exists("gpu")] }, node)).toBe(false);
  expect(matchesTerm({ matchFields: [nameIn("n1")] }, node)).toBe(true);
  expect(matchesTerm({ matchFields: [nameIn("n1"), nameIn("n2")] }, node)).toBe(false);
  expect(matchesTerm({ matchFields: [{ ...nameIn("n1"), key: "spec.other" }] }, node)).toBe(false);
});

test("an unknown operator matches no node", () => {
  const operator = "Below" as coreV1.NodeSelectorOperator;
  const matchExpressions = [{ key: "cores", operator, values: ["99"] }];
  expect(matchesTerm({ matchExpressions }, node)).toBe(false);
});

test("a pod without affinity fits the nodes that have the labels of its nodeSelector", () => {
  const fits = (nodeSelector?: Record<string, string>): boolean =>
    matchesNodeSelectorAndAffinity({ containers: [], nodeSelector }, node);
  expect([fits(), fits({ disk: "ssd" })]).toEqual([true, true]);
  expect([fits({ disk: "ssd", cores: "8" }), fits({ absent: "" })]).toEqual([false, false]);
});

test("a pod is limited to named nodes only if each of its terms names them", () => {
  const namesOf = (...terms: coreV1.NodeSelectorRequirement[][]): string[] | undefined => {
    const names = requiredNodeNames(pod(...terms.map((matchFields) => ({ matchFields }))));
    return names && [...names].sort();
  };
  const notA = { ...nameIn("a"), operator: "NotIn" } as const;
  expect(namesOf([nameIn("a")], [nameIn("b")])).toEqual(["a", "b"]);
  expect(namesOf([nameIn("a", "b"), nameIn("b", "c")])).toEqual(["b"]);
  expect(namesOf([nameIn("a"), nameIn("b")])).toEqual([]);
  expect(namesOf([notA, nameIn("b")])).toEqual(["b"]);
  expect(namesOf([nameIn("b")], [notA])).toBeUndefined();
  expect(namesOf([{ ...nameIn("a"), key: "spec.other" }])).toBeUndefined();
  expect(requiredNodeNames({ containers: [] })).toBeUndefined();
});

test("pods share a cache key only if they require the same of a node", () => {
  const on = (name: string): coreV1.PodSpec => pod({ matchFields: [nameIn(name)] });
  const nodeSelector = { disk: "ssd" };
  const specs = [on("a"), on("b"), { ...on("a"), nodeSelector }, { containers: [], nodeSelector }];
  const keys = specs.map(requiredAffinityCacheKey);
  expect(new Set([...keys, undefined]).size).toBe(specs.length + 1);
  expect(requiredAffinityCacheKey(on("a"))).toBe(keys[0]!);
  expect(requiredAffinityCacheKey({ containers: [] })).toBeUndefined();
  expect(requiredAffinityCacheKey({ containers: [], nodeSelector: {} })).toBeUndefined();
});

test("pods share a cache key only if they prefer the same nodes", () => {
  const keyOf = (...weights: number[]): string | undefined =>
    preferredAffinityCacheKey({
      preferredDuringSchedulingIgnoredDuringExecution: weights.map((weight) => ({
        weight,
        preference: { matchFields: [nameIn("a")] },
      })),
    });
  expect(keyOf(1)).toBe(keyOf(1)!);
  expect(keyOf(1)).not.toBe(keyOf(2)!);
  expect(keyOf()).toBeUndefined();
});

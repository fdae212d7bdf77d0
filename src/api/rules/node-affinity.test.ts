import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import {
  matchesNodeSelectorAndAffinity,
  matchesTerm,
  preferredTermsScore,
} from "./node-affinity.ts";

const node: coreV1.Node = {
  metadata: { name: "n1", labels: { disk: "ssd", cores: "16", version: "4.5" } },
  spec: {},
};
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
  const pod = (...nodeSelectorTerms: coreV1.NodeSelectorTerm[]): coreV1.PodSpec => ({
    containers: [],
    affinity: {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
    },
  });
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

import { expect, test } from "bun:test";
import type { Edges } from "./cycles.ts";
import { layerViolations, misplacedCode } from "./layers.ts";

const edges = (from: string, ...to: string[]): Edges =>
  new Map([[`src/${from}.ts`, new Set(to.map((file) => `src/${file}.ts`))]]);

test.each([
  ["cluster", "kind", false],
  ["cluster", "backup", false],
  ["backup", "kind", false],
  ["components", "cluster", false],
  ["kubelet", "proxy", false],
  ["api", "client", false],
  ["kind", "cluster", true],
  ["components", "kubelet", true],
  ["kubelet", "client", true],
])("%s may import %s: %p", (from, to, isAllowed) => {
  expect(layerViolations(edges(`${from}/a`, `${to}/b`))).toHaveLength(isAllowed ? 0 : 1);
});

test.each([
  ["cluster/status", "if (cluster.kindAddons)", 1],
  ["kind/mod", "if (cluster.kindAddons)", 0],
  ["kind/node/addons", "new Kubelet({})", 1],
  ["components/kubelet/open", "new Kubelet({})", 0],
])("%s with %s has %d misplaced", (file, source, count) => {
  expect(misplacedCode(new Map([[`src/${file}.ts`, source]]))).toHaveLength(count);
});

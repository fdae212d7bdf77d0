import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { Store } from "../client/store.ts";
import { Cache } from "./cache.ts";
import { explain } from "./explain.ts";
import { defaultProfile, node, pod } from "./testing.ts";
import { Topology } from "./topology.ts";
import { Volumes } from "./volumes.ts";

const seed = Number(process.env.KUBUN_SEED ?? 1);

function contextFor(nodes: readonly coreV1.Node[], pods: readonly coreV1.Pod[] = []) {
  const cache = new Cache();
  for (const n of nodes) cache.setNode(n);
  for (const p of pods) cache.setPod(p);
  const volumes = new Volumes({
    claims: new Store(),
    volumes: new Store(),
    classes: new Store(),
    drivers: new Store(),
    capacities: new Store(),
    csiNodes: new Store(),
    attachments: new Store(),
  });
  return { cache, volumes, topology: new Topology(cache) };
}

test("the plugins' scores add up to the kernel's total", async () => {
  const cores = fc.constantFrom("1", "2", "4", "7");
  const nodes = fc.array(
    fc.record({
      cpu: cores,
      memory: fc.constantFrom("1Gi", "3Gi", "8Gi"),
      zone: fc.constantFrom("a", "b"),
      soft: fc.nat(2),
      image: fc.boolean(),
    }),
    { minLength: 1, maxLength: 12 },
  );
  const pods = fc.array(
    fc.record({ at: fc.nat(11), cpu: fc.constantFrom("100m", "900m"), blue: fc.boolean() }),
    { maxLength: 20 },
  );
  const arbitraryPod = fc.record({
    cpu: fc.constantFrom("100m", "1"),
    hasNodeAffinity: fc.boolean(),
    hasAntiAffinity: fc.boolean(),
    spread: fc.boolean(),
  });
  await fc.assert(
    fc.property(nodes, pods, arbitraryPod, async (rows, existing, traits) => {
      const all = rows.map(({ cpu, memory, zone, soft, image }, i) =>
        node(`n${i}`, {
          cpu,
          memory,
          labels: { zone },
          taints: Array.from({ length: soft }, (_, t) => ({
            key: `t${t}`,
            effect: "PreferNoSchedule" as const,
          })),
          images: image ? [{ names: ["example/c:latest"], sizeBytes: 700 * 2 ** 20 }] : [],
        }),
      );
      const blue = { color: "blue" };
      const term = { topologyKey: "zone", labelSelector: { matchLabels: blue } };
      const placed = existing.map(({ at, cpu, blue: isBlue }, i) => {
        const bound = pod(`p${i}`, {
          requests: { cpu },
          spec: { nodeName: `n${at % rows.length}` },
        });
        return { ...bound, metadata: { ...bound.metadata, labels: isBlue ? blue : {} } };
      });
      const preference = {
        matchExpressions: [{ key: "zone", operator: "In" as const, values: ["a"] }],
      };
      const incoming = pod("incoming", {
        requests: { cpu: traits.cpu },
        spec: {
          affinity: {
            ...(traits.hasNodeAffinity
              ? {
                  nodeAffinity: {
                    preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 3, preference }],
                  },
                }
              : {}),
            ...(traits.hasAntiAffinity
              ? {
                  podAntiAffinity: {
                    preferredDuringSchedulingIgnoredDuringExecution: [
                      { weight: 7, podAffinityTerm: term },
                    ],
                  },
                }
              : {}),
          },
          ...(traits.spread
            ? {
                topologySpreadConstraints: [
                  { ...term, maxSkew: 1, whenUnsatisfiable: "ScheduleAnyway" as const },
                ],
              }
            : {}),
        },
      });
      const state = contextFor(all, placed);
      for (const { name, total } of (await explain(incoming, defaultProfile, state)).nodes)
        expect([name, total ?? -1]).toEqual([
          name,
          state.cache.columns.score(state.cache.node(name)!.row),
        ]);
    }),
    { numRuns: 60, seed },
  );
});

test("every filter that rejects a node is named, also for a pod that is already bound", async () => {
  const state = contextFor(
    [node("full", { cpu: "1", unschedulable: true }), node("here", { cpu: "1" })],
    [pod("big", { requests: { cpu: "1" }, spec: { nodeName: "full" } })],
  );
  const web = pod("web", { requests: { cpu: "1" }, spec: { nodeName: "here" } });
  web.metadata.resourceVersion = "7";
  state.cache.setPod(web);
  const { nodes, weights } = await explain(web, defaultProfile, state);
  expect(
    nodes.map((n) => [n.name, n.current, n.refused.map((r) => `${r.plugin}: ${r.reason}`)]),
  ).toEqual([
    ["here", true, []],
    [
      "full",
      false,
      ["NodeUnschedulable: node(s) were unschedulable", "NodeResourcesFit: Insufficient cpu"],
    ],
  ]);
  expect(nodes[0]!.scores).toMatchObject({ TaintToleration: 100, NodeResourcesFit: 48 });
  expect(weights.TaintToleration).toBe(3);
});

import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { Store } from "../client/store.ts";
import { Cache } from "./cache.ts";
import { Cycle } from "./cycle.ts";
import type { NodeInfo } from "./node-info.ts";
import { type PodInfo, podInfo } from "./pod-info.ts";
import { defaultProfile, node, pod, topologyScores } from "./testing.ts";
import { Topology } from "./topology.ts";

const seed = Number(process.env.KUBUN_SEED ?? 1);
const labelSelector = { matchLabels: { app: "web" } };
const HOST = "kubernetes.io/hostname";

type Term = coreV1.PodAffinityTerm;
const required = (...terms: Term[]) => ({ requiredDuringSchedulingIgnoredDuringExecution: terms });
const preferred = (weight: number, podAffinityTerm: Term) => ({
  preferredDuringSchedulingIgnoredDuringExecution: [{ weight, podAffinityTerm }],
});
const spread = (
  topologyKey: string,
  maxSkew: number,
  whenUnsatisfiable: "DoNotSchedule" | "ScheduleAnyway",
) => ({
  topologySpreadConstraints: [{ topologyKey, maxSkew, whenUnsatisfiable, labelSelector }],
});
const others = { matchLabels: { app: "db" } };

/** Affinity and spread constraints that match the batch's own pods, existing pods, or both. */
const constraints: Partial<coreV1.PodSpec>[] = [
  spread("zone", 1, "DoNotSchedule"),
  spread(HOST, 2, "DoNotSchedule"),
  spread("zone", 1, "ScheduleAnyway"),
  spread(HOST, 1, "ScheduleAnyway"),
  {
    ...spread("zone", 2, "DoNotSchedule"),
    affinity: { podAntiAffinity: preferred(5, { topologyKey: HOST, labelSelector }) },
  },
  { affinity: { podAntiAffinity: required({ topologyKey: HOST, labelSelector }) } },
  { affinity: { podAffinity: required({ topologyKey: "zone", labelSelector }) } },
  { affinity: { podAffinity: required({ topologyKey: "zone", labelSelector: others }) } },
  {
    affinity: {
      podAffinity: preferred(3, { topologyKey: "zone", labelSelector }),
      podAntiAffinity: preferred(9, { topologyKey: HOST, labelSelector: others }),
    },
  },
  // This pod has no constraints, but those of existing pods apply to it.
  {},
];
const rows = fc.array(
  fc.record({ zone: fc.constantFrom("a", "b", undefined), cpu: fc.constantFrom("1", "2", "4") }),
  {
    minLength: 1,
    maxLength: 9,
  },
);
const existingPods = fc.array(
  fc.record({
    at: fc.nat(8),
    app: fc.constantFrom("web", "db"),
    constraint: fc.constantFrom(...constraints),
  }),
  {
    maxLength: 8,
  },
);

/** Finds a node by the plugins' own scores, which their tests compare with a reference. */
function findByPlugins(
  cache: Cache,
  topology: Topology,
  info: PodInfo,
  random: () => number,
): NodeInfo | undefined {
  const rules = topology.rules(info);
  const onlyFilters = { rules: () => rules && { ...rules, hasScores: false } };
  const filter = new Cycle(cache, () => 0, undefined, onlyFilters);
  filter.run([info], false);
  const rows = Int32Array.from(filter.feasible(), ({ row }) => row);
  const scores = new Int32Array(cache.columns.rows);
  for (const [i, score] of topologyScores(rules, rows).entries()) scores[rows[i]!] = score;
  const feasible = new Uint8Array(scores.length).fill(1);
  return new Cycle(cache, random, undefined, onlyFilters).run([info], false, {
    feasible,
    scores,
  })[0];
}

test("the kernel gives pods the nodes that the plugins score best, in a batch and one by one", async () => {
  // Reuse one WebAssembly memory, because almost every new one triggers a garbage collection.
  const cache = new Cache();
  await fc.assert(
    fc.property(
      rows,
      existingPods,
      fc.constantFrom(...constraints),
      fc.boolean(),
      fc.integer({ min: 2, max: 12 }),
      (nodes, pods, constraint, isWeb, count) => {
        const place = (way: "batch" | "single" | "plugins") => {
          for (const [i, { zone, cpu }] of nodes.entries())
            cache.setNode(node(`n${i}`, { cpu, ...(zone ? { labels: { zone } } : {}) }));
          const makePod = (name: string, app: string, spec: Partial<coreV1.PodSpec>) => {
            const one = pod(name, { requests: { cpu: "300m" }, spec });
            return { ...one, metadata: { ...one.metadata, labels: { app } } };
          };
          for (const [i, p] of pods.entries())
            cache.setPod(
              makePod(`p${i}`, p.app, { ...p.constraint, nodeName: `n${p.at % nodes.length}` }),
            );
          let next = 7;
          const random = () => {
            next = (Math.imul(next, 1664525) + 1013904223) >>> 0;
            return next / 2 ** 32;
          };
          const empty = {
            services: { get: () => undefined, list: () => [], byIndex: () => [], size: 0 },
            replicationControllers: new Store(),
            replicaSets: new Store(),
            statefulSets: new Store(),
          };
          const topology = new Topology(cache, { defaultSelectorListers: empty as never });
          const cycle = new Cycle(cache, random, undefined, topology);
          const batch = Array.from({ length: count }, (_, i) =>
            podInfo(
              makePod(`new${i}`, isWeb ? "web" : "db", constraint),
              cache.columns,
              defaultProfile,
            ),
          );
          let found: (string | undefined)[];
          if (way === "batch") {
            const groups = batch.map((info) => cycle.batchKey(info, cycle.batchKey(batch[0]!)));
            expect(new Set(groups).size).toBe(1);
            const at = cycle.run(batch, true);
            at.forEach((to, i) => to && cache.assumePod(batch[i]!, to.name, true));
            found = at.map((to) => to?.name);
          } else
            found = batch.map((info) => {
              const at =
                way === "single"
                  ? cycle.run([info], false)[0]
                  : findByPlugins(cache, topology, info, random);
              if (at) cache.assumePod(info, at.name);
              return at?.name;
            });
          // Remove in reverse, so that the rows are reused in order.
          for (const i of [...nodes.keys()].reverse()) {
            for (const key of [...cache.node(`n${i}`)!.pods.keys()]) cache.removePod(key);
            cache.removeNode(`n${i}`);
          }
          return found;
        };
        const expected = place("plugins");
        expect(place("batch")).toEqual(expected);
        expect(place("single")).toEqual(expected);
      },
    ),
    { numRuns: 150, seed },
  );
});

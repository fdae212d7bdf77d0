import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import { matchesNodeSelectorAndAffinity } from "../api/rules/node-affinity.ts";
import { findUntoleratedTaint } from "../api/rules/taints.ts";
import { nodes, replicaSets, services } from "../client/resources.ts";
import { until } from "../testing/until.ts";
import { Cache } from "./cache.ts";
import { podInfo } from "./pod-info.ts";
import { cluster, defaultProfile, node, pod, topologyScores } from "./testing.ts";
import { Topology, topologyRejection } from "./topology.ts";

const [HOST, ZONE] = ["kubernetes.io/hostname", "zone"];
const SKEWED = "node(s) didn't match pod topology spread constraints";

type Constraint = coreV1.TopologySpreadConstraint;

/** A reference implementation that recounts all pods. */
class Oracle {
  readonly #nodes: readonly coreV1.Node[];
  readonly #pods: readonly coreV1.Pod[];
  readonly #pod: coreV1.Pod;

  constructor(nodes: readonly coreV1.Node[], pods: readonly coreV1.Pod[], incoming: coreV1.Pod) {
    this.#nodes = nodes;
    this.#pods = pods;
    this.#pod = incoming;
  }

  #constraints(when: string): Constraint[] {
    return (this.#pod.spec.topologySpreadConstraints ?? []).filter(
      (c) => c.whenUnsatisfiable === when,
    );
  }
  #keys(c: Constraint): string[] {
    return (c.matchLabelKeys ?? []).filter((k) => this.#pod.metadata.labels?.[k] !== undefined);
  }
  #selects(c: Constraint, labels: Record<string, string> | undefined): boolean {
    return (
      labelMatcher(c.labelSelector)(labels) &&
      this.#keys(c).every((k) => labels?.[k] === this.#pod.metadata.labels![k])
    );
  }
  #on(c: Constraint, at: coreV1.Node): number {
    // Upstream counts no pods for an empty selector.
    if (c.labelSelector && !c.labelSelector.matchLabels && this.#keys(c).length === 0) return 0;
    return this.#pods.filter(
      ({ metadata, spec }) =>
        spec.nodeName === at.metadata.name &&
        metadata.namespace === this.#pod.metadata.namespace &&
        !metadata.deletionTimestamp &&
        this.#selects(c, metadata.labels),
    ).length;
  }
  #includes(c: Constraint, all: readonly Constraint[], at: coreV1.Node): boolean {
    return (
      all.every((o) => at.metadata.labels?.[o.topologyKey] !== undefined) &&
      (c.nodeAffinityPolicy === "Ignore" || matchesNodeSelectorAndAffinity(this.#pod.spec, at)) &&
      (c.nodeTaintsPolicy !== "Honor" ||
        !findUntoleratedTaint(at.spec?.taints ?? [], this.#pod.spec.tolerations ?? []))
    );
  }
  #perDomain(c: Constraint, all: readonly Constraint[]): Map<string, number> {
    const found = new Map<string, number>();
    for (const n of this.#nodes) {
      if (!this.#includes(c, all, n)) continue;
      const domain = n.metadata.labels![c.topologyKey]!;
      found.set(domain, (found.get(domain) ?? 0) + this.#on(c, n));
    }
    return found;
  }

  rejection(at: coreV1.Node): string | undefined {
    const all = this.#constraints("DoNotSchedule");
    for (const c of all) {
      const domain = at.metadata.labels?.[c.topologyKey];
      if (domain === undefined) return `${SKEWED} (missing required label)`;
      const counts = this.#perDomain(c, all);
      const min = counts.size < (c.minDomains ?? 1) ? 0 : Math.min(...counts.values());
      const selfMatch = this.#selects(c, this.#pod.metadata.labels) ? 1 : 0;
      if ((counts.get(domain) ?? 0) + selfMatch - min > c.maxSkew) return SKEWED;
    }
    return undefined;
  }

  scores(feasible: readonly coreV1.Node[]): number[] {
    const all = this.#constraints("ScheduleAnyway");
    const complete = feasible.filter((n) =>
      all.every((c) => n.metadata.labels?.[c.topologyKey] !== undefined),
    );
    const raw = complete.map((n) => {
      let sum = 0;
      for (const c of all) {
        const domain = n.metadata.labels![c.topologyKey]!;
        const host = c.topologyKey === HOST;
        const size = host
          ? complete.length
          : new Set(complete.map((m) => m.metadata.labels![c.topologyKey])).size;
        sum +=
          (host ? this.#on(c, n) : (this.#perDomain(c, all).get(domain) ?? 0)) *
            Math.log(size + 2) +
          c.maxSkew -
          1;
      }
      return Math.round(sum);
    });
    const [min, max] = [Math.min(...raw), Math.max(...raw)];
    return feasible.map((n) => {
      const i = complete.indexOf(n);
      if (i < 0) return 0;
      return max === 0 ? 100 : Math.floor((100 * (max + min - raw[i]!)) / max);
    });
  }
}

const taint: coreV1.Taint = { key: "dedicated", value: "db", effect: "NoSchedule" };
const labels = fc.record(
  { app: fc.constantFrom("web", "db"), version: fc.constantFrom("1", "2") },
  { requiredKeys: [] },
) as fc.Arbitrary<Record<string, string>>;
const someNode = fc.record({
  zone: fc.constantFrom("a", "b", "c", undefined),
  tainted: fc.integer({ min: 0, max: 3 }).map((n) => n === 0),
});
const somePod = fc.record({
  labels,
  namespace: fc.constantFrom("default", "default", "other"),
  at: fc.integer({ min: 0, max: 7 }),
  leaves: fc.integer({ min: 0, max: 5 }).map((n) => n === 0),
  /** The pod is added and removed again before the comparison. */
  gone: fc.boolean(),
});
const constraint: fc.Arbitrary<Constraint> = fc.record(
  {
    topologyKey: fc.constantFrom(HOST!, ZONE!),
    maxSkew: fc.integer({ min: 1, max: 3 }),
    whenUnsatisfiable: fc.constantFrom("DoNotSchedule", "ScheduleAnyway"),
    minDomains: fc.integer({ min: 1, max: 5 }),
    nodeAffinityPolicy: fc.constantFrom("Honor", "Ignore"),
    nodeTaintsPolicy: fc.constantFrom("Honor", "Ignore"),
    labelSelector: fc.constantFrom(
      { matchLabels: { app: "web" } },
      { matchLabels: { app: "db" } },
      {},
    ),
    matchLabelKeys: fc.constantFrom([], ["version"], ["absent"]),
  },
  { requiredKeys: ["topologyKey", "maxSkew", "whenUnsatisfiable"] },
);

describe("PodTopologySpread", () => {
  test("filters and scores like the reference, after any additions and removals", async () => {
    await fc.assert(
      fc.property(
        fc.array(someNode, { minLength: 1, maxLength: 8 }),
        fc.array(somePod, { maxLength: 25 }),
        fc.array(constraint, { minLength: 1, maxLength: 3 }),
        labels,
        fc.boolean(),
        fc.boolean(),
        (rows, pods, topologySpreadConstraints, own, tolerates, hasSelector) => {
          const cache = new Cache();
          const topology = new Topology(cache);
          const all = rows.map(({ zone, tainted }, i) =>
            node(`n${i}`, {
              ...(zone ? { labels: { zone } } : {}),
              ...(tainted ? { taints: [taint] } : {}),
            }),
          );
          for (const n of all) cache.setNode(n);
          const incoming = pod("incoming", {
            spec: {
              topologySpreadConstraints,
              ...(tolerates ? { tolerations: [{ key: "dedicated", operator: "Exists" }] } : {}),
              ...(hasSelector ? { nodeSelector: { zone: "a" } } : {}),
            },
          });
          incoming.metadata.labels = own;
          const info = podInfo(incoming, cache.columns, defaultProfile);
          // This starts the incremental counting.
          topology.rules(info);
          const existing = pods.flatMap((p, i) => {
            const bound = pod(`p${i}`, { spec: { nodeName: `n${p.at % rows.length}` } });
            Object.assign(bound.metadata, { labels: p.labels, namespace: p.namespace });
            if (p.leaves) bound.metadata.deletionTimestamp = "2026-01-01T00:00:00Z";
            cache.setPod(bound);
            if (p.gone) cache.removePod(`${p.namespace}/p${i}`);
            return p.gone ? [] : [bound];
          });
          const rules = topology.rules(info)!;
          const oracle = new Oracle(all, existing, incoming);
          const at = all.map((n) => cache.node(n.metadata.name!)!);
          expect(at.map((a) => topologyRejection(rules, a)?.reason)).toEqual(
            all.map((n) => oracle.rejection(n)),
          );
          if (topologySpreadConstraints.some((c) => c.whenUnsatisfiable === "ScheduleAnyway"))
            expect(
              topologyScores(
                rules,
                Int32Array.from(at, (a) => a.row),
              ),
            ).toEqual(oracle.scores(all).map((score) => 2 * score));
        },
      ),
      { numRuns: 60 },
    );
  });

  const spread = (overrides: Partial<Constraint> = {}): Partial<coreV1.PodSpec> => ({
    topologySpreadConstraints: [
      {
        topologyKey: "zone",
        maxSkew: 1,
        whenUnsatisfiable: "DoNotSchedule",
        labelSelector: { matchLabels: { app: "web" } },
        ...overrides,
      },
    ],
  });
  const web = (
    name: string,
    spec: Partial<coreV1.PodSpec>,
    requests?: Record<string, string>,
  ): coreV1.Pod => {
    const bound = pod(name, { spec, ...(requests ? { requests } : {}) });
    return { ...bound, metadata: { ...bound.metadata, labels: { app: "web" } } };
  };
  const zones = () => [
    node("a1", { labels: { zone: "a" } }),
    node("a2", { labels: { zone: "a" } }),
    node("b1", { labels: { zone: "b" }, cpu: "2" }),
    node("without"),
  ];

  test("keeps a batch within maxSkew, and reports why the next pod is pending", async () => {
    await using c = await cluster(...zones());
    for (let i = 0; i < 5; i++) await c.create(web(`p${i}`, spread(), { cpu: "1" }));
    const at = await Promise.all([0, 1, 2, 3, 4].map((i) => c.bound(`p${i}`)));
    expect([at.filter((n) => n === "b1").length, at.includes("without")]).toEqual([2, false]);
    await c.create(web("sixth", spread(), { cpu: "1" }));
    expect((await c.refused("sixth")).message).toBe(
      "0/4 nodes are available: 1 Insufficient cpu, 1 node(s) didn't match pod topology spread constraints (missing required label), " +
        "2 node(s) didn't match pod topology spread constraints. " +
        "preemption: 0/4 nodes are available: 1 Preemption is not helpful for scheduling, 3 No preemption victims found for incoming pod.",
    );
    // Removing a pod from zone b would not help, but removing one from zone a does.
    await c.remove(`p${at.findIndex((n) => n !== "b1")}`);
    expect(await c.bound("sixth")).toStartWith("a");
  });

  test("waits for as many domains as minDomains says", async () => {
    await using c = await cluster(...zones());
    for (const name of ["p0", "p1"]) await c.create(web(name, spread({ minDomains: 3 })));
    await Promise.all([c.bound("p0"), c.bound("p1")]);
    await c.create(web("third", spread({ minDomains: 3 })));
    await c.refused("third");
    await c.api.create(nodes, node("c1", { labels: { zone: "c" } }));
    expect(await c.bound("third")).toBe("c1");
  });

  test("finds the topology key constructor only on a node that has this label", async () => {
    await using c = await cluster(...zones());
    await c.create(web("p", spread({ topologyKey: "constructor" })));
    await c.refused("p");
    await c.api.create(nodes, node("c1", { labels: { constructor: "c" } }));
    expect(await c.bound("p")).toBe("c1");
  });

  test("preempts pods whose absence makes the skew small enough", async () => {
    await using c = await cluster(
      node("a1", { labels: { zone: "a" } }),
      node("b1", { labels: { zone: "b" }, unschedulable: true }),
    );
    await c.create(web("old", { nodeName: "a1", priority: 0 }));
    await c.create({ ...pod("bystander", { spec: { nodeName: "a1", priority: 0 } }) });
    await until("both to be seen", () => c.api.drained);
    await c.create(web("important", { ...spread(), priority: 10 }));
    await until("a victim", async () => (await c.get("old")).metadata.deletionTimestamp);
    expect((await c.get("bystander")).metadata.deletionTimestamp).toBeUndefined();
  });

  test("spreads the pods of a Service or controller by default", async () => {
    await using c = await cluster(node("a", { cpu: "64", memory: "64Gi" }), node("b"));
    const placed = async (name: string, metadata: object) => {
      const bound = pod(name, { requests: { cpu: "10m", memory: "10Mi" } });
      await c.create({ ...bound, metadata: { ...bound.metadata, ...metadata } });
      return c.bound(name);
    };
    // Without spreading, the larger node would score higher.
    expect([await placed("p0", {}), await placed("p1", {})]).toEqual(["a", "a"]);
    await c.api.create(
      { ...services, namespace: "default" },
      { metadata: { name: "web" }, spec: { selector: { app: "web" } } },
    );
    await until("it to be seen", () => c.api.drained);
    const labels = { app: "web" };
    expect([await placed("w0", { labels }), await placed("w1", { labels })].sort()).toEqual([
      "a",
      "b",
    ]);
    await c.api.create(
      { ...replicaSets, namespace: "default" },
      { metadata: { name: "rs" }, spec: { selector: { matchLabels: { app: "db" } } } },
    );
    await until("it to be seen", () => c.api.drained);
    const owned = {
      labels: { app: "db" },
      ownerReferences: [
        { apiVersion: "apps/v1", kind: "ReplicaSet", name: "rs", uid: "1", controller: true },
      ],
    };
    expect([await placed("d0", owned), await placed("d1", owned)].sort()).toEqual(["a", "b"]);
  });
});

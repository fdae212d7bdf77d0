import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import { namespaces, nodes, pods } from "../client/resources.ts";
import { until } from "../testing/until.ts";
import { Cache } from "./cache.ts";
import { Namespaces } from "./namespaces.ts";
import { podInfo } from "./pod-info.ts";
import { cluster, defaultProfile, node, pod, topologyScores } from "./testing.ts";
import { Topology, topologyRejection } from "./topology.ts";

type Term = coreV1.PodAffinityTerm;
type Labels = Record<string, string> | undefined;

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution";

/** A reference implementation that compares every pair of pods. */
class Oracle {
  readonly #nodes: readonly coreV1.Node[];
  readonly #pods: readonly coreV1.Pod[];
  readonly #pod: coreV1.Pod;
  readonly #namespaces: Record<string, Labels>;

  constructor(
    all: readonly coreV1.Node[],
    existing: readonly coreV1.Pod[],
    incoming: coreV1.Pod,
    labels: Record<string, Labels>,
  ) {
    this.#nodes = all;
    this.#pods = existing;
    this.#pod = incoming;
    this.#namespaces = labels;
  }

  #termMatches(owner: coreV1.Pod, term: Term, other: coreV1.Pod): boolean {
    const { namespace, labels } = other.metadata;
    const named = term.namespaces ?? [];
    const inside =
      named.length === 0 && !term.namespaceSelector
        ? namespace === owner.metadata.namespace
        : named.includes(namespace!) ||
          labelMatcher(term.namespaceSelector)(this.#namespaces[namespace!]);
    return inside && labelMatcher(term.labelSelector)(labels);
  }
  #sameDomain(key: string, at: coreV1.Node, other: coreV1.Pod): boolean {
    const theirs = this.#nodes.find((n) => n.metadata.name === other.spec.nodeName)!;
    return (
      at.metadata.labels?.[key] !== undefined &&
      at.metadata.labels[key] === theirs.metadata.labels?.[key]
    );
  }

  rejection(at: coreV1.Node): string | undefined {
    const { podAffinity, podAntiAffinity } = this.#pod.spec.affinity ?? {};
    const affinityTerms = podAffinity?.[REQUIRED] ?? [];
    if (affinityTerms.some((t) => at.metadata.labels?.[t.topologyKey] === undefined))
      return "node(s) didn't match pod affinity rules";
    const matching = this.#pods.filter((p) =>
      affinityTerms.every((t) => this.#termMatches(this.#pod, t, p)),
    );
    if (!affinityTerms.every((t) => matching.some((p) => this.#sameDomain(t.topologyKey, at, p)))) {
      const anywhere = affinityTerms.some((t) =>
        matching.some((p) => this.#nodes.some((n) => this.#sameDomain(t.topologyKey, n, p))),
      );
      const first =
        !anywhere && affinityTerms.every((t) => this.#termMatches(this.#pod, t, this.#pod));
      if (!first) return "node(s) didn't match pod affinity rules";
    }
    const antiAffinityTerms = podAntiAffinity?.[REQUIRED] ?? [];
    if (
      antiAffinityTerms.some((t) =>
        this.#pods.some(
          (p) => this.#termMatches(this.#pod, t, p) && this.#sameDomain(t.topologyKey, at, p),
        ),
      )
    )
      return "node(s) didn't match pod anti-affinity rules";
    const forbids = (p: coreV1.Pod) =>
      (p.spec.affinity?.podAntiAffinity?.[REQUIRED] ?? []).some(
        (t) => this.#termMatches(p, t, this.#pod) && this.#sameDomain(t.topologyKey, at, p),
      );
    return this.#pods.some(forbids)
      ? "node(s) didn't satisfy existing pods anti-affinity rules"
      : undefined;
  }

  scores(): number[] {
    const raw = this.#nodes.map((at) => {
      let sum = 0;
      const add = (
        owner: coreV1.Pod,
        other: coreV1.Pod,
        existing: coreV1.Pod,
        terms: readonly Term[],
        weight: (i: number) => number,
      ) =>
        terms.forEach((t, i) => {
          if (this.#termMatches(owner, t, other) && this.#sameDomain(t.topologyKey, at, existing))
            sum += weight(i);
        });
      for (const p of this.#pods) {
        for (const [owner, other] of [
          [this.#pod, p],
          [p, this.#pod],
        ] as const) {
          const { podAffinity, podAntiAffinity } = owner.spec.affinity ?? {};
          const [preferredAffinity, preferredAntiAffinity] = [
            podAffinity?.[PREFERRED] ?? [],
            podAntiAffinity?.[PREFERRED] ?? [],
          ];
          const terms = (of: readonly coreV1.WeightedPodAffinityTerm[]) =>
            of.map((w) => w.podAffinityTerm);
          add(owner, other, p, terms(preferredAffinity), (i) => preferredAffinity[i]!.weight);
          add(
            owner,
            other,
            p,
            terms(preferredAntiAffinity),
            (i) => -preferredAntiAffinity[i]!.weight,
          );
          if (owner === p) add(owner, other, p, podAffinity?.[REQUIRED] ?? [], () => 1);
        }
      }
      return sum;
    });
    const [min, max] = [Math.min(...raw), Math.max(...raw)];
    return raw.map((score) => (max > min ? Math.floor(100 * ((score - min) / (max - min))) : 0));
  }
}

const term: fc.Arbitrary<Term> = fc.record(
  {
    topologyKey: fc.constantFrom("kubernetes.io/hostname", "zone"),
    labelSelector: fc.constantFrom(
      { matchLabels: { app: "web" } },
      { matchLabels: { app: "db" } },
      {},
    ),
    namespaces: fc.constantFrom(["other"], ["default", "other"]),
    namespaceSelector: fc.constantFrom(
      { matchLabels: { team: "a" } },
      { matchExpressions: [{ key: "team", operator: "NotIn", values: ["a"] }] },
      { matchExpressions: [{ key: "team", operator: "DoesNotExist" }] },
      {},
    ),
  },
  { requiredKeys: ["topologyKey"] },
);
const terms = fc.array(term, { maxLength: 2 });
const weighted = fc.array(
  fc.record({ weight: fc.integer({ min: 1, max: 100 }), podAffinityTerm: term }),
  { maxLength: 2 },
);
const rules = fc.record({ [REQUIRED]: terms, [PREFERRED]: weighted });
const affinity = fc.record(
  { podAffinity: rules, podAntiAffinity: rules },
  { requiredKeys: [] },
) as fc.Arbitrary<coreV1.Affinity>;
const somePod = fc.record({
  affinity: fc.option(affinity, { nil: undefined }),
  labels: fc.constantFrom({ app: "web" }, { app: "db" }, undefined),
  namespace: fc.constantFrom("default", "other"),
  at: fc.integer({ min: 0, max: 5 }),
  gone: fc.boolean(),
});

describe("InterPodAffinity", () => {
  test("filters and scores like the reference, after any additions and removals", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom("a", "b", undefined), { minLength: 1, maxLength: 6 }),
        fc.array(somePod, { maxLength: 8 }),
        somePod,
        fc.constantFrom("a", "b"),
        (zones, others, own, team) => {
          const cache = new Cache();
          const known = new Namespaces();
          const topology = new Topology(cache, { namespaces: known });
          const all = zones.map((zone, i) => node(`n${i}`, zone ? { labels: { zone } } : {}));
          for (const n of all) cache.setNode(n);
          const makePod = (
            name: string,
            { affinity, labels, namespace }: typeof own,
            nodeName?: string,
          ) => {
            const p = pod(name, {
              spec: { ...(affinity ? { affinity } : {}), ...(nodeName ? { nodeName } : {}) },
            });
            return { ...p, metadata: { name, namespace, ...(labels ? { labels } : {}) } };
          };
          const incoming = makePod("incoming", own);
          const info = podInfo(incoming, cache.columns, defaultProfile);
          known.set({ metadata: { name: "other", labels: { team: "b" } } });
          topology.rules(info);
          known.set({ metadata: { name: "other", labels: { team } } });
          const existing = others.flatMap((p, i) => {
            const other = makePod(`p${i}`, p, `n${p.at % zones.length}`);
            cache.setPod(other);
            if (p.gone) cache.removePod(`${p.namespace}/p${i}`);
            return p.gone ? [] : [other];
          });
          const found = topology.rules(info);
          const oracle = new Oracle(all, existing, incoming, { other: { team } });
          const at = all.map((n) => cache.node(n.metadata.name!)!);
          expect(at.map((a) => topologyRejection(found, a)?.reason)).toEqual(
            all.map((n) => oracle.rejection(n)),
          );
          expect(
            topologyScores(
              found,
              Int32Array.from(at, (a) => a.row),
            ),
          ).toEqual(oracle.scores().map((score) => 2 * score));
        },
      ),
      { numRuns: 60 },
    );
  });

  const app = (name: string) => ({
    labelSelector: { matchLabels: { app: name } },
    topologyKey: "zone",
  });
  const labelled = (
    name: string,
    labels: Record<string, string>,
    spec: Partial<coreV1.PodSpec>,
  ): coreV1.Pod => {
    const makePod = pod(name, { spec });
    return { ...makePod, metadata: { ...makePod.metadata, labels } };
  };
  const affinityTo = (name: string, overrides: Partial<Term> = {}): Partial<coreV1.PodSpec> => ({
    affinity: { podAffinity: { [REQUIRED]: [{ ...app(name), ...overrides }] } },
  });
  const antiAffinityTerms = (name: string): Partial<coreV1.PodSpec> => ({
    affinity: { podAntiAffinity: { [REQUIRED]: [app(name)] } },
  });
  const zones = () => [
    node("a", { labels: { zone: "a" } }),
    node("b", { labels: { zone: "b" } }),
    node("without"),
  ];

  test("applies anti-affinity within a batch, and reports why the next pod is pending", async () => {
    await using c = await cluster(...zones().slice(0, 2));
    for (const name of ["db-0", "db-1"])
      await c.create(labelled(name, { app: "db" }, antiAffinityTerms("db")));
    expect([await c.bound("db-0"), await c.bound("db-1")].sort()).toEqual(["a", "b"]);
    await c.create(labelled("db-2", { app: "db" }, antiAffinityTerms("db")));
    expect((await c.refused("db-2")).message).toBe(
      "0/2 nodes are available: 2 node(s) didn't match pod anti-affinity rules. " +
        "preemption: 0/2 nodes are available: 2 No preemption victims found for incoming pod.",
    );
    const free = (await c.get("db-0")).spec.nodeName;
    await c.remove("db-0");
    expect(await c.bound("db-2")).toBe(free!);
  });

  test("lets the first pod with affinity to itself go anywhere, and colocates the others", async () => {
    await using c = await cluster(...zones());
    for (let i = 0; i < 4; i++)
      await c.create(labelled(`p${i}`, { app: "web" }, affinityTo("web")));
    const at = await Promise.all([0, 1, 2, 3].map((i) => c.bound(`p${i}`)));
    expect(new Set(at).size).toBe(1);
    expect(at[0]).not.toBe("without");
  });

  test("waits for a pod that matches its affinity", async () => {
    await using c = await cluster(...zones());
    await c.create(pod("client", { spec: affinityTo("server") }));
    expect((await c.refused("client")).message).toStartWith(
      "0/3 nodes are available: 3 node(s) didn't match pod affinity rules.",
    );
    await c.create(labelled("server", { app: "server" }, { nodeSelector: { zone: "b" } }));
    expect(await c.bound("client")).toBe("b");
  });

  test("respects the anti-affinity of existing pods until they are deleted", async () => {
    await using c = await cluster(...zones().slice(0, 1));
    await c.create(pod("loner", { spec: antiAffinityTerms("web") }));
    await c.bound("loner");
    await c.create(labelled("web", { app: "web" }, {}));
    expect((await c.refused("web")).message).toStartWith(
      "0/1 nodes are available: 1 node(s) didn't satisfy existing pods anti-affinity rules.",
    );
    await c.remove("loner");
    expect(await c.bound("web")).toBe("a");
  });

  test("follows labels of namespaces", async () => {
    await using c = await cluster(...zones());
    await c.api.create(
      { ...pods, namespace: "prod" },
      { ...labelled("server", { app: "server" }, { nodeName: "b" }) },
    );
    await c.api.create(namespaces, { metadata: { name: "prod" } });
    await c.create(
      pod("client", {
        spec: affinityTo("server", { namespaceSelector: { matchLabels: { stage: "prod" } } }),
      }),
    );
    await c.refused("client");
    await c.api.update(
      { ...namespaces, name: "prod" },
      { metadata: { name: "prod", labels: { stage: "prod" } } },
    );
    expect(await c.bound("client")).toBe("b");
  });

  test("preempts only the pod that matches its anti-affinity", async () => {
    await using c = await cluster(...zones().slice(0, 1));
    await c.create(labelled("web", { app: "web" }, { nodeName: "a" }));
    await c.create(labelled("bystander", { app: "other" }, { nodeName: "a" }));
    await until("both to be seen", () => c.api.drained);
    await c.create(pod("important", { spec: { ...antiAffinityTerms("web"), priority: 10 } }));
    await until("a victim", async () => (await c.get("web")).metadata.deletionTimestamp);
    expect((await c.get("bystander")).metadata.deletionTimestamp).toBeUndefined();
  });

  test("is not satisfied by a nominated pod", async () => {
    await using c = await cluster(node("a", { labels: { zone: "a" }, cpu: "1" }));
    await c.create(pod("old", { requests: { cpu: "1" }, spec: { nodeName: "a" } }));
    await until("it to be seen", () => c.api.drained);
    const server = pod("server", { requests: { cpu: "1" }, spec: { priority: 10 } });
    await c.create({ ...server, metadata: { ...server.metadata, labels: { app: "server" } } });
    await until(
      "its nomination",
      async () => (await c.get("server")).status?.nominatedNodeName === "a",
    );
    await c.create(pod("client", { spec: affinityTo("server") }));
    expect((await c.refused("client")).message).toStartWith(
      "0/1 nodes are available: 1 node(s) didn't match pod affinity rules.",
    );
    await c.remove("old");
    expect(await c.bound("client")).toBe("a");
  });

  test("finds a place when a node moves to another domain", async () => {
    await using c = await cluster(...zones().slice(0, 1));
    await c.create(labelled("web", { app: "web" }, { nodeName: "a" }));
    await until("it to be seen", () => c.api.drained);
    await c.create(pod("client", { spec: affinityTo("web", { topologyKey: "rack" }) }));
    await c.refused("client");
    await c.api.update({ ...nodes, name: "a" }, node("a", { labels: { zone: "a", rack: "1" } }));
    expect(await c.bound("client")).toBe("a");
  });
});

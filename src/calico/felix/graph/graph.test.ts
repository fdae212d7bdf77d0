import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import { FakeNft } from "../../../network/testing.ts";
import { namespaceLabels, networkPolicy } from "../convert/kubernetes.ts";
import type { Member, Policy } from "../model/types.ts";
import { PolicyTable } from "../rules/policy-table.ts";
import { arbitraryPolicy } from "../testing/random.ts";
import { Graph } from "./graph.ts";

const member = (
  namespace: string,
  labels: Record<string, string>,
  n: number,
  team = "red",
): Member => ({
  labels: [
    namespaceLabels(namespace, { team }),
    { ...labels, "projectcalico.org/orchestrator": "k8s" },
  ],
  addresses: [`10.244.0.${n}`],
  ports: [{ name: "web", protocol: 6, port: 80 + n }],
});

const policy = (
  name: string,
  selector: string,
  from: string,
  overrides: Partial<Policy> = {},
): Policy => ({
  name,
  tier: "default",
  selector: parseSelector(selector),
  ingress: [
    { action: "allow", source: { selector: parseSelector(from) }, path: "spec.ingress[0]" },
  ],
  ...overrides,
});

const flat = (changes: ReturnType<Graph["takeChanges"]>) => ({
  endpoints: [...changes.endpoints].sort(),
  policies: [...changes.policies].sort(),
  members: [...changes.members].sort(),
});

test("a change only affects what depends on it", () => {
  const graph = new Graph();
  graph.setPolicy("web", policy("web", "app == 'web'", "app == 'client'"));
  graph.setPolicy("db", policy("db", "app == 'db'", "app == 'web'"));
  for (const [i, app] of ["web", "client", "other"].entries())
    graph.setMember(app, member("x", { app }, i + 1), true);
  graph.setMember("far", member("x", { app: "far" }, 9));
  // No local endpoint is a db, so that policy is inactive.
  expect(flat(graph.takeChanges())).toEqual({
    endpoints: ["client", "other", "web"],
    policies: ["web"],
    members: ["client", "far", "other", "web"],
  });
  expect(flat(graph.takeChanges())).toEqual({ endpoints: [], policies: [], members: [] });

  const far = (app: string) => {
    graph.setMember("far", member("x", { app }, 9));
    return flat(graph.takeChanges());
  };
  expect(far("client")).toEqual({ endpoints: [], policies: [], members: ["far"] });
  expect(graph.ipSetSelectorsOf("far")).toEqual([parseSelector("app == 'client'")]);

  graph.setMember("other", member("x", { app: "db" }, 3), true);
  expect(flat(graph.takeChanges())).toEqual({
    endpoints: ["other"],
    policies: ["db"],
    members: ["other", "web"],
  });

  // Changing a policy's rules does not affect its endpoints.
  graph.setPolicy("web", policy("web", "app == 'web'", "app == 'other'"));
  expect(flat(graph.takeChanges())).toEqual({
    endpoints: [],
    policies: ["web"],
    members: ["client", "far"],
  });
  graph.setPolicy("web", undefined);
  expect(flat(graph.takeChanges())).toEqual({ endpoints: ["web"], policies: ["web"], members: [] });
});

test("tiers and policies are sorted by order, then by name; those without an order come last", () => {
  const graph = new Graph();
  graph.setTier("security", { name: "security", order: 10, defaultAction: "pass" });
  graph.setTier("last", { name: "last", defaultAction: "deny" });
  const rows: [name: string, tier: string, order?: number][] = [
    ["d", "default"],
    ["c", "default"],
    ["b", "default", 2],
    ["a", "default", 10],
    ["s", "security", 99],
    ["l", "last", 1],
    ["n", "nowhere", 1],
  ];
  for (const [name, tier, order] of rows)
    graph.setPolicy(name, policy(name, "all()", "all()", { tier, ...(order ? { order } : {}) }));
  graph.setMember("web", member("x", {}, 1), true);
  const tiers = graph
    .endpoint("web")!
    .ingress.map(({ tier, policies }) => [tier.name, ...policies.map((p) => p.name)].join(" "));
  expect(tiers).toEqual(["security s", "default b a c d", "last l", "nowhere n"]);
  expect(graph.endpoint("web")!.egress).toEqual([]);
});

type Step =
  | { pod: number; namespace: string; app: string; team: string; local: boolean; gone: boolean }
  | { policy: Policy; gone: boolean };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    pod: fc.integer({ min: 1, max: 6 }),
    namespace: fc.constantFrom("x", "y"),
    app: fc.constantFrom("a", "b", "c"),
    team: fc.constantFrom("red", "blue"),
    local: fc.boolean(),
    gone: fc.integer({ max: 3, min: 0 }).map((n) => n === 0),
  }),
  fc.record({
    policy: arbitraryPolicy({
      namespaces: ["x", "y"],
      teams: ["red", "blue"],
      apps: ["a", "b"],
      blocks: [{ cidr: "10.0.0.0/8" }],
      ports: [{ port: 80 }, { port: "web" }],
    }).map(networkPolicy),
    gone: fc.integer({ max: 3, min: 0 }).map((n) => n === 0),
  }),
);

test("any sequence of changes gives the same kernel state as a fresh start", async () => {
  const options = { name: "t", podNetworks: ["10.244.0.0/24"] };
  const take = (graph: Graph, s: Step) => {
    if ("policy" in s) graph.setPolicy(s.policy.name, s.gone ? undefined : s.policy);
    else
      graph.setMember(
        `pod${s.pod}`,
        s.gone ? undefined : member(s.namespace, { app: s.app }, s.pod, s.team),
        s.local,
      );
  };
  await fc.assert(
    fc.property(
      fc.array(fc.array(step, { maxLength: 4 }), { minLength: 1, maxLength: 12 }),
      (batches) => {
        const graph = new Graph();
        const table = new PolicyTable("IPv4", options);
        const kernel = new FakeNft();
        const last = new Map<string, Step>();
        for (const batch of batches) {
          for (const s of batch) {
            take(graph, s);
            last.set("policy" in s ? s.policy.name : `pod${s.pod}`, s);
          }
          table.update(graph, graph.takeChanges());
          const script = table.table.script();
          if (!script) continue;
          kernel.apply(script.text);
          script.commit();
        }
        const fresh = new Graph();
        const expected = new FakeNft();
        const other = new PolicyTable("IPv4", options);
        for (const s of last.values()) take(fresh, s);
        other.update(fresh, fresh.takeChanges());
        expected.apply(other.table.script()!.text);
        expect(kernel.state).toEqual(expected.state);
      },
    ),
    { numRuns: 200 },
  );
});

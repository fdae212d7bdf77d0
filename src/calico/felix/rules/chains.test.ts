import { expect, test } from "bun:test";
import type { TierPolicies } from "../graph/graph.ts";
import { endpointChains } from "./chains.ts";

const tier = (name: string, defaultAction: "deny" | "pass"): TierPolicies => ({
  tier: { name, defaultAction },
  policies: [{ name, tier: name, selector: { op: "all" }, ingress: [] }],
});

test("a tier that no packet reaches has no chain, which would keep its policies in use", () => {
  const render = (...tiers: TierPolicies[]) => endpointChains(tiers, "ingress", "IPv4");
  const later = tier("later", "deny");
  expect(render(tier("first", "deny"), later)).toEqual(render(tier("first", "deny")));
  expect(render(tier("first", "pass"), later).chains.size).toBe(2);
});

import { expect, test } from "bun:test";
import type * as networking from "../../../api/gen/networking/v1.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { networkPolicy } from "../convert/kubernetes.ts";
import type { Action, EntityMatch, Policy, Rule } from "../model/types.ts";
import { policyChains } from "./chains.ts";

const linesOf = (policy: Policy): readonly string[] =>
  [...policyChains(policy, "IPv4").values()][0]!;
const allowing = (ingress: networking.NetworkPolicyIngressRule[]): Policy =>
  networkPolicy({ metadata: { namespace: "a", name: "a" }, spec: { podSelector: {}, ingress } });

const ports = [{ port: 80 }, { port: 443 }, { port: 53, protocol: "UDP" as const }];
const peers = Array.from({ length: 1000 }, (_, i) => ({
  ipBlock: { cidr: `10.${i >> 8}.${i & 255}.0/25` },
}));

test("an allow list has one nftables rule for each protocol, in one rule of the policy or in many", () => {
  const lines = linesOf(allowing([{ from: peers, ports }]));
  expect(lines.map((line) => line.split("/25").length - 1)).toEqual([1000, 1000]);
  expect(linesOf(allowing(peers.map((peer) => ({ from: [peer], ports }))))).toEqual(lines);
});

test("an ipBlock's exceptions apply to it alone", () => {
  const from = [
    { ipBlock: { cidr: "10.0.0.0/24", except: ["10.0.0.0/26", "10.0.0.128/25"] } },
    { ipBlock: { cidr: "10.0.0.200/32" } },
  ];
  expect(linesOf(allowing([{ from }]))).toEqual(["ip saddr { 10.0.0.64/26, 10.0.0.200 } accept"]);
});

test("rules are not merged across another action, nor if they log", () => {
  const actions: Action[] = ["allow", "deny", "deny", "allow", "log", "log"];
  const ingress = actions.map((action, i) => ({
    action,
    source: { nets: [parseNetwork(`10.0.0.${i}/32`)] },
    path: `spec.ingress[${i}]`,
  }));
  expect(linesOf({ ...allowing([]), ingress }).map((line) => line.replace(/ log .*/, ""))).toEqual([
    "ip saddr 10.0.0.0 accept",
    "ip saddr { 10.0.0.1, 10.0.0.2 } drop",
    "ip saddr 10.0.0.3 accept",
    "ip saddr 10.0.0.4",
    "ip saddr 10.0.0.5",
  ]);
});

const entity = (nets: string, notNets?: string): EntityMatch => ({
  nets: nets.split(" ").map(parseNetwork),
  ...(notNets && { notNets: notNets.split(" ").map(parseNetwork) }),
});
const [A, B, C] = ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"];

test.each<[string, Partial<Rule>[], string[]]>([
  [
    "destinations are merged like sources, also from rules with several",
    [{ destination: entity(`${A} ${B}`) }, { destination: entity(C) }],
    [`ip daddr { ${A}, ${B}, ${C} }`],
  ],
  [
    "a source is not merged with a destination",
    [{ source: entity(A) }, { destination: entity(B) }],
    [`ip saddr ${A}`, `ip daddr ${B}`],
  ],
  [
    "sources with different destinations are not merged",
    [A, B].map((cidr) => ({ source: entity(cidr), destination: entity(cidr) })),
    [A, B].map((cidr) => `ip saddr ${cidr} ip daddr ${cidr}`),
  ],
  [
    "a rule without CIDRs is not narrowed to another's",
    [{ source: entity(A) }, { source: {} }, { protocol: 6 }],
    [`ip saddr ${A}`, "", "meta l4proto 6"],
  ],
  [
    "a single rule keeps its exceptions",
    [{ source: entity(A, "10.1.0.1/32") }],
    [`ip saddr ${A} ip saddr != 10.1.0.1`],
  ],
  [
    "an exception that covers its CIDR leaves nothing of it, and one outside it has no effect",
    [{ source: entity(A, `${C} 10.0.0.0/8`) }, { source: entity(B, C) }],
    [`ip saddr ${B}`],
  ],
  [
    "a list of CIDRs with exceptions stays a rule of its own",
    [{ source: entity(`${A} ${B}`, "10.1.0.1/32") }, { source: entity(C) }],
    [`ip saddr { ${A}, ${B} } ip saddr != 10.1.0.1`, `ip saddr ${C}`],
  ],
])("%s", (_, rules, matches) => {
  const ingress = rules.map((rule, i): Rule => ({ ...rule, action: "allow", path: `${i}` }));
  expect(linesOf({ ...allowing([]), ingress })).toEqual(matches.map((m) => `${m} accept`.trim()));
});

import { expect, test } from "bun:test";
import type * as networking from "../../../api/gen/networking/v1.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { networkPolicy } from "../convert/kubernetes.ts";
import type { Action, Policy } from "../model/types.ts";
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

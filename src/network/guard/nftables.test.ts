import { expect, test } from "bun:test";
import type { Family } from "../../api/rules/ip.ts";
import { guardTable } from "./nftables.ts";
import type { Rule } from "./rules.ts";

const dns = { protocol: "udp", port: 53 };

test.each<[Family, Omit<Rule, "action">, string]>([
  ["IPv4", { state: "dnat", link: "kb-*" }, 'ct status dnat iifname "kb-*"'],
  ["IPv4", { sources: ["10.0.0.0/8", "192.0.2.1/32"] }, "ip saddr { 10.0.0.0/8, 192.0.2.1/32 }"],
  ["IPv6", { destinations: ["fd00::/64"] }, "ip6 daddr { fd00::/64 }"],
  [
    "IPv4",
    { endpoints: [{ ip: "192.0.2.1", ...dns }] },
    "ip daddr . meta l4proto . th dport { 192.0.2.1 . udp . 53 }",
  ],
  ["IPv4", { ports: [dns] }, "meta l4proto . th dport { udp . 53 }"],
  ["IPv6", { ipProtocol: "icmp" }, "meta l4proto 58"],
])("an %s rule for %j matches nothing else, in the only chain", (family, match, text) => {
  const prerouting: Rule[] = [{ ...match, action: "drop" }];
  expect(guardTable(family, { prerouting, translated: [], input: [], marks: [] }).chains).toEqual([
    { name: "prerouting", hook: "filter hook prerouting priority -150", rules: [`${text} drop`] },
  ]);
});

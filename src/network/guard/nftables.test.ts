import { expect, test } from "bun:test";
import type { Family } from "../../api/rules/ip.ts";
import type { Match } from "../model/rules.ts";
import { renderTable } from "./nftables.ts";

const dns = { protocol: "udp", port: 53 };

test.each<[Family, Match, string]>([
  ["IPv4", { state: "dnat", link: "kb-*" }, 'ct status dnat iifname "kb-*"'],
  ["IPv4", { mark: "unseen", outLink: "a" }, 'meta mark & 4095 == 0 oifname "a"'],
  ["IPv4", { isSwitched: true, exceptLinks: [] }, "meta iif 0"],
  [
    "IPv4",
    { linkKinds: ["bridge"], exceptLinks: ["a", "b"] },
    'meta iifkind { "bridge" } iifname != { "a", "b" }',
  ],
  [
    "IPv4",
    { switchedBy: { name: "br0", macs: ["02:00:00:00:00:01"] } },
    'iifname "br0" meta pkttype host ether daddr != { 02:00:00:00:00:01 }',
  ],
  ["IPv4", { sources: ["10.0.0.0/8", "192.0.2.1/32"] }, "ip saddr { 10.0.0.0/8, 192.0.2.1/32 }"],
  ["IPv6", { destinations: ["fd00::/64"] }, "ip6 daddr { fd00::/64 }"],
  [
    "IPv4",
    { endpoints: [{ ip: "192.0.2.1", ...dns }] },
    "ip daddr . meta l4proto . th dport { 192.0.2.1 . udp . 53 }",
  ],
  ["IPv6", { set: "published" }, "ip6 daddr . meta l4proto . th dport @published"],
  ["IPv4", { ports: [dns] }, "meta l4proto . th dport { udp . 53 }"],
  ["IPv6", { ipProtocol: "icmp" }, "meta l4proto 58"],
  ["IPv4", { ipProtocol: "icmp" }, "meta l4proto 1"],
  [
    "IPv4",
    { state: "tracked", isReset: true },
    "ct state established,related tcp flags & rst == rst",
  ],
])("an %s rule for %j matches nothing else", (family, match, text) => {
  const { id, script, stamp } = renderTable(
    family,
    "t",
    { input: [{ ...match, action: "drop" }] },
    true,
  );
  expect(script).toEndWith(
    `\nadd rule ${id.family} t input ${text} drop comment "${stamp.text}"\n`,
  );
});

test("a table with sets is never deleted, an empty chain is, and a reply takes two rules", () => {
  const chains = { input: [{ state: "reply", action: "pass" } as const], raw: [] };
  const { script, counts, stamp } = renderTable("IPv4", "t", chains, true);
  expect(script.split("\n")).toEqual([
    "add table ip t",
    "add set ip t published { type ipv4_addr . inet_proto . inet_service; }",
    "add set ip t backends { type ipv4_addr . inet_proto . inet_service; }",
    "add chain ip t input { type filter hook input priority -141; policy accept; }",
    "flush chain ip t input",
    `add rule ip t input ct direction reply accept comment "${stamp.text}"`,
    "add rule ip t input ct state related accept",
    "add chain ip t raw { type filter hook prerouting priority -300; policy accept; }",
    "flush chain ip t raw",
    "delete chain ip t raw",
    "",
  ]);
  expect(counts).toEqual({ input: 2, raw: 0 });
  expect(renderTable("IPv4", "t", chains, false).script).toContain("delete table ip t");
});

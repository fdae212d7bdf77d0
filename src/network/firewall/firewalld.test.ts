import { expect, test } from "bun:test";
import { cidrOpenings, linkOpenings, type Opening, portOpenings } from "../model/openings.ts";
import { isRuleFor, optionOf } from "./firewalld.ts";

const vxlan = (source: string, port = 8472, ip?: string): Opening[] =>
  portOpenings([source], [{ protocol: "udp", port, ...(ip && { ip }) }]);

test.each([
  ["interface=kb-0badcafe", linkOpenings("kb-0badcafe")],
  ["interface=c0a1b+", linkOpenings("c0a1b*")],
  ["source=10.244.0.0/16", cidrOpenings("10.244.0.0/16")],
  [
    "rich-rule=rule family=ipv4 source address=192.0.2.7 port port=8472 protocol=udp accept",
    vxlan("192.0.2.7"),
  ],
  [
    "rich-rule=rule family=ipv6 source address=2001:db8::7 destination address=fd00::1 port port=8472 protocol=udp accept",
    vxlan("2001:db8::7", 8472, "fd00::1"),
  ],
])("firewalld gets the one setting %s", (option, openings) => {
  expect([...new Set(openings.map(optionOf))]).toEqual([option]);
});

const RULES = [
  'iifname "kb-0badcafe" goto filter_IN_trusted',
  'iifname "c0a1b*" goto filter_IN_trusted',
  "ip saddr 10.244.0.0/16 goto filter_IN_trusted",
  "ip6 saddr 2001:db8::/32 goto filter_IN_trusted",
  "ip saddr 192.0.2.7 udp dport 8472 accept",
  "ip saddr 192.0.2.8 tcp dport 22 accept",
];

test.each([
  [linkOpenings("kb-0badcafe"), true],
  [linkOpenings("kb-0badcaf"), false],
  [linkOpenings("c0a1b*"), true],
  [cidrOpenings("10.244.0.0/16"), true],
  [cidrOpenings("10.244.0.0/24"), false],
  [cidrOpenings("2001:db8::/32"), true],
  [vxlan("192.0.2.7/32"), true],
  [vxlan("192.0.2.7", 847), false],
  [vxlan("192.0.2.8"), false],
  [vxlan("192.0.2.7", 8472, "10.244.0.1"), false],
])("firewalld's table has a rule for %j: %p", ([opening], expected) => {
  expect(RULES.some((rule) => isRuleFor(optionOf(opening!), rule))).toBe(expected);
});

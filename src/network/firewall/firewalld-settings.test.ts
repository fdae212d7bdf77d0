import { expect, test } from "bun:test";
import { filteringZones, hasRuleFor, settingsFor } from "./firewalld-settings.ts";

test.each([
  ["kb-0badcafe", ["trusted interface=kb-0badcafe"]],
  ["c0a1b*", ["trusted interface=c0a1b+"]],
  ["10.244.0.0/16", ["trusted source=10.244.0.0/16"]],
  ["from 10.244.0.0/16", ["trusted source=10.244.0.0/16"]],
  [
    "from 192.0.2.7 udp 8472",
    [
      "public rich-rule=rule family=ipv4 source address=192.0.2.7 port port=8472 protocol=udp accept",
    ],
  ],
  [
    "from 2001:db8::7 to fd00::1",
    [
      "public rich-rule=rule family=ipv6 source address=2001:db8::7 destination address=fd00::1 accept",
    ],
  ],
])("firewalld accepts %s by %j", (peer, expected) => {
  const zones = filteringZones(
    "public (default)\n  interfaces: eth0\ntrusted\n  interfaces: kb-0badcafe\n",
  );
  expect(settingsFor(peer, zones).map(({ zone, option }) => `${zone} ${option}`)).toEqual(expected);
});

test.each([
  ["kb-0badcafe", true],
  ["kb-0badcaf", false],
  ["10.244.0.0/16", true],
  ["10.244.0.0/24", false],
  ["from 192.0.2.7 udp 8472", true],
  ["from 192.0.2.7 udp 847", false],
  ["from 192.0.2.8 udp 8472", false],
  ["from 192.0.2.7 to 10.244.0.1", false],
])("firewalld's table has a rule for %s: %p", (peer, expected) => {
  const operands = [
    ["kb-0badcafe"],
    [{ prefix: { addr: "10.244.0.0", len: 16 } }],
    ["192.0.2.7", 8472],
    ["192.0.2.8", 22],
  ];
  const nftables = operands.map((rights, handle) => ({
    rule: {
      chain: "filter_IN_public",
      handle,
      expr: rights.map((right) => ({ match: { op: "==", left: {}, right } })),
    },
  }));
  expect(hasRuleFor(peer, { nftables })).toBe(expected);
});

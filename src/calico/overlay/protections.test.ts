import { expect, test } from "bun:test";
import { network } from "../../api/rules/calico-values.ts";
import { type Protections, protectionChains, serviceRangesOf } from "./protections.ts";

const cluster: Protections = {
  hosts: [network("192.0.2.0/24")],
  pools: [network("10.65.0.0/16")],
  hasIpip: false,
  serviceRanges: [],
  felix: {},
};
const rulesOf = (changes: Partial<Protections>) =>
  Object.fromEntries(
    protectionChains("IPv4", { ...cluster, ...changes }).map(({ name, rules }) => [name, rules]),
  );

test.each([
  ["meta l4proto 4", { hasIpip: true }, { allowIPIPPacketsFromWorkloads: true }],
  [
    "udp dport 4789 @th,96,24 4096",
    { vxlan: { port: 4789, vni: 4096 } },
    { allowVXLANPacketsFromWorkloads: true },
  ],
])("only known hosts may send tunnel packets: %s", (match, tunnel, felix) => {
  const input = { "protect-input": [`${match} ip saddr != 192.0.2.0/24 drop`] };
  expect(rulesOf(tunnel)).toEqual({
    ...input,
    "protect-forward": [
      `${match} ip saddr 10.65.0.0/16 ip saddr != 192.0.2.0/24 ip daddr 192.0.2.0/24 drop`,
    ],
  });
  expect(rulesOf({ ...tunnel, felix })).toEqual(input);
  expect(rulesOf({ ...tunnel, pools: [network("fd65::/64")] })).toEqual(input);
  expect(rulesOf({ ...tunnel, hosts: [] })).toEqual({ "protect-input": [`${match} drop`] });
});

test("a packet for an advertised address without a Service does not go back to the router", () => {
  const serviceRanges = serviceRangesOf({
    spec: { serviceClusterIPs: [{ cidr: "invalid" }, { cidr: "10.96.0.0/12" }] },
  });
  const ending = (action: string) => ({
    "protect-forward": [`ip daddr 10.96.0.0/12 ct state invalid,new,untracked ${action}`],
  });
  expect(rulesOf({})).toEqual({});
  expect(rulesOf({ serviceRanges })).toEqual(ending("drop"));
  expect(rulesOf({ serviceRanges, felix: { serviceLoopPrevention: "Reject" } })).toEqual(
    ending("reject"),
  );
  expect(rulesOf({ serviceRanges, felix: { serviceLoopPrevention: "Disabled" } })).toEqual({});
});

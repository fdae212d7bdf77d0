// No test here runs iptables: each records what the guard asks of its chains.
import { expect, spyOn, test } from "bun:test";
import { LegacyChain } from "../legacy-chain.ts";
import { type Changes, modelOf } from "../model/testing.ts";
import { LegacyGuard } from "./iptables.ts";

const ACCEPT = "-j MARK --set-xmark 0xa0000050/0xf0000050";
const REPLIES = [
  "-m conntrack --ctstate ESTABLISHED --ctdir REPLY",
  "-m conntrack --ctstate RELATED",
];
const DNAT = "-m conntrack --ctstate DNAT";
const port = (number: number): string => `-p tcp -m tcp --dport ${number}`;
const all = (target: string, ...matches: string[]) => matches.map((match) => `${match} ${target}`);

/** A cluster with one CIDR, whose only socket is for metrics. */
const small: Changes = {
  links: ["c1*"],
  inside: ["10.244.0.0/24"],
  nodeAddresses: [],
  listeners: [{ owner: "", protocol: "tcp", port: 10249, access: "closed" }],
  state: { inside: [], closed: [], ownPorts: [] },
};

async function chainsOf(changes: Changes = {}) {
  using ensure = spyOn(LegacyChain.prototype, "ensure").mockResolvedValue();
  const model = modelOf({ ...small, ...changes });
  await new LegacyGuard(model.family, "kubun-1").ensure(model, "kubun-transit");
  const [prerouting, input, forward, transit] = ensure.mock.calls.map(([rules]) => rules);
  return { prerouting, input, forward, transit };
}

test("only the cluster, containers, peers and allowed sources reach its CIDRs and metrics", async () => {
  expect((await chainsOf()).prerouting).toEqual([
    "-m mark --mark 0xa0000050/0xf0000050 -j MARK --set-xmark 0x0/0xf0000050",
    ...all("-j RETURN", "-i c1+", ...REPLIES, "-i lo", "-i loopback0", "-i docker0"),
    ...all("-j RETURN", "-s 192.0.2.2/32", "-s 203.0.113.0/24"),
    ...all("-j DROP", `-d 192.0.2.1/32 ${port(10249)}`, "-d 10.244.0.0/24"),
  ]);
});

test("the machine's firewall accepts relayed ports, and what pods and peers need", async () => {
  const needs = (source: string, link: string): string[] =>
    [
      `${source} ${link} -m conntrack --ctstate RELATED,ESTABLISHED`,
      ...[30443, 443].map((n) => `${source} ${link} ${port(n)}`),
      ...[10249, 5432, 8443].map((n) => `${source} -d 192.0.2.1/32 ${link} ${port(n)}`),
      `${source} ${link} -p icmp`,
    ].map((match) => match.trim().replace(/ +/g, " "));
  expect((await chainsOf()).input).toEqual([
    "-i lo -j RETURN",
    ...all(ACCEPT, ...needs("", "-i c1+"), ...needs("-s 192.0.2.2/32", "")),
    ...all(ACCEPT, port(30443), `-d 192.0.2.1/32 ${port(8443)}`),
    `-d 192.0.2.1/32 ${port(5432)} ${DNAT} ${ACCEPT}`,
    ...all(
      ACCEPT,
      `-d 192.0.2.1/32 ${port(10249)}`,
      ...[30443, 443].map((n) => `-d 10.244.0.0/24 ${port(n)}`),
    ),
  ]);
});

test("a condition that iptables cannot test leaves out its rule, and does not widen it", async () => {
  const { forward, transit } = await chainsOf({ wasRouter: true });
  expect(forward).toEqual(
    all(
      ACCEPT,
      "-i c1+",
      "-o c1+",
      "-d 10.244.0.0/24",
      ...REPLIES.map((reply) => `-s 10.244.0.0/24 ${reply}`),
    ),
  );
  expect(transit).toBeUndefined();
});

test("a machine that did not forward routes only for clusters and guests", async () => {
  expect((await chainsOf()).transit).toEqual([
    ...all("-j RETURN", "-m mark --mark 0xa0000050/0xf0000050", ...REPLIES, DNAT),
    ...all("-j RETURN", "-i virbr0 -o virbr0", "-i br0 -o br0", "-i docker0", "-i virbr0"),
    "-j DROP",
  ]);
});

test("a plugin's links are admitted by name", async () => {
  const { input } = await chainsOf({ hasUnknownLinks: true });
  expect(input!.filter((rule) => rule.includes("icmp"))).toEqual(
    all(`-p icmp ${ACCEPT}`, "-i c1+", "-i gw0", "-i docker0", "-s 192.0.2.2/32"),
  );
});

test("IPv6 admits its own ICMP, and no rule names SCTP", async () => {
  const sctp = { protocol: "sctp", port: 9 };
  const state = { ownPorts: [sctp], endpoints: [{ ...sctp, ip: "2001:db8::1" }] };
  const { input } = await chainsOf({ families: ["IPv6"], state });
  expect(input).toContain(`-i c1+ -p ipv6-icmp ${ACCEPT}`);
  expect(input!.join()).not.toContain("sctp");
});

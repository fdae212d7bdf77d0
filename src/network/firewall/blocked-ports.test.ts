import { expect, test } from "bun:test";
import {
  type FirewallTool,
  findBlockedPorts,
  type InputFilter,
  namedPorts,
  openCommand,
  toolOf,
} from "./blocked-ports.ts";

const api = { owner: "the API server", port: 6443 };
const ingress = [443, 80].map((port) => ({ owner: "the Ingress", port, address: "0.0.0.0" }));

const filter = (changes: Partial<InputFilter> = {}): InputFilter => ({
  chain: "ip filter INPUT",
  families: ["IPv4"],
  tool: { name: "ufw" },
  namedPorts: [],
  ...changes,
});

test("each owner's blocked ports get one finding, with one command", () => {
  const filters = [filter(), filter({ families: ["IPv6"] })];
  const published = [{ ...api, address: "::" }, ...ingress];
  expect(findBlockedPorts({ filters, published })).toEqual([
    {
      code: "PortBlocked",
      subject: "TCP port 6443 of the API server",
      firewall: "ufw",
      remedy: "sudo ufw allow 6443/tcp",
    },
    {
      code: "PortBlocked",
      subject: "TCP ports 80, 443 of the Ingress",
      firewall: "ufw",
      remedy: "sudo ufw allow 80,443/tcp",
    },
  ]);
});

test.each<[string, InputFilter[]]>([
  ["no firewall", []],
  ["a rule for the port", [filter({ namedPorts: [[6443, 6443]] })]],
  ["a range with the port", [filter({ namedPorts: [[6000, 7000]] })]],
  ["a firewall of the other IP family", [filter({ families: ["IPv6"] })]],
])("%s gives no finding", (_, filters) => {
  expect(findBlockedPorts({ filters, published: [api] })).toEqual([]);
});

test.each<[InputFilter["namedPorts"]]>([[[]], [[[6443, 6443]]]])(
  "a port that an earlier release has opened will close, with the rules %j too",
  (named) => {
    const facts = { filters: [filter({ namedPorts: named })], published: [api], opened: [api] };
    expect(findBlockedPorts(facts).map(({ code }) => code)).toEqual(["PortWillClose"]);
  },
);

test.each<[FirewallTool, number[], string]>([
  [
    { name: "firewalld", zone: "home" },
    [80],
    "sudo firewall-cmd --zone=home --add-port=80/tcp && sudo firewall-cmd --permanent --zone=home --add-port=80/tcp",
  ],
  [
    { name: "iptables", program: "ip6tables" },
    [80, 443],
    "sudo ip6tables -I INPUT -p tcp -m multiport --dports 80,443 -j ACCEPT",
  ],
  [
    { name: "nftables", chain: "inet f in" },
    [80, 443],
    'sudo nft insert rule inet f in tcp dport "{ 80, 443 }" accept',
  ],
])("%j opens %j", (tool, ports, command) => {
  expect(openCommand(tool, ports)).toBe(command);
});

const NFT = `table inet filter {
	set web {
		type inet_service
		elements = { 80,
			     443 }
	}

	chain input {
		type filter hook input priority filter; policy drop;
		ip saddr 10.1.2.3 tcp dport 22 counter packets 7 bytes 9 accept
		udp dport 53 accept
		tcp sport 25 accept
		meta l4proto { tcp, udp } th dport 6000-6010 accept
		iifname vmap { "eth0" : jump lan, "wg0" : accept }
	}

	chain lan {
		tcp dport @web accept
		tcp dport vmap { 81 : drop, 82 : jump lan }
		ip saddr . tcp dport { 10.0.0.1 . 83 } accept
	}

	chain output {
		tcp dport 6443 accept
	}
}`;

const IPTABLES = `-P INPUT DROP
-A INPUT -j ufw-user-input
-A INPUT -p udp -m udp --dport 53 -j ACCEPT
-A DOCKER -p tcp -m tcp --dport 6443 -j ACCEPT
-A ufw-user-input -s 10.1.2.3/32 -p tcp -m tcp --dport 22 -j ACCEPT
-A ufw-user-input -p tcp -m multiport --dports 80,6000:6010 -j ACCEPT`;

test.each([
  [NFT, "input", "22-22 6000-6010 80-80 443-443 81-81 82-82 83-83"],
  [IPTABLES, "INPUT", "22-22 80-80 6000-6010"],
])("listing %# names the TCP ports of the rules that input leads to", (listing, chain, ranges) => {
  const found = namedPorts(listing, chain).map((range) => range.join("-"));
  expect(found.join(" ")).toBe(ranges);
});

const ZONES = `\t\tiifname "kb-1" goto filter_IN_trusted
\t\tiifname "eth0" jump filter_IN_policy_allow-host-ipv6
\t\tiifname "eth0" jump filter_IN_home
\t\tgoto filter_IN_public`;

test.each<[string, string, string | undefined, FirewallTool]>([
  ["inet firewalld filter_INPUT", ZONES, undefined, { name: "firewalld", zone: "home" }],
  ["ip filter INPUT", IPTABLES, "iptables", { name: "ufw" }],
  ["ip filter INPUT", "-P INPUT DROP", "iptables", { name: "iptables", program: "iptables" }],
  ["inet filter input", NFT, undefined, { name: "nftables", chain: "inet filter input" }],
])("the listing of %s shows its tool", (chain, listing, program, tool) => {
  expect(toolOf(chain, listing, program, "eth0")).toEqual(tool);
});

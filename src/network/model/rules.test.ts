// Sends packets through an interpreter of the rules. generated-machines.test.ts sends real ones.
import { expect, test } from "bun:test";
import { isWithin } from "./model.ts";
import { type Chains, clusterRules, legacyTransitRules, type Rule, transitRules } from "./rules.ts";
import { type Changes, modelOf, socket, tcp } from "./testing.ts";

const LOCAL = ["192.0.2.1", "10.100.0.5", "10.244.0.1", "127.0.0.1"];
const sets = { published: ["10.111.255.1 80", "10.244.0.1 6443"], backends: ["192.0.2.8 80"] };
const kinds: Record<string, string> = { br: "bridge", docker: "bridge", virbr: "bridge" };

/**
 * Returns "dropped", "reset", or whether the packet is "blocked" by the fuse, "accepted" for the machine's
 * firewall, or "left" to it.
 * @param text the link, source, destination and port, then words such as "reply", "snat",
 *   "switched", "out=LINK" or "to=IP:PORT" for DNAT
 */
function send(text: string, changes?: Changes): string {
  const [link = "", from = "", dialed = "", dialedPort = "", ...words] = text.split(" ");
  const wordOf = (key: string) => words.find((w) => w.startsWith(`${key}=`))?.split("=")[1];
  const model = modelOf(changes);
  const tables = [clusterRules(model), ...(model.wasForwarding ? [] : [transitRules(model)])];
  const states = new Set(words);
  let [to, port, mark] = [dialed, Number(dialedPort), Number(wordOf("mark") ?? 0)];
  const kind = kinds[link.replace(/\d+$/, "")] ?? (/^(lab|cali)/.test(link) ? "veth" : "");
  const marks = () => ({
    unseen: (mark & 0xfff) === 0,
    accepted: (mark & 0xf000_0050) >>> 0 === 0xa000_0050,
    service: (mark & 0x4000) !== 0,
  });
  const matches = (r: Rule): boolean =>
    (!r.state || states.has(r.state)) &&
    (!r.mark || marks()[r.mark]) &&
    (r.link ?? link) === link &&
    (!r.outLink || r.outLink === wordOf("out")) &&
    (r.linkKinds?.includes(kind) ?? true) &&
    !r.exceptLinks?.includes(link) &&
    (!r.switchedBy || (r.switchedBy.name === link && states.has("switched"))) &&
    (!r.exceptMacs || states.has("switched")) &&
    (!r.isSwitched || states.has("switched")) &&
    (!r.isFromMachine || LOCAL.includes(from)) &&
    (!r.isReset || states.has("rst")) &&
    (!r.sources || isWithin(r.sources, from)) &&
    (!r.destinations || isWithin(r.destinations, to)) &&
    (r.endpoints?.some((e) => e.ip === to && e.port === port) ?? true) &&
    (r.ports?.some((p) => p.port === port) ?? true) &&
    (!r.set || sets[r.set].includes(`${to} ${port}`)) &&
    (!r.ipProtocol || states.has(r.ipProtocol));
  const isDroppedBy = (table: Partial<Chains>, chain: keyof Chains): boolean => {
    for (const { action } of (table[chain] ?? []).values().filter(matches)) {
      if (action === "unmark") mark &= 0x0fff_ffbf;
      else if (action === "see") mark |= 0x10;
      else {
        if (action === "reset") states.add("reset");
        if (action === "accept") mark = (mark & 0x0fff_ffff) | 0xa000_0050;
        if (action === "ignore") states.add("untracked");
        return action === "drop" || action === "reset";
      }
    }
    return false;
  };
  const isDropped = (...chains: (keyof Chains)[]): boolean =>
    chains.some((chain) => tables.some((table) => isDroppedBy(table, chain)));
  if (isDropped("raw", "prerouting")) return states.has("reset") ? "reset" : "dropped";
  const [backend, backendPort] = wordOf("to")?.split(":") ?? [];
  if (backend && !states.has("untracked")) {
    [to, port] = [backend, Number(backendPort)];
    states.add("dnat");
    if (states.has("service")) mark |= 0x4000;
  }
  if (isDropped("seen")) return "dropped";
  const isLocal = LOCAL.includes(to);
  const isFused = isWithin(model.inside, dialed) || (!isLocal && !model.wasForwarding);
  const isBlocked = isFused && marks().unseen && !states.has("switched");
  if (
    isLocal
      ? isDropped("unmark_input", "input")
      : isDropped("unmark_forward", "forward", "transit", "postrouting")
  )
    return "dropped";
  if (isBlocked) return "blocked";
  const verdict = marks().accepted ? "accepted" : "left";
  return states.has("untracked") ? `untracked and ${verdict}` : verdict;
}

const LAN = "br0 192.0.2.9";
const POD = "kb-1 10.244.0.7";
const PEER = "br0 192.0.2.2";
const OFFICE = "br0 203.0.113.7";
const DOCKER = "docker0 172.17.0.2";
const GUESTS = "virbr0 10.244.9.1";
const plugin = { hasUnknownLinks: true };
const isPrivate = { isPrivate: true };
const revoked = { allowedSources: [], revokedSources: ["203.0.113.0/24"] };
const router = { wasRouter: true } as const;
const exported = { state: { exported: ["10.244.0.0/26"] } };
const metrics = { owner: "", protocol: "tcp", port: 10249 };
const flagged: Changes = {
  listeners: [
    { ...metrics, access: "closed" },
    { ...metrics, access: "published" },
  ],
};
const other = (ip: string, port: number): Changes => ({ sockets: [socket(ip, port, false)] });
const own = (ip: string, port: number): Changes => ({ sockets: [socket(ip, port, true)] });

test.each<[string, string, string, Changes?]>([
  ["a neighbor to a pod", `${LAN} 10.244.1.2 80`, "dropped"],
  ["the same, established", `${LAN} 10.244.1.2 80 tracked`, "dropped"],
  ["the same, over a new link", "usb0 192.0.2.9 10.244.1.2 80", "dropped"],
  ["the same, with a pod's address", "br0 10.244.9.9 10.244.1.2 80", "dropped"],
  ["a virtual machine to a pod", "virbr0 192.168.122.2 10.244.1.2 80", "dropped"],
  ["a neighbor to an added ServiceCIDR", `${LAN} 10.200.0.2 80`, "dropped"],
  ["a neighbor to 127.0.0.1", `${LAN} 127.0.0.1 22`, "dropped", router],
  ["a pod to 127.0.0.1", `${POD} 127.0.0.1 22`, "dropped"],
  ["the machine to 127.0.0.1", "lo 127.0.0.1 127.0.0.1 443", "left"],
  ["the machine to its node", "lo 10.244.0.1 10.244.0.1 6443", "left"],
  ["a load balancer", `${LAN} 10.111.255.1 80 to=10.244.1.2:80`, "accepted"],
  ["its other port", `${LAN} 10.111.255.1 81`, "dropped"],
  ["a private one", `${LAN} 10.111.255.1 80`, "dropped", isPrivate],
  ["an external IP on a component's port", `${LAN} 10.244.0.1 6443`, "dropped"],
  ["a node port", `${LAN} 192.0.2.1 30080 to=10.244.1.2:80`, "accepted"],
  ["a private one", `${LAN} 192.0.2.1 30080 to=10.244.1.2:80`, "dropped", isPrivate],
  ["one to the machine", `${LAN} 192.0.2.1 30080 to=192.0.2.1:5432`, "accepted"],
  ["a private one", `${LAN} 192.0.2.1 30080 to=192.0.2.1:5432`, "left", isPrivate],
  ["one to the LAN", `${LAN} 192.0.2.1 30080 to=192.0.2.8:80 service`, "accepted"],
  ["Docker's published port", `${LAN} 192.0.2.1 81 to=172.17.0.2:80`, "left"],
  ["another program's redirect", `${LAN} 192.0.2.1 81 to=192.0.2.1:22`, "left"],
  ["the same, through the machine", `${LAN} 192.0.2.1 81 to=10.9.0.1:22 mark=0xffff`, "left"],
  ["the same, of a pod's packet", `${POD} 192.0.2.1 81 to=192.0.2.1:22`, "left"],
  ["the Ingress", `${LAN} 192.0.2.1 443`, "left"],
  ["the same, from an allowed source", `${OFFICE} 192.0.2.1 443`, "left"],
  ["the same, from a pod", `${POD} 192.0.2.1 443`, "accepted"],
  ["a node port in userspace mode", `${LAN} 192.0.2.1 30443`, "accepted"],
  ["a private one", `${LAN} 192.0.2.1 30443`, "left", isPrivate],
  ["a host port on one address", `${LAN} 192.0.2.1 8443`, "accepted"],
  ["that port of another address", "eth1 10.100.0.9 10.100.0.5 8443", "left"],
  ["a port that is served on loopback", `${POD} 192.0.2.1 80`, "left"],
  ["a neighbor to metrics", `${LAN} 192.0.2.1 10249`, "dropped"],
  ["the same, with a flag", `${LAN} 192.0.2.1 10249`, "left", flagged],
  ["another program on that port", `${LAN} 192.0.2.1 10249`, "left", other("::", 10249)],
  ["the same, from a pod", `${POD} 10.244.0.1 10249`, "left", other("0.0.0.0", 10249)],
  [
    "the same, on another address",
    `${POD} 10.244.0.1 10249`,
    "accepted",
    other("192.0.2.1", 10249),
  ],
  ["a pod to a component's port on another address", `${POD} 10.100.0.5 6443`, "left"],
  ["the same, where it listens", `${POD} 10.100.0.5 6443`, "accepted", own("10.100.0.5", 6443)],
  ["a neighbor to that socket", `${LAN} 192.0.2.1 6443`, "left", own("0.0.0.0", 6443)],
  ["a neighbor to the API server", `${LAN} 192.0.2.1 6443`, "left"],
  ["a neighbor to an endpoint", `${LAN} 192.0.2.1 5432`, "left"],
  ["a LAN within the Service CIDR", "eth1 10.100.0.9 10.100.0.5 6443", "left"],
  ["an exported pod", `${LAN} 10.244.0.2 80`, "accepted", exported],
  ["the node in that block", `${LAN} 10.244.0.1 22`, "dropped", exported],
  ["an allowed source to a pod", `${OFFICE} 10.244.1.2 80`, "accepted"],
  ["to metrics", `${OFFICE} 192.0.2.1 10249`, "accepted"],
  ["to an exporter on the node's IP", `${OFFICE} 10.244.0.1 9100`, "accepted"],
  ["to another port there", `${OFFICE} 10.244.0.1 22`, "left"],
  ["to a VPN", `${OFFICE} 10.9.0.1 22`, "dropped"],
  ["a revoked source to a pod", `${OFFICE} 10.244.1.2 80`, "dropped", revoked],
  ["the same, established", `${OFFICE} 10.244.1.2 80 tracked`, "reset", revoked],
  ["its own reset", `${OFFICE} 10.244.1.2 80 tracked rst`, "accepted", revoked],
  ["a reset without a connection", `${OFFICE} 10.244.1.2 80 rst`, "dropped", revoked],
  ["another source's reset", `${LAN} 10.244.1.2 80 tracked rst`, "dropped", revoked],
  ["a revoked source to metrics", `${OFFICE} 192.0.2.1 10249 tracked`, "reset", revoked],
  ["to a load balancer", `${OFFICE} 10.111.255.1 80 tracked to=10.244.1.2:80`, "accepted", revoked],
  ["a peer to a pod", `${PEER} 10.244.0.7 80`, "accepted"],
  ["to an endpoint", `${PEER} 192.0.2.1 5432`, "accepted"],
  ["to an exporter", `${PEER} 192.0.2.1 9100`, "accepted"],
  ["in a tunnel", `${PEER} 192.0.2.1 0 ipip`, "accepted"],
  ["to another port", `${PEER} 192.0.2.1 22`, "left"],
  ["a pod to the API server", `${POD} 192.0.2.1 6443`, "accepted"],
  ["with a ping", `${POD} 192.0.2.1 0 icmp`, "accepted"],
  ["with its reply", `${POD} 192.0.2.1 40000 reply tracked`, "accepted"],
  ["to another port", `${POD} 192.0.2.1 22`, "left"],
  ["the same, out of a tunnel", `${POD} 192.0.2.1 22 mark=0xa0000050`, "left"],
  ["to a VPN", `${POD} 10.9.0.1 22`, "accepted"],
  ["the VPN's reply", "wg0 10.9.0.1 10.244.0.7 1 reply", "accepted"],
  ["a remote pod's reply to the LAN", "br0 10.244.1.2 203.0.113.7 1 reply", "accepted"],
  ["an external IP in userspace mode", `${LAN} 198.51.100.1 80 out=kb-1 mark=1`, "accepted"],
  ["the LAN to a VPN", `${LAN} 10.9.0.1 22`, "dropped"],
  ["the same, with NAT", `${LAN} 10.9.0.1 22 snat`, "dropped"],
  ["the same, with the mark of a VPN", `${LAN} 10.9.0.1 22 mark=1`, "dropped"],
  ["the same, on a router", `${LAN} 10.9.0.1 22`, "left", router],
  ["a new link to the LAN", "wg0 10.9.0.1 192.0.2.9 22 snat", "dropped"],
  ["the LAN through the machine to itself", `${LAN} 192.0.2.8 22 out=br0`, "dropped"],
  ["Docker to a pod", `${DOCKER} 10.244.1.2 80`, "accepted"],
  ["Docker to the LAN", `${DOCKER} 192.0.2.9 80 snat`, "left"],
  ["the machine's own packet on a bridge", "docker0 192.0.2.1 172.17.0.2 0", "left"],
  ["its reply", `${LAN} 172.17.0.2 1 reply`, "left"],
  ["the same, without NAT", `${DOCKER} 192.0.2.9 80`, "dropped"],
  ["a new bridge with NAT", "docker9 172.18.0.2 192.0.2.9 80 snat", "left"],
  ["containers of one bridge", `${DOCKER} 172.17.0.3 80 switched out=docker0`, "accepted"],
  ["those of a new bridge", "docker9 172.18.0.2 172.18.0.3 80 switched", "left"],
  ["a pod with a VPN's mark", `${POD} 10.9.0.1 22 mark=51820`, "accepted"],
  ["guests' pods", `${GUESTS} 10.0.0.1 80 switched out=virbr0`, "untracked and accepted"],
  ["guests' Services", "virbr0 10.0.0.1 10.96.0.1 443 switched", "untracked and left", router],
  ["a plugin's new pod", "cali1 192.168.0.2 10.96.0.1 443", "accepted", plugin],
  ["the same, to the machine", "cali1 192.168.0.2 192.0.2.1 6443", "accepted", plugin],
  ["the same, to the LAN", "cali1 192.168.0.2 192.0.2.9 80", "accepted", plugin],
  ["the same, without a plugin", "cali1 192.168.0.2 10.96.0.1 443", "dropped"],
  ["a plugin's gateway", "gw0 10.244.5.2 10.96.0.1 443", "accepted", plugin],
  ["a plugin's bridge", `${DOCKER} 192.0.2.9 80`, "accepted", plugin],
  ["a veth to a LAN, beside a plugin", "lab0 192.168.9.2 10.244.1.2 80", "dropped", plugin],
  ["a virtual machine, beside one", "virbr0 192.168.122.2 10.244.1.2 80", "dropped", plugin],
  ["a new VPN, beside one", "wg0 10.9.0.1 10.244.1.2 80", "dropped", plugin],
])("%s (%s) is %s", (...[, packet, expected, changes]) => {
  expect(send(packet, changes)).toBe(expected);
});

test.each([1, 0x50, 0x4000, 0xe1f1, 0xffff, 0xa000_0050, 0xffff_ffff])(
  "another program's mark %d changes no verdict",
  (mark) => {
    const packets = [
      `${LAN} 192.0.2.1 22`,
      `${LAN} 10.9.0.1 22`,
      `${LAN} 192.0.2.8 22 out=br0`,
      `${LAN} 192.0.2.1 81 to=172.17.0.2:80`,
      `${POD} 192.0.2.1 22`,
      `${POD} 192.0.2.1 6443`,
      `${DOCKER} 192.0.2.9 80`,
      `${DOCKER} 192.0.2.9 80 snat`,
    ];
    expect(packets.map((text) => send(`${text} mark=${mark}`))).toEqual(
      packets.map((text) => send(text)),
    );
  },
);

test("no rule has an empty list, which nft refuses", () => {
  const model = modelOf({ families: ["IPv6"] });
  const rules = [clusterRules(model), transitRules(model)].flatMap(Object.values).flat() as Rule[];
  for (const { sources, destinations, endpoints, ports } of rules)
    for (const list of [sources, destinations, endpoints, ports]) expect(list?.length).not.toBe(0);
  expect(model.endpoints).toEqual([tcp("2001:db8::1", 5432)]);
});

test("legacy iptables routes for the guests that it knows, and lets bridges switch", () => {
  const rules = legacyTransitRules(modelOf());
  expect(rules.filter(({ link }) => link).map((r) => `${r.link} ${r.outLink}`)).toEqual([
    "virbr0 virbr0",
    "br0 br0",
    "docker0 undefined",
    "virbr0 undefined",
  ]);
  expect(rules.at(-1)).toEqual({ action: "drop" });
});

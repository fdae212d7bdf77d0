import { expect, test } from "bun:test";
import { contains, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { type GuardSettings, type GuardState, guardRules } from "./rules.ts";

const tcp = (ip: string, port: number) => ({ ip, protocol: "tcp", port });

const settings: GuardSettings = {
  families: ["IPv4"],
  links: ["kb-1"],
  hasUnknownLinks: false,
  isPrivate: false,
  inside: ["10.244.0.0/16", "10.96.0.0/12"],
  allowedSources: ["203.0.113.0/24"],
  nodeAddresses: ["10.244.0.1"],
  closed: [tcp("192.0.2.1", 10249)],
  ownPorts: [],
};
const state: GuardState = {
  inside: ["10.200.0.0/24"],
  allowedSources: ["192.0.2.2/32"],
  closed: [],
  ownPorts: [],
  published: [tcp("10.111.255.1", 80)],
  exported: ["10.244.0.0/26"],
};
const machine = {
  local: ["docker0"],
  uplinks: ["eth0"],
  uplinkAddresses: ["192.0.2.1", "10.100.0.5"],
};

/** Whether a new connection such as "eth0 192.0.2.9 10.244.0.2 80" passes. */
function passes(packet: string, changes: Partial<GuardSettings> = {}): boolean {
  const [link, from = "", to = "", port] = packet.split(" ");
  const has = (cidrs: readonly string[] | undefined, ip: string): boolean =>
    cidrs?.some((cidr) => contains(parseNetwork(cidr), parseAddress(ip)!)) ?? true;
  const rule = guardRules("IPv4", { ...settings, ...changes }, state, machine).prerouting.find(
    (r) =>
      !r.state &&
      (r.link ?? link) === link &&
      has(r.sources, from) &&
      has(r.destinations, to) &&
      (r.endpoints?.some((e) => e.ip === to && e.port === Number(port)) ?? true),
  );
  return rule?.action !== "drop";
}

test.each<[string, string, boolean, Partial<GuardSettings>?]>([
  ["a pod", "eth0 192.0.2.9 10.244.1.2 80", false],
  ["a pod, over an interface that is new", "usb0 192.0.2.9 10.244.1.2 80", false],
  ["a pod, with a pod's source address", "eth0 10.244.9.9 10.244.1.2 80", false],
  ["a cluster IP of an added ServiceCIDR", "eth0 192.0.2.9 10.200.0.2 80", false],
  ["a load balancer", "eth0 192.0.2.9 10.111.255.1 80", true],
  ["a load balancer's other port", "eth0 192.0.2.9 10.111.255.1 81", false],
  [
    "a private cluster's load balancer",
    "eth0 192.0.2.9 10.111.255.1 80",
    false,
    { isPrivate: true },
  ],
  ["metrics on the machine's address", "eth0 192.0.2.9 192.0.2.1 10249", false],
  ["a node port", "eth0 192.0.2.9 192.0.2.1 30080", true],
  ["the machine, on a network within the Service CIDR", "eth0 10.100.0.9 10.100.0.5 22", true],
  ["an exported pod", "eth0 192.0.2.9 10.244.0.2 80", true],
  ["the node in an exported block", "eth0 192.0.2.9 10.244.0.1 9153", false],
  ["a pod, from a joined machine", "eth0 192.0.2.2 10.244.1.2 80", true],
  ["a pod, from a named source", "eth0 203.0.113.7 10.244.1.2 80", true],
  ["a pod, from Docker", "docker0 172.17.0.2 10.244.1.2 80", true],
  [
    "a Service, from another CNI's pod",
    "cali1 192.168.0.2 10.96.0.1 443",
    true,
    { hasUnknownLinks: true },
  ],
  ["another CNI's pod", "eth0 192.0.2.9 10.244.1.2 80", false, { hasUnknownLinks: true }],
])("a connection to %s (%s) passes: %p", (...[, packet, expected, changes]) => {
  expect(passes(packet, changes)).toBe(expected);
});

test("a private cluster's rules also run after DNAT", () => {
  const { prerouting, translated } = guardRules(
    "IPv4",
    { ...settings, isPrivate: true },
    state,
    machine,
  );
  expect(translated).toEqual(prerouting);
  expect(guardRules("IPv4", settings, state, machine).translated).toEqual([]);
});

test("each list has the entries of its own source and family, and no rule has an empty one", () => {
  const gateway = tcp("192.0.2.1", 8080);
  const changed: GuardState = {
    ...state,
    closed: [gateway, tcp("2001:db8::1", 8080)],
    ownPorts: [{ protocol: "udp", port: 53 }],
    published: [tcp("192.0.2.1", 80), tcp("198.51.100.1", 80)],
    exported: [],
  };
  const own = { ...settings, ownPorts: [{ protocol: "tcp", port: 6443 }] };
  const { prerouting, input, marks } = guardRules("IPv4", own, changed, machine);
  expect(prerouting.filter(({ link }) => !link)).toEqual([
    { state: "tracked", action: "pass" },
    { sources: ["192.0.2.2/32", "203.0.113.0/24"], action: "pass" },
    { endpoints: [tcp("192.0.2.1", 80)], action: "pass" },
    { endpoints: [...settings.closed, gateway], action: "drop" },
    { destinations: ["10.100.0.5/32"], action: "pass" },
    { destinations: ["10.200.0.0/24", "10.244.0.0/16", "10.96.0.0/12"], action: "drop" },
  ]);
  expect(input).toEqual([
    { link: "kb-1", action: "judge" },
    { sources: state.allowedSources, action: "judge" },
    { state: "dnat", endpoints: [gateway], action: "mark" },
  ]);
  expect(marks).toContainEqual({ ports: [...own.ownPorts, ...changed.ownPorts], action: "mark" });
});

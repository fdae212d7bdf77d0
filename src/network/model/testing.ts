// A machine for the model's tests.
import type { ListedLink, NetworkState } from "../kernel/links.ts";
import { type GuardSettings, type GuardState, type Model, modelsOf } from "./model.ts";
import { type Endpoint, type Listener, onAddress, type Socket } from "./ports.ts";

export function link(
  ifname: string,
  kind?: string,
  more: { master?: string; cidr?: string; address?: string } = {},
): ListedLink {
  const { cidr, ...rest } = more;
  const [local, prefix] = cidr?.split("/") ?? [];
  return {
    ifname,
    flags: [],
    ...(kind && { linkinfo: { info_kind: kind } }),
    ...rest,
    addr_info: local ? [{ family: "inet", local, prefixlen: Number(prefix), scope: "global" }] : [],
  };
}

export const networkOf = (gatewayLink: string, ...links: ListedLink[]): NetworkState => ({
  links: new Map(links.map((each) => [each.ifname, each])),
  routes: [
    { type: "unicast", dst: "default", dev: gatewayLink, table: "main", protocol: "", flags: [] },
  ],
  rules: [],
});

export const tcp = (ip: string, port: number): Endpoint => ({ ip, protocol: "tcp", port });

const listener = (port: number, more: Partial<Listener> = {}): Listener => ({
  owner: "",
  protocol: "tcp",
  port,
  ...more,
});

export const socket = (ip: string, port: number, isOwn: boolean): Socket => ({
  protocol: "tcp",
  port,
  ...onAddress(ip),
  families: ["IPv4"],
  isOwn,
});

export const settings: GuardSettings = {
  families: ["IPv4"],
  dataDir: "/nowhere",
  links: ["kb-1"],
  hasUnknownLinks: false,
  isPrivate: false,
  podCidrs: ["10.244.0.0/16"],
  inside: ["10.244.0.0/16", "10.96.0.0/12"],
  allowedSources: ["203.0.113.0/24"],
  nodeIp: "192.0.2.1",
  nodeAddresses: ["10.244.0.1"],
  listeners: [listener(10249, { access: "closed" }), listener(6443)],
};

export const state: GuardState = {
  inside: ["10.200.0.0/24"],
  allowedSources: ["192.0.2.2/32"],
  closed: [tcp("10.244.0.1", 5353)],
  ownPorts: [{ protocol: "tcp", port: 9100 }],
  endpoints: [tcp("192.0.2.1", 5432), tcp("2001:db8::1", 5432)],
  published: [],
  exported: [],
};

const network = networkOf(
  "br0",
  link("br0", "bridge", { cidr: "192.0.2.1/24", address: "02:00:00:00:00:01" }),
  link("eth0", undefined, { master: "br0" }),
  link("eth1", undefined, { cidr: "10.100.0.5/24" }),
  link("lab0", "veth", { cidr: "192.168.9.1/24" }),
  link("gw0", "openvswitch", { cidr: "10.244.5.1/24" }),
  link("docker0", "bridge"),
  link("veth0", "veth", { master: "docker0" }),
  link("virbr0", "bridge", { address: "02:00:00:00:00:02" }),
);

export interface Changes extends Partial<GuardSettings> {
  state?: Partial<GuardState>;
  sockets?: Socket[];
  /** Whether the machine forwarded, and filtered its bridges, before the cluster started. */
  wasRouter?: true;
}

export const modelOf = (changes: Changes = {}): Model =>
  modelsOf({
    settings: { ...settings, ...changes },
    state: { ...state, ...changes.state },
    listeners: [
      listener(443, { access: "published", yields: true }),
      listener(30443, { access: "relayed", yields: true }),
      listener(8443, { access: "relayed", yields: true, address: "192.0.2.1" }),
      listener(80, { access: "relayed", yields: true, address: "127.0.0.1" }),
    ],
    sockets: changes.sockets ?? [socket("0.0.0.0", 443, true)],
    network,
    original: changes.wasRouter
      ? { unforwarded: [], unfiltered: [] }
      : { unforwarded: ["IPv4", "IPv6"], unfiltered: ["IPv4", "IPv6"] },
  })[0]!;

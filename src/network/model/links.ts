// What each link of the machine is. A wrong guess must not open anything that the user has not asked
// for, so a link without a role, such as a new one, is treated as an uplink.
import { contains, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import type { ListedLink, NetworkState } from "../kernel/links.ts";

/** Another program's bridge. */
export interface Bridge {
  name: string;
  /** A frame to any other address is switched between the ports, and is not for the machine. */
  macs: readonly string[];
}

export interface LinkRoles {
  /** The links of the user's CNI plugin, except those that their kind identifies. */
  plugin: readonly string[];
  /** Those that their kind identifies, as far as they exist. */
  pods: readonly string[];
  /** The links of Docker's containers and of other clusters' pods. A name may end in "*". */
  containers: readonly string[];
  /** The bridges that have only containers and virtual machines. */
  guests: readonly string[];
  /** The links that may lead to other machines. */
  uplinks: readonly string[];
  uplinkAddresses: readonly string[];
  bridges: readonly Bridge[];
}

export interface ClusterLinks {
  /** The cluster's interfaces. A name may end in "*". */
  links: readonly string[];
  /** Set if the user's CNI plugin connects the pods, over interfaces that `links` lacks. */
  hasUnknownLinks: boolean;
  podCidrs: readonly string[];
}

/** The kinds of interfaces that CNI plugins make for pods and their tunnels. */
export const POD_LINK_KINDS = [
  "veth",
  "netkit",
  "vxlan",
  "geneve",
  "ipip",
  "ip6tnl",
  "openvswitch",
];
/** kubun's Calico names a pod's veth "c", the cluster's ID and a hash. */
const CALICO_POD_LINK = /^(c[0-9a-f]{8})[0-9a-f]{6}$/;
/** The names that nft and iptables take literally. */
const PLAIN_NAME = /^[\w.@-]+$/;

const kindOf = (link: ListedLink): string => link.linkinfo?.info_kind ?? "";

const addressesOf = ({ addr_info }: ListedLink) =>
  addr_info.filter(({ scope }) => scope === "global");

const hasName = (pattern: string, name: string): boolean =>
  pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;

type Role = "plugin" | "pod" | "containers" | "guests" | "uplink";

export function linkRoles({ links, routes }: NetworkState, cluster: ClusterLinks): LinkRoles {
  const portsOf = Map.groupBy(links.values(), ({ master }) => master);
  const toGateways = new Set(
    routes
      .filter(({ dst }) => dst === "default")
      .flatMap(({ dev, nexthops = [] }) => [dev, ...nexthops.map((hop) => hop.dev)]),
  );
  const carriers = new Set(
    links.values().flatMap((link) => (POD_LINK_KINDS.includes(kindOf(link)) ? [] : [link.link])),
  );
  const podNetworks = cluster.podCidrs.map(parseNetwork);
  const isPodGateway = (link: ListedLink): boolean =>
    addressesOf(link).some(({ local }) =>
      podNetworks.some((network) => contains(network, parseAddress(local)!)),
    );
  const roleOf = (link: ListedLink): Role => {
    // In a container, the uplink is a veth too.
    if (toGateways.has(link.ifname) || kindOf(link) === "") return "uplink";
    if (cluster.hasUnknownLinks && isPodGateway(link)) return "plugin";
    if (kindOf(link) === "bridge") {
      const kinds = (portsOf.get(link.ifname) ?? []).map(kindOf);
      if (kinds.length > 0 && kinds.every((kind) => kind === "veth")) return "containers";
      return kinds.every((kind) => kind === "veth" || kind === "tun") ? "guests" : "uplink";
    }
    const hasNetwork = addressesOf(link).some(({ prefixlen: n }) => n !== 32 && n !== 128);
    const isUsed = hasNetwork || carriers.has(link.ifname);
    return POD_LINK_KINDS.includes(kindOf(link)) && !isUsed ? "pod" : "uplink";
  };
  // A bridge's ports come and go with its guests, and no rule sees them.
  const foreign = [...links.values()]
    .filter(({ ifname }) => PLAIN_NAME.test(ifname) && ifname !== "lo")
    .filter(({ ifname }) => !cluster.links.some((pattern) => hasName(pattern, ifname)))
    .filter(({ master }) => !master || links.get(master)?.linkinfo?.info_kind !== "bridge")
    .sort((a, b) => (a.ifname < b.ifname ? -1 : 1));
  const { plugin, pod, containers, guests, uplink } = Object.groupBy(foreign, roleOf);
  const names = (list: ListedLink[] = []): string[] => list.map(({ ifname }) => ifname);
  const calicoPrefixes = names(pod).flatMap((name) => CALICO_POD_LINK.exec(name)?.[1] ?? []);
  return {
    plugin: names(plugin),
    pods: [...names(pod), ...names(containers)],
    containers: [...names(containers), ...new Set(calicoPrefixes.map((prefix) => `${prefix}*`))],
    guests: [...names(containers), ...names(guests)],
    uplinks: names(uplink),
    uplinkAddresses: (uplink ?? []).flatMap(addressesOf).map(({ local }) => local),
    bridges: [...(guests ?? []), ...(uplink ?? [])]
      .filter((link) => kindOf(link) === "bridge")
      .map((bridge) => ({
        name: bridge.ifname,
        macs: [
          ...new Set(
            [bridge, ...(portsOf.get(bridge.ifname) ?? [])].flatMap((l) => l.address ?? []),
          ),
        ].sort(),
      })),
  };
}

// Connects a pod with a routed veth pair. There is no bridge, so every packet passes the host's
// policies.
import { existsSync, statfsSync, writeFileSync } from "node:fs";
import { type Address, addressBits, formatAddress } from "../../api/rules/ip.ts";
import { IpRoute } from "../../network/iproute.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import { ownSysctlRoot } from "../../platform/linux/proc-sys.ts";
import { aliasCommand, type PodRoutes, routeCommands } from "../model/pod-routes.ts";
import { forwardingSysctls, hostSysctls } from "../model/workload-sysctls.ts";
import { type Limits, tbfCommand } from "./bandwidth.ts";

/** The host side of every veth has this MAC address. */
const HOST_MAC = "ee:ee:ee:ee:ee:ee";
/**
 * The pods' default gateways. The host answers for the IPv4 gateway by proxy ARP. The IPv6 gateway
 * is HOST_MAC's link-local address.
 */
const GATEWAY = "169.254.1.1";
const GATEWAY_V6 = "fe80::ecee:eeff:feee:eeee";

export interface PodLink {
  host: string;
  /** What the host's ends of all pods' links begin with. */
  linkPrefix: string;
  /** The interface name inside the pod. */
  ifName: string;
  /** Path of the pod's network namespace. */
  netns: string;
  addresses: readonly Address[];
  mtu: number;
  /** The pod's MAC address. It is random by default. */
  mac?: string;
  limits?: Limits;
  /** Whether the pod may forward packets. A new namespace would inherit that from the host. */
  forwards?: boolean;
  /** Whether the node restores the routes from the link's alias, and not from a stored endpoint. */
  recordsRoutes?: boolean;
  /**
   * Whether the host's end gets no link-local address even for IPv6. The pod then cannot change its
   * MAC address, because the host has a static neighbor entry for it.
   */
  withoutLinkLocal?: boolean | undefined;
}

export const hostCidr = (address: Address) =>
  `${formatAddress(address)}/${addressBits(address.family)}`;

/**
 * A static neighbour entry is needed, because proxy ARP only answers if the host has a route to the
 * gateway, such as a default route.
 */
const staticNeighbor = (gateway: string, ifName: string) =>
  `neigh replace ${gateway} lladdr ${HOST_MAC} dev ${ifName} nud permanent`;

/** Returns the `ip` commands that configure the pod's end of the veth pair. */
export function podSideCommands({ ifName, addresses, mac }: PodLink): string[] {
  const hasFamily = (family: Address["family"]) => addresses.some((a) => a.family === family);
  return [
    ...(mac ? [`link set ${ifName} address ${mac}`] : []),
    `link set ${ifName} up`,
    ...addresses.map(
      (a) => `addr add ${hostCidr(a)} dev ${ifName}${a.family === "IPv6" ? " nodad" : ""}`,
    ),
    ...(hasFamily("IPv4")
      ? [
          `route add ${GATEWAY} dev ${ifName} scope link`,
          `route add default via ${GATEWAY} dev ${ifName}`,
          staticNeighbor(GATEWAY, ifName),
        ]
      : []),
    ...(hasFamily("IPv6")
      ? [`route add ::/0 via ${GATEWAY_V6} dev ${ifName}`, staticNeighbor(GATEWAY_V6, ifName)]
      : []),
  ];
}

export const linkExists = (link: string): boolean => existsSync(`/proc/sys/net/ipv4/conf/${link}`);
const enterNamespace = (netns: string) => ["nsenter", `--net=${netns}`, "--"];

/**
 * Keeps a link from getting a link-local address, which a pod without IPv6 does not need.
 * Chromium aborts its requests whenever the machine gains or loses an address.
 */
function disableIPv6(link: string): void {
  const file = `${ownSysctlRoot()}/net/ipv6/conf/${link}/disable_ipv6`;
  if (existsSync(file)) writeFileSync(file, "1");
}

/**
 * Replaces a leftover route, as to the node that had the address before. Throws if another pod has
 * the address, which IPAM forgets after `calicoctl ipam release` or a restore of its datastore.
 */
async function addRoutes(
  ip: IpRoute,
  routes: PodRoutes,
  { linkPrefix, recordsRoutes }: PodLink,
): Promise<void> {
  const apply = (verb: "add" | "replace"): Promise<void> =>
    ip.applyOrThrow("ip", [
      `link set ${routes.link} up`,
      ...routeCommands(verb, routes),
      ...(recordsRoutes ? [aliasCommand(routes)] : []),
    ]);
  try {
    return await apply("add");
  } catch {
    // Any error but that of an existing route comes again below.
  }
  const taken = (await ip.routes()).find(
    ({ dst, dev, table = "main" }) =>
      table === "main" &&
      routes.addresses.includes(dst) &&
      dev !== routes.link &&
      dev?.startsWith(linkPrefix),
  );
  if (taken)
    throw new Error(
      `route to ${taken.dst} already exists for an interface other than ${routes.link}: delete the pod behind ${taken.dev}, whose address IPAM has released`,
    );
  await apply("replace");
}

export async function connect(link: PodLink): Promise<{ mac: string }> {
  const { host, ifName, netns, mtu, addresses, limits = {} } = link;
  const hasIPv6 = addresses.some(({ family }) => family === "IPv6");
  const ip = new IpRoute();
  await ip.applyOrThrow("ip", [
    // The pod's previous sandbox may still be terminating.
    ...(linkExists(host) ? [`link del ${host}`] : []),
    `link add ${host} address ${HOST_MAC} mtu ${mtu} type veth peer name ${ifName} mtu ${mtu} netns "${netns}"`,
    ...(link.withoutLinkLocal && hasIPv6 ? [`link set ${host} addrgenmode none`] : []),
  ]);
  for (const [path, value] of hostSysctls(link))
    writeFileSync(`${ownSysctlRoot()}/net/${path}`, value);
  if (!hasIPv6) disableIPv6(host);
  inNamespace("net", netns, () => {
    for (const which of hasIPv6 ? ["all", "default"] : [])
      writeFileSync(`${ownSysctlRoot()}/net/ipv6/conf/${which}/disable_ipv6`, "0");
    if (hasIPv6) writeFileSync(`${ownSysctlRoot()}/net/ipv6/conf/${ifName}/accept_dad`, "0");
    for (const { family } of addresses)
      writeFileSync(`${ownSysctlRoot()}/${forwardingSysctls[family]}`, link.forwards ? "1" : "0");
  });
  const podIpRoute = new IpRoute(enterNamespace(netns));
  await podIpRoute.applyOrThrow("ip", podSideCommands(link));
  if (limits.ingress) await ip.applyOrThrow("tc", [tbfCommand(host, limits.ingress)]);
  if (limits.egress) await podIpRoute.applyOrThrow("tc", [tbfCommand(ifName, limits.egress)]);
  const [listing] = await podIpRoute.list<{ address: string }>("ip", [`link show dev ${ifName}`]);
  const mac = listing!.rows[0]!.address;
  const routes = {
    link: host,
    addresses: addresses.map(formatAddress),
    mac: link.withoutLinkLocal ? mac : undefined,
  };
  await addRoutes(ip, routes, link);
  return { mac };
}

/** NSFS_MAGIC and PROC_SUPER_MAGIC of statfs(2). */
const namespaceFileSystems = [0x6e73_6673, 0x9fa0];

/** A namespace that was unmounted leaves an ordinary file. */
const isNamespace = (path: string): boolean =>
  existsSync(path) && namespaceFileSystems.includes(statfsSync(path).type);

/**
 * Deletes the veth from inside the pod, because the host-side name may already belong to its next
 * sandbox. Idempotent.
 */
export async function disconnect({
  ifName,
  netns,
}: Pick<PodLink, "ifName" | "netns">): Promise<void> {
  if (!isNamespace(netns)) return;
  const [result] = await new IpRoute(enterNamespace(netns)).apply("ip", [`link del ${ifName}`]);
  const { failed } = result!;
  if (failed !== undefined && !/Cannot find device|No such device/.test(failed))
    throw new Error(`failed to delete ${ifName} of the pod: ${failed}`);
}

/** Throws if the interface, an address or a route is missing. */
export async function check({
  host,
  ifName,
  netns,
  addresses,
}: Omit<PodLink, "mtu" | "linkPrefix">): Promise<void> {
  if (!linkExists(host)) throw new Error(`link ${host} not found`);
  const [listed] = await new IpRoute(enterNamespace(netns)).list<{
    addr_info: { local: string }[];
  }>("ip", [`addr show dev ${ifName}`]);
  if (listed!.rows.length === 0) throw new Error(`the container has no interface ${ifName}`);
  const present = listed!.rows.flatMap(({ addr_info }) => addr_info.map(({ local }) => local));
  const missing = addresses.map(formatAddress).filter((address) => !present.includes(address));
  if (missing.length > 0)
    throw new Error(`${ifName} of the pod has no address ${missing.join(", ")}`);
  const routes = await new IpRoute().list<{ dev?: string }>(
    "ip",
    addresses.map((a) => `route get ${formatAddress(a)}`),
  );
  if (routes.some(({ rows }) => rows[0]?.dev !== host))
    throw new Error(`the host has no route to the pod by ${host}`);
}

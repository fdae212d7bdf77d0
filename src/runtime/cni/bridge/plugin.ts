// In-process versions of the bridge and host-local CNI plugins, whose executables take longer to
// start than the setup itself. Configurations with other options fall back to the executables.
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Address,
  bytesOf,
  formatAddress,
  type Network,
  parseAddress,
  parseNetwork,
} from "../../../api/rules/ip.ts";
import type { CniCall, CniConfig, CniResult, InProcessCniPlugin } from "../../../network/cni.ts";
import { IpRoute } from "../../../network/iproute.ts";
import { copyBytes } from "../../../platform/bytes.ts";
import { Errno, SystemError } from "../../../platform/ffi.ts";
import { Netlink, type Request } from "../../../platform/linux/netlink.ts";
import { inNamespace } from "../../../platform/linux/netns.ts";
import { ownSysctlRoot } from "../../../platform/linux/proc-sys.ts";
import { gatewayOf, HostLocalIpam } from "./addresses.ts";
import * as messages from "./messages.ts";

interface Settings {
  bridge: string;
  isGateway: boolean;
  hairpinMode: boolean;
  mtu: number | undefined;
  subnets: readonly Network[];
  routes: readonly Network[];
  /** The directory in which IPAM stores this network's allocations. */
  ipamDir: string;
}

const HOST_LOCAL = "/var/lib/cni/networks";
const AddrGenMode = { eui64: "0", none: "1" } as const;
const supportedFields = new Set([
  "type",
  "name",
  "cniVersion",
  "prevResult",
  "bridge",
  "isGateway",
  "hairpinMode",
  "mtu",
  "ipam",
]);
const supportedIpamFields = new Set(["type", "dataDir", "ranges", "routes"]);

/** Whether all enabled fields of an object are among `names`. */
const hasOnly = (value: object, names: ReadonlySet<string>) =>
  Object.entries(value).every(([k, v]) => !v || names.has(k));

/** Returns undefined if the configuration needs the executables. */
function settingsOf(config: CniCall["config"]): Settings | undefined {
  const { type, name, bridge, ipam, mtu } = config;
  if (type !== "bridge" || ipam?.type !== "host-local" || typeof bridge !== "string" || !name)
    return undefined;
  if (!hasOnly(config, supportedFields) || !hasOnly(ipam, supportedIpamFields)) return undefined;
  const ranges = (ipam.ranges ?? []) as { subnet?: string }[][];
  const routes = (ipam.routes ?? []) as { dst?: string }[];
  if (
    ranges.length === 0 ||
    !ranges.every((set) => set.length === 1 && hasOnly(set[0]!, new Set(["subnet"])))
  )
    return undefined;
  if (!routes.every((route) => hasOnly(route, new Set(["dst"])))) return undefined;
  try {
    return {
      bridge,
      isGateway: config.isGateway === true,
      hairpinMode: config.hairpinMode === true,
      mtu: typeof mtu === "number" ? mtu : undefined,
      subnets: ranges.map(([range]) => parseNetwork(range!.subnet ?? "")),
      routes: routes.map(({ dst }) => parseNetwork(dst ?? "")),
      ipamDir: join(ipam.dataDir ?? HOST_LOCAL, name),
    };
  } catch {
    // Let the executables report the error.
    return undefined;
  }
}

/** The method of `HostLocalIpam` that chooses the addresses. */
type Allocation = "allocate" | "allocateLast";

/** Returns the in-process plugin if it supports the whole configuration. */
export function inProcessBridgePlugin(
  config: CniCall["config"],
  allocation: Allocation = "allocate",
): InProcessCniPlugin | undefined {
  const settings = settingsOf(config);
  if (!settings) return undefined;
  return async (call) => {
    if (call.command === "ADD") return add(settings, call, allocation);
    if (call.command === "DEL") await remove(settings, call);
    return undefined;
  };
}

/** Releases the IPs of a network that none of `sandboxes` holds, and returns them. */
export async function releaseLeakedAddresses(
  { name, plugins }: CniConfig,
  sandboxes: ReadonlySet<string>,
): Promise<string[]> {
  const settings = plugins.map((plugin) => settingsOf({ ...plugin, name })).find(Boolean);
  return settings ? new HostLocalIpam(settings.ipamDir).releaseAllBut(sandboxes) : [];
}

/**
 * Applies netlink requests in order. Throws for the first error whose errno is not `ignoredErrno`.
 */
function applyOrThrow(
  netlink: Netlink,
  what: string,
  requests: readonly Request[],
  ignoredErrno?: number,
): void {
  for (const [, errno] of netlink.applyBatch(requests))
    if (errno !== ignoredErrno) throw new SystemError(what, errno);
}

function find(netlink: Netlink, name: string): messages.Link | undefined {
  const answer = netlink.get(messages.getLink(name));
  return answer && messages.decodeLink(answer.body);
}

const randomBytes = (length: number) => crypto.getRandomValues(new Uint8Array(length));

/** Sets a sysctl if it exists. The IPv6 sysctls are missing on a kernel without IPv6. */
function setSysctl(path: string, value: string, root = ownSysctlRoot()): void {
  const file = `${root}/net/${path}`;
  if (existsSync(file) && readFileSync(file, "utf8").trim() !== value) writeFileSync(file, value);
}

function ensureBridge(
  netlink: Netlink,
  { bridge, mtu, isGateway, subnets }: Settings,
): messages.Link {
  let link = find(netlink, bridge);
  if (!link) {
    // A locally administered unicast MAC.
    const mac = randomBytes(6).map((byte, i) => (i === 0 ? (byte & 0xfc) | 2 : byte));
    applyOrThrow(
      netlink,
      `creating bridge ${bridge}`,
      [messages.addBridge(bridge, mac, mtu)],
      Errno.EEXIST,
    );
    setSysctl(`ipv6/conf/${bridge}/accept_ra`, "0");
    link = find(netlink, bridge);
  }
  if (link?.kind !== "bridge")
    throw new Error(`${JSON.stringify(bridge)} already exists but is not a bridge`);
  // The kernel sends no neighbor solicitation for a forwarded packet while the link-local address
  // is tentative, so the first pod would be unreachable for a second or two.
  const hasIPv6 = subnets.some(({ family }) => family === "IPv6");
  if (hasIPv6) setSysctl(`ipv6/conf/${bridge}/accept_dad`, "0");
  // The bridge would get that address with its first port, and only IPv6 needs it.
  setSysctl(`ipv6/conf/${bridge}/addr_gen_mode`, hasIPv6 ? AddrGenMode.eui64 : AddrGenMode.none);
  const { index } = link;
  const gateways = isGateway
    ? subnets.map((subnet) => messages.addAddress(index, gatewayOf(subnet), subnet))
    : [];
  applyOrThrow(
    netlink,
    `setting up the bridge ${bridge}`,
    [messages.linkUp(index), ...gateways],
    Errno.EEXIST,
  );
  if (isGateway)
    for (const { family } of subnets)
      setSysctl(
        family === "IPv4" ? "ipv4/ip_forward" : "ipv6/conf/all/forwarding",
        "1",
        "/proc/sys",
      );
  return link;
}

/** Derives the MAC from the IP, so that neighbor caches stay valid when the IP is reused. */
const macOf = (address: Address): Uint8Array =>
  Uint8Array.of(0x0a, 0x58, ...copyBytes(bytesOf(address), -4));

async function add(
  settings: Settings,
  { containerId, ifName, netns, config }: CniCall,
  allocation: Allocation,
): Promise<CniResult> {
  const { subnets, routes, hairpinMode, mtu } = settings;
  const store = new HostLocalIpam(settings.ipamDir);
  const addresses = await store[allocation](subnets, containerId, ifName);
  const host = `veth${randomBytes(4).toHex()}`;
  using netlink = new Netlink();
  try {
    const bridge = ensureBridge(netlink, settings);
    const namespace = openSync(netns, "r");
    try {
      const mac = macOf(addresses[0]!);
      applyOrThrow(netlink, `creating link ${ifName}`, [
        messages.addVethPair({ host, ifName, mac, namespace, bridge: bridge.index, mtu }),
      ]);
    } finally {
      closeSync(namespace);
    }
    const hostEnd = find(netlink, host)!;
    // A bridge port needs no link-local address, and Chromium aborts its requests whenever the
    // machine gains or loses one.
    setSysctl(`ipv6/conf/${host}/disable_ipv6`, "1");
    applyOrThrow(netlink, `connecting ${host}`, [
      ...(hairpinMode ? [messages.hairpin(hostEnd.index)] : []),
      messages.linkUp(hostEnd.index),
    ]);
    const podEnd = inNamespace("net", netns, () =>
      configurePodLink(ifName, addresses, subnets, routes),
    );
    return {
      cniVersion: config.cniVersion ?? "1.0.0",
      interfaces: [
        { name: settings.bridge, mac: bridge.mac },
        { name: host, mac: hostEnd.mac },
        { name: ifName, mac: podEnd.mac, sandbox: netns },
      ],
      ips: addresses.map((address, i) => ({
        ...(config.cniVersion?.startsWith("0.") && {
          version: address.family === "IPv4" ? "4" : "6",
        }),
        address: `${formatAddress(address)}/${subnets[i]!.prefix}`,
        gateway: formatAddress(gatewayOf(subnets[i]!)),
        interface: 2,
      })),
      routes: ((config.ipam?.routes ?? []) as { dst: string }[]).map(({ dst }) => ({ dst })),
      dns: {},
    };
  } catch (error) {
    netlink.applyBatch([messages.deleteLink(host)]);
    await store.release(containerId, ifName, addresses.map(formatAddress));
    throw error;
  }
}

/** Runs in the pod's network namespace. */
function configurePodLink(
  ifName: string,
  addresses: readonly Address[],
  subnets: readonly Network[],
  routes: readonly Network[],
): messages.Link {
  using netlink = new Netlink();
  const link = find(netlink, ifName)!;
  if (addresses.some(({ family }) => family === "IPv6"))
    for (const name of ["lo", ifName]) setSysctl(`ipv6/conf/${name}/disable_ipv6`, "0");
  // In hairpin mode, the pod would receive its own DAD probe.
  setSysctl(`ipv6/conf/${ifName}/accept_dad`, "0");
  // Sends a gratuitous ARP, because neighbors may have cached another MAC for this IP from a pod
  // that the bridge executable set up.
  setSysctl(`ipv4/conf/${ifName}/arp_notify`, "1");
  const gateway = (to: Network) => subnets.find(({ family }) => family === to.family);
  applyOrThrow(netlink, `setting up ${ifName}`, [
    ...addresses.map((address, i) => messages.addAddress(link.index, address, subnets[i]!)),
    messages.linkUp(link.index),
    // Skip routes of an IP family that the pod does not have.
    ...routes.flatMap((to) =>
      gateway(to) ? [messages.addRoute(link.index, to, gatewayOf(gateway(to)!))] : [],
    ),
  ]);
  return link;
}

async function remove(
  settings: Settings,
  { containerId, ifName, netns, config }: CniCall,
): Promise<void> {
  const known = (config.prevResult?.ips ?? [])
    .map(({ address }) => address.split("/")[0]!)
    .filter((text) => parseAddress(text));
  // Use a subprocess, because deleting a link would block the event loop.
  if (netns !== "" && existsSync(netns))
    await new IpRoute(["nsenter", `--net=${netns}`, "--"]).apply("ip", [`link del ${ifName}`]);
  // Release the address last, or a new pod could get it while this link still has it.
  await new HostLocalIpam(settings.ipamDir).release(containerId, ifName, known);
}

// Calico's Node annotations, which upstream's components read and write too.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Address, type Family, parseAddress } from "../../api/rules/ip.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { ListedAddresses } from "../../network/kernel/addresses.ts";
import type { ListedLink } from "../../network/kernel/links.ts";

const PREFIX = "projectcalico.org/";

/** The host's addresses with their prefix lengths, such as "100.64.0.2/24". */
export type HostAddresses = Readonly<Partial<Record<Family, string>>>;

/**
 * Returns an interface's addresses, even without a carrier. Throws if it has none.
 * @param preferred addresses to choose if the interface has them; the last one wins
 */
export async function addressesOf(
  link: string,
  preferred: readonly (string | undefined)[] = [],
): Promise<HostAddresses> {
  const [listed] = await new IpRoute().list<ListedAddresses>("ip", [`address show dev ${link}`]);
  const all = (listed!.rows[0]?.addr_info ?? []).filter(({ scope }) => scope === "global");
  all.sort((a, b) => preferred.lastIndexOf(b.local) - preferred.lastIndexOf(a.local));
  const firstAddress = (family: "inet" | "inet6") =>
    all.filter((a) => a.family === family).map((a) => `${a.local}/${a.prefixlen}`)[0];
  const [v4, v6] = [firstAddress("inet"), firstAddress("inet6")];
  if (!v4 && !v6)
    throw new Error(`the interface ${link}, which leads to the other hosts, has no address`);
  return { ...(v4 ? { IPv4: v4 } : {}), ...(v6 ? { IPv6: v6 } : {}) };
}

/** Interfaces of container runtimes and pod networks, which upstream leaves out too. */
const EXCLUDED_INTERFACES =
  /^(docker|cbr|dummy|podman|virbr|lxcbr|veth|lo|br-|cali|tunl|flannel|kube-ipvs|cni|vxlan(-v6)?\.calico|wireguard\.cali|wg-v6\.cali|nodelocaldns)/;

/** The interfaces of pods and tunnels in the clusters of `kubun up`. */
const CLUSTER_INTERFACES = /^c([viw]6?-[0-9a-f]{8}|[0-9a-f]{8}[0-9a-z]{6})$/;

export const isVirtualInterface = (name: string): boolean =>
  EXCLUDED_INTERFACES.test(name) || CLUSTER_INTERFACES.test(name);

/** The value of the `Interfaces` annotation, which HostEndpoint templates read. */
export function interfacesAnnotation(links: Iterable<ListedLink>): string {
  const interfaces = [...links]
    .filter(({ ifname }) => !isVirtualInterface(ifname))
    .map(({ ifname, addr_info }) => {
      const addresses = addr_info.filter(({ scope }) => scope === "global").map((a) => a.local);
      return { name: ifname, ...(addresses.length > 0 ? { addresses } : {}) };
    });
  return JSON.stringify(interfaces.sort((a, b) => (a.name < b.name ? -1 : 1)));
}

export async function listInterfaces(): Promise<string> {
  const [listed] = await new IpRoute().list<ListedLink>("ip", ["address show"]);
  return interfacesAnnotation(listed!.rows);
}

/**
 * Annotation values by name, without the "projectcalico.org/" prefix. A null value removes the
 * annotation.
 */
export type Annotations = Readonly<Record<string, string | null>>;

/** Sets or removes annotations. It sends no request if they are up-to-date. */
export async function annotate(
  transport: ApiTransport,
  node: coreV1.Node,
  desired: Annotations,
): Promise<void> {
  const current = node.metadata.annotations ?? {};
  const missing = Object.entries(desired).filter(
    ([name, value]) => (current[PREFIX + name] ?? null) !== value,
  );
  if (missing.length === 0) return;
  const annotations = Object.fromEntries(missing.map(([name, value]) => [PREFIX + name, value]));
  // calico-node's RBAC permissions only allow patching nodes/status, but a status patch can also
  // change annotations.
  await resource(transport, nodes).patch(
    node.metadata.name!,
    "merge",
    { metadata: { annotations } },
    { subresource: "status" },
  );
}

/** Returns the address in an annotation, without its prefix length. */
export function addressAnnotation(
  node: coreV1.Node,
  name: string,
): ReturnType<typeof parseAddress> {
  const text = node.metadata.annotations?.[PREFIX + name];
  return text === undefined ? undefined : parseAddress(text.split("/")[0]!);
}

/**
 * Returns where a node sends and receives tunnel packets. Upstream's node with VXLAN needs no
 * address for BGP, and then has that of Kubernetes.
 */
export function tunnelHostAddress(node: coreV1.Node, family: Family): Address | undefined {
  const published = addressAnnotation(node, `${family}Address`);
  if (published || !addressAnnotation(node, `${family}VXLANTunnelAddr`)) return published;
  return ["InternalIP", "ExternalIP"]
    .flatMap((wanted) => node.status?.addresses?.filter(({ type }) => type === wanted) ?? [])
    .map(({ address }) => parseAddress(address))
    .find((address) => address?.family === family);
}

// The interface by which this machine reaches the other machines of a cluster.
import { IpRoute } from "../../network/iproute.ts";
import type { Uplink } from "../../network/pod-network.ts";

export type MachineUplink = Uplink & { address: string; mtu: number };

interface ListedLink {
  ifname: string;
  mtu: number;
  addr_info: { family: string; local: string; scope: string; temporary?: boolean; deprecated?: boolean }[];
}

/** The interface that has this IPv4 address, if any. */
export async function uplinkWith(address: string): Promise<MachineUplink | undefined> {
  const [links] = await new IpRoute().list<ListedLink>("ip", ["address show"]);
  const link = links!.rows.find(({ addr_info }) => addr_info.some((a) => a.family === "inet" && a.local === address && a.scope !== "host"));
  const v6 = link?.addr_info.find((a) => a.family === "inet6" && a.scope === "global" && !a.temporary && !a.deprecated);
  return link && { link: link.ifname, mtu: link.mtu, address, addressV6: v6?.local };
}

/** The interface of the route to an IPv4 address. Undefined without a route, and for loopback. Sends no packet. */
export async function uplinkTo(destination: string): Promise<MachineUplink | undefined> {
  const [routes] = await new IpRoute().list<{ prefsrc?: string }>("ip", [`route get ${destination}`]);
  const source = routes!.rows[0]?.prefsrc;
  return source === undefined ? undefined : uplinkWith(source);
}

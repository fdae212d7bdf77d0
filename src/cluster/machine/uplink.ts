// The interface by which this machine reaches the other machines of a cluster.
import { familyOf } from "../../api/rules/ip.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { Uplink } from "../../network/pod-network.ts";

export type MachineUplink = Uplink & { address: string; mtu: number };

interface ListedLink {
  ifname: string;
  mtu: number;
  addr_info: { family: string; local: string; scope: string; temporary?: boolean; deprecated?: boolean }[];
}

/** The interface that has this address, if any. */
export async function uplinkWith(address: string): Promise<MachineUplink | undefined> {
  const [links] = await new IpRoute().list<ListedLink>("ip", ["address show"]);
  const link = links!.rows.find(({ addr_info }) =>
    addr_info.some((a) => a.local === address && a.scope !== "host" && (a.family === "inet" || a.scope === "global")),
  );
  const v6 = link?.addr_info.find((a) => a.family === "inet6" && a.scope === "global" && !a.temporary && !a.deprecated);
  return link && { link: link.ifname, mtu: link.mtu, address, addressV6: familyOf(address) === "IPv4" ? v6?.local : undefined };
}

/** The interface of the route to an address. Undefined without a route, and for loopback. Sends no packet. */
export async function uplinkTo(destination: string): Promise<MachineUplink | undefined> {
  const [routes] = await new IpRoute().list<{ prefsrc?: string }>("ip", [`route get ${destination}`]);
  const source = routes!.rows[0]?.prefsrc;
  return source === undefined ? undefined : uplinkWith(source);
}

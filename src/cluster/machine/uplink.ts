// The interface by which this machine reaches the other machines of a cluster.

import { type Family, familyOf } from "../../api/rules/ip.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { Uplink } from "../../network/pod-network.ts";
import { isIP } from "../../platform/ip-version.ts";
import { remedy } from "../model/remedy.ts";
import { defaultRouteLink, nodeAddress } from "./address.ts";

export type MachineUplink = Uplink & { address: string; mtu: number };

interface ListedLink {
  ifname: string;
  mtu: number;
  addr_info: {
    family: string;
    local: string;
    scope: string;
    temporary?: boolean;
    deprecated?: boolean;
  }[];
}

/** The interface that has this address, if any. */
export async function uplinkWithAddress(address: string): Promise<MachineUplink | undefined> {
  const [links] = await new IpRoute().list<ListedLink>("ip", ["address show"]);
  const link = links!.rows.find(({ addr_info }) =>
    addr_info.some(
      (a) =>
        a.local === address && a.scope !== "host" && (a.family === "inet" || a.scope === "global"),
    ),
  );
  const v6 = link?.addr_info.find(
    (a) => a.family === "inet6" && a.scope === "global" && !a.temporary && !a.deprecated,
  );
  return (
    link && {
      link: link.ifname,
      mtu: link.mtu,
      address,
      addressV6: familyOf(address) === "IPv4" ? v6?.local : undefined,
    }
  );
}

async function routeTo(destination: string): Promise<{ prefsrc?: string; gateway?: string }> {
  const [routes] = await new IpRoute().list<object>("ip", [`route get ${destination}`]);
  return routes!.rows[0] ?? {};
}

/**
 * The interface of the route to an address. Undefined without a route, and for loopback. Sends no
 * packet.
 */
export async function uplinkTo(destination: string): Promise<MachineUplink | undefined> {
  const { prefsrc } = await routeTo(destination);
  return prefsrc === undefined ? undefined : uplinkWithAddress(prefsrc);
}

/** The host of a URL, without the brackets of an IPv6 address. */
export const hostOf = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, "");

/**
 * Chooses the node IP: the source address of the route to the API server, or else the address of
 * the default route's interface. The previous address (`before`) is kept while the machine still
 * has it, unless another interface is in the server's subnet.
 */
export async function chooseAddress(
  server: string | undefined,
  family: Family,
  before?: string,
): Promise<string | undefined> {
  const previousUplink = before === undefined ? undefined : await uplinkWithAddress(before);
  const host = server && hostOf(server);
  const lookup = (name: string) =>
    process.getBuiltinModule("node:dns/promises").lookup(name, family === "IPv4" ? 4 : 6);
  // Skip the DNS lookup, which can take seconds, while the machine still has its address.
  const ip =
    !host || isIP(host)
      ? host
      : !previousUplink && (await lookup(host).catch(() => undefined))?.address;
  const { prefsrc, gateway } = ip && familyOf(ip) === family ? await routeTo(ip) : {};
  const routedUplink = prefsrc === undefined ? undefined : await uplinkWithAddress(prefsrc);
  if (previousUplink)
    return routedUplink && !gateway && routedUplink.link !== previousUplink.link
      ? routedUplink.address
      : before;
  // Between two DHCP leases, the only address may be that of Docker's bridge.
  return (
    routedUplink?.address ??
    (before === undefined || defaultRouteLink(family) ? nodeAddress(family) : undefined)
  );
}

/** Returns the interface that has the node's address. Throws if there is none. */
export async function nodeUplink(address: string): Promise<MachineUplink> {
  const uplink = await uplinkWithAddress(address);
  if (uplink) return uplink;
  throw new Error(
    `no interface of this machine has the node's address ${address}: restore it, or run ${remedy("down")} and choose another with --node-ip`,
  );
}

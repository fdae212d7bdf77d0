// Removes Calico's routes, devices and tables from a host. Running pods lose their connectivity.
import { IpRoute } from "../../network/iproute.ts";
import { Nft } from "../../network/nft.ts";

interface CleanupOptions {
  /** The rtm_protocol that identifies the BGP speaker's kernel routes. */
  protocol: number;
  /** The tunnel devices. */
  links: readonly string[];
  /** The nftables tables. */
  tables: readonly string[];
}

export async function cleanup({ protocol, links, tables }: CleanupOptions): Promise<void> {
  const ip = new IpRoute();
  const [routes, devices] = await ip.list<{
    dst: string;
    type?: string;
    protocol?: string;
    table?: string;
    ifname?: string;
  }>("ip", ["route show table all", "link show"]);
  const calicoRoutes = routes!.rows.filter((route) => route.protocol === String(protocol));
  const devicesToRemove = devices!.rows.filter(({ ifname = "" }) => links.includes(ifname));
  await ip.applyOrThrow("ip", [
    ...calicoRoutes.map(
      ({ type = "unicast", dst, table = "main" }) =>
        `route del ${type} ${dst} protocol ${protocol} table ${table}`,
    ),
    // tunl0 is the ipip module's fallback device and cannot be deleted, so flush its addresses and
    // set it down.
    ...devicesToRemove.flatMap(({ ifname }) =>
      ifname === "tunl0" ? ["addr flush dev tunl0", "link set tunl0 down"] : [`link del ${ifname}`],
    ),
  ]);
  const nft = new Nft();
  for (const name of tables)
    for (const family of ["ip", "ip6"] as const)
      if ((await nft.list({ family, name })) !== undefined) await nft.delete({ family, name });
}

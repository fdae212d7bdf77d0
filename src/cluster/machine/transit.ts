// IP forwarding is a setting of the whole machine. Where kubun turned it on, a neighbor on the
// LAN could route through the machine to its other networks, such as a VPN. One nftables table
// per address family, shared by all clusters, drops that transit traffic.
import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { Nft } from "../../network/nft.ts";
import { StaticTables } from "../../network/static-tables.ts";
import type { NftBase } from "../../network/table.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { originalValues } from "./changes.ts";
import { valueBeforeKubun } from "./sysctls.ts";

const TABLE = "kubun-transit";

/** The guarded interfaces by table family, separated by spaces. The first cluster chooses them. */
const guardedLinks = originalValues("transit.json");

const forwardingSysctls = {
  ip: "net/ipv4/ip_forward",
  ip6: "net/ipv6/conf/all/forwarding",
} as const;

/**
 * Name prefixes of the interfaces that kubun clusters create. Calico names a pod's link "c" and the
 * cluster's ID in hex.
 */
const clusterLinks: readonly string[] = [
  "kb-",
  "kn-",
  "kf-",
  "kf6-",
  "cv-",
  "cv6-",
  "ci-",
  "cw-",
  "cw6-",
  ...Array.from("0123456789abcdef", (digit) => `c${digit}`),
];

/**
 * The non-bridge interfaces that have an address now. A program that needs forwarding later, such
 * as Docker, libvirt or a hotspot, receives its packets on a bridge or on an interface that is not
 * connected yet.
 */
function connectedLinks(): string[] {
  const names = Object.entries(networkInterfaces())
    .filter(([, addresses = []]) =>
      addresses.some(({ internal, address }) => !internal && !address.startsWith("fe80:")),
    )
    .map(([label]) => label.split(":")[0]!);
  return [...new Set(names)].filter(
    (name) => /^[\w.@-]+$/.test(name) && !existsSync(`/sys/class/net/${name}/bridge`),
  );
}

const transitBase = (links: readonly string[]): NftBase => ({
  chains: [
    {
      name: "forward",
      hook: "filter hook forward priority filter",
      rules: [
        "ct state established,related accept",
        // Accept traffic to Services, and to ports that other programs publish.
        "ct status dnat accept",
        ...clusterLinks.map((prefix) => `oifname "${prefix}*" accept`),
        ...links.map((link) => `iifname "${link}" drop`),
      ],
    },
  ],
});

/**
 * Returns the tables that drop transit traffic. Skips an IP family for which forwarding was already
 * enabled before kubun started.
 */
export function transitTables(hasIPv6: boolean): StaticTables {
  const used = hasIPv6 ? (["ip", "ip6"] as const) : (["ip"] as const);
  // Control planes without a node can run without nft.
  const families = which("nft")
    ? used.filter((family) => valueBeforeKubun(forwardingSysctls[family]) === "0")
    : [];
  guardedLinks.add(
    Object.fromEntries(families.map((family) => [family, connectedLinks().join(" ")])),
  );
  const links = guardedLinks.read();
  const tables = families.map((family) => ({
    id: { family, name: TABLE },
    base: transitBase(links[family]!.split(" ").filter(Boolean)),
  }));
  return new StaticTables(new Nft(), nftablesGeneration, tables);
}

export const describeTransitTables = (): string[] =>
  Object.keys(guardedLinks.read()).map((family) => `the nftables table ${family} ${TABLE}`);

export function removeTransitTables(): void {
  // Ignore the exit code: nft fails if the table is already gone.
  for (const family of Object.keys(guardedLinks.read()))
    runSync(["nft", "delete", "table", family, TABLE]);
  guardedLinks.clear();
}

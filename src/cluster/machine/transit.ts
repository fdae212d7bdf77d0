// IP forwarding is a setting of the whole machine. Where kubun turned it on, a neighbor on the
// LAN could route through the machine to its other networks, such as a VPN. One nftables table
// per address family, shared by all clusters, drops that transit traffic.
import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { LegacyChain } from "../../network/legacy-chain.ts";
import { Nft } from "../../network/nft.ts";
import { StaticTables } from "../../network/static-tables.ts";
import { type NftBase, NftTable } from "../../network/table.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { logger } from "../../platform/log.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { originalValues } from "./changes.ts";
import { valueBeforeKubun } from "./sysctls.ts";

const TABLE = "kubun-transit";
const NO_GUARD =
  "Found no firewall to drop transit traffic; neighbors can route through this machine";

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
  "ks-",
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

type TableFamily = keyof typeof forwardingSysctls;

/**
 * Returns the interfaces to guard. Skips an IP family for which forwarding was already enabled
 * before kubun started.
 */
function chooseGuardedLinks(hasIPv6: boolean): [TableFamily, string[]][] {
  const used = hasIPv6 ? (["ip", "ip6"] as const) : (["ip"] as const);
  const families = used.filter((family) => valueBeforeKubun(forwardingSysctls[family]) === "0");
  guardedLinks.add(
    Object.fromEntries(families.map((family) => [family, connectedLinks().join(" ")])),
  );
  const links = guardedLinks.read();
  return families.map((family) => [family, links[family]!.split(" ").filter(Boolean)]);
}

/** Returns the tables that drop transit traffic. */
export function transitTables(hasIPv6: boolean): StaticTables {
  // Control planes without a node can run without nft.
  const guarded = which("nft") ? chooseGuardedLinks(hasIPv6) : [];
  const tables = guarded.map(([family, links]) => ({
    id: { family, name: TABLE },
    base: transitBase(links),
  }));
  return new StaticTables(new Nft(), nftablesGeneration, tables);
}

const legacyChain = (family: string): LegacyChain =>
  new LegacyChain({
    family: family === "ip" ? "IPv4" : "IPv6",
    table: "filter",
    hook: "FORWARD",
    name: TABLE.toUpperCase(),
  });

const LEGACY_REPLIES = "-m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j RETURN";

async function chooseTransitGuard(hasIPv6: boolean): Promise<() => Promise<unknown>> {
  const guarded = chooseGuardedLinks(hasIPv6);
  const scripts = guarded.map(
    ([family, links]) => new NftTable({ family, name: TABLE }, transitBase(links)).script()!.text,
  );
  if (await new Nft().accepts(scripts.join(""))) {
    const tables = transitTables(hasIPv6);
    return () => tables.ensure();
  }
  const chains: [LegacyChain, string[]][] = [];
  for (const [family, links] of guarded) {
    const rules = [
      LEGACY_REPLIES,
      ...clusterLinks.map((prefix) => `-o ${prefix}+ -j RETURN`),
      ...links.map((link) => `-i ${link} -j DROP`),
    ];
    const chain = legacyChain(family);
    if (await chain.accepts(LEGACY_REPLIES)) chains.push([chain, rules]);
    else logger("firewall").warn(NO_GUARD, { interfaces: links.join(" ") });
  }
  return async () => {
    for (const [chain, rules] of chains) await chain.ensure(rules);
  };
}

/** Like `transitTables`, for a kernel that may have only legacy iptables, or no firewall at all. */
export function anyTransitGuard(hasIPv6: boolean): { ensure(): Promise<unknown> } {
  let guard: Promise<() => Promise<unknown>> | undefined;
  return {
    async ensure() {
      guard ??= chooseTransitGuard(hasIPv6);
      return (await guard)();
    },
  };
}

export const describeTransitTables = (): string[] =>
  Object.keys(guardedLinks.read()).map((family) => `the nftables table ${family} ${TABLE}`);

export function removeTransitTables(): void {
  // Ignore the exit code: nft fails if the table is already gone.
  for (const family of Object.keys(guardedLinks.read())) {
    if (which("nft")) runSync(["nft", "delete", "table", family, TABLE]);
    legacyChain(family).remove();
  }
  guardedLinks.clear();
}

// The networks of other programs, such as Docker, libvirt or a hotspot. One that starts while a
// cluster runs finds IP forwarding already on. It then depends on kubun's change, and leaves no
// trace of that in the setting itself.
import { readText } from "../../platform/files.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import { originalValues } from "./changes.ts";

/** Has one key, `before`, with a line for each network. */
const recorded = originalValues("networks.json");

const OWN_BRIDGE = /^k[bn]-/;

/** An element of the output of `ip -json -details address`. */
interface Link {
  ifname: string;
  master?: string;
  linkinfo?: { info_kind?: string };
  addr_info?: { scope?: string }[];
}

/** A program's output. It is empty if the program is not installed, or fails. */
function outputOf(program: string, ...args: string[]): string {
  const path = which(program);
  const result = path ? runSync([path, ...args]) : undefined;
  return result?.code === 0 ? result.stdout : "";
}

/**
 * The bridges that can be a gateway, and their ports: a bridge may be older than its containers.
 */
function bridges(): string[] {
  const links = JSON.parse(outputOf("ip", "-json", "-details", "address") || "[]") as Link[];
  return links
    .filter(({ ifname, linkinfo }) => linkinfo?.info_kind === "bridge" && !OWN_BRIDGE.test(ifname))
    .filter(({ addr_info }) => addr_info?.some(({ scope }) => scope === "global"))
    .flatMap(({ ifname: bridge }) => [
      `the bridge ${bridge}`,
      ...links
        .filter(({ master }) => master === bridge)
        .map(({ ifname }) => `${ifname} on the bridge ${bridge}`),
    ]);
}

/** The firewall tables that translate source addresses, as routers without a bridge do. */
function sourceNatTables(): string[] {
  const hasSourceNat = (rules: string): boolean => /[\s"](masquerade|snat)[\s"]/i.test(rules);
  const tables = outputOf("nft", "--terse", "list", "ruleset")
    .split(/^table /m)
    .filter(hasSourceNat)
    .map((table) => table.slice(0, table.indexOf(" {")))
    .filter((name) => !name.includes(" kubun"));
  // Listing a legacy table would create it.
  if (
    readText("/proc/net/ip_tables_names")?.includes("nat") &&
    hasSourceNat(outputOf("iptables-legacy-save", "-t", "nat").replace(/^-A KUBUN-.*$/gm, ""))
  )
    tables.push("nat of iptables-legacy");
  return tables.map((name) => `source NAT in the table ${name}`);
}

const otherNetworks = (): string[] =>
  isInClusterNamespaces() ? [] : [...bridges(), ...sourceNatTables()];

/** Records the networks that work without kubun's changes. Call it before the first change. */
export function recordOtherNetworks(): void {
  if (recorded.read().before === undefined) recorded.add({ before: otherNetworks().join("\n") });
}

/** Describes a network that has appeared since `recordOtherNetworks`, if there is one. */
export function findNewNetwork(): string | undefined {
  const before = recorded.read().before?.split("\n") ?? [];
  return otherNetworks().find((network) => !before.includes(network));
}

export const forgetOtherNetworks = (): void => recorded.clear();

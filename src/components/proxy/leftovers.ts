// Finds the rules of upstream's kube-proxy, which keep sending Services to their last endpoints
// after it has stopped.
import { readText } from "../../platform/files.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";

const CHAIN = "KUBE-SERVICES";

/** Each backend of iptables sees only its own rules. */
const listings: readonly (readonly string[])[] = [
  ["nft", "list", "chain", "ip", "nat", CHAIN],
  ["nft", "list", "chain", "ip6", "nat", CHAIN],
  ["iptables-legacy", "-w", "-t", "nat", "-S", CHAIN],
];

/** Listing a legacy table would create it, so that is done only if it exists. */
const canList = ([program]: readonly string[]): boolean =>
  Boolean(which(program!)) &&
  (program === "nft" || /^nat$/m.test(readText("/proc/net/ip_tables_names") ?? ""));

/** Returns a warning if there are such rules. */
export async function leftoverRulesWarning(): Promise<string | undefined> {
  const results = await Promise.all(listings.filter(canList).map((command) => run(command)));
  if (!results.some(({ code }) => code === 0)) return undefined;
  return `The iptables chain ${CHAIN} of upstream's kube-proxy still exists, and may send Services to old endpoints: run upstream's 'kube-proxy --cleanup', or reboot`;
}

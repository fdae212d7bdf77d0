// Copies routes into nftables sets, for kernels whose rules cannot look them up with the fib
// expression.
import { type Family, formatNetwork, overlaps, parseNetwork } from "../api/rules/ip.ts";
import { destination, type ListedRoute } from "./kernel/routes.ts";

/**
 * Returns the family's CIDRs without any that are nested in a larger CIDR, because interval sets
 * reject overlaps.
 */
export function withoutOverlaps(family: Family, list: readonly string[]): string[] {
  const networks = [...new Set(list)].map(parseNetwork).filter((n) => n.family === family);
  return networks
    .filter((n) => !networks.some((o) => o !== n && o.prefix < n.prefix && overlaps(o, n)))
    .map(formatNetwork);
}

/** The routes' destinations in one family, as the elements of an interval set. */
export function destinationsOf(family: Family, routes: readonly ListedRoute[]): string[] {
  const networks = routes.flatMap(({ dst }) => destination(dst) ?? []);
  return withoutOverlaps(family, networks.map(formatNetwork));
}

/**
 * The CIDRs that `fib daddr type local` matches, except link-local IPv6 addresses, which come and
 * go with every pod.
 */
export function localNetworks(family: Family, routes: readonly ListedRoute[]): string[] {
  const local = routes.filter(
    ({ type, table, dst }) => type === "local" && table === "local" && !dst.startsWith("fe80:"),
  );
  return destinationsOf(family, local);
}

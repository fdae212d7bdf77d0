// Drops the packets of pods whose source address is not routed to the interface that they came
// from.
import { type Family, parseAddress } from "../../../api/rules/ip.ts";
import type { ListedRoute } from "../../../network/kernel/routes.ts";
import { destinationsOf } from "../../../network/route-sets.ts";
import type { NftFragment } from "../../../network/table.ts";

export interface ReversePathCheck {
  sets: Record<string, string>;
  rule: string;
}

/**
 * @param bridge the pods' bridge, or the pattern of their interfaces
 * @param lacksFib whether to look sources up in a set, which `routedSources` fills
 */
export function reversePathCheck(
  { ip, address }: { ip: string; address: string },
  bridge: string,
  lacksFib: boolean,
): ReversePathCheck {
  const from = `iifname "${bridge}"`;
  if (!lacksFib) return { sets: {}, rule: `${from} fib saddr . iif oif missing drop` };
  if (bridge.endsWith("*"))
    return {
      sets: { "routed-sources": `{ type ifname . ${address}; }` },
      rule: `${from} iifname . ${ip} saddr != @routed-sources drop`,
    };
  return {
    sets: { "routed-sources": `{ type ${address}; flags interval; }` },
    rule: `${from} ${ip} saddr != @routed-sources drop`,
  };
}

/**
 * The CIDRs that are routed to the bridge, or each pod interface with the addresses that are routed
 * to it.
 */
export function routedSources(
  family: Family,
  bridge: string,
  routes: readonly ListedRoute[],
): NftFragment {
  const isPattern = bridge.endsWith("*");
  const toPods = routes.filter(
    ({ type, dev }) =>
      type === "unicast" && (isPattern ? dev?.startsWith(bridge.slice(0, -1)) : dev === bridge),
  );
  const keys = isPattern
    ? toPods
        .filter(({ dst }) => parseAddress(dst)?.family === family)
        .map(({ dev, dst }) => `"${dev}" . ${dst}`)
    : destinationsOf(family, toPods);
  return { elements: new Map(keys.map((key) => [`routed-sources ${key}`, ""])) };
}

// The host's routes to its pods. Each interface's alias records them, so that they can be restored
// without watching pods, also after a restart.
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { runCommands } from "../../network/host.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { NetworkState } from "../../network/kernel/links.ts";
import { parseMac } from "../../network/kernel/mac.ts";
import { watchNetwork } from "../../network/watcher.ts";
import type { Logger } from "../../platform/log.ts";

export interface PodRoutes {
  link: string;
  addresses: readonly string[];
  /** The pod's MAC address, if the link has no link-local address from which to ask for it. */
  mac?: string | undefined;
}

const ALIAS_PREFIX = "calico:";

export const aliasCommand = ({ link, addresses, mac }: PodRoutes): string =>
  `link set ${link} alias ${ALIAS_PREFIX}${[...addresses, ...(mac ? [mac] : [])].join()}`;

export const routeCommands = (
  verb: "add" | "replace",
  { link, addresses, mac }: PodRoutes,
): string[] =>
  addresses.flatMap((address) => [
    ...(mac && address.includes(":")
      ? [`neigh replace ${address} lladdr ${mac} dev ${link} nud permanent`]
      : []),
    `route ${verb} ${address} dev ${link} scope link`,
  ]);

/** An address that is routed elsewhere may have a new owner, and is left alone. */
export function missingRoutes({ links, routes }: NetworkState): PodRoutes[] {
  const routed = new Set(
    routes.filter(({ table = "main" }) => table === "main").map(({ dst }) => dst),
  );
  return [...links.values()].flatMap(({ ifname, ifalias, flags }) => {
    if (!ifalias?.startsWith(ALIAS_PREFIX) || !flags.includes("UP")) return [];
    const words = ifalias.slice(ALIAS_PREFIX.length).split(",");
    const addresses = words
      .flatMap((word) => parseAddress(word) ?? [])
      .map(formatAddress)
      .filter((address) => !routed.has(address));
    return addresses.length > 0 ? [{ link: ifname, addresses, mac: parseMac(words.at(-1)) }] : [];
  });
}

/** Restores the routes that other programs remove, until the returned function is called. */
export const keepPodRoutes = (log: Logger): (() => Promise<void>) =>
  watchNetwork(async (state) => {
    const commands = missingRoutes(state).flatMap((routes) => routeCommands("add", routes));
    // A command fails if the CNI plugin has meanwhile added the route or deleted the link.
    const done = await runCommands(new IpRoute(), "ip", commands, []);
    if (done.length > 0) log.info("Restored routes to pods", { commands: done.join("; ") });
  });

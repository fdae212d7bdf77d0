// The kernel operations that all backends share: interface selection, blackhole routes and the
// firewall.

import { type Family, formatNetwork, type Network } from "../api/rules/ip.ts";
import { Firewall } from "../network/firewall/firewall.ts";
import { IpRoute } from "../network/iproute.ts";
import {
  blackholeChanges,
  canonicalAddress,
  type ListedRoute,
  routeChanges,
} from "../network/kernel/routes.ts";
import { cidrOpenings } from "../network/model/openings.ts";
import { Nft } from "../network/nft.ts";
import { inNamespace } from "../platform/linux/netns.ts";
import { nftablesGeneration } from "../platform/linux/nft-generation.ts";
import { RouteEvents } from "../platform/linux/route-events.ts";
import {
  chooseInterface,
  type InterfaceSelector,
  isUnchanged,
  type ListedInterface,
} from "./interface.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "./model/protocol.ts";
import type { ExternalInterface } from "./model/types.ts";

export class Host {
  readonly ip: IpRoute;
  readonly nft: Nft;
  /** The command prefix that enters the network namespace. */
  readonly #prefix: readonly string[];
  readonly #netns: string | undefined;

  /** @param netns The path of a network namespace to work in, instead of the process's own. */
  constructor(netns?: string) {
    this.#netns = netns;
    this.#prefix = netns === undefined ? [] : ["nsenter", `--net=${netns}`];
    this.ip = new IpRoute(this.#prefix);
    this.nft = new Nft(this.#prefix);
  }

  /** Throws an Error that names the requested interface and lists the existing ones. */
  async findInterface(
    choice: InterfaceSelector,
    families: readonly Family[],
  ): Promise<ExternalInterface> {
    const commands = [
      "address show",
      "route show table all",
      ...(choice.canReach ? [`route get ${canonicalAddress(choice.canReach)}`] : []),
    ];
    const [interfaces, routes, routeGet] = await this.ip.list("ip", commands);
    const canReachRoute = routeGet?.rows[0] as ListedRoute | undefined;
    return chooseInterface(choice, families, {
      interfaces: interfaces!.rows as ListedInterface[],
      routes: routes!.rows as ListedRoute[],
      ...(canReachRoute ? { canReachRoute } : {}),
    });
  }

  /** Whether the external interface still has its index, MTU and addresses. */
  async isInterfaceUnchanged(external: ExternalInterface): Promise<boolean> {
    const [found] = await this.ip.list<ListedInterface>("ip", [
      `address show dev ${external.name}`,
    ]);
    return found!.rows.some((link) => isUnchanged(link, external));
  }

  /** Deletes flannel's routes into these networks. */
  async deleteRoutes(networks: readonly Network[]): Promise<void> {
    if (networks.length > 0)
      await this.ip.apply(
        "ip",
        routeChanges([], await this.#routes(), {
          protocol: FLANNEL_ROUTE_PROTOCOL,
          networks,
          devices: [],
        }),
      );
  }

  /** Drops packets for unassigned addresses of these subnets. Returns the commands that it ran. */
  async addBlackholeRoutes(subnets: readonly Network[]): Promise<string[]> {
    const commands = blackholeChanges(subnets, await this.#routes());
    await this.ip.applyOrThrow("ip", commands);
    return commands;
  }

  /**
   * Accepts traffic from and to a configuration's networks in the host's firewall, or ends that.
   * Returns the changed chains.
   */
  async setFirewall(networks: readonly Network[], isOpen: boolean): Promise<string[]> {
    const names = networks.map(formatNetwork);
    if (names.length === 0) return [];
    // Each network on the host tags its rules separately.
    return new Firewall(`flannel-${names[0]}`, this.#prefix).allowOnly(
      isOpen ? names.flatMap(cidrOpenings) : [],
    );
  }

  /** Subscribes to netlink route events. */
  routeEvents(): RouteEvents {
    return this.#inNetns(() => new RouteEvents());
  }

  /** Changes whenever any nftables table does. */
  readonly tablesGeneration = (): number | undefined => this.#inNetns(nftablesGeneration);

  async #routes(): Promise<ListedRoute[]> {
    const [routes] = await this.ip.list<ListedRoute>("ip", ["route show table all"]);
    return routes!.rows;
  }

  #inNetns<R>(visit: () => R): R {
    return this.#netns === undefined ? visit() : inNamespace("net", this.#netns, visit);
  }
}

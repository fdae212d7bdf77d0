// What the daemon asks of its host's kernel, whatever the backend: which
// interface leads to other hosts, and what becomes of packets that no backend carries.

import { type Family, formatNetwork, type Network } from "../api/rules/ip.ts";
import { Firewall } from "../network/firewall/firewall.ts";
import { IpRoute } from "../network/iproute.ts";
import { blackholeChanges, canonical, type ListedRoute, routeChanges } from "../network/kernel/routes.ts";
import { Nft } from "../network/nft.ts";
import { inNamespace } from "../platform/linux/netns.ts";
import { nftablesGeneration } from "../platform/linux/nft-generation.ts";
import { RouteEvents } from "../platform/linux/route-events.ts";
import { chooseInterface, type InterfaceChoice, isStill, type ListedInterface } from "./interface.ts";
import { PROTOCOL } from "./model/protocol.ts";
import type { ExternalInterface } from "./model/types.ts";

export class Host {
  readonly ip: IpRoute;
  readonly nft: Nft;
  /** What comes before programs that work in the host's network. */
  readonly #prefix: readonly string[];
  readonly #netns: string | undefined;

  /** @param netns the file of a network namespace, instead of this process' own */
  constructor(netns?: string) {
    this.#netns = netns;
    this.#prefix = netns === undefined ? [] : ["nsenter", `--net=${netns}`];
    this.ip = new IpRoute(this.#prefix);
    this.nft = new Nft(this.#prefix);
  }

  /** Throws an Error that says what was looked for, and what there is. */
  async findInterface(choice: InterfaceChoice, families: readonly Family[]): Promise<ExternalInterface> {
    const asked = ["address show", "route show table all", ...(choice.canReach ? [`route get ${canonical(choice.canReach)}`] : [])];
    const [interfaces, routes, way] = await this.ip.list("ip", asked);
    const wayThere = way?.rows[0] as ListedRoute | undefined;
    return chooseInterface(choice, families, {
      interfaces: interfaces!.rows as ListedInterface[],
      routes: routes!.rows as ListedRoute[],
      ...(wayThere ? { wayThere } : {}),
    });
  }

  /** Whether the interface still is what others were told. */
  async stillHas(external: ExternalInterface): Promise<boolean> {
    const [found] = await this.ip.list<ListedInterface>("ip", [`address show dev ${external.name}`]);
    return found!.rows.some((link) => isStill(link, external));
  }

  /** Takes flannel's routes into these networks away. */
  async leave(networks: readonly Network[]): Promise<void> {
    if (networks.length > 0)
      await this.ip.apply("ip", routeChanges([], await this.#routes(), { protocol: PROTOCOL, networks, devices: [] }));
  }

  /** Has packets end here that are for addresses of these subnets which nothing has. Returns what was done. */
  async endStrays(subnets: readonly Network[]): Promise<string[]> {
    const commands = blackholeChanges(subnets, await this.#routes());
    await this.ip.must("ip", commands);
    return commands;
  }

  /** Has the host's own firewall let packets from and to these networks through. Returns the chains that it changed. */
  async openFirewall(networks: readonly Network[]): Promise<string[]> {
    const names = networks.map(formatNetwork);
    // Several networks on a host have rules of their own.
    return names.length === 0 ? [] : new Firewall(`flannel-${names[0]}`, this.#prefix).open(names);
  }

  /** Tells of changes from now on. */
  routeEvents(): RouteEvents {
    return this.#inside(() => new RouteEvents());
  }

  /** Another number whenever a table of nftables has changed. */
  readonly tablesGeneration = (): number | undefined => this.#inside(nftablesGeneration);

  async #routes(): Promise<ListedRoute[]> {
    const [routes] = await this.ip.list<ListedRoute>("ip", ["route show table all"]);
    return routes!.rows;
  }

  #inside<R>(visit: () => R): R {
    return this.#netns === undefined ? visit() : inNamespace("net", this.#netns, visit);
  }
}

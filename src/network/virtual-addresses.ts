// Lets sockets accept traffic for addresses that the host does not have, without netfilter.
//
// The sockets are in a network namespace of their own, to which the host routes those addresses
// over a veth pair. They therefore never compete for a port with the host's programs, and a port on
// which nothing listens is refused instead of reaching such a program.
import { closeSync } from "node:fs";
import { type Family, familyOf } from "../api/rules/ip.ts";
import { readText } from "../platform/files.ts";
import { inNamespace, openNetworkNamespace } from "../platform/linux/netns.ts";
import { IpRoute } from "./iproute.ts";
import type { ListedRoute } from "./kernel/routes.ts";
import { namespaceOf } from "./nft.ts";
import { RoutingTable } from "./routing-table.ts";

/** Both ends have this address and no ARP, so each accepts the frames of the other. */
const MAC = "02:6b:75:62:75:6e";
const RULE_PRIORITY = 90;

export interface VirtualPort {
  ip: string;
  protocol: string;
  port: number;
  /** Limits the route to one connection. */
  client?: { ip: string; port: number };
}

export interface VirtualRoutes {
  /** Addresses all of whose traffic goes to the namespace. */
  addresses: readonly string[];
  /** Single ports of addresses whose other traffic is routed as before. */
  ports?: readonly VirtualPort[];
  /** CIDRs whose other addresses are rejected, also after the namespace has ended. */
  unreachable?: readonly string[];
}

export const defaultRoutes: Record<Family, string> = { IPv4: "0.0.0.0/0", IPv6: "::/0" };

/** Returns the commands that turn one set of routes into another. */
const routeCommands = (before: ReadonlySet<string>, after: ReadonlySet<string>) => ({
  remove: Array.from(before.difference(after), (route) => `route del ${route}`),
  add: Array.from(after.difference(before), (route) => `route replace ${route}`),
});

function ruleOf({ ip, protocol, port, client }: VirtualPort): string {
  const from = client ? ` from ${client.ip} sport ${client.port}` : "";
  return `priority ${RULE_PRIORITY}${from} to ${ip} ipproto ${protocol} dport ${port}`;
}

export class VirtualAddresses {
  readonly #link: string;
  readonly #prefix: readonly string[];
  readonly #ip: IpRoute;
  /** Has the route for `ports`. Its number is also the metric of the unreachable routes. */
  readonly #table: RoutingTable;
  #namespaceFd: number | undefined;
  #isConnected = false;
  #hostRoutes = new Set<string>();
  #localRoutes = new Set<string>();

  /**
   * @param link the name of the host's interface
   * @param prefix precedes the commands for the host, such as `ip netns exec NAME`
   */
  constructor(link: string, prefix: readonly string[] = []) {
    this.#link = link;
    this.#prefix = prefix;
    this.#ip = new IpRoute(prefix);
    this.#table = new RoutingTable(link, prefix);
  }

  /** A file of the namespace, which the first use creates. */
  get netns(): string {
    this.#namespaceFd ??= openNetworkNamespace();
    return `/proc/${process.pid}/fd/${this.#namespaceFd}`;
  }

  /** Precedes a command to run it in the namespace. */
  get enterCommand(): string[] {
    return ["nsenter", `--net=${this.netns}`, "--"];
  }

  /** Makes these the only routes. Returns a message for each of `ports` that the kernel refused. */
  async sync({ addresses, ports = [], unreachable = [] }: VirtualRoutes): Promise<string[]> {
    const rejections = unreachable.map((cidr) => this.#unreachableRoute(cidr));
    const portFamilies = new Set(ports.map(({ ip }) => familyOf(ip)));
    try {
      if (!this.#isConnected) await this.#connect(rejections);
      const local = [...addresses, ...ports.map(({ ip }) => ip)];
      const localRoutes = new Set(local.map((ip) => `local ${ip} dev lo`));
      await this.#change(this.#inside(), this.#localRoutes, localRoutes);
      this.#localRoutes = localRoutes;
      // The rejections come last, because they would also apply to an address without its route.
      const hostRoutes = new Set([
        ...addresses.map((ip) => `${ip} dev ${this.#link}`),
        ...rejections,
      ]);
      await this.#change(this.#ip, this.#hostRoutes, hostRoutes);
      this.#hostRoutes = hostRoutes;
    } catch (error) {
      this.#isConnected = false;
      throw error;
    }
    return this.#table.sync(
      Array.from(portFamilies, (family) => `${defaultRoutes[family]} dev ${this.#link}`),
      ports.map((port) => ({ family: familyOf(port.ip), text: ruleOf(port) })),
    );
  }

  /** Whether a listing of the host's routes lacks some that `sync` has added. */
  lacksRoutes(routes: readonly ListedRoute[]): boolean {
    const found = routes.filter(
      (route) =>
        this.#isUnreachableRoute(route) ||
        (route.dev === this.#link && route.protocol === "boot" && route.table === "main"),
    );
    return found.length < this.#hostRoutes.size;
  }

  /** Makes the next `sync` set up the link and all routes again. */
  invalidate(): void {
    this.#isConnected = false;
  }

  /**
   * Drops the packets that the unreachable routes reject, until the next `sync`. Their addresses
   * may well exist, and a client tries again after a lost packet.
   */
  async suspendRejections(): Promise<void> {
    if (!this.hasLeftovers()) return;
    const routes = await this.#listUnreachableRoutes();
    await this.#ip.apply(
      "ip",
      Array.from(routes, (route) => `route replace ${route.replace("unreachable", "blackhole")}`),
    );
  }

  /** Ends the namespace. Only the routes of the unreachable CIDRs stay. */
  async stop(): Promise<void> {
    if (this.#namespaceFd === undefined) return;
    closeSync(this.#namespaceFd);
    this.#namespaceFd = undefined;
    await this.#disconnect();
  }

  /** Whether the unreachable routes of an earlier process exist. It starts no program. */
  hasLeftovers(): boolean {
    const namespace = namespaceOf(this.#prefix);
    if (namespace === undefined) return false;
    const read = (file: string): string => readText(`/proc/thread-self/net/${file}`) ?? "";
    const { number } = this.#table;
    const check = (): boolean =>
      read("route").includes(`\t${number}\t`) ||
      read("ipv6_route").includes(` ${number.toString(16)} `);
    return namespace ? inNamespace("net", namespace, check) : check();
  }

  /** Removes everything from the host, also what a killed process has left. */
  async remove(): Promise<void> {
    await this.#disconnect();
    await this.#removeRejections(await this.#listUnreachableRoutes());
  }

  #inside(): IpRoute {
    return new IpRoute(this.enterCommand);
  }

  #unreachableRoute(cidr: string): string {
    return `unreachable ${cidr} metric ${this.#table.number}`;
  }

  #isUnreachableRoute({ type, metric }: ListedRoute): boolean {
    return type === "unreachable" && metric === this.#table.number;
  }

  /** It includes the suspended ones. */
  async #listUnreachableRoutes(): Promise<Set<string>> {
    const routes = (await this.#ip.routes()).filter(
      ({ type, metric }) =>
        (type === "unreachable" || type === "blackhole") && metric === this.#table.number,
    );
    return new Set(routes.map(({ dst }) => this.#unreachableRoute(dst)));
  }

  async #removeRejections(routes: ReadonlySet<string>): Promise<void> {
    // Without a type, the command also matches a suspended one.
    const commands = Array.from(routes, (route) => route.replace("unreachable", "route del"));
    await this.#ip.apply("ip", commands);
  }

  async #change(ip: IpRoute, before: Set<string>, after: Set<string>): Promise<void> {
    const { remove, add } = routeCommands(before, after);
    // A route that another program has removed is no error.
    await ip.apply("ip", remove);
    await ip.applyOrThrow("ip", add);
  }

  async #connect(rejections: readonly string[]): Promise<void> {
    // The namespace of a killed process stays until its connections have timed out.
    const [unreachable] = await Promise.all([this.#listUnreachableRoutes(), this.#disconnect()]);
    await this.#removeRejections(unreachable.difference(new Set(rejections)));
    this.#hostRoutes = new Set();
    await this.#ip.applyOrThrow("ip", [
      `link add ${this.#link} address ${MAC} type veth peer name eth0 address ${MAC} netns ${this.netns}`,
      `link set ${this.#link} arp off up`,
    ]);
    const results = await this.#inside().apply("ip", [
      "link set lo up",
      "link set eth0 arp off up",
      ...Object.values(defaultRoutes).map((cidr) => `route replace ${cidr} dev eth0`),
    ]);
    // The last command fails on a kernel without IPv6.
    const failure = results.slice(0, -1).find(({ failed }) => failed !== undefined);
    if (failure) throw new Error(`ip ${failure.command}: ${failure.failed}`);
    this.#isConnected = true;
  }

  async #disconnect(): Promise<void> {
    this.#isConnected = false;
    await Promise.all([this.#table.clear(), this.#ip.apply("ip", [`link del ${this.#link}`])]);
  }
}

// The kernel's routes: what the speaker wants goes in, and how next hops are
// reached comes out.
import { contains, type Network, networkOf } from "../../../api/rules/ip.ts";
import { Netlink, type Request } from "../../../platform/linux/netlink.ts";
import { RouteEvents } from "../../../platform/linux/route-events.ts";
import { type Family, families, names } from "../model/family.ts";
import type { Fib, RouteChange, Target } from "../rib/fib.ts";
import type { Way } from "../rib/hops.ts";
import type { Prefixes } from "../rib/prefixes.ts";
import {
  askForRoutes,
  askForWay,
  decodeLink,
  decodeRoute,
  encodeRoute,
  encodeTarget,
  type KernelRoute,
  NLM_F_CREATE,
  NLM_F_EXCL,
  NLM_F_REPLACE,
  RTM_DELROUTE,
  RTM_GETLINK,
  RTM_GETROUTE,
  RTM_NEWROUTE,
} from "./messages.ts";

/** Routes that are changed in a call: about 3 ms, after which others have their turn. */
const BATCH = 1000;

/** What Felix and CNI plugins mark their routes with: RTPROT_BOOT, RTPROT_STATIC, and Felix's own number. */
const makers = [3, 4, 80];

const ESRCH = 3;
const RT_TABLE_MAIN = 254;

export class Kernel implements Disposable {
  readonly #netlink = new Netlink();
  /** Marks routes as this speaker's (rtm_protocol). */
  readonly #protocol: number;
  #links = new Map<number, string>();

  /** Works in the network namespace of the calling thread. */
  constructor(protocol: number) {
    this.#protocol = protocol;
    this.readLinks();
  }

  /** Tells of what others change from now on. */
  events(): RouteEvents {
    return new RouteEvents(this.#netlink.port);
  }

  /** Learns the names of links. */
  readLinks(): void {
    const links = new Map<number, string>();
    this.#netlink.list({ type: RTM_GETLINK, flags: 0, body: new Uint8Array(16) }, ({ body }) => {
      const { index, name } = decodeLink(body);
      links.set(index, name);
    });
    this.#links = links;
  }

  /** How packets get to an address; undefined: they don't. */
  wayTo(address: Uint8Array): { ways: readonly Way[]; cost: number } | undefined {
    const answer = this.#netlink.ask({ type: RTM_GETROUTE, flags: 0, body: askForWay(address) });
    const route = answer && decodeRoute(answer.body);
    // By a route that has come over BGP itself, the two could lead to each other.
    if (!route?.isUnicast || route.protocol === this.#protocol) return undefined;
    return { ways: route.ways.map((way) => this.#way(way, address)), cost: route.priority };
  }

  #way({ gateway, link }: KernelRoute["ways"][number], address: Uint8Array): Way {
    return { gateway: gateway ?? address, link, name: this.#links.get(link) ?? "" };
  }

  /** Whether an earlier run has left routes. */
  hasRoutes(): boolean {
    let found = false;
    for (const family of families) this.#each(family, () => (found = true));
    return found;
  }

  /** Routes to pods on this host that somebody else has made: they lead to a link, without a gateway. */
  podRoutes(within: readonly Network[]): Network[] {
    const found: Network[] = [];
    for (const family of families.filter((f) => within.some((network) => network.family === names[f])))
      for (const protocol of makers)
        this.#each(
          family,
          ({ isUnicast, ways, address, length }) => {
            const value = address.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
            const network = networkOf({ family: names[family]!, value }, length);
            const isPod = isUnicast && ways.every((way) => way.gateway === undefined);
            if (isPod && within.some((n) => n.prefix <= length && contains(n, { family: n.family, value }) && n.family === network.family))
              found.push(network);
          },
          protocol,
        );
    return found;
  }

  #each(family: Family, take: (route: KernelRoute) => void, protocol = this.#protocol): void {
    this.#netlink.list({ type: RTM_GETROUTE, flags: 0, body: askForRoutes(family, protocol) }, ({ body }) => {
      const route = decodeRoute(body);
      if (route?.protocol === protocol && route.table === RT_TABLE_MAIN) take(route);
    });
  }

  /** Compares the tables with what the speaker thinks is in them. Returns how many routes stood beside right ones. */
  resync(fib: Fib, prefixes: Prefixes): number {
    const found: { prefix: number; target: Target }[] = [];
    this.#each(prefixes.family, ({ address, length, priority, ways, isBlackhole }) => {
      const target = { priority, ways: isBlackhole ? [] : ways.map((way) => this.#way(way, address)) };
      found.push({ prefix: prefixes.add(address, 0, length), target });
    });
    const surplus = fib.listed(found);
    this.#carryOut(prefixes, surplus);
    return surplus.length;
  }

  /** Carries out some of the changes that are due. Returns those that the kernel refused, with the errno; undefined when there were none to carry out. */
  apply(fib: Fib, prefixes: Prefixes): { change: RouteChange; errno: number }[] | undefined {
    const changes = fib.take(BATCH);
    return changes.length === 0 ? undefined : this.#carryOut(prefixes, changes);
  }

  #carryOut(prefixes: Prefixes, changes: readonly RouteChange[]): { change: RouteChange; errno: number }[] {
    const encoded = new Map<Target, Uint8Array>();
    const requests: Request[] = [];
    const origins: RouteChange[] = [];
    for (const change of changes) {
      const { prefix, before, after } = change;
      const add = (type: number, flags: number, target: Target) => {
        const bytes = encoded.getOrInsertComputed(target, () => encodeTarget(prefixes.family, target));
        const body = encodeRoute(
          prefixes.family,
          prefixes.bytesOf(prefix),
          prefixes.lengthOf(prefix),
          this.#protocol,
          bytes,
          target.ways.length === 0,
        );
        requests.push({ type, flags, body });
        origins.push(change);
      };
      const stays = before !== undefined && before.priority === after?.priority;
      // Never in the place of a route that is somebody else's.
      if (after) add(RTM_NEWROUTE, NLM_F_CREATE | (stays ? NLM_F_REPLACE : NLM_F_EXCL), after);
      if (before && !stays) add(RTM_DELROUTE, 0, before);
    }
    const failed = this.#netlink.change(requests);
    return [...failed]
      .filter(([i, errno]) => requests[i]!.type === RTM_NEWROUTE || errno !== ESRCH)
      .map(([i, errno]) => ({ change: origins[i]!, errno }));
  }

  [Symbol.dispose](): void {
    this.#netlink[Symbol.dispose]();
  }
}

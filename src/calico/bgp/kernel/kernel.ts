// Programs the speaker's routes into the kernel, and resolves next hops.
import { contains, type Network, networkOf } from "../../../api/rules/ip.ts";
import { Netlink, type Request } from "../../../platform/linux/netlink.ts";
import { RouteEvents } from "../../../platform/linux/route-events.ts";
import { type Family, families, familyNames } from "../model/family.ts";
import type { Fib, RouteChange, Target } from "../rib/fib.ts";
import type { Gateway } from "../rib/hops.ts";
import type { Prefixes } from "../rib/prefixes.ts";
import {
  decodeLink,
  decodeRoute,
  encodeRoute,
  encodeRouteDump,
  encodeRouteLookup,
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

/** The number of route changes per call, which takes about 3 ms. */
const BATCH = 1000;

/**
 * The protocols of Felix's and CNI plugins' routes: RTPROT_BOOT, RTPROT_STATIC, and Felix's own.
 */
const podRouteProtocols = [3, 4, 80];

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

  /** Subscribes to other programs' route changes. */
  subscribeToRouteEvents(): RouteEvents {
    return new RouteEvents(this.#netlink.portId);
  }

  /** Reloads the interface names. */
  readLinks(): void {
    const links = new Map<number, string>();
    this.#netlink.dump({ type: RTM_GETLINK, flags: 0, body: new Uint8Array(16) }, ({ body }) => {
      const { index, name } = decodeLink(body);
      links.set(index, name);
    });
    this.#links = links;
  }

  /** Resolves an address to gateways. Returns undefined if it is unreachable. */
  routeTo(address: Uint8Array): { gateways: readonly Gateway[]; cost: number } | undefined {
    const answer = this.#netlink.get({
      type: RTM_GETROUTE,
      flags: 0,
      body: encodeRouteLookup(address),
    });
    const route = answer && decodeRoute(answer.body);
    // Don't resolve through BGP routes, which could depend on each other.
    if (!route?.isUnicast || route.protocol === this.#protocol) return undefined;
    return {
      gateways: route.gateways.map((hop) => this.#toGateway(hop, address)),
      cost: route.priority,
    };
  }

  #toGateway({ gateway, link }: KernelRoute["gateways"][number], address: Uint8Array): Gateway {
    return { gateway: gateway ?? address, link, name: this.#links.get(link) ?? "" };
  }

  /** Whether an earlier run has left routes. */
  hasRoutes(): boolean {
    let found = false;
    for (const family of families) this.#forEachRoute(family, () => (found = true));
    return found;
  }

  /** Returns the device routes to local pods, which other programs created. */
  podRoutes(within: readonly Network[]): Network[] {
    const found: Network[] = [];
    for (const family of families.filter((f) =>
      within.some((network) => network.family === familyNames[f]),
    ))
      for (const protocol of podRouteProtocols)
        this.#forEachRoute(
          family,
          ({ isUnicast, gateways, address, length }) => {
            const value = address.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
            const network = networkOf({ family: familyNames[family]!, value }, length);
            const isPod = isUnicast && gateways.every((hop) => hop.gateway === undefined);
            if (
              isPod &&
              within.some(
                (n) =>
                  n.prefix <= length &&
                  contains(n, { family: n.family, value }) &&
                  n.family === network.family,
              )
            )
              found.push(network);
          },
          protocol,
        );
    return found;
  }

  #forEachRoute(
    family: Family,
    visit: (route: KernelRoute) => void,
    protocol = this.#protocol,
  ): void {
    this.#netlink.dump(
      { type: RTM_GETROUTE, flags: 0, body: encodeRouteDump(family, protocol) },
      ({ body }) => {
        const route = decodeRoute(body);
        if (route?.protocol === protocol && route.table === RT_TABLE_MAIN) visit(route);
      },
    );
  }

  /**
   * Reads the kernel's routes into the FIB, and deletes duplicates. Returns the number of
   * duplicates.
   */
  resync(fib: Fib, prefixes: Prefixes): number {
    const found: { prefix: number; target: Target }[] = [];
    this.#forEachRoute(prefixes.family, ({ address, length, priority, gateways, isBlackhole }) => {
      const target = {
        priority,
        gateways: isBlackhole ? [] : gateways.map((hop) => this.#toGateway(hop, address)),
      };
      found.push({ prefix: prefixes.add(address, 0, length), target });
    });
    const duplicates = fib.loadKernelRoutes(found);
    this.#applyChanges(prefixes, duplicates);
    return duplicates.length;
  }

  /**
   * Applies a batch of changes. Returns the rejected ones with their errno, or undefined if none
   * were pending.
   */
  apply(fib: Fib, prefixes: Prefixes): { change: RouteChange; errno: number }[] | undefined {
    const changes = fib.takeChanges(BATCH);
    return changes.length === 0 ? undefined : this.#applyChanges(prefixes, changes);
  }

  #applyChanges(
    prefixes: Prefixes,
    changes: readonly RouteChange[],
  ): { change: RouteChange; errno: number }[] {
    const encoded = new Map<Target, Uint8Array>();
    const requests: Request[] = [];
    const origins: RouteChange[] = [];
    for (const change of changes) {
      const { prefix, before, after } = change;
      const add = (type: number, flags: number, target: Target) => {
        const bytes = encoded.getOrInsertComputed(target, () =>
          encodeTarget(prefixes.family, target),
        );
        const body = encodeRoute(
          prefixes.family,
          prefixes.bytesOf(prefix),
          prefixes.lengthOf(prefix),
          this.#protocol,
          bytes,
          target.gateways.length === 0,
        );
        requests.push({ type, flags, body });
        origins.push(change);
      };
      const isReplacement = before !== undefined && before.priority === after?.priority;
      // NLM_F_EXCL prevents replacing another program's route.
      if (after)
        add(RTM_NEWROUTE, NLM_F_CREATE | (isReplacement ? NLM_F_REPLACE : NLM_F_EXCL), after);
      if (before && !isReplacement) add(RTM_DELROUTE, 0, before);
    }
    const failed = this.#netlink.applyBatch(requests);
    return [...failed]
      .filter(([i, errno]) => requests[i]!.type === RTM_NEWROUTE || errno !== ESRCH)
      .map(([i, errno]) => ({ change: origins[i]!, errno }));
  }

  [Symbol.dispose](): void {
    this.#netlink[Symbol.dispose]();
  }
}

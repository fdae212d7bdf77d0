// A BGP speaker without sockets and clocks: connections, bytes and time in; bytes,
// attempts to connect, and routes for the kernel out. Whoever drives it calls
// `settle` after what has happened, and carries out the effects.
import { bytesOf } from "../../../api/rules/ip.ts";
import { type Family, families, IPV4, IPV6 } from "../model/family.ts";
import { Cease, Code, type Notification, notification, shutdown } from "../model/notification.ts";
import type { Self } from "../policy/export.ts";
import type { Source } from "../rib/decision.ts";
import { Fib } from "../rib/fib.ts";
import type { Hop, Way } from "../rib/hops.ts";
import { Rib } from "../rib/rib.ts";
import { SharedAttributes } from "../rib/shared-attributes.ts";
import type { NeighborConfig, OwnRoute, SpeakerConfig } from "./config.ts";
import { Neighbor, type Surroundings } from "./neighbor.ts";

export type Effect =
  /** `connected` or `closed` has to follow, with the number. */
  | { type: "connect"; connection: number; neighbor: NeighborConfig }
  /** `written` has to follow once all has been taken. */
  | { type: "send"; connection: number; bytes: Uint8Array }
  /** After what was sent. Nothing is to follow. */
  | { type: "close"; connection: number }
  | { type: "log"; neighbor: string; message: string };

export interface SpeakerOptions {
  /** Milliseconds that only grow. */
  now(): number;
  /** From 0 up to 1. */
  random(): number;
  /** Routes of an earlier run are in the kernel: for so many milliseconds at most they stay as they are, until the peers have told theirs. */
  restart?: number;
  /**
   * Addresses of neighbours that BFD has to find first, after a restart. While their own BFD still takes the earlier
   * run for alive, its end is yet to come: a session that is there by then would end with it, and for a second failure
   * in a row they drop the routes that they have kept (RFC 4724 section 4.2).
   */
  unfound?: readonly Uint8Array[];
  /** This host's address on a connection, where that is to be the next hop instead of the configured address. */
  localAddress?(connection: number): Uint8Array | undefined;
}

/** The most milliseconds that a neighbour waits for BFD to find it: its own may not run. */
const UNFOUND = 10_000;

/** The source of this host's own routes; 0 is nobody. */
const OWN = 1;

export class Speaker {
  readonly attributes = new SharedAttributes();
  readonly ribs: readonly [Rib, Rib];
  readonly fibs: readonly [Fib, Fib];
  readonly #config: SpeakerConfig;
  readonly #o: SpeakerOptions;
  readonly #sources: (Source | undefined)[];
  readonly #unfound: Set<string>;
  readonly #startedAt: number;
  #neighbors: ReadonlySet<Neighbor> = new Set();
  readonly #self: Self & { clusterId: number };
  readonly #connections = new Map<number, Neighbor>();
  #effects: Effect[] = [];
  #lastConnection = 0;
  /** When routes are chosen after a restart, whatever peers still lack. */
  #restartUntil: number;
  #own: readonly OwnRoute[] = [];
  /** Next hops of which something new is known. */
  readonly #resolved = new Set<Hop>();

  constructor(config: SpeakerConfig, options: SpeakerOptions) {
    this.#config = config;
    this.#o = options;
    this.#unfound = new Set(options.unfound?.map((address) => address.join(".")));
    this.#startedAt = options.now();
    const { as, identifier, clusterId, addresses } = config;
    this.#self = { as, identifier, clusterId, addresses };
    const own: Source = { kind: "local", identifier, address: new Uint8Array(0), client: false };
    this.#sources = [undefined, own];
    const rib = (family: Family) =>
      new Rib(family, Math.floor(options.random() * 2 ** 32), this.attributes, (number) => this.#sources[number]!);
    this.ribs = [rib(IPV4), rib(IPV6)];
    const fib = (family: Family) =>
      new Fib(this.ribs[family], this.attributes, { priority: config.priority[family], maxPaths: config.maxPaths });
    this.fibs = [fib(IPV4), fib(IPV6)];
    this.#restartUntil = options.restart === undefined ? 0 : options.now() + options.restart;
    this.configure(config);
  }

  get neighbors(): Iterable<Neighbor> {
    return this.#neighbors;
  }

  get identifier(): number {
    return this.#config.identifier;
  }

  /** Whose number it is in the tables. */
  sourceOf(number: number): Source {
    return this.#sources[number]!;
  }

  get isRestarting(): boolean {
    return this.#o.now() < this.#restartUntil;
  }

  /** Takes other neighbours and routes. Who the speaker is can't change: its AS, identifier, addresses and priorities. */
  configure({ neighbors, routes, others, clusterId }: Pick<SpeakerConfig, "neighbors" | "routes" | "others" | "clusterId">): void {
    const isOtherCluster = this.#self.clusterId !== clusterId;
    this.#self.clusterId = clusterId;
    for (const fib of this.fibs) fib.leave(others);
    const known = new Map([...this.#neighbors].map((n) => [n.address.join("."), n]));
    const stay = new Set<Neighbor>();
    const fresh: NeighborConfig[] = [];
    for (const config of neighbors) {
      // A peer may get another name, such as when a node of the mesh becomes a reflector.
      const neighbor = known.get(config.address.join("."));
      if (neighbor && isSameSession(neighbor.config, config)) {
        neighbor.reconfigure(config, isOtherCluster);
        stay.add(neighbor);
      } else fresh.push(config);
    }
    for (const neighbor of known.values()) {
      if (stay.has(neighbor)) continue;
      const isOther = fresh.some(({ address }) => Buffer.compare(address, neighbor.address) === 0);
      neighbor.remove(notification(Code.cease, isOther ? Cease.otherConfigurationChange : Cease.peerDeconfigured));
      this.#sources[neighbor.number] = undefined;
    }
    this.#advertise(routes);
    this.#neighbors = new Set([...stay, ...fresh.map((config) => this.#add(config))]);
  }

  #add(config: NeighborConfig): Neighbor {
    const free = this.#sources.indexOf(undefined, OWN);
    const neighbor = new Neighbor(config, free < 0 ? this.#sources.length : free, this.#surroundings());
    this.#sources[neighbor.number] = neighbor;
    const now = this.#o.now();
    // One that keeps no routes for long has none to lose.
    const most = this.#unfound.has(config.address.join(".")) ? Math.min(UNFOUND, config.restartTime * 1000) : 0;
    neighbor.peer.start(now, Math.max(0, this.#startedAt + most - now));
    return neighbor;
  }

  /** Ends all sessions, with words for the peers. */
  stop(why: Notification = shutdown(Cease.administrativeShutdown)): void {
    for (const { peer } of this.#neighbors) peer.stop(why, this.#o.now());
  }

  connected(connection: number): void {
    this.#connections.get(connection)?.peer.connected(connection, this.#o.now());
  }

  /** The number of a connection that a peer has made; undefined where it may not. @param address its own */
  accept(address: Uint8Array): number | undefined {
    const neighbor = [...this.#neighbors].find((n) => Buffer.compare(n.address, address) === 0);
    if (!neighbor) return undefined;
    const connection = ++this.#lastConnection;
    this.#connections.set(connection, neighbor);
    if (neighbor.peer.accepted(connection, this.#o.now())) return connection;
    this.#connections.delete(connection);
    return undefined;
  }

  received(connection: number, bytes: Uint8Array): void {
    this.#connections.get(connection)?.peer.received(connection, bytes, this.#o.now());
  }

  /** A connection has taken all that it was given. */
  written(connection: number): void {
    const neighbor = this.#connections.get(connection);
    if (neighbor?.peer.connection === connection) neighbor.written();
  }

  /** A connection, or an attempt, has ended by itself. @param why in words */
  closed(connection: number, why?: string): void {
    const neighbor = this.#connections.get(connection);
    this.#connections.delete(connection);
    neighbor?.peer.closed(connection, this.#o.now(), why);
  }

  /** BFD has found a neighbour, or doesn't watch it. */
  found(address: Uint8Array): void {
    if (!this.#unfound.delete(address.join("."))) return;
    for (const neighbor of this.#neighbors)
      if (!neighbor.isDisabled && Buffer.compare(neighbor.address, address) === 0) neighbor.peer.start(this.#o.now());
  }

  /** BFD has found a neighbour dead. @param independent its BFD goes on without its routing daemon */
  lost(address: Uint8Array, independent: boolean): void {
    for (const neighbor of this.#neighbors) if (Buffer.compare(neighbor.address, address) === 0) neighbor.lost(independent);
  }

  /** How packets get to a next hop; undefined: they don't. */
  resolved(hop: Hop, ways: readonly Way[] | undefined, cost: number): void {
    hop.ways = ways;
    hop.cost = cost;
    this.#resolved.add(hop);
  }

  /** Looks again at all routes by next hops that are reached in another way. */
  #recheck(): void {
    if (this.#resolved.size === 0) return;
    for (const rib of this.ribs) rib.recheck((accepted) => this.#resolved.has(this.attributes.hopOf(accepted)));
    this.#resolved.clear();
    for (const neighbor of this.#neighbors)
      for (const family of families) if (neighbor.config.import[family].asksForLinks) neighbor.reimport(family);
  }

  /** When `tick` has to be called at the latest. */
  next(): number {
    let next = this.isRestarting ? this.#restartUntil : Number.POSITIVE_INFINITY;
    for (const neighbor of this.#neighbors) next = Math.min(next, neighbor.next());
    return next;
  }

  tick(): void {
    const now = this.#o.now();
    for (const neighbor of this.#neighbors) neighbor.tick(now);
  }

  /** Chooses routes, and tells peers as much as their connections take. */
  settle(): void {
    this.#recheck();
    if (this.isRestarting) {
      if (![...this.#neighbors].every((n) => n.isComplete)) return;
      this.#restartUntil = 0;
    }
    for (const family of families) {
      const rib = this.ribs[family];
      if (rib.isDecided) continue;
      const neighbors = [...this.#neighbors];
      rib.decide((prefix) => {
        this.fibs[family].changed(prefix);
        for (const neighbor of neighbors) neighbor.changed(family, prefix);
      });
    }
    for (const neighbor of this.#neighbors) neighbor.flush();
  }

  /** What has to be done since the last call, in order. */
  takeEffects(): Effect[] {
    const taken = this.#effects;
    this.#effects = [];
    return taken;
  }

  /** Brings this host's own routes to those that are wanted. */
  #advertise(routes: readonly OwnRoute[]): void {
    const place = ({ network }: OwnRoute) => ({
      bytes: bytesOf({ family: network.family, value: network.base }),
      at: 0,
      length: network.prefix,
    });
    const ribOf = ({ network }: OwnRoute) => this.ribs[network.family === "IPv4" ? IPV4 : IPV6];
    const key = (r: OwnRoute) => `${r.network.family} ${r.network.base}/${r.network.prefix}`;
    const stay = new Set(routes.map(key));
    for (const route of this.#own) if (!stay.has(key(route))) ribOf(route).withdraw(OWN, place(route), 0);
    for (const route of routes) {
      const id = this.attributes.add(route.attributes);
      ribOf(route).announce(OWN, place(route), 0, id, id, Math.floor(this.#o.now() / 1000));
      this.attributes.release(id);
    }
    this.#own = routes;
  }

  #surroundings(): Surroundings {
    return {
      ...{ self: this.#self, priority: this.#config.priority, ribs: this.ribs, attributes: this.attributes },
      ...this.#o,
      sourceOf: (number) => this.sourceOf(number),
      isRestarting: () => this.isRestarting,
      connect: (neighbor) => {
        const connection = ++this.#lastConnection;
        this.#connections.set(connection, neighbor);
        this.#effects.push({ type: "connect", connection, neighbor: neighbor.config });
        return connection;
      },
      send: (connection, bytes) => this.#effects.push({ type: "send", connection, bytes }),
      close: (connection) => {
        this.#connections.delete(connection);
        this.#effects.push({ type: "close", connection });
      },
      log: (neighbor, message) => this.#effects.push({ type: "log", neighbor: neighbor.config.name, message }),
    };
  }
}

/** Whether a session can go on with another configuration. */
function isSameSession(a: NeighborConfig, b: NeighborConfig): boolean {
  const rest = ({ remoteAs, localAs, families: exchanged, holdTime, keepaliveTime, addPaths }: NeighborConfig) =>
    JSON.stringify([remoteAs, localAs, exchanged, holdTime, keepaliveTime, addPaths]);
  return rest(a) === rest(b);
}

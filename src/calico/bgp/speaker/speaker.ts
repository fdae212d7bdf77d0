// A BGP speaker without I/O. The caller feeds in connections, bytes and time, calls
// processChanges(), and executes the effects.
import { bytesOf } from "../../../api/rules/ip.ts";
import { type Family, families, IPV4, IPV6 } from "../model/family.ts";
import {
  Cease,
  Code,
  type Notification,
  notification,
  shutdownNotification,
} from "../model/notification.ts";
import type { LocalRouter } from "../policy/export.ts";
import type { Source } from "../rib/decision.ts";
import { Fib } from "../rib/fib.ts";
import type { Gateway, NextHop } from "../rib/hops.ts";
import { Rib } from "../rib/rib.ts";
import { SharedAttributes } from "../rib/shared-attributes.ts";
import type { NeighborConfig, OriginatedRoute, SpeakerConfig } from "./config.ts";
import { Neighbor, type NeighborHost } from "./neighbor.ts";

export type Effect =
  /** The caller must follow up with onConnected() or onClosed(). */
  | { type: "connect"; connection: number; neighbor: NeighborConfig }
  /** The caller must call onWritten() once all bytes are sent. */
  | { type: "send"; connection: number; bytes: Uint8Array }
  /**
   * The caller must close the connection after its pending writes, and need not call onClosed().
   */
  | { type: "close"; connection: number }
  | { type: "log"; neighbor: string; message: string };

export interface SpeakerOptions {
  /** A monotonic clock in milliseconds. */
  now(): number;
  /** Returns a uniform random number in [0, 1). */
  random(): number;
  /**
   * Set after a restart: the maximum milliseconds to defer route selection while waiting for
   * End-of-RIB.
   */
  selectionDeferralTime?: number;
  /**
   * Neighbours to which BGP only connects once BFD is up. After a restart, the neighbour's old BFD
   * session has yet to time out. The timeout would end the new BGP session, and a second
   * consecutive failure deletes the retained routes (RFC 4724 section 4.2).
   */
  awaitingBfd?: readonly Uint8Array[];
  /** A connection's local address, if it replaces the configured address as the next hop. */
  localAddress?(connection: number): Uint8Array | undefined;
}

/**
 * The maximum milliseconds to wait for BFD before connecting to a neighbour. There is a limit
 * because the peer may not run BFD.
 */
const BFD_WAIT = 10_000;

/** The source ID of local routes. 0 is unused. */
const LOCAL_SOURCE = 1;

export class Speaker {
  readonly attributes = new SharedAttributes();
  readonly ribs: readonly [Rib, Rib];
  readonly fibs: readonly [Fib, Fib];
  readonly #config: SpeakerConfig;
  readonly #o: SpeakerOptions;
  readonly #sources: (Source | undefined)[];
  readonly #awaitingBfd: Set<string>;
  readonly #startedAt: number;
  #neighbors: ReadonlySet<Neighbor> = new Set();
  readonly #self: LocalRouter & { clusterId: number };
  readonly #connections = new Map<number, Neighbor>();
  #effects: Effect[] = [];
  #lastConnection = 0;
  /** The deadline for deferring route selection. */
  #restartUntil: number;
  #localRoutes: readonly OriginatedRoute[] = [];
  /** Next hops whose resolution has changed. */
  readonly #changedNextHops = new Set<NextHop>();

  constructor(config: SpeakerConfig, options: SpeakerOptions) {
    this.#config = config;
    this.#o = options;
    this.#awaitingBfd = new Set(options.awaitingBfd?.map((address) => address.join(".")));
    this.#startedAt = options.now();
    const { as, identifier, clusterId, addresses } = config;
    this.#self = { as, identifier, clusterId, addresses };
    const localSource: Source = {
      kind: "local",
      identifier,
      address: new Uint8Array(0),
      isReflectorClient: false,
    };
    this.#sources = [undefined, localSource];
    const rib = (family: Family) =>
      new Rib(
        family,
        Math.floor(options.random() * 2 ** 32),
        this.attributes,
        (sourceId) => this.#sources[sourceId]!,
      );
    this.ribs = [rib(IPV4), rib(IPV6)];
    const fib = (family: Family) =>
      new Fib(this.ribs[family], this.attributes, {
        priority: config.priority[family],
        maxPaths: config.maxPaths,
      });
    this.fibs = [fib(IPV4), fib(IPV6)];
    this.#restartUntil =
      options.selectionDeferralTime === undefined
        ? 0
        : options.now() + options.selectionDeferralTime;
    this.configure(config);
  }

  get neighbors(): Iterable<Neighbor> {
    return this.#neighbors;
  }

  get identifier(): number {
    return this.#config.identifier;
  }

  sourceOf(sourceId: number): Source {
    return this.#sources[sourceId]!;
  }

  get isRestarting(): boolean {
    return this.#o.now() < this.#restartUntil;
  }

  /** Updates neighbours and routes. The AS, identifier, addresses and priorities cannot change. */
  configure({
    neighbors,
    routes,
    fibExcludedCidrs,
    clusterId,
  }: Pick<SpeakerConfig, "neighbors" | "routes" | "fibExcludedCidrs" | "clusterId">): void {
    const clusterIdChanged = this.#self.clusterId !== clusterId;
    this.#self.clusterId = clusterId;
    for (const fib of this.fibs) fib.exclude(fibExcludedCidrs);
    const known = new Map([...this.#neighbors].map((n) => [n.address.join("."), n]));
    const retained = new Set<Neighbor>();
    const added: NeighborConfig[] = [];
    for (const config of neighbors) {
      // Match by address, because a peer's name can change, for example when a mesh node becomes a
      // route reflector.
      const neighbor = known.get(config.address.join("."));
      if (neighbor && isSameSession(neighbor.config, config)) {
        neighbor.reconfigure(config, clusterIdChanged);
        retained.add(neighbor);
      } else added.push(config);
    }
    for (const neighbor of known.values()) {
      if (retained.has(neighbor)) continue;
      const isReplaced = added.some(
        ({ address }) => Buffer.compare(address, neighbor.address) === 0,
      );
      neighbor.remove(
        notification(
          Code.cease,
          isReplaced ? Cease.otherConfigurationChange : Cease.peerDeconfigured,
        ),
      );
      this.#sources[neighbor.sourceId] = undefined;
    }
    this.#advertise(routes);
    this.#neighbors = new Set([...retained, ...added.map((config) => this.#add(config))]);
  }

  #add(config: NeighborConfig): Neighbor {
    const free = this.#sources.indexOf(undefined, LOCAL_SOURCE);
    const neighbor = new Neighbor(
      config,
      free < 0 ? this.#sources.length : free,
      this.#neighborHost(),
    );
    this.#sources[neighbor.sourceId] = neighbor;
    const now = this.#o.now();
    // Waiting longer than the restart time would not preserve any routes.
    const maxWait = this.#awaitingBfd.has(config.address.join("."))
      ? Math.min(BFD_WAIT, config.restartTime * 1000)
      : 0;
    neighbor.peer.start(now, Math.max(0, this.#startedAt + maxWait - now));
    return neighbor;
  }

  /** Ends all sessions with a NOTIFICATION. */
  stop(reason: Notification = shutdownNotification(Cease.administrativeShutdown)): void {
    for (const { peer } of this.#neighbors) peer.stop(reason, this.#o.now());
  }

  onConnected(connection: number): void {
    this.#connections.get(connection)?.peer.onConnected(connection, this.#o.now());
  }

  /**
   * Registers an incoming connection from this address. Returns its ID, or undefined if it is
   * rejected.
   */
  accept(address: Uint8Array): number | undefined {
    const neighbor = [...this.#neighbors].find((n) => Buffer.compare(n.address, address) === 0);
    if (!neighbor) return undefined;
    const connection = ++this.#lastConnection;
    this.#connections.set(connection, neighbor);
    if (neighbor.peer.accept(connection, this.#o.now())) return connection;
    this.#connections.delete(connection);
    return undefined;
  }

  onData(connection: number, bytes: Uint8Array): void {
    this.#connections.get(connection)?.peer.onData(connection, bytes, this.#o.now());
  }

  /** Reports that all bytes of a connection are written. */
  onWritten(connection: number): void {
    const neighbor = this.#connections.get(connection);
    if (neighbor?.peer.connection === connection) neighbor.onWritten();
  }

  /** Reports that a connection or an attempt has ended. */
  onClosed(connection: number, reason?: string): void {
    const neighbor = this.#connections.get(connection);
    this.#connections.delete(connection);
    neighbor?.peer.onClosed(connection, this.#o.now(), reason);
  }

  /**
   * Starts the session of a neighbour that was waiting for BFD. Also called at startup for
   * neighbours that BFD does not monitor.
   */
  bfdUp(address: Uint8Array): void {
    if (!this.#awaitingBfd.delete(address.join("."))) return;
    for (const neighbor of this.#neighbors)
      if (!neighbor.isDisabled && Buffer.compare(neighbor.address, address) === 0)
        neighbor.peer.start(this.#o.now());
  }

  /** @param independent the peer's Control Plane Independent bit */
  bfdDown(address: Uint8Array, independent: boolean): void {
    for (const neighbor of this.#neighbors)
      if (Buffer.compare(neighbor.address, address) === 0) neighbor.bfdDown(independent);
  }

  /** Sets a next hop's gateways. Undefined means unreachable. */
  setGateways(hop: NextHop, gateways: readonly Gateway[] | undefined, cost: number): void {
    hop.gateways = gateways;
    hop.cost = cost;
    this.#changedNextHops.add(hop);
  }

  /** Re-evaluates the routes whose next hops have changed. */
  #recheck(): void {
    if (this.#changedNextHops.size === 0) return;
    for (const rib of this.ribs)
      rib.markDirtyWhere((accepted) =>
        this.#changedNextHops.has(this.attributes.nextHopOf(accepted)),
      );
    this.#changedNextHops.clear();
    for (const neighbor of this.#neighbors)
      for (const family of families)
        if (neighbor.config.import[family].matchesInterfaces) neighbor.reimport(family);
  }

  nextDeadline(): number {
    let next = this.isRestarting ? this.#restartUntil : Number.POSITIVE_INFINITY;
    for (const neighbor of this.#neighbors) next = Math.min(next, neighbor.nextDeadline());
    return next;
  }

  tick(): void {
    const now = this.#o.now();
    for (const neighbor of this.#neighbors) neighbor.tick(now);
  }

  /** Selects routes, and sends as many updates as the connections accept. */
  processChanges(): void {
    this.#recheck();
    if (this.isRestarting) {
      if (![...this.#neighbors].every((n) => n.isInitialSyncDone)) return;
      this.#restartUntil = 0;
    }
    for (const family of families) {
      const rib = this.ribs[family];
      if (rib.isDecided) continue;
      const neighbors = [...this.#neighbors];
      rib.decide((prefix) => {
        this.fibs[family].markDirty(prefix);
        for (const neighbor of neighbors) neighbor.markDirty(family, prefix);
      });
    }
    for (const neighbor of this.#neighbors) neighbor.flush();
  }

  /** Returns the effects since the last call, in order. */
  takeEffects(): Effect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects.flatMap((effect): Effect | [] => {
      if (effect.type !== "connect") return effect;
      // The neighbor may have been removed or renamed since.
      const neighbor = this.#connections.get(effect.connection);
      return neighbor ? { ...effect, neighbor: neighbor.config } : [];
    });
  }

  /** Replaces the local routes. */
  #advertise(routes: readonly OriginatedRoute[]): void {
    const prefixBytesOf = ({ network }: OriginatedRoute) => ({
      bytes: bytesOf({ family: network.family, value: network.base }),
      at: 0,
      length: network.prefix,
    });
    const ribOf = ({ network }: OriginatedRoute) =>
      this.ribs[network.family === "IPv4" ? IPV4 : IPV6];
    const key = (r: OriginatedRoute) => `${r.network.family} ${r.network.base}/${r.network.prefix}`;
    const retained = new Set(routes.map(key));
    for (const route of this.#localRoutes)
      if (!retained.has(key(route))) ribOf(route).withdraw(LOCAL_SOURCE, prefixBytesOf(route), 0);
    for (const route of routes) {
      const id = this.attributes.add(route.attributes);
      ribOf(route).announce(
        LOCAL_SOURCE,
        prefixBytesOf(route),
        0,
        id,
        id,
        Math.floor(this.#o.now() / 1000),
      );
      this.attributes.release(id);
    }
    this.#localRoutes = routes;
  }

  #neighborHost(): NeighborHost {
    return {
      self: this.#self,
      priority: this.#config.priority,
      ribs: this.ribs,
      attributes: this.attributes,
      ...this.#o,
      sourceOf: (sourceId) => this.sourceOf(sourceId),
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
      log: (neighbor, message) =>
        this.#effects.push({ type: "log", neighbor: neighbor.config.name, message }),
    };
  }
}

/** Whether a configuration change needs no session reset. */
function isSameSession(a: NeighborConfig, b: NeighborConfig): boolean {
  const sessionKey = ({
    remoteAs,
    localAs,
    families: exchanged,
    holdTime,
    keepaliveTime,
    addPaths,
  }: NeighborConfig) =>
    JSON.stringify([remoteAs, localAs, exchanged, holdTime, keepaliveTime, addPaths]);
  return sessionKey(a) === sessionKey(b);
}

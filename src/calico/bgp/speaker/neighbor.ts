// Connects one peer's session to the RIB: it imports received routes, and exports selected ones.
import type { Attributes } from "../model/attributes.ts";
import { afiOf, type Family, families, IPV4, IPV6, UNICAST } from "../model/family.ts";
import { Cease, Code, type Notification, notification } from "../model/notification.ts";
import { isValidNextHop, type LocalRouter, mayExport, outgoing, type Recipient } from "../policy/export.ts";
import type { Source } from "../rib/decision.ts";
import type { Rib } from "../rib/rib.ts";
import type { SharedAttributes } from "../rib/shared-attributes.ts";
import { type Negotiated, Peer, type PeerSettings } from "../session/peer.ts";
import { encodeRouteRefresh } from "../wire/control-messages.ts";
import { eachPrefix, type Nlri } from "../wire/nlri.ts";
import type { Capabilities } from "../wire/open.ts";
import type { UpdateMessage } from "../wire/update.ts";
import type { NeighborConfig } from "./config.ts";
import { ImportBatch } from "./import-batch.ts";
import { type Memo, Outbox } from "./outbox.ts";

/** The parts of the speaker that a neighbour uses. */
export interface NeighborHost {
  self: LocalRouter;
  ribs: readonly [Rib, Rib];
  attributes: SharedAttributes;
  /** The default kernel priority, by family. */
  priority: readonly [number, number];
  sourceOf(number: number): Source;
  /** Returns the time on a monotonic clock, in milliseconds. */
  now(): number;
  random(): number;
  localAddress?(connection: number): Uint8Array | undefined;
  /** The speaker itself has restarted, and waits for its peers' routes. */
  isRestarting(): boolean;
  connect(neighbor: Neighbor): number;
  send(connection: number, bytes: Uint8Array): void;
  close(connection: number): void;
  log(neighbor: Neighbor, message: string): void;
}

/** The maximum milliseconds that stale routes are kept after the session is back (RFC 4724 section 4.2). */
const STALE_TIME = 360_000;

/** The SendHoldTime in milliseconds (RFC 9687). */
const SEND_HOLD_TIME = 480_000;

export class Neighbor implements Source {
  config: NeighborConfig;
  /** The neighbour's source ID in the RIB. */
  readonly number: number;
  readonly peer: Peer;
  readonly #host: NeighborHost;
  /** The current session, or the last one while its routes are retained. */
  session: Negotiated | undefined;
  #recipient: Recipient | undefined;
  /** The time of the last state change, on the speaker's clock. */
  since: number;
  #outboxes: readonly (Outbox | undefined)[] = [undefined, undefined];
  /** When the pending write started, or Infinity if no write is pending. */
  #busySince = Number.POSITIVE_INFINITY;
  #isDisabled = false;
  /** The number of UPDATE errors that did not end the session. */
  #faults = 0;
  /** The number of routes received from the peer, by family. */
  readonly received = [0, 0];
  readonly #stale = new Set<Family>();
  #staleUntil = Number.POSITIVE_INFINITY;
  /** The families for which End-of-RIB was received. */
  readonly #endOfRibReceived = new Set<Family>();

  constructor(config: NeighborConfig, number: number, host: NeighborHost) {
    this.config = config;
    this.number = number;
    this.#host = host;
    this.since = host.now();
    const { remoteAs, localAs: _, ...timers } = config;
    const settings: PeerSettings = {
      ...timers,
      localAs: this.localAs,
      ...(remoteAs === undefined ? {} : { remoteAs }),
      identifier: host.self.identifier,
    };
    this.peer = new Peer(
      settings,
      {
        connect: () => host.connect(this),
        send: host.send,
        close: host.close,
        capabilities: () => this.#capabilities(),
        established: (session) => this.#established(session),
        down: (notified) => this.#down(notified),
        update: (message) => this.#update(message),
        refresh: (family) => this.#outboxes[family]?.resend(),
      },
      host.random,
    );
  }

  get kind(): "external" | "internal" {
    return this.session?.internal ? "internal" : "external";
  }
  get identifier(): number {
    return this.session?.remoteIdentifier ?? 0;
  }
  get address(): Uint8Array {
    return this.config.address;
  }
  get client(): boolean {
    return this.config.client;
  }

  /** The local AS for this peer. */
  get localAs(): number {
    return this.config.localAs ?? this.#host.self.as;
  }

  advertisedCount(family: Family): number {
    return this.#outboxes[family]?.count ?? 0;
  }

  /** Whether the prefix is advertised to the peer. */
  isAdvertised(family: Family, prefix: number): boolean {
    return this.#outboxes[family]?.has(prefix) ?? false;
  }

  /** Whether route selection after a restart no longer needs to wait for this peer. */
  get isComplete(): boolean {
    const { session } = this;
    if (this.peer.state !== "Established" || !session) return false;
    // A peer that has also restarted is waiting for this speaker.
    const waits = session.theirs.gracefulRestart?.restarted ?? true;
    return waits || [...session.families].every((family) => this.#endOfRibReceived.has(family));
  }

  next(): number {
    return Math.min(this.peer.next(), this.#staleUntil, this.#busySince + SEND_HOLD_TIME);
  }

  tick(now: number): void {
    this.peer.tick(now);
    if (now >= this.#busySince + SEND_HOLD_TIME) {
      this.#busySince = Number.POSITIVE_INFINITY;
      this.peer.reset(notification(Code.sendHoldTimer), now);
    }
    if (now < this.#staleUntil) return;
    for (const family of this.#stale) this.#dropStale(family);
    this.#staleUntil = Number.POSITIVE_INFINITY;
  }

  /** Called when all pending bytes are written. */
  written(): void {
    this.#busySince = Number.POSITIVE_INFINITY;
  }

  changed(family: Family, prefix: number): void {
    this.#outboxes[family]?.changed(prefix);
  }

  /** Sends the next batch of updates, unless a write is pending. */
  flush(): void {
    if (Number.isFinite(this.#busySince)) return;
    for (const outbox of this.#outboxes) {
      if (!outbox || outbox.isEmpty) continue;
      const messages = outbox.take();
      if (messages.length === 0) continue;
      this.#busySince = this.#host.now();
      this.peer.counts.sent += messages.length;
      this.#host.send(this.peer.connection, Buffer.concat(messages));
      return;
    }
  }

  bfdDown(independent: boolean): void {
    if (this.peer.state === "Established") this.peer.reset(notification(Code.cease, Cease.bfdDown), this.#host.now());
    // Without the Control Plane Independent bit, BFD may only be down because of a graceful restart (RFC 5882 section 4.3.2).
    else if (independent) for (const family of [...this.#stale]) this.#dropStale(family);
  }

  /** Applies a configuration that needs no session reset. OPEN parameters apply to the next session. */
  reconfigure(config: NeighborConfig, clusterIdChanged = false): void {
    const before = this.config;
    this.config = config;
    if (this.session) this.#recipient = this.#asRecipient(this.session);
    const exportSettingsChanged = clusterIdChanged || before.client !== config.client || before.nextHop !== config.nextHop;
    const importSettingsChanged = clusterIdChanged || before.allowedLocalAs !== config.allowedLocalAs;
    for (const family of families) {
      if (importSettingsChanged || !before.import[family].equals(config.import[family])) this.reimport(family);
      if (exportSettingsChanged || !before.export[family].equals(config.export[family])) this.#outboxes[family]?.recheck();
    }
  }

  #asRecipient(session: Negotiated): Recipient {
    const { client, nextHop } = this.config;
    return { internal: session.internal, client, as: session.remoteAs, identifier: session.remoteIdentifier, nextHop };
  }

  /** Whether the peer is administratively disabled. */
  get isDisabled(): boolean {
    return this.#isDisabled;
  }

  disable(reason: Notification): void {
    this.#isDisabled = true;
    this.peer.stop(reason, this.#host.now());
    this.since = this.#host.now();
  }

  enable(): void {
    if (!this.#isDisabled) return;
    this.#isDisabled = false;
    this.since = this.#host.now();
    this.peer.start(this.#host.now());
  }

  restart(reason: Notification): void {
    this.peer.stop(reason, this.#host.now());
    this.#isDisabled = false;
    this.peer.start(this.#host.now());
  }

  /** Requests a route refresh, and resends our routes. */
  reload(): void {
    for (const family of this.session?.families ?? []) {
      this.#outboxes[family]?.resend();
      if (this.peer.state === "Established" && this.session!.theirs.routeRefresh) this.peer.send(encodeRouteRefresh(family));
    }
  }

  bestPathCount(family: Family): number {
    const rib = this.#host.ribs[family];
    let count = 0;
    for (let path = 1; path < rib.paths.end; path++)
      if (rib.paths.source[path] === this.number && rib.bestOf(rib.paths.prefix[path]!) === path) count++;
    return count;
  }

  /** Ends the session, and removes its routes. */
  remove(reason: Notification): void {
    this.peer.stop(reason, this.#host.now());
    for (const family of families) this.#drop(family);
  }

  #capabilities(): Capabilities {
    const { families: configuredFamilies, restartTime, addPaths } = this.config;
    const restarted = this.#host.isRestarting();
    return {
      families: new Set(configuredFamilies),
      fourOctetAs: true,
      routeRefresh: true,
      extendedNextHop: configuredFamilies.includes(IPV4) && this.#host.self.addresses[IPV6] !== undefined,
      // Forwarding state is preserved, because routes stay in the kernel.
      ...(restartTime > 0
        ? {
            gracefulRestart: {
              restarted,
              time: Math.min(restartTime, 4095),
              families: new Map(configuredFamilies.map((f) => [f, restarted])),
            },
          }
        : {}),
      addPath: new Map(addPaths ? configuredFamilies.map((family) => [family, { send: true, receive: true }]) : []),
    };
  }

  #established(session: Negotiated): void {
    const { ribs, attributes, now } = this.#host;
    this.session = session;
    this.since = now();
    this.#recipient = this.#asRecipient(session);
    this.#busySince = Number.POSITIVE_INFINITY;
    this.#endOfRibReceived.clear();
    const forwardingState = session.theirs.gracefulRestart?.families;
    for (const family of [...this.#stale]) if (!session.families.has(family) || !forwardingState?.get(family)) this.#dropStale(family);
    if (this.#stale.size > 0) this.#staleUntil = now() + STALE_TIME;
    this.#outboxes = families.map((family) =>
      session.families.has(family)
        ? new Outbox({
            ...{ rib: ribs[family], attributes, session },
            outgoing: (path, memo) => this.#outgoing(family, path, memo),
          })
        : undefined,
    );
    this.#host.log(this, "session established");
  }

  #down(notified: boolean): void {
    const session = this.session!;
    this.since = this.#host.now();
    this.#busySince = Number.POSITIVE_INFINITY;
    for (const outbox of this.#outboxes) outbox?.clear();
    this.#outboxes = [undefined, undefined];
    this.#endOfRibReceived.clear();
    const restart = this.config.restartTime > 0 && !notified ? session.theirs.gracefulRestart : undefined;
    for (const family of session.families) {
      // Routes that are still stale from the previous restart are deleted.
      if (this.#stale.has(family)) this.#dropStale(family);
      if (!restart?.families.has(family)) this.#drop(family);
      else {
        this.#host.ribs[family].markStale(this.number);
        this.#stale.add(family);
      }
    }
    if (restart && this.#stale.size > 0) this.#staleUntil = this.#host.now() + restart.time * 1000;
    this.#host.log(
      this,
      `session ended: ${this.peer.lastError ?? "connection closed"}${restart ? "; its routes are kept while it restarts" : ""}`,
    );
  }

  #drop(family: Family): void {
    this.#host.ribs[family].drop(this.number);
    this.received[family] = 0;
    this.#stale.delete(family);
  }

  #dropStale(family: Family): void {
    this.received[family]! -= this.#host.ribs[family].drop(this.number, true);
    this.#stale.delete(family);
  }

  #update({ withdrawn, announced, endOfRib, faults }: UpdateMessage): void {
    for (const fault of faults) {
      // Log only at powers of two, so that a peer cannot fill the disk.
      const count = ++this.#faults;
      if ((count & (count - 1)) === 0) this.#host.log(this, `UPDATE: ${fault}${count === 1 ? "" : ` (fault ${count} of this peer)`}`);
    }
    for (const nlri of withdrawn) {
      const rib = this.#host.ribs[nlri.family];
      eachPrefix(nlri, (path, length, at) => {
        if (rib.withdraw(this.number, { bytes: nlri.bytes, at, length }, path)) this.received[nlri.family]!--;
      });
    }
    for (const { nlri, attributes } of announced) this.#announced(nlri, attributes);
    if (endOfRib === undefined) return;
    this.#endOfRibReceived.add(endOfRib);
    if (this.#stale.has(endOfRib)) this.#dropStale(endOfRib);
  }

  #announced(nlri: Nlri, attributes: Attributes): void {
    const { family, bytes } = nlri;
    const { ribs, attributes: shared, now } = this.#host;
    const [rib, seconds] = [ribs[family], Math.floor(now() / 1000)];
    const received = shared.add(attributes);
    const batch = this.#importBatch(family);
    eachPrefix(nlri, (path, length, at) => {
      const accepted = batch.of(received, () => rib.prefixes.read(bytes, at, length));
      if (rib.announce(this.number, { bytes, at, length }, path, received, accepted, seconds)) this.received[family]!++;
    });
    batch.release();
    shared.release(received);
    const limit = this.config.maxPrefixes;
    if (limit === undefined || this.received[family]! <= limit) return;
    const data = Uint8Array.of(0, afiOf[family], UNICAST, limit >>> 24, (limit >>> 16) & 0xff, (limit >>> 8) & 0xff, limit & 0xff);
    this.peer.reset(notification(Code.cease, Cease.maximumPrefixes, data), now());
  }

  #importBatch(family: Family): ImportBatch {
    const { attributes, self, priority } = this.#host;
    const from = { internal: this.session!.internal, allowedLocalAs: this.config.allowedLocalAs };
    return new ImportBatch({
      attributes,
      from,
      self: { ...self, as: this.localAs },
      filter: this.config.import[family],
      priority: priority[family],
    });
  }

  /** Reruns the import policy for all of the peer's routes. */
  reimport(family: Family): void {
    if (!this.session) return;
    const rib = this.#host.ribs[family];
    const batch = this.#importBatch(family);
    rib.reconsider(this.number, (path) => batch.of(rib.paths.received[path]!, () => rib.prefixes.networkOf(rib.paths.prefix[path]!)));
    batch.release();
  }

  #outgoing(family: Family, path: number, memo: Memo): Attributes | undefined {
    const { ribs, attributes: shared, self, sourceOf, priority } = this.#host;
    const { paths, prefixes } = ribs[family];
    const [number, accepted] = [paths.source[path]!, paths.accepted[path]!];
    const source = sourceOf(number);
    if (source === this || !mayExport(source, this.#recipient!)) return undefined;
    let attributes = shared.get(accepted);
    const filter = this.config.export[family];
    if (!filter.isEmpty) {
      const verdict = filter.verdict({
        ...{ network: prefixes.networkOf(paths.prefix[path]!), attributes, priority: priority[family] },
        ...{ internal: this.session!.internal, fromPeer: source.kind !== "local" },
        links: (shared.hopOf(accepted).gateways ?? []).map(({ name }) => name),
      });
      if (verdict === null) return undefined;
      attributes = verdict ?? attributes;
    }
    return memo
      .getOrInsertComputed(attributes, () => new Map())
      .getOrInsertComputed(number, () => {
        const exported = outgoing(attributes, source, this.#recipient!, { ...self, as: this.localAs }, this.#nextHop(family));
        return exported && isValidNextHop(family, exported, this.session!.extendedNextHop) ? exported : undefined;
      });
  }

  /** Returns this host's next hop address for the peer. */
  #nextHop(family: Family): Uint8Array | undefined {
    const local = this.#host.localAddress?.(this.peer.connection);
    if (local?.length === (family === IPV4 ? 4 : 16)) return local;
    const { addresses } = this.#host.self;
    return addresses[family] ?? (this.session!.extendedNextHop ? addresses[IPV6] : undefined);
  }
}

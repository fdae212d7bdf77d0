// Connects one peer's session to the RIB: it imports received routes, and exports selected ones.
import type { Attributes } from "../model/attributes.ts";
import { afiOf, type Family, families, IPV4, IPV6, UNICAST } from "../model/family.ts";
import { Cease, Code, type Notification, notification } from "../model/notification.ts";
import {
  exportedAttributes,
  isValidNextHop,
  type LocalRouter,
  mayExport,
  type Recipient,
} from "../policy/export.ts";
import type { Source } from "../rib/decision.ts";
import type { Rib } from "../rib/rib.ts";
import type { SharedAttributes } from "../rib/shared-attributes.ts";
import { type NegotiatedSession, Peer, type PeerSettings } from "../session/peer.ts";
import { encodeRouteRefresh } from "../wire/control-messages.ts";
import { eachPrefix, type Nlri } from "../wire/nlri.ts";
import type { Capabilities } from "../wire/open.ts";
import type { UpdateMessage } from "../wire/update.ts";
import type { NeighborConfig } from "./config.ts";
import { ImportBatch } from "./import-batch.ts";
import { type ExportCache, Outbox } from "./outbox.ts";

/** The parts of the speaker that a neighbour uses. */
export interface NeighborHost {
  self: LocalRouter;
  ribs: readonly [Rib, Rib];
  attributes: SharedAttributes;
  /** The default kernel priority, by family. */
  priority: readonly [number, number];
  sourceOf(sourceId: number): Source;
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

/**
 * The maximum milliseconds that stale routes are kept after the session is back (RFC 4724 section
 * 4.2).
 */
const STALE_TIME = 360_000;

/** The SendHoldTime in milliseconds (RFC 9687). */
const SEND_HOLD_TIME = 480_000;

export class Neighbor implements Source {
  config: NeighborConfig;
  /** The neighbour's source ID in the RIB. */
  readonly sourceId: number;
  readonly peer: Peer;
  readonly #host: NeighborHost;
  /** The current session, or the last one while its routes are retained. */
  session: NegotiatedSession | undefined;
  #recipient: Recipient | undefined;
  /** The time of the last state change, on the speaker's clock. */
  since: number;
  #outboxes: readonly (Outbox | undefined)[] = [undefined, undefined];
  /** When the pending write started, or Infinity if no write is pending. */
  #writePendingSince = Number.POSITIVE_INFINITY;
  #isDisabled = false;
  /** The number of UPDATE errors that did not end the session. */
  #updateErrorCount = 0;
  /** The number of routes received from the peer, by family. */
  readonly receivedCounts = [0, 0];
  readonly #stale = new Set<Family>();
  #staleUntil = Number.POSITIVE_INFINITY;
  /** The families for which End-of-RIB was received. */
  readonly #endOfRibReceived = new Set<Family>();

  constructor(config: NeighborConfig, sourceId: number, host: NeighborHost) {
    this.config = config;
    this.sourceId = sourceId;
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
  get isReflectorClient(): boolean {
    return this.config.isReflectorClient;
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
  get isInitialSyncDone(): boolean {
    const { session } = this;
    if (this.peer.state !== "Established" || !session) return false;
    // A peer that has also restarted is waiting for this speaker.
    const isPeerWaiting = session.remoteCapabilities.gracefulRestart?.restarted ?? true;
    return (
      isPeerWaiting || [...session.families].every((family) => this.#endOfRibReceived.has(family))
    );
  }

  nextDeadline(): number {
    return Math.min(
      this.peer.nextDeadline(),
      this.#staleUntil,
      this.#writePendingSince + SEND_HOLD_TIME,
    );
  }

  tick(now: number): void {
    this.peer.tick(now);
    if (now >= this.#writePendingSince + SEND_HOLD_TIME) {
      this.#writePendingSince = Number.POSITIVE_INFINITY;
      this.peer.reset(notification(Code.sendHoldTimer), now);
    }
    if (now < this.#staleUntil) return;
    for (const family of this.#stale) this.#dropStale(family);
    this.#staleUntil = Number.POSITIVE_INFINITY;
  }

  /** Called when all pending bytes are written. */
  onWritten(): void {
    this.#writePendingSince = Number.POSITIVE_INFINITY;
  }

  markDirty(family: Family, prefix: number): void {
    this.#outboxes[family]?.markDirty(prefix);
  }

  /** Sends the next batch of updates, unless a write is pending. */
  flush(): void {
    if (Number.isFinite(this.#writePendingSince)) return;
    for (const outbox of this.#outboxes) {
      if (!outbox || outbox.isEmpty) continue;
      const messages = outbox.takeMessages();
      if (messages.length === 0) continue;
      this.#writePendingSince = this.#host.now();
      this.peer.messageCounts.sent += messages.length;
      this.#host.send(this.peer.connection, Buffer.concat(messages));
      return;
    }
  }

  bfdDown(independent: boolean): void {
    if (this.peer.state === "Established")
      this.peer.reset(notification(Code.cease, Cease.bfdDown), this.#host.now());
    // Without the Control Plane Independent bit, BFD may only be down because of a graceful restart
    // (RFC 5882 section 4.3.2).
    else if (independent) for (const family of [...this.#stale]) this.#dropStale(family);
  }

  /**
   * Applies a configuration that needs no session reset. OPEN parameters apply to the next session.
   */
  reconfigure(config: NeighborConfig, clusterIdChanged = false): void {
    const before = this.config;
    this.config = config;
    if (this.session) this.#recipient = this.#asRecipient(this.session);
    const exportSettingsChanged =
      clusterIdChanged ||
      before.isReflectorClient !== config.isReflectorClient ||
      before.nextHop !== config.nextHop;
    const importSettingsChanged =
      clusterIdChanged || before.allowedLocalAs !== config.allowedLocalAs;
    for (const family of families) {
      if (importSettingsChanged || !before.import[family].equals(config.import[family]))
        this.reimport(family);
      if (exportSettingsChanged || !before.export[family].equals(config.export[family]))
        this.#outboxes[family]?.reapplyExportPolicy();
    }
  }

  #asRecipient(session: NegotiatedSession): Recipient {
    const { isReflectorClient, nextHop } = this.config;
    return {
      internal: session.internal,
      isReflectorClient,
      as: session.remoteAs,
      identifier: session.remoteIdentifier,
      nextHop,
    };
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
      if (this.peer.state === "Established" && this.session!.remoteCapabilities.routeRefresh)
        this.peer.send(encodeRouteRefresh(family));
    }
  }

  bestPathCount(family: Family): number {
    const rib = this.#host.ribs[family];
    let count = 0;
    for (let path = 1; path < rib.paths.idLimit; path++)
      if (rib.paths.source[path] === this.sourceId && rib.bestOf(rib.paths.prefix[path]!) === path)
        count++;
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
      extendedNextHop:
        configuredFamilies.includes(IPV4) && this.#host.self.addresses[IPV6] !== undefined,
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
      addPath: new Map(
        addPaths ? configuredFamilies.map((family) => [family, { send: true, receive: true }]) : [],
      ),
    };
  }

  #established(session: NegotiatedSession): void {
    const { ribs, attributes, now } = this.#host;
    this.session = session;
    this.since = now();
    this.#recipient = this.#asRecipient(session);
    this.#writePendingSince = Number.POSITIVE_INFINITY;
    this.#endOfRibReceived.clear();
    const forwardingState = session.remoteCapabilities.gracefulRestart?.families;
    for (const family of [...this.#stale])
      if (!session.families.has(family) || !forwardingState?.get(family)) this.#dropStale(family);
    if (this.#stale.size > 0) this.#staleUntil = now() + STALE_TIME;
    this.#outboxes = families.map((family) =>
      session.families.has(family)
        ? new Outbox({
            rib: ribs[family],
            attributes,
            session,
            exportPath: (path, memo) => this.#exportPath(family, path, memo),
          })
        : undefined,
    );
    this.#host.log(this, "session established");
  }

  #down(notified: boolean): void {
    const session = this.session!;
    this.since = this.#host.now();
    this.#writePendingSince = Number.POSITIVE_INFINITY;
    for (const outbox of this.#outboxes) outbox?.clear();
    this.#outboxes = [undefined, undefined];
    this.#endOfRibReceived.clear();
    const restart =
      this.config.restartTime > 0 && !notified
        ? session.remoteCapabilities.gracefulRestart
        : undefined;
    for (const family of session.families) {
      // Routes that are still stale from the previous restart are deleted.
      if (this.#stale.has(family)) this.#dropStale(family);
      if (!restart?.families.has(family)) this.#drop(family);
      else {
        this.#host.ribs[family].markStale(this.sourceId);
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
    this.#host.ribs[family].removeRoutesFrom(this.sourceId);
    this.receivedCounts[family] = 0;
    this.#stale.delete(family);
  }

  #dropStale(family: Family): void {
    this.receivedCounts[family]! -= this.#host.ribs[family].removeRoutesFrom(this.sourceId, true);
    this.#stale.delete(family);
  }

  #update({ withdrawn, announced, endOfRib, faults }: UpdateMessage): void {
    for (const fault of faults) {
      // Log only at powers of two, so that a peer cannot fill the disk.
      const count = ++this.#updateErrorCount;
      if ((count & (count - 1)) === 0)
        this.#host.log(
          this,
          `UPDATE: ${fault}${count === 1 ? "" : ` (fault ${count} of this peer)`}`,
        );
    }
    for (const nlri of withdrawn) {
      const rib = this.#host.ribs[nlri.family];
      eachPrefix(nlri, (path, length, at) => {
        if (rib.withdraw(this.sourceId, { bytes: nlri.bytes, at, length }, path))
          this.receivedCounts[nlri.family]!--;
      });
    }
    for (const { nlri, attributes } of announced) this.#importRoutes(nlri, attributes);
    if (endOfRib === undefined) return;
    this.#endOfRibReceived.add(endOfRib);
    if (this.#stale.has(endOfRib)) this.#dropStale(endOfRib);
  }

  #importRoutes(nlri: Nlri, attributes: Attributes): void {
    const { family, bytes } = nlri;
    const { ribs, attributes: shared, now } = this.#host;
    const [rib, seconds] = [ribs[family], Math.floor(now() / 1000)];
    const received = shared.add(attributes);
    const batch = this.#importBatch(family);
    eachPrefix(nlri, (path, length, at) => {
      const accepted = batch.applyPolicy(received, () => rib.prefixes.read(bytes, at, length));
      if (rib.announce(this.sourceId, { bytes, at, length }, path, received, accepted, seconds))
        this.receivedCounts[family]!++;
    });
    batch.release();
    shared.release(received);
    const limit = this.config.maxPrefixes;
    if (limit === undefined || this.receivedCounts[family]! <= limit) return;
    const data = Uint8Array.of(
      0,
      afiOf[family],
      UNICAST,
      limit >>> 24,
      (limit >>> 16) & 0xff,
      (limit >>> 8) & 0xff,
      limit & 0xff,
    );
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
    rib.reapplyImportPolicy(this.sourceId, (path) =>
      batch.applyPolicy(rib.paths.receivedAttributes[path]!, () =>
        rib.prefixes.networkOf(rib.paths.prefix[path]!),
      ),
    );
    batch.release();
  }

  #exportPath(family: Family, path: number, memo: ExportCache): Attributes | undefined {
    const { ribs, attributes: shared, self, sourceOf, priority } = this.#host;
    const { paths, prefixes } = ribs[family];
    const [sourceId, accepted] = [paths.source[path]!, paths.acceptedAttributes[path]!];
    const source = sourceOf(sourceId);
    if (source === this || !mayExport(source, this.#recipient!)) return undefined;
    let attributes = shared.get(accepted);
    const filter = this.config.export[family];
    if (!filter.isEmpty) {
      const verdict = filter.evaluate({
        network: prefixes.networkOf(paths.prefix[path]!),
        attributes,
        priority: priority[family],
        internal: this.session!.internal,
        fromPeer: source.kind !== "local",
        links: (shared.nextHopOf(accepted).gateways ?? []).map(({ name }) => name),
      });
      if (verdict === null) return undefined;
      attributes = verdict ?? attributes;
    }
    return memo
      .getOrInsertComputed(attributes, () => new Map())
      .getOrInsertComputed(sourceId, () => {
        const exported = exportedAttributes(
          attributes,
          source,
          this.#recipient!,
          { ...self, as: this.localAs },
          this.#nextHop(family),
        );
        return exported && isValidNextHop(family, exported, this.session!.extendedNextHop)
          ? exported
          : undefined;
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

// A peer's side of the routes: what it sends goes into the tables, and what it has
// to know comes out of them.
import type { Attributes } from "../model/attributes.ts";
import { afiOf, type Family, families, IPV4, IPV6, UNICAST } from "../model/family.ts";
import { Cease, Code, type Notification, notification } from "../model/notification.ts";
import { fits, mayLearn, outgoing, type Recipient, type Self } from "../policy/export.ts";
import type { Source } from "../rib/decision.ts";
import type { Rib } from "../rib/rib.ts";
import type { SharedAttributes } from "../rib/shared-attributes.ts";
import { type Negotiated, Peer, type PeerSettings } from "../session/peer.ts";
import { eachPrefix, type Nlri } from "../wire/nlri.ts";
import type { Capabilities } from "../wire/open.ts";
import { encodeRouteRefresh } from "../wire/others.ts";
import type { UpdateMessage } from "../wire/update.ts";
import { Acceptance } from "./accept.ts";
import type { NeighborConfig } from "./config.ts";
import { type Memo, Outbox } from "./outbox.ts";

/** What a neighbour has of its speaker. */
export interface Surroundings {
  self: Self;
  ribs: readonly [Rib, Rib];
  attributes: SharedAttributes;
  /** Of routes in the kernel for which no filter sets another, by family. */
  priority: readonly [number, number];
  /** Whose number it is in the tables. */
  sourceOf(number: number): Source;
  /** Milliseconds. */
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

/** The most milliseconds that routes of a peer which is back wait for their confirmation (RFC 4724 section 4.2). */
const STALE = 360_000;

/** Milliseconds after which a peer that reads nothing is given up, whatever it says (RFC 9687). */
const SEND_HOLD = 480_000;

export class Neighbor implements Source {
  config: NeighborConfig;
  /** What its routes are marked with in the tables. */
  readonly number: number;
  readonly peer: Peer;
  readonly #s: Surroundings;
  /** Of the session, or of the last one while its routes are kept. */
  session: Negotiated | undefined;
  #recipient: Recipient | undefined;
  /** Since when it is in its state, of the speaker's clock. */
  since: number;
  #outboxes: readonly (Outbox | undefined)[] = [undefined, undefined];
  /** Since when bytes are on their way, and more have to wait; infinite while none are. */
  #busySince = Number.POSITIVE_INFINITY;
  #isDisabled = false;
  /** Messages with something wrong that didn't end the session. */
  #faults = 0;
  /** Routes that it has sent, by family. */
  readonly received = [0, 0];
  readonly #stale = new Set<Family>();
  #staleUntil = Number.POSITIVE_INFINITY;
  /** Families of which it has sent all routes. */
  readonly #complete = new Set<Family>();

  constructor(config: NeighborConfig, number: number, surroundings: Surroundings) {
    this.config = config;
    this.number = number;
    this.#s = surroundings;
    this.since = surroundings.now();
    const { remoteAs, localAs: _, ...timers } = config;
    const settings: PeerSettings = {
      ...timers,
      localAs: this.localAs,
      ...(remoteAs === undefined ? {} : { remoteAs }),
      identifier: surroundings.self.identifier,
    };
    this.peer = new Peer(
      settings,
      {
        connect: () => surroundings.connect(this),
        send: surroundings.send,
        close: surroundings.close,
        capabilities: () => this.#capabilities(),
        established: (session) => this.#established(session),
        down: (notified) => this.#down(notified),
        update: (message) => this.#update(message),
        refresh: (family) => this.#outboxes[family]?.resend(),
      },
      surroundings.random,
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

  /** The AS that this speaker is in for it. */
  get localAs(): number {
    return this.config.localAs ?? this.#s.self.as;
  }

  /** Routes that it has from here. */
  sent(family: Family): number {
    return this.#outboxes[family]?.count ?? 0;
  }

  /** Whether it has a route to the prefix from here. */
  knows(family: Family, prefix: number): boolean {
    return this.#outboxes[family]?.has(prefix) ?? false;
  }

  /** Whether nothing more is to be expected of it before routes are chosen after a restart. */
  get isComplete(): boolean {
    const { session } = this;
    if (this.peer.state !== "Established" || !session) return false;
    // One that has restarted too waits for this speaker in turn.
    const waits = session.theirs.gracefulRestart?.restarted ?? true;
    return waits || [...session.families].every((family) => this.#complete.has(family));
  }

  next(): number {
    return Math.min(this.peer.next(), this.#staleUntil, this.#busySince + SEND_HOLD);
  }

  tick(now: number): void {
    this.peer.tick(now);
    if (now >= this.#busySince + SEND_HOLD) {
      this.#busySince = Number.POSITIVE_INFINITY;
      this.peer.reset(notification(Code.sendHoldTimer), now);
    }
    if (now < this.#staleUntil) return;
    for (const family of this.#stale) this.#dropStale(family);
    this.#staleUntil = Number.POSITIVE_INFINITY;
  }

  /** The connection has taken all that it was given. */
  written(): void {
    this.#busySince = Number.POSITIVE_INFINITY;
  }

  changed(family: Family, prefix: number): void {
    this.#outboxes[family]?.changed(prefix);
  }

  /** Sends what it has to know, as much as a connection takes at once. */
  flush(): void {
    if (Number.isFinite(this.#busySince)) return;
    for (const outbox of this.#outboxes) {
      if (!outbox || outbox.isEmpty) continue;
      const messages = outbox.take();
      if (messages.length === 0) continue;
      this.#busySince = this.#s.now();
      this.peer.counts.sent += messages.length;
      this.#s.send(this.peer.connection, Buffer.concat(messages));
      return;
    }
  }

  /** BFD has found it dead. @param independent its BFD goes on without its routing daemon */
  lost(independent: boolean): void {
    if (this.peer.state === "Established") this.peer.reset(notification(Code.cease, Cease.bfdDown), this.#s.now());
    // A daemon that restarts may end its BFD too, and comes back for its routes (RFC 5882 section 4.3.2).
    else if (independent) for (const family of [...this.#stale]) this.#dropStale(family);
  }

  /** Takes another configuration, which the session can go on with; what concerns its beginning holds from the next one on. */
  reconfigure(config: NeighborConfig, isOtherCluster = false): void {
    const before = this.config;
    this.config = config;
    if (this.session) this.#recipient = this.#asRecipient(this.session);
    const isOtherPeer = isOtherCluster || before.client !== config.client || before.nextHop !== config.nextHop;
    const isOtherSender = isOtherCluster || before.allowedLocalAs !== config.allowedLocalAs;
    for (const family of families) {
      if (isOtherSender || !before.import[family].equals(config.import[family])) this.reimport(family);
      if (isOtherPeer || !before.export[family].equals(config.export[family])) this.#outboxes[family]?.recheck();
    }
  }

  #asRecipient(session: Negotiated): Recipient {
    const { client, nextHop } = this.config;
    return { internal: session.internal, client, as: session.remoteAs, identifier: session.remoteIdentifier, nextHop };
  }

  /** Somebody has ended the session until somebody begins it again. */
  get isDisabled(): boolean {
    return this.#isDisabled;
  }

  disable(why: Notification): void {
    this.#isDisabled = true;
    this.peer.stop(why, this.#s.now());
    this.since = this.#s.now();
  }

  enable(): void {
    if (!this.#isDisabled) return;
    this.#isDisabled = false;
    this.since = this.#s.now();
    this.peer.start(this.#s.now());
  }

  restart(why: Notification): void {
    this.peer.stop(why, this.#s.now());
    this.#isDisabled = false;
    this.peer.start(this.#s.now());
  }

  /** Has both sides send all their routes again. */
  reload(): void {
    for (const family of this.session?.families ?? []) {
      this.#outboxes[family]?.resend();
      if (this.peer.state === "Established" && this.session!.theirs.routeRefresh) this.peer.send(encodeRouteRefresh(family));
    }
  }

  /** Its routes that are taken. */
  preferred(family: Family): number {
    const rib = this.#s.ribs[family];
    let count = 0;
    for (let path = 1; path < rib.paths.end; path++)
      if (rib.paths.source[path] === this.number && rib.bestOf(rib.paths.prefix[path]!) === path) count++;
    return count;
  }

  /** Ends all, with its routes. */
  remove(why: Notification): void {
    this.peer.stop(why, this.#s.now());
    for (const family of families) this.#drop(family);
  }

  #capabilities(): Capabilities {
    const { families: wanted, restartTime, addPaths } = this.config;
    const restarted = this.#s.isRestarting();
    return {
      families: new Set(wanted),
      fourOctetAs: true,
      routeRefresh: true,
      extendedNextHop: wanted.includes(IPV4) && this.#s.self.addresses[IPV6] !== undefined,
      // Routes stay in the kernel meanwhile.
      ...(restartTime > 0
        ? { gracefulRestart: { restarted, time: Math.min(restartTime, 4095), families: new Map(wanted.map((f) => [f, restarted])) } }
        : {}),
      addPath: new Map(addPaths ? wanted.map((family) => [family, { send: true, receive: true }]) : []),
    };
  }

  #established(session: Negotiated): void {
    const { ribs, attributes, now } = this.#s;
    this.session = session;
    this.since = now();
    this.#recipient = this.#asRecipient(session);
    this.#busySince = Number.POSITIVE_INFINITY;
    this.#complete.clear();
    const kept = session.theirs.gracefulRestart?.families;
    for (const family of [...this.#stale]) if (!session.families.has(family) || !kept?.get(family)) this.#dropStale(family);
    if (this.#stale.size > 0) this.#staleUntil = now() + STALE;
    this.#outboxes = families.map((family) =>
      session.families.has(family)
        ? new Outbox({
            ...{ rib: ribs[family], attributes, session },
            outgoing: (path, memo) => this.#outgoing(family, path, memo),
          })
        : undefined,
    );
    this.#s.log(this, "session established");
  }

  #down(notified: boolean): void {
    const session = this.session!;
    this.since = this.#s.now();
    this.#busySince = Number.POSITIVE_INFINITY;
    for (const outbox of this.#outboxes) outbox?.clear();
    this.#outboxes = [undefined, undefined];
    this.#complete.clear();
    const restart = this.config.restartTime > 0 && !notified ? session.theirs.gracefulRestart : undefined;
    for (const family of session.families) {
      // What was not confirmed since the last restart is gone.
      if (this.#stale.has(family)) this.#dropStale(family);
      if (!restart?.families.has(family)) this.#drop(family);
      else {
        this.#s.ribs[family].markStale(this.number);
        this.#stale.add(family);
      }
    }
    if (restart && this.#stale.size > 0) this.#staleUntil = this.#s.now() + restart.time * 1000;
    this.#s.log(
      this,
      `session ended: ${this.peer.lastError ?? "connection closed"}${restart ? "; its routes are kept while it restarts" : ""}`,
    );
  }

  #drop(family: Family): void {
    this.#s.ribs[family].drop(this.number);
    this.received[family] = 0;
    this.#stale.delete(family);
  }

  #dropStale(family: Family): void {
    this.received[family]! -= this.#s.ribs[family].drop(this.number, true);
    this.#stale.delete(family);
  }

  #update({ withdrawn, announced, endOfRib, faults }: UpdateMessage): void {
    for (const fault of faults) {
      // The first, second, fourth, eighth …: a peer can't fill the disk with them.
      const count = ++this.#faults;
      if ((count & (count - 1)) === 0) this.#s.log(this, `UPDATE: ${fault}${count === 1 ? "" : ` (fault ${count} of this peer)`}`);
    }
    for (const nlri of withdrawn) {
      const rib = this.#s.ribs[nlri.family];
      eachPrefix(nlri, (path, length, at) => {
        if (rib.withdraw(this.number, { bytes: nlri.bytes, at, length }, path)) this.received[nlri.family]!--;
      });
    }
    for (const { nlri, attributes } of announced) this.#announced(nlri, attributes);
    if (endOfRib === undefined) return;
    this.#complete.add(endOfRib);
    if (this.#stale.has(endOfRib)) this.#dropStale(endOfRib);
  }

  #announced(nlri: Nlri, attributes: Attributes): void {
    const { family, bytes } = nlri;
    const { ribs, attributes: shared, now } = this.#s;
    const [rib, seconds] = [ribs[family], Math.floor(now() / 1000)];
    const received = shared.add(attributes);
    const acceptance = this.#acceptance(family);
    eachPrefix(nlri, (path, length, at) => {
      const accepted = acceptance.of(received, () => rib.prefixes.read(bytes, at, length));
      if (rib.announce(this.number, { bytes, at, length }, path, received, accepted, seconds)) this.received[family]!++;
    });
    acceptance.release();
    shared.release(received);
    const most = this.config.maxPrefixes;
    if (most === undefined || this.received[family]! <= most) return;
    const data = Uint8Array.of(0, afiOf[family], UNICAST, most >>> 24, (most >>> 16) & 0xff, (most >>> 8) & 0xff, most & 0xff);
    this.peer.reset(notification(Code.cease, Cease.maximumPrefixes, data), now());
  }

  #acceptance(family: Family): Acceptance {
    const { attributes, self, priority } = this.#s;
    const from = { internal: this.session!.internal, allowedLocalAs: this.config.allowedLocalAs };
    return new Acceptance({
      attributes,
      from,
      self: { ...self, as: this.localAs },
      filter: this.config.import[family],
      priority: priority[family],
    });
  }

  /** Asks the import policy again, for all that the peer has sent. */
  reimport(family: Family): void {
    if (!this.session) return;
    const rib = this.#s.ribs[family];
    const acceptance = this.#acceptance(family);
    rib.reconsider(this.number, (path) => acceptance.of(rib.paths.received[path]!, () => rib.prefixes.networkOf(rib.paths.prefix[path]!)));
    acceptance.release();
  }

  #outgoing(family: Family, path: number, memo: Memo): Attributes | undefined {
    const { ribs, attributes: shared, self, sourceOf, priority } = this.#s;
    const { paths, prefixes } = ribs[family];
    const [number, accepted] = [paths.source[path]!, paths.accepted[path]!];
    const source = sourceOf(number);
    if (source === this || !mayLearn(source, this.#recipient!)) return undefined;
    let attributes = shared.get(accepted);
    const filter = this.config.export[family];
    if (!filter.isEmpty) {
      const verdict = filter.verdict({
        ...{ network: prefixes.networkOf(paths.prefix[path]!), attributes, priority: priority[family] },
        ...{ internal: this.session!.internal, fromPeer: source.kind !== "local" },
        links: (shared.hopOf(accepted).ways ?? []).map(({ name }) => name),
      });
      if (verdict === null) return undefined;
      attributes = verdict ?? attributes;
    }
    return memo
      .getOrInsertComputed(attributes, () => new Map())
      .getOrInsertComputed(number, () => {
        const made = outgoing(attributes, source, this.#recipient!, { ...self, as: this.localAs }, this.#nextHop(family));
        return made && fits(family, made, this.session!.extendedNextHop) ? made : undefined;
      });
  }

  /** This host, for packets that the peer sends. */
  #nextHop(family: Family): Uint8Array | undefined {
    const local = this.#s.localAddress?.(this.peer.connection);
    if (local?.length === (family === IPV4 ? 4 : 16)) return local;
    const { addresses } = this.#s.self;
    return addresses[family] ?? (this.session!.extendedNextHop ? addresses[IPV6] : undefined);
  }
}

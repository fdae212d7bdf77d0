// Holds a host's BFD sessions, and demultiplexes packets to them (RFC 5880 section 6.3, RFC 5881
// section 3).
import { decodePacket, encodePacket, type State } from "./packet.ts";
import { BfdSession, type BfdTimers } from "./session.ts";

export interface BfdNeighbor {
  /** There is one session per address. */
  address: string;
  /** The local address. By default the kernel chooses it. */
  source?: string;
  /** The interface name. */
  link: string;
  timers: BfdTimers;
}

export interface SessionsOptions {
  send(neighbor: BfdNeighbor, bytes: Uint8Array): void;
  /** @param independent whether the neighbour's BFD is independent of its control plane */
  onStateChange(address: string, state: State, diagnostic: number, independent: boolean): void;
  /**
   * Called when the negotiated transmit interval or detection time changes. Both are in
   * milliseconds.
   */
  timersNegotiated(address: string, interval: number, timeout: number): void;
  /** Returns a uniform random number in [0, 1). */
  random(): number;
}

interface Entry {
  neighbor: BfdNeighbor;
  session: BfdSession;
  /** The timers that were last reported. */
  reportedTimers: string;
}

export class BfdSessions {
  readonly #o: SessionsOptions;
  readonly #byAddress = new Map<string, Entry>();
  readonly #byDiscriminator = new Map<number, Entry>();

  constructor(options: SessionsOptions) {
    this.#o = options;
  }

  /** Replaces the set of monitored neighbours. */
  configure(neighbors: readonly BfdNeighbor[], now: number): void {
    const desired = new Map(neighbors.map((n) => [n.address, n]));
    for (const [address, { neighbor, session }] of this.#byAddress) {
      const next = desired.get(address);
      if (next?.source === neighbor.source && next) continue;
      session.adminDown();
      this.#byAddress.delete(address);
      this.#byDiscriminator.delete(session.discriminator);
    }
    for (const neighbor of neighbors) {
      const known = this.#byAddress.get(neighbor.address);
      if (!known) this.#add(neighbor, now);
      else if (JSON.stringify(known.neighbor.timers) !== JSON.stringify(neighbor.timers)) {
        known.neighbor = neighbor;
        known.session.configure(neighbor.timers, now);
      }
    }
  }

  #add(neighbor: BfdNeighbor, now: number): void {
    const { random, send, onStateChange } = this.#o;
    let discriminator = 0;
    while (discriminator === 0 || this.#byDiscriminator.has(discriminator))
      discriminator = Math.floor(random() * 2 ** 32);
    const effects = {
      send: (packet: Parameters<typeof encodePacket>[0]) =>
        send(entry.neighbor, encodePacket(packet)),
      onStateChange: (state: State, diagnostic: number) =>
        onStateChange(neighbor.address, state, diagnostic, entry.session.isControlPlaneIndependent),
    };
    const entry: Entry = {
      neighbor,
      session: new BfdSession(discriminator, neighbor.timers, effects, random, now),
      reportedTimers: "",
    };
    this.#byAddress.set(neighbor.address, entry);
    this.#byDiscriminator.set(discriminator, entry);
  }

  /** Handles a datagram from a host on the same link. */
  handleDatagram(address: string, bytes: Uint8Array, now: number): void {
    const packet = decodePacket(bytes);
    if (!packet) return;
    const entry =
      packet.yourDiscriminator === 0
        ? this.#byAddress.get(address)
        : this.#byDiscriminator.get(packet.yourDiscriminator);
    // The source address must match the session.
    if (entry?.neighbor.address !== address) return;
    entry.session.handlePacket(packet, now);
    const { sendInterval, detectionTime } = entry.session;
    const times = `${sendInterval} ${detectionTime}`;
    if (times === entry.reportedTimers) return;
    entry.reportedTimers = times;
    this.#o.timersNegotiated(address, sendInterval, detectionTime);
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { session } of this.#byAddress.values())
      next = Math.min(next, session.nextDeadline());
    return next;
  }

  tick(now: number): void {
    for (const { session } of this.#byAddress.values())
      if (session.nextDeadline() <= now) session.tick(now);
  }

  /** Sends AdminDown to all neighbours. */
  shutdown(): void {
    for (const { session } of this.#byAddress.values()) session.adminDown();
    this.#byAddress.clear();
    this.#byDiscriminator.clear();
  }
}

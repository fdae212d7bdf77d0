// A simulated network that delays, reorders, duplicates and drops messages. Each direction of a
// link can be cut.
import type { Message } from "../messages.ts";
import { decodeMessages, encodeMessages } from "../wire.ts";
import type { SavedState } from "./disk.ts";
import type { Random } from "./random.ts";
import type { Schedule } from "./schedule.ts";

export interface Packet {
  message: Message;
  /** The state that goes along with a snapshot message. */
  state: SavedState | undefined;
}

export interface NetworkConditions {
  /** Milliseconds that a message takes. */
  minDelay: number;
  maxDelay: number;
  drop: number;
  duplicate: number;
  /** The probability that a copy arrives much later. */
  lateDuplicate: number;
  /** Whether messages of a link keep their order, as on a connection. */
  ordered: boolean;
}

export const healthyNetwork: NetworkConditions = {
  minDelay: 0.2,
  maxDelay: 2,
  drop: 0,
  duplicate: 0,
  lateDuplicate: 0,
  ordered: true,
};

/** Encodes a directed link as a number. String keys took a fifth of the run time. */
const linkOf = (from: bigint, to: bigint): number => Number(from) * 0x10000 + Number(to);

export class SimNetwork {
  readonly #random: Random;
  readonly #schedule: Schedule;
  readonly #deliver: (to: bigint, packet: Packet) => void;
  readonly #cut = new Set<number>();
  readonly #lastArrival = new Map<number, number>();
  /** Some runs round-trip messages through the wire codec. */
  readonly #encodes: boolean;
  conditions: NetworkConditions = healthyNetwork;

  constructor(random: Random, schedule: Schedule, deliver: (to: bigint, packet: Packet) => void) {
    this.#random = random;
    this.#schedule = schedule;
    this.#deliver = deliver;
    this.#encodes = random.chance(0.1);
  }

  isCut(from: bigint, to: bigint): boolean {
    return this.#cut.size > 0 && this.#cut.has(linkOf(from, to));
  }

  cut(from: bigint, to: bigint): void {
    this.#cut.add(linkOf(from, to));
  }

  heal(): void {
    this.#cut.clear();
  }

  /** Sends a packet, and returns its delay in milliseconds, or undefined if it is lost. */
  send(packet: Packet): number | undefined {
    const { from, to } = packet.message;
    const { drop, duplicate, lateDuplicate } = this.conditions;
    const mayDuplicate = packet.message.type !== "propose";
    if (mayDuplicate && lateDuplicate > 0 && this.#random.chance(lateDuplicate))
      this.#arrive(packet, this.#random.between(50, 1500));
    if (this.isCut(from, to) || this.#random.chance(drop)) return undefined;
    const delay = this.#transmit(this.#encodes ? this.#encoded(packet) : packet);
    // Proposals are not idempotent, and real connections do not duplicate them.
    if (mayDuplicate && this.#random.chance(duplicate)) this.#transmit(packet);
    return delay;
  }

  #encoded({ message, state }: Packet): Packet {
    return { message: decodeMessages(encodeMessages([message]))[0]!, state };
  }

  #transmit(packet: Packet): number {
    const { from, to } = packet.message;
    let delay = this.#random.between(this.conditions.minDelay, this.conditions.maxDelay);
    // A snapshot takes longer.
    if (packet.state) delay *= this.#random.between(2, 20);
    else if (this.conditions.ordered) {
      const link = linkOf(from, to);
      const arrival = Math.max(this.#schedule.now + delay, this.#lastArrival.get(link) ?? 0);
      this.#lastArrival.set(link, arrival);
      delay = arrival - this.#schedule.now;
    }
    this.#arrive(packet, delay);
    return delay;
  }

  /** Cutting a link also drops its in-flight messages. */
  #arrive(packet: Packet, delay: number): void {
    const { from, to } = packet.message;
    this.#schedule.after(delay, () => {
      if (!this.isCut(from, to)) this.#deliver(to, packet);
    });
  }
}

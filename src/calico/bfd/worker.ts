// The thread that watches neighbours: packets have to leave in time, however long
// the routing daemon takes for a table of routes.
import { bindNearUdp } from "../../platform/linux/near-datagrams.ts";
import type { UdpSocket } from "../../platform/sockets.ts";
import { type BfdNeighbor, BfdSessions } from "./sessions.ts";

/** Neighbours to watch from now on; "end": none any more. */
export type Order = readonly BfdNeighbor[] | "end";

export type Report =
  | { type: "changed"; address: string; state: number; why: number; independent: boolean }
  | { type: "agreed"; address: string; interval: number; timeout: number }
  /** A packet can't leave, in words. */
  | { type: "trouble"; message: string }
  /** It could not do as it was told. */
  | { type: "refused"; message: string }
  | { type: "ended" };

const PORT = 3784;
/** Where packets come from (RFC 5881 section 4). */
const sources = { first: 49_152, last: 65_535 } as const;
const IPV4_ANY = "0.0.0.0";
const IPV6_ANY = "::";

const tell = (report: Report) => postMessage(report);

const familyOf = (address: string) => (address.includes(":") ? IPV6_ANY : IPV4_ANY);
/** An IPv4 address as a socket of both families has it. */
const plain = (address: string) => address.replace(/^::ffff:(?=\d+\.)/, "").split("%")[0]!;

const handler = (received: (address: string, data: Uint8Array) => void) => ({
  data: (_: UdpSocket, data: Buffer, __: number, address: string) => received(plain(address), data),
  // A neighbour that doesn't listen is one that says nothing.
  error: () => undefined,
});

class Watch {
  #listener: UdpSocket | undefined;
  /** A socket for each session, by the addresses of both ends. */
  #senders = new Map<string, UdpSocket>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #trouble = "";
  readonly #sessions = new BfdSessions({
    random: Math.random,
    send: (neighbor, bytes) => this.#send(neighbor, bytes),
    changed: (address, state, why, independent) => tell({ type: "changed", address, state, why, independent }),
    agreed: (address, interval, timeout) => tell({ type: "agreed", address, interval, timeout }),
  });

  async configure(neighbors: readonly BfdNeighbor[]): Promise<void> {
    this.#listener ??= await this.#listen();
    const before = this.#senders;
    this.#senders = new Map(before);
    const wanted = new Set(neighbors.map(keyOf));
    for (const neighbor of neighbors) {
      const key = keyOf(neighbor);
      if (!this.#senders.has(key)) this.#senders.set(key, await openSender(neighbor));
    }
    this.#sessions.configure(neighbors, performance.now());
    for (const [key, sender] of before) {
      if (wanted.has(key)) continue;
      sender.close();
      this.#senders.delete(key);
    }
    this.#wait();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#sessions.end();
    for (const socket of [...this.#senders.values(), this.#listener]) socket?.close();
  }

  async #listen(): Promise<UdpSocket> {
    const take = handler((address, data) => {
      this.#sessions.received(address, data, performance.now());
      this.#wait();
    });
    try {
      return await bindNearUdp({ host: IPV6_ANY, port: PORT }, take);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EADDRINUSE")
        throw new Error(`UDP port ${PORT} is in use by another program`, { cause: error });
      // A kernel without IPv6.
      return await bindNearUdp({ host: IPV4_ANY, port: PORT }, take);
    }
  }

  #send(neighbor: BfdNeighbor, bytes: Uint8Array): void {
    try {
      this.#senders.get(keyOf(neighbor))!.send(bytes, PORT, neighbor.address);
    } catch (error) {
      // Such as that the link is down. The session finds out by itself; people are told once.
      const message = `${neighbor.address}: ${(error as Error).message}`;
      if (message !== this.#trouble) tell({ type: "trouble", message });
      this.#trouble = message;
    }
  }

  #wait(): void {
    clearTimeout(this.#timer);
    const next = this.#sessions.next();
    if (!Number.isFinite(next)) return;
    this.#timer = setTimeout(
      () => {
        this.#sessions.tick(performance.now());
        this.#wait();
      },
      Math.max(0, next - performance.now()),
    );
  }
}

const keyOf = ({ address, source = "" }: BfdNeighbor) => `${source} ${address}`;

/** A socket at a free port of those that BFD sends from. */
async function openSender({ address, source = familyOf(address) }: BfdNeighbor): Promise<UdpSocket> {
  const count = sources.last - sources.first + 1;
  const start = Math.floor(Math.random() * count);
  for (let i = 0; ; i++) {
    try {
      return await bindNearUdp(
        { host: source, port: sources.first + ((start + i) % count) },
        handler(() => undefined),
      );
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE" || i === count) throw error;
    }
  }
}

const watch = new Watch();
/** One order after the other. */
let turn: Promise<void> = Promise.resolve();
self.onmessage = ({ data: order }: MessageEvent<Order>) => {
  turn = turn
    .then(() => (order === "end" ? watch.end() : watch.configure(order)))
    .catch((error: Error) => tell({ type: "refused", message: error.message }))
    .then(() => (order === "end" ? tell({ type: "ended" }) : undefined));
};

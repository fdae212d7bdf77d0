import { expect, test } from "bun:test";
import { seeded } from "../../testing/seed.ts";
import { decodePacket, encodePacket, State, stateNames } from "./packet.ts";
import type { BfdTimers } from "./session.ts";
import { type BfdNeighbor, BfdSessions } from "./sessions.ts";

const timers: BfdTimers = {
  minimumRecvInterval: 100,
  minimumSendInterval: 100,
  idleSendInterval: 1000,
  multiplier: 3,
};

/** Hosts "a" and "b" on a link that takes a millisecond. */
class Link {
  now = 0;
  readonly log: string[] = [];
  isCut = false;
  /** The number of packets sent. Tests reset it. */
  sent = 0;
  readonly #random = seeded(Number(process.env.KUBUN_SEED ?? 1));
  #inFlight: { at: number; to: string; from: string; bytes: Uint8Array }[] = [];
  readonly hosts = new Map<string, BfdSessions>();

  start(name: string): BfdSessions {
    const sessions = new BfdSessions({
      random: this.#random,
      send: ({ address }, bytes) => {
        this.sent++;
        if (!this.isCut) this.#inFlight.push({ at: this.now + 1, to: address, from: name, bytes });
      },
      onStateChange: (address, state, reason) =>
        this.log.push(
          `${this.now} ${name}: ${address} ${stateNames[state]}${reason ? ` ${reason}` : ""}`,
        ),
      timersNegotiated: () => undefined,
    });
    this.hosts.set(name, sessions);
    return sessions;
  }

  watch(name: string, overrides: Partial<BfdTimers> = {}): void {
    const neighbor: BfdNeighbor = {
      address: name === "a" ? "b" : "a",
      link: "eth0",
      timers: { ...timers, ...overrides },
    };
    (this.hosts.get(name) ?? this.start(name)).configure([neighbor], this.now);
  }

  run(ms: number): void {
    for (const end = this.now + ms; this.now < end; this.now++) {
      const due = this.#inFlight.filter(({ at }) => at <= this.now);
      this.#inFlight = this.#inFlight.filter(({ at }) => at > this.now);
      for (const { to, from, bytes } of due)
        this.hosts.get(to)?.handleDatagram(from, bytes, this.now);
      for (const host of this.hosts.values()) host.tick(this.now);
    }
  }

  /** Returns the state changes since the last call, without their times. */
  take(): string[] {
    return this.log.splice(0).map((line) => line.replace(/^\d+ /, ""));
  }
}

test("a session comes up quickly in either order, and goes down after the detection time", () => {
  const link = new Link();
  link.watch("a");
  link.run(5000);
  link.watch("b");
  link.run(20);
  expect(link.take().sort()).toEqual(["a: b Up", "b: a Up"]);
  link.run(10_000);
  expect(link.take()).toEqual([]);
  // Each host sends every 75 to 100 ms.
  link.sent = 0;
  link.run(10_000);
  expect(link.sent).toBeWithin(200, 270);
  const cutAt = link.now;
  link.isCut = true;
  link.run(1000);
  const times = link.log.map((line) => Number.parseInt(line, 10) - cutAt);
  for (const time of times) expect(time).toBeWithin(200, 302);
  expect(link.take().sort()).toEqual(["a: b Down 1", "b: a Down 1"]);
  // While down, they send once a second.
  link.isCut = false;
  link.run(1010);
  expect(link.take().sort()).toEqual(["a: b Up", "b: a Up"]);
});

test("timers change without interrupting the session", () => {
  const link = new Link();
  link.watch("a");
  link.watch("b");
  link.run(1000);
  link.take();
  link.watch("a", { minimumSendInterval: 1000, multiplier: 5 });
  link.watch("b", { minimumRecvInterval: 400 });
  link.run(20_000);
  link.watch("a");
  link.run(20_000);
  expect(link.take()).toEqual([]);
});

test("AdminDown is announced, and a restarted peer is detected by its first packet", () => {
  const link = new Link();
  link.watch("a");
  link.watch("b");
  link.run(1000);
  link.take();
  link.hosts.get("b")!.shutdown();
  link.run(10);
  expect(link.take()).toEqual(["a: b Down 7"]);
  link.watch("b");
  link.run(10);
  link.take();
  link.start("b");
  link.watch("b");
  link.run(10);
  expect(link.take()).toEqual(["a: b Down 3", "a: b Up", "b: a Up"]);
});

test("packets that the RFC declares invalid are discarded", () => {
  const packet = {
    diagnostic: 0,
    state: State.down,
    poll: true,
    final: false,
    controlPlaneIndependent: true,
    demand: false,
    multiplier: 3,
    myDiscriminator: 7,
    yourDiscriminator: 0,
    desiredTx: 100_000,
    requiredRx: 2 ** 32 - 1,
  };
  const bytes = encodePacket(packet);
  expect(decodePacket(bytes)).toEqual(packet);
  const wrong = (at: number, value: number) =>
    decodePacket(Uint8Array.from(bytes, (byte, i) => (i === at ? value : byte)));
  const short = [decodePacket(bytes.subarray(0, 23)), wrong(3, 23), wrong(3, 25)];
  const rest = [
    wrong(0, 0x40),
    wrong(1, 0x65),
    wrong(1, 0x64),
    wrong(1, 0xc0),
    wrong(2, 0),
    wrong(7, 0),
  ];
  expect([...short, ...rest]).toEqual(Array(9).fill(undefined));
});

test("arbitrary packets can at most reset a session", () => {
  const random = seeded(Number(process.env.KUBUN_SEED ?? 1));
  const link = new Link();
  link.watch("a");
  link.watch("b");
  for (let i = 0; i < 20_000; i++) {
    const bytes = Uint8Array.from({ length: Math.floor(random() * 30) }, () =>
      Math.floor(random() * 256),
    );
    bytes.set([0x20, bytes[1]! & 0xfa, 3, 24].slice(0, bytes.length));
    link.hosts.get("a")!.handleDatagram(random() < 0.5 ? "b" : "c", bytes, link.now);
    if (i % 100 === 0) link.run(1);
  }
  // A forged packet may have announced a huge interval, so start a new session.
  link.hosts.get("a")!.configure([], link.now);
  link.watch("a");
  link.run(1000);
  link.take();
  link.run(5000);
  expect(link.take()).toEqual([]);
});

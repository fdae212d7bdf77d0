// Two peers connect to each other almost simultaneously, over a network with random delays that
// preserves each connection's order.
import { expect, test } from "bun:test";
import { seed, seeded } from "../../../testing/seed.ts";
import type { Capabilities } from "../wire/open.ts";
import { Peer } from "./peer.ts";

/** The network's maximum delay, in milliseconds. */
const MAX_DELAY = 4;
const MAX_START_OFFSET = 6;
/** Both sides must agree within this time, which excludes a backoff. */
const FAST_DEADLINE = 100;
/** After a failure, both sides must agree within this time. */
const RETRY_DEADLINE = 20_000;

interface End {
  side: Side;
  id: number;
  other: End;
  /** The arrival time of the last event that was sent to this end. */
  latest: number;
  isClosed: boolean;
}

interface Side {
  peer: Peer;
  ends: Map<number, End>;
  log: string[];
}

interface Outcome {
  logs: string[][];
  /** Whether both peers use the same connection. */
  agree: boolean;
}

interface Scenario {
  isGraceful: boolean;
  /** Whether a connection or an attempt is lost during the test. */
  breaks?: boolean;
  /** The duration in milliseconds. */
  until: number;
}

function simulate(from: number, { isGraceful, breaks = false, until }: Scenario): Outcome {
  const random = seeded(from);
  const queue: { at: number; act(): void }[] = [];
  let [now, lastId] = [0, 0];
  const schedule = (ms: number, act: () => void) => void queue.push({ at: now + ms, act });
  /** Delivers an event after all earlier ones for that end. */
  const arrive = (end: End, act: () => void) => {
    end.latest = Math.max(end.latest, now + random() * MAX_DELAY) + 1e-6;
    schedule(end.latest - now, act);
  };
  const capabilities: Capabilities = {
    families: new Set([0 as const]),
    fourOctetAs: true,
    routeRefresh: true,
    extendedNextHop: false,
    addPath: new Map(),
    ...(isGraceful
      ? { gracefulRestart: { restarted: false, time: 120, families: new Map() } }
      : {}),
  };
  const sides = [1, 2].map((identifier) => {
    const side: Side = { peer: undefined as never, ends: new Map(), log: [] };
    const settings = {
      localAs: 64_512,
      remoteAs: 64_512,
      identifier,
      idleHoldTime: [250, 30_000] as const,
      holdTime: 90_000,
      connectRetryTime: 5000,
      delayOpenTime: 0,
      passive: false,
    };
    const effects = {
      connect: () => connect(side),
      send(id: number, bytes: Uint8Array) {
        const { other } = side.ends.get(id)!;
        arrive(other, () => other.isClosed || other.side.peer.onData(other.id, bytes, now));
      },
      close(id: number) {
        const end = side.ends.get(id)!;
        end.isClosed = true;
        arrive(
          end.other,
          () =>
            end.other.isClosed ||
            end.other.id === 0 ||
            end.other.side.peer.onClosed(end.other.id, now),
        );
      },
      capabilities: () => capabilities,
      update() {},
      refresh() {},
      established: () => void side.log.push("up"),
      down: () => void side.log.push("down"),
    };
    side.peer = new Peer(settings, effects, random);
    return side;
  }) as [Side, Side];

  function connect(side: Side): number {
    const to = side === sides[0] ? sides[1] : sides[0];
    const near = { side, id: ++lastId, latest: now, isClosed: false } as End;
    const far: End = { side: to, id: 0, other: near, latest: now, isClosed: false };
    near.other = far;
    side.ends.set(near.id, near);
    arrive(far, () => {
      if (near.isClosed) return;
      far.id = ++lastId;
      to.ends.set(far.id, far);
      // The kernel completes the handshake before the program accepts the connection.
      arrive(near, () => near.isClosed || side.peer.onConnected(near.id, now));
      arrive(far, () => {
        if (to.peer.accept(far.id, now)) return;
        far.isClosed = true;
        arrive(
          near,
          () => near.isClosed || side.peer.onClosed(near.id, now, "Connection reset by peer"),
        );
      });
    });
    return near.id;
  }

  for (const { peer } of sides) schedule(random() * MAX_START_OFFSET, () => peer.start(now));
  const lose = (end: End) => {
    if (end.isClosed) return;
    end.isClosed = true;
    if (end.id !== 0) end.side.peer.onClosed(end.id, now);
  };
  if (breaks)
    schedule(random() * (MAX_START_OFFSET + 5 * MAX_DELAY), () => {
      const ends = sides.flatMap(({ ends }) => [...ends.values()]);
      const end = ends[Math.floor(random() * ends.length)];
      for (const each of end ? [end, end.other] : []) lose(each);
    });
  for (;;) {
    let next = queue.reduce((a, b) => (b.at < a.at ? b : a), { at: until, act() {} });
    for (const { peer } of sides)
      if (peer.nextDeadline() < next.at)
        next = { at: peer.nextDeadline(), act: () => peer.tick(now) };
    if (next.at >= until) break;
    const at = queue.indexOf(next);
    if (at >= 0) queue.splice(at, 1);
    now = next.at;
    next.act();
  }
  const [a, b] = sides.map(({ peer, ends }) => ends.get(peer.connection));
  return { logs: sides.map(({ log }) => log), agree: a !== undefined && a.other === b };
}

test("peers that connect simultaneously keep the same connection, at the first attempt", () => {
  const wrong: unknown[] = [];
  for (const isGraceful of [false, true])
    for (let i = 0; i < 2000; i++) {
      const { logs, agree } = simulate(seed * 10_000 + i, { isGraceful, until: FAST_DEADLINE });
      if (!agree || logs.some((log) => log.join() !== "up"))
        wrong.push({ i, isGraceful, logs, agree });
    }
  expect({ wrong: wrong.length, first: wrong[0] }).toEqual({ wrong: 0, first: undefined });
});

test("peers that lose a connection during a collision still establish a session", () => {
  const wrong: unknown[] = [];
  for (const isGraceful of [false, true])
    for (let i = 0; i < 1000; i++) {
      const { logs, agree } = simulate(seed * 10_000 + i, {
        isGraceful,
        breaks: true,
        until: RETRY_DEADLINE,
      });
      if (!agree || logs.some((log) => log.at(-1) !== "up"))
        wrong.push({ i, isGraceful, logs, agree });
    }
  expect({ wrong: wrong.length, first: wrong[0] }).toEqual({ wrong: 0, first: undefined });
});

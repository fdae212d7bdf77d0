import { expect, test } from "bun:test";
import { PingGuard, type PingPolicy } from "../http2/pings.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import { type ConnectionLimits, ConnectionTimeouts } from "./connection-timeouts.ts";

/** A fake clock, and a connection that records the calls to it. */
function setUp(limits: ConnectionLimits) {
  let now = 0;
  const done: string[] = [];
  const connection = {
    ended: false,
    established: true,
    streams: 1,
    lastStreamId: 1,
    backlog: 0,
    progress: 0,
    drain: () => void done.push("drain"),
    close: ({ message }: Http2Error) => void done.push(`close: ${message}`),
  };
  const timeouts = new ConnectionTimeouts(
    limits,
    () => now,
    () => 0.5,
  );
  const timed = { connection, terminate: () => void done.push("terminate") };
  timeouts.watch(timed);
  return {
    connection,
    /** Advances the clock, and returns the calls that the sweep made. */
    after(ms: number) {
      now += ms;
      timeouts.sweep();
      return done.splice(0);
    },
  };
}

test("a connection that sends nothing is closed after two minutes", () => {
  const { connection, after } = setUp({});
  connection.established = false;
  expect(after(119_999)).toEqual([]);
  expect(after(1)).toEqual([
    "close: no request within the time for a handshake (ENHANCE_YOUR_CALM)",
    "terminate",
  ]);
});

test("idleness counts from the last stream, and one drain is enough", () => {
  const { connection, after } = setUp({ maxIdle: 1000 });
  expect(after(5000)).toEqual([]);
  connection.streams = 0;
  expect(after(999)).toEqual([]);
  expect(after(1)).toEqual(["drain"]);
  expect(after(10_000)).toEqual([]);
});

test("requests between two sweeps count as activity", () => {
  const { connection, after } = setUp({ maxIdle: 1000 });
  connection.streams = 0;
  for (let i = 0; i < 5; i++) {
    connection.lastStreamId += 2;
    expect(after(999)).toEqual([]);
  }
  expect(after(999)).toEqual([]);
  expect(after(1)).toEqual(["drain"]);
});

test("an old connection is drained, and closed after the grace period", () => {
  const { after } = setUp({ maxAge: 1000, maxAgeGrace: 500 });
  expect(after(999)).toEqual([]);
  expect(after(1)).toEqual(["drain"]);
  expect(after(499)).toEqual([]);
  expect(after(1)).toEqual([
    "close: the connection has reached its age (ENHANCE_YOUR_CALM)",
    "terminate",
  ]);
});

test("a connection with a large backlog is closed only if it makes no progress", () => {
  const { connection, after } = setUp({});
  connection.backlog = 20 * 1024 * 1024;
  for (let i = 1; i < 5; i++) {
    connection.progress = i;
    expect(after(59_000)).toEqual([]);
  }
  expect(after(60_000)).toEqual([
    "close: the peer is not reading its responses (ENHANCE_YOUR_CALM)",
    "terminate",
  ]);
});

test("an ended connection has five seconds to flush its last frames", () => {
  const { connection, after } = setUp({});
  connection.ended = true;
  expect(after(1)).toEqual([]);
  expect(after(4999)).toEqual([]);
  expect(after(1)).toEqual(["terminate"]);
});

test("pings: grpc-go's policy", () => {
  /** Returns how many pings are accepted at the given interval. */
  const accepted = (policy: PingPolicy, interval: number, streams: number, responses = false) => {
    const guard = new PingGuard(policy);
    for (let i = 0; i < 100; i++) {
      try {
        guard.ping(i * interval, streams, responses ? i + 1 : 0);
      } catch (error) {
        expect([(error as Http2Error).code, error instanceof Http2Error]).toEqual([
          ErrorCode.ENHANCE_YOUR_CALM,
          true,
        ]);
        return i;
      }
    }
    return 100;
  };
  // The first ping and two strikes are tolerated.
  expect(accepted({}, 299_999, 1)).toBe(3);
  expect(accepted({}, 300_000, 1)).toBe(100);
  expect(accepted({ minInterval: 5000 }, 4999, 1)).toBe(3);
  expect(accepted({ minInterval: 5000 }, 5000, 1)).toBe(100);
  expect(accepted({ minInterval: 5000 }, 5000, 0)).toBe(3);
  expect(accepted({ minInterval: 5000, withoutStreams: true }, 5000, 0)).toBe(100);
  // A ping after a response is always allowed.
  expect(accepted({}, 1, 1, true)).toBe(100);
});

import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import type { ChannelEvents } from "../model/bytes.ts";
import { PING_TIMEOUT, PingedChannel } from "./pings.ts";

function start() {
  const clock = new SimulatedClock();
  const seen = { pings: 0, error: undefined as string | undefined };
  let peer: ChannelEvents;
  const channel = new PingedChannel(
    {
      start(events) {
        peer = events;
      },
      write: () => true,
      end() {},
      destroy: () => peer.closed(undefined),
      pause() {},
      resume() {},
    },
    clock,
  );
  channel.ping = () => {
    seen.pings++;
    channel.write(new Uint8Array(12));
  };
  channel.start({
    data() {},
    drain() {},
    closed(error) {
      seen.error = error?.message;
    },
  });
  return { clock, channel, seen, answer: () => peer.data(new Uint8Array(1)) };
}

test("a quiet connection is pinged within 5 s, and closed if no answer comes", () => {
  const { clock, seen, answer } = start();
  answer();
  clock.advance(5000);
  expect(seen).toEqual({ pings: 1, error: undefined });
  clock.advance(PING_TIMEOUT);
  expect(seen.error).toBe("the server has not answered pings for 60 s");
});

test("a connection is not pinged while it is busy, or paused for a slow reader", () => {
  const { clock, channel, seen, answer } = start();
  for (let i = 0; i < 10; i++) {
    answer();
    clock.advance(2000);
  }
  channel.pause();
  clock.advance(2 * PING_TIMEOUT);
  expect(seen).toEqual({ pings: 0, error: undefined });
});

test("pings may wait behind input that the command has not read", () => {
  const { clock, channel, seen, answer } = start();
  channel.write(new Uint8Array(1_000_000));
  clock.advance(2 * PING_TIMEOUT);
  expect(seen.error).toBeUndefined();
  answer();
  clock.advance(2 * PING_TIMEOUT);
  expect(seen.error).toContain("has not answered");
});

import { expect, test } from "bun:test";
import { untilTrue } from "../../testing/until.ts";
import { Session } from "./session.ts";

/** A session with one open stream and an unresponsive peer. */
function silent() {
  const seen = { pings: 0, closed: false };
  const pinged = Promise.withResolvers<void>();
  const connection = {
    streams: 1,
    output: { length: 0 },
    receive() {},
    ping() {
      seen.pings++;
      pinged.resolve();
    },
    close() {
      seen.closed = true;
    },
  };
  const session = new Session({ terminate() {} } as never, connection as never);
  return { seen, session, pinged: pinged.promise, [Symbol.dispose]: () => session.detach() };
}

test("keepalive closes the connection to an unresponsive peer", async () => {
  using peer = silent();
  peer.session.keepAlive({ interval: 20, timeout: 20 });
  await untilTrue(() => peer.seen.closed);
  expect(peer.seen.pings).toBe(1);
});

test("keepalive counts an ACK that arrived while this process was stalled", async () => {
  using peer = silent();
  peer.session.keepAlive({ interval: 30, timeout: 30 });
  await peer.pinged;
  Bun.sleepSync(150);
  // The event loop runs timers before it reads sockets.
  setTimeout(() => setImmediate(() => peer.session.data(new Uint8Array(17))), 0);
  await new Promise((resolve) => setTimeout(() => setImmediate(resolve), 0));
  expect(peer.seen.closed).toBe(false);
});

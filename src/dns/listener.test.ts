// One client must not exhaust the server's resources. Each loopback address is a client.
//
// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { untilTrue } from "../testing/until.ts";
import { withLengthPrefix } from "./frames.ts";
import type { Handler } from "./handler.ts";
import { Listener, MAX_PER_SOURCE } from "./listener.ts";
import { Metrics } from "./metrics.ts";
import type { Answer } from "./model/answer.ts";
import { Zone } from "./zone.ts";

const [GREEDY, OTHER] = ["127.0.0.2", "127.0.0.3"];

let listener: Listener;
/** Queries that wait for an upstream server; calling one answers it. */
let forwarded: (() => void)[];
const sockets: Socket[] = [];

beforeEach(async () => {
  forwarded = [];
  const answer = (query: Uint8Array): Answer | Promise<Answer> => {
    const echo = { bytes: Buffer.from(query), rcode: 0, type: 1 };
    return echo.bytes.includes("outside")
      ? new Promise((resolve) => forwarded.push(() => resolve(echo)))
      : echo;
  };
  listener = new Listener(
    { serveDns: answer } as unknown as Handler,
    new Zone({ domain: "cluster.local", ttl: 5, pods: "disabled" }),
    new Metrics(),
  );
  await listener.open({ host: "127.0.0.1", port: 0 });
});
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await listener.close();
});

/**
 * Resolves to the connection once a query on it is answered, or to undefined if the server closes
 * it.
 */
function served(localAddress: string): Promise<Socket | undefined> {
  const socket = connect({ host: "127.0.0.1", port: listener.port, localAddress });
  sockets.push(socket);
  socket.write(withLengthPrefix(Buffer.from("a name in the cluster")));
  return new Promise((resolve) => {
    socket.once("data", () => resolve(socket));
    for (const event of ["error", "close"]) socket.on(event, () => resolve(undefined));
  });
}

test("a client that has its share of TCP connections gets no more until it closes one, and others do", async () => {
  const open = await Promise.all(Array.from({ length: MAX_PER_SOURCE }, () => served(GREEDY)));
  expect(open.filter((socket) => socket === undefined)).toEqual([]);
  expect(await served(GREEDY)).toBeUndefined();
  expect(await served(OTHER)).toBeDefined();
  open[0]!.destroy();
  await untilTrue(async () => (await served(GREEDY)) !== undefined);
});

test("a client that has its share of forwarded queries is not served until one is answered, and others are", async () => {
  const forward = async (address: string, count: number) => {
    await using socket = createSocket("udp4");
    await once(socket.bind(0, address), "listening");
    // Send one at a time, so that no queue drops any.
    for (let i = 0; i < count; i++) {
      const before = forwarded.length;
      socket.send(`a name outside, number ${i}`, listener.port, "127.0.0.1");
      await untilTrue(() => forwarded.length > before);
    }
  };
  await forward(GREEDY, MAX_PER_SOURCE);
  expect(await served(GREEDY)).toBeUndefined();
  await forward(OTHER, 1);
  forwarded[0]!();
  await untilTrue(async () => (await served(GREEDY)) !== undefined);
});

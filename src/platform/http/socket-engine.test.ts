// When a connection is used again. The sockets are streams whose other end is the test.
import { afterEach, beforeEach, expect, jest, spyOn, test } from "bun:test";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { BunSocket } from "./bun-socket.ts";
import * as dialing from "./dial.ts";
import { MAX_DIALING } from "./dial-queue.ts";
import { type Hop, IDLE_TIMEOUT } from "./request.ts";
import { responseOf, SocketEngine, StaleConnection } from "./socket-engine.ts";

class Peer extends Duplex {
  request = "";
  isReferenced = true;
  /** False for a server that does not read. */
  reads = true;

  override _read(): void {}

  override _write(chunk: Buffer, _: string, done: () => void): void {
    this.request = chunk.toString();
    if (this.reads) done();
  }

  ref(): void {
    this.isReferenced = true;
  }

  unref(): void {
    this.isReferenced = false;
  }
}

const url = new URL("http://a.test/b?c");
const get: Hop = { method: "GET", url, fields: [] };
const head = (length: number, more = ""): string =>
  `HTTP/1.1 200 OK\r\ncontent-length: ${length}\r\n${more}\r\n`;

let undo: DisposableStack;
let engine: SocketEngine;
let peers: Peer[];
let dialed: string[];
/** Each connection attempt waits for it. */
let connected: Promise<void> | undefined;

beforeEach(() => {
  undo = new DisposableStack();
  engine = new SocketEngine({ url }, true);
  peers = [];
  dialed = [];
  connected = undefined;
  const open = (name: string) => async (): Promise<never> => {
    dialed.push(name);
    await connected;
    peers.push(new Peer());
    return peers.at(-1) as never;
  };
  undo.use(spyOn(BunSocket, "dial")).mockImplementation(open("dial"));
  undo.use(spyOn(dialing, "dialProxy")).mockImplementation(open("dialProxy"));
});
afterEach(() => {
  engine.close();
  undo.dispose();
});

/** Sends a request, to which the newest connection replies. Null closes it. */
async function exchange(reply: string | null, hop: Partial<Hop> = {}): Promise<Response> {
  const response = engine.send({ ...get, ...hop });
  response.catch(() => undefined);
  await turn();
  peers.at(-1)!.push(reply);
  return response;
}

test.each<[Partial<Hop>, string]>([
  [{}, "GET /b?c HTTP/1.1|Host: a.test||"],
  [{ method: "PUT", fields: [["host", "b"]] }, "PUT /b?c HTTP/1.1|Host: b|Content-Length: 0||"],
  [{ body: "ü" }, "GET /b?c HTTP/1.1|Host: a.test|Content-Length: 2||ü"],
])("a request with %j is framed", async (hop, text) => {
  await exchange(head(0), hop);
  expect(peers[0]!.request.replaceAll("\r\n", "|")).toBe(text);
});

test("a proxy that forwards gets the whole URL and its login", async () => {
  engine = new SocketEngine({ url, proxy: { url: "http://u:p@proxy.test" } }, true);
  await exchange(head(0));
  expect(dialed).toEqual(["dialProxy"]);
  expect(peers[0]!.request).toMatch(/^GET http:\/\/a.test\/b\?c .*Proxy-Authorization: Basic/s);
});

test("without keep-alive, a request says so once, and its connection is closed", async () => {
  engine = new SocketEngine({ url }, false);
  await exchange(head(0));
  await exchange(head(0), { fields: [["connection", "close"]] });
  for (const { request, destroyed } of peers)
    expect([request.match(/close/g), destroyed]).toEqual([["close"], true]);
});

test("a connection is used again after a whole response, and only then keeps the process alive", async () => {
  const unread = await exchange(`${head(2)}ab`);
  expect(peers[0]!.isReferenced).toBe(false);
  expect((await exchange(head(2), { method: "HEAD" })).body).toBeNull();
  const streamed = await exchange(`${head(2)}a`);
  expect(peers[0]!.isReferenced).toBe(true);
  peers[0]!.push("b");
  const chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n";
  expect([await unread.text(), await streamed.text()]).toEqual(["ab", "ab"]);
  const last = await exchange(chunked);
  peers[0]!.push("0\r\n\r\n");
  expect([await last.text(), dialed]).toEqual(["ab", ["dial"]]);
  engine.close();
  expect(peers[0]!.destroyed).toBe(true);
});

test.each<[string, () => Promise<unknown>]>([
  ["the server asks for that", () => exchange(head(0, "connection: close\r\n"))],
  ["more follows the response", () => exchange(`${head(0)}HTTP/1.1`)],
  ["the response is malformed", () => exchange("SSH-2.0\r\n\r\n").catch(String)],
  ["the body is canceled", async () => (await exchange(head(2))).body!.cancel()],
  [
    "the body is malformed",
    async () => {
      const response = await exchange("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nx\r\n");
      await expect(response.text()).rejects.toThrow();
    },
  ],
  [
    "the server has responded without reading the request",
    async () => {
      await exchange(head(0));
      peers[0]!.reads = false;
      await exchange(head(0));
    },
  ],
  [
    "the engine was closed during the response",
    async () => {
      const response = await exchange(head(1));
      engine.close();
      peers[0]!.push("a");
      await response.text();
    },
  ],
])("a connection is closed if %s", async (_, run) => {
  await run();
  expect(peers.map(({ destroyed }) => destroyed)).toEqual([true]);
});

test("an idle connection on which something arrives is replaced", async () => {
  await exchange(head(0));
  peers[0]!.push("HTTP/1.1 408 Timeout\r\n\r\n");
  await turn();
  expect((await exchange(head(0))).status).toBe(200);
  expect(peers.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});

test("only a used connection that ends without a response counts as stale", async () => {
  const fresh = await exchange(null).catch((error: unknown) => error);
  expect(fresh).toMatchObject({ code: "ECONNRESET" });
  expect(fresh).not.toBeInstanceOf(StaleConnection);
  await exchange(head(0));
  await expect(exchange(null)).rejects.toBeInstanceOf(StaleConnection);
});

test("an abort ends its own request with its reason, and no later one on the connection", async () => {
  const earlier = new AbortController();
  await exchange(head(0), { signal: earlier.signal });
  const own = new AbortController();
  const waiting = engine.send({ ...get, signal: own.signal }).catch((error: unknown) => error);
  earlier.abort("earlier");
  own.abort("own");
  expect([await waiting, peers[0]!.destroyed]).toEqual(["own", true]);
  await expect(engine.send({ ...get, signal: own.signal })).rejects.toBe("own");
  expect(peers[1]!.request).toBe("");
});

test("an abort closes the connection of a body that nobody reads", async () => {
  const aborted = new AbortController();
  const response = await exchange(`${head(2)}a`, { signal: aborted.signal });
  aborted.abort("stopping");
  expect(peers[0]!.destroyed).toBe(true);
  await expect(response.body!.getReader().read()).rejects.toBe("stopping");
});

test("at most 256 connections stay idle, each for its own time", () => {
  jest.useFakeTimers();
  undo.defer(() => jest.useRealTimers());
  const idle = Array.from({ length: 257 }, () => new Peer());
  for (const peer of idle) engine.adopt(peer as unknown as Socket);
  expect(idle.filter(({ destroyed }) => destroyed)).toEqual([idle[256]!]);
  jest.advanceTimersByTime(IDLE_TIMEOUT);
  expect(idle.every(({ destroyed }) => destroyed)).toBe(true);
});

test("watches that wait for connections delay no other request", async () => {
  connected = new Promise(() => {});
  for (let i = 0; i <= MAX_DIALING; i++) void engine.send({ ...get, duration: "long" });
  void engine.send(get);
  await turn();
  expect(dialed).toHaveLength(MAX_DIALING + 1);
});

test.each([101, 200, 204, 205, 600])(
  "a response keeps the status %d and its body",
  async (status) => {
    const response = responseOf({ status, statusText: "", fields: [["a b", "c"]] }, "text");
    expect([response.status, response.ok, await response.text()]).toEqual([
      status,
      status === 200 || status === 205,
      "text",
    ]);
  },
);

// Large bodies between sockets without TLS, which the gateway splices or writes without a copy.
import { afterEach, expect, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import http from "node:http";
import type net from "node:net";
import { nextTurn } from "../../platform/time/timers.ts";
import * as rawSocket from "../../rpc/transport/raw-socket.ts";
import { until } from "../../testing/until.ts";
import { backendRef, ingress } from "../testing.ts";
import { cleanUp, cleanups, gatewayWithRules, open, portOf, rawServer } from "./testing.ts";

afterEach(cleanUp);

const MB = 1_000_000;
/** More than the kernel's buffers hold between the backend and the client. */
const HUGE = 32 * MB;
const content = randomBytes(HUGE + 1000);

/** A response's body is a range of `content`, so that no two bodies are the same. */
const bodyOf = (from: number, length: number): Buffer => content.subarray(from, from + length);
const request = (from: number, length: number, quirk = ""): string =>
  `GET /${from}/${length}/${quirk} HTTP/1.1\r\nhost: a\r\n\r\n`;

function watchSplices(): () => rawSocket.Spliced[] {
  const splice = spyOn(rawSocket, "splice");
  cleanups.push(() => splice.mockRestore());
  return () => splice.mock.results.map(({ value }) => value as rawSocket.Spliced);
}

async function setUp(objects?: Parameters<typeof open>[1]) {
  const backends = new Set<net.Socket>();
  const port = await rawServer((text, socket) => {
    backends.add(socket);
    const [, from, length, quirk] = /^GET \/(\d+)\/(\d+)\/(\w*)/.exec(text)!;
    const body = bodyOf(Number(from), Number(length));
    const half = body.subarray(0, body.length / 2);
    socket.write(`HTTP/1.1 200 OK\r\ncontent-length: ${length}\r\n\r\n`);
    if (quirk === "close") socket.end(half);
    else if (quirk === "reset") socket.write(half, () => socket.resetAndDestroy());
    else if (quirk === "stall") socket.write(half);
    else if (quirk === "excess") socket.write(Buffer.concat([body, Buffer.from("HTTP/1.1 2")]));
    else socket.write(body);
  });
  return { ...(await open([port], objects)), backends, splices: watchSplices() };
}

/** Reads responses from one connection. */
class Reader {
  readonly #chunks: AsyncIterator<Buffer>;
  #unread: Buffer = Buffer.alloc(0);

  constructor(socket: net.Socket) {
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  /** Returns false when the connection has closed. */
  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next().catch(() => ({ value: undefined }));
    if (next.value) this.#unread = Buffer.concat([this.#unread, next.value]);
    return next.value !== undefined;
  }

  /**
   * Compares the next response's body with `expected`, and returns how many bytes arrived.
   * @param isSlow lets the gateway run several times between two reads
   */
  async compare(expected: Buffer, isSlow = false): Promise<number> {
    while (!this.#unread.includes("\r\n\r\n")) expect(await this.#fill()).toBe(true);
    expect(this.#unread.toString("latin1", 0, 15)).toBe("HTTP/1.1 200 OK");
    this.#unread = this.#unread.subarray(this.#unread.indexOf("\r\n\r\n") + 4);
    let at = 0;
    while (at < expected.length && (this.#unread.length > 0 || (await this.#fill()))) {
      const part = this.#unread.subarray(0, expected.length - at);
      if (!part.equals(expected.subarray(at, at + part.length)))
        throw new Error(`the body differs after ${at} bytes`);
      this.#unread = this.#unread.subarray(part.length);
      at += part.length;
      for (let turn = 0; isSlow && turn < 5; turn++) await nextTurn();
    }
    return at;
  }
}

const isLinux = process.platform === "linux";

test("bodies of any size arrive unchanged, on one connection at each side", async () => {
  const { connect, backends, splices, telemetry } = await setUp();
  const client = connect();
  const reader = new Reader(client);
  const lengths = [4 * MB, 1, 16_383, 16_384, 32_769, 100_000, 524_288, 557_057, 9 * MB, 100];
  for (const [from, length] of lengths.entries()) {
    client.write(request(from, length));
    expect(await reader.compare(bodyOf(from, length))).toBe(length);
  }
  expect(backends.size).toBe(1);
  expect(splices().some(({ taken }) => taken > 0)).toBe(isLinux);
  const total = lengths.reduce((sum, length) => sum + length);
  expect(telemetry.text()).toMatch(new RegExp(`gateway_response_bytes_total{.*} ${total}\n`));
});

test("pipelined requests get their bodies in order", async () => {
  const client = (await setUp()).connect();
  const reader = new Reader(client);
  client.write([1, 2, 3, 4].map((from) => request(from, 3 * MB)).join(""));
  for (const from of [1, 2, 3, 4]) expect(await reader.compare(bodyOf(from, 3 * MB))).toBe(3 * MB);
});

test("slow and fast readers at the same time each get their own bytes", async () => {
  const { connect, splices } = await setUp();
  const read = async (from: number) => {
    const client = connect();
    client.write(request(from, HUGE / 2));
    return await new Reader(client).compare(bodyOf(from, HUGE / 2), from % 2 === 1);
  };
  expect(await Promise.all([1, 2, 3].map(read))).toEqual([HUGE / 2, HUGE / 2, HUGE / 2]);
  expect(splices().some(({ unsent }) => unsent.length > 0)).toBe(isLinux);
});

test("a client that does not read holds up its backend, but no other client", async () => {
  const { connect, backends } = await setUp();
  const stalled = connect();
  stalled.write(request(1, HUGE));
  await until("the backend has the request", () => backends.size === 1);
  const other = connect();
  other.write(request(2, HUGE));
  expect(await new Reader(other).compare(bodyOf(2, HUGE))).toBe(HUGE);
  expect([...backends][0]!.writableLength).toBeGreaterThan(0);
  expect(await new Reader(stalled).compare(bodyOf(1, HUGE))).toBe(HUGE);
});

test.each(["destroy", "resetAndDestroy"] as const)(
  "when a client leaves by %s, its backend is closed, and the next client gets none of its bytes",
  async (leave) => {
    const { connect, backends, telemetry } = await setUp();
    const leaving = connect();
    leaving.write(request(1, HUGE));
    await new Reader(leaving).compare(bodyOf(1, 2 * MB));
    leaving[leave]();
    await until("the backend's connection is closed", () => [...backends][0]!.destroyed);
    expect(telemetry.activeRequests).toBe(0);
    const next = connect();
    next.write(request(2, 4 * MB));
    expect(await new Reader(next).compare(bodyOf(2, 4 * MB))).toBe(4 * MB);
  },
);

test.each(["close", "reset"])(
  "a backend's %s in the middle of a body closes the client's connection",
  async (quirk) => {
    const { connect, telemetry } = await setUp();
    const client = connect();
    client.write(request(1, 16 * MB, quirk));
    const received = await new Reader(client).compare(bodyOf(1, 16 * MB));
    expect(received).toBeLessThanOrEqual(8 * MB);
    expect(telemetry.activeRequests).toBe(0);
  },
);

test("bytes beyond the Content-Length reach no client", async () => {
  const { connect, backends } = await setUp();
  const client = connect();
  const reader = new Reader(client);
  for (const from of [1, 2]) {
    client.write(request(from, 4 * MB, "excess"));
    expect(await reader.compare(bodyOf(from, 4 * MB))).toBe(4 * MB);
  }
  expect(backends.size).toBe(2);
});

test("a request's timeout cuts off a body that has stalled", async () => {
  const backendRefs = [backendRef("a")];
  const { connect } = await setUp(
    gatewayWithRules({ backendRefs, timeouts: { request: "300ms" } }),
  );
  const client = connect();
  client.write(request(1, 4 * MB, "stall"));
  expect(await new Reader(client).compare(bodyOf(1, 4 * MB))).toBeLessThanOrEqual(2 * MB);
});

/** A backend that compares each upload with `content`, and records how many bytes matched. */
async function uploadServer(isSlow = false) {
  const received: number[] = [];
  const server = http.createServer(async (request, response) => {
    const from = Number(request.url!.slice(1));
    let at = 0;
    try {
      for await (const chunk of request) {
        if (!bodyOf(from + at, chunk.length).equals(chunk)) break;
        at += chunk.length;
        for (let turn = 0; isSlow && turn < 5; turn++) await nextTurn();
      }
    } catch {
      at = -1;
    }
    received.push(at);
    response.end("ok");
  });
  return { port: await portOf(server), received };
}

const upload = (from: number, length: number): Buffer =>
  Buffer.concat([
    Buffer.from(`POST /${from} HTTP/1.1\r\nhost: a\r\ncontent-length: ${length}\r\n\r\n`),
    bodyOf(from, length),
  ]);

test.each(["fast", "slow"])("pipelined uploads reach a %s backend unchanged", async (speed) => {
  const { port, received } = await uploadServer(speed === "slow");
  const splices = watchSplices();
  const client = (await open([port])).connect().resume();
  const lengths = [HUGE / 2, 1, 65_537, 100_000, 4 * MB];
  for (const [from, length] of lengths.entries()) client.write(upload(from, length));
  await until("all uploads have ended", () => received.length === lengths.length);
  expect(received).toEqual(lengths);
  expect(splices().some(({ taken }) => taken > 0)).toBe(isLinux);
});

test("an upload that its client breaks off is broken off for the backend", async () => {
  const { port, received } = await uploadServer();
  const { connect } = await open([port]);
  connect().end(upload(1, 16 * MB).subarray(0, 8 * MB));
  await until("the upload has ended", () => received.length === 1);
  connect().write(upload(2, 4 * MB));
  await until("the next upload has ended", () => received.length === 2);
  expect(received).toEqual([-1, 4 * MB]);
});

test("a backend that closes during an upload gives 502", async () => {
  let bytes = 0;
  const port = await rawServer((text, socket) => {
    bytes += text.length;
    if (bytes > 4 * MB) socket.destroy();
  });
  const client = (await open([port])).connect();
  let response = "";
  client.on("data", (chunk) => (response += chunk)).write(upload(1, HUGE));
  await until("the response has come", () => response.length > 12);
  expect(response).toStartWith("HTTP/1.1 502");
});

test("a mirror gets the whole of a large upload too", async () => {
  const [main, mirror] = [await uploadServer(), await uploadServer()];
  const filters = [{ type: "RequestMirror", requestMirror: { backendRef: backendRef("b") } }];
  const objects = gatewayWithRules({ backendRefs: [backendRef("a")], filters });
  const { connect } = await open([main.port], objects, { b: mirror.port });
  connect().write(upload(1, 900_000));
  await until("both uploads have ended", () => main.received.length + mirror.received.length === 2);
  expect([main.received, mirror.received]).toEqual([[900_000], [900_000]]);
});

test("an upload that waited for authentication arrives in order", async () => {
  const { port, received } = await uploadServer();
  const auth = await uploadServer();
  const guarded = ingress("i", ["- Prefix / a"]);
  const annotations = { "nginx.ingress.kubernetes.io/auth-url": "http://b.default.svc/0" };
  const objects = { ingresses: [{ ...guarded, metadata: { ...guarded.metadata, annotations } }] };
  const { connect } = await open([port], objects, { b: auth.port });
  connect().write(upload(1, 8 * MB));
  await until("the upload has ended", () => received.length === 1);
  expect(auth.received).toEqual([0]);
  expect(received).toEqual([8 * MB]);
});

// How the server handles valid and invalid frames, by section of RFC 9113 and RFC 7541, over real
// sockets.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ErrorCode, type Frames, FrameType, RawPeer, Setting } from "../testing/raw-http2.ts";
import { type Http2Listener, listen } from "../transport/server.ts";
import { request, rows } from "./conformance.cases.ts";

const { WINDOW_UPDATE, GOAWAY } = FrameType;

let listener: Http2Listener;
let port: number;
beforeAll(async () => {
  // "/hold" never responds, "/N" responds with N bytes, and other paths get an empty response.
  listener = await listen(
    { host: "127.0.0.1", port: 0 },
    {
      maxConcurrentStreams: 10,
      streamWindow: 100_000,
      maxHeaderListSize: 16_384,
      request(stream, fields, end) {
        const path = fields[fields.indexOf(":path") + 1]!;
        const respond = () => {
          if (path === "/hold") return;
          stream.sendHeaders([":status", "200"]);
          stream.sendData(new Uint8Array(Number(path.slice(1)) || 0), true);
        };
        if (end) respond();
        return {
          headers: (_, last) => last && respond(),
          data: (chunk, last) => {
            if (path !== "/full") stream.consume(chunk.length);
            if (last) respond();
          },
          failed() {},
        };
      },
    },
  );
  port = (listener.address as { port: number }).port;
});
afterAll(() => listener.close());

/**
 * Returns the server's frames after its preface, followed by "closed" if it closed the connection.
 */
async function outcome(
  build: (frames: Frames) => void,
  settings: [number, number][] = [],
): Promise<string[]> {
  const peer = await RawPeer.connect(port);
  peer.send((frames) => frames.preface(settings)).send(build);
  await peer.pingRoundTrip();
  const lines = peer.lines.filter((line) => !/^(SETTINGS|SETTINGS ACK|PONG \d+)$/.test(line));
  if (peer.closed) lines.push("closed");
  peer.terminate();
  return lines;
}

describe("a server", () => {
  for (const [section, title, build, expected, settings] of rows) {
    test(`${section}: ${title}`, async () => {
      expect(await outcome(build, settings)).toEqual(expected);
    });
  }
});

const handshake = async (settings: [number, number][] = []) =>
  (await RawPeer.connect(port)).send((f) => f.preface(settings)).pingRoundTrip();

describe("flow control of a server", () => {
  test("6.9: data waits for the stream's window, however small", async () => {
    const peer = await handshake([[Setting.INITIAL_WINDOW_SIZE, 10]]);
    await peer.send((f) => f.headers(1, request("/1000"))).pingRoundTrip();
    expect(peer.received.get(1)).toBe(10);
    await peer.send((f) => f.uint32Frame(WINDOW_UPDATE, 1, 5)).pingRoundTrip();
    expect(peer.received.get(1)).toBe(15);
    await peer.send((f) => f.uint32Frame(WINDOW_UPDATE, 1, 985)).pingRoundTrip();
    expect([peer.received.get(1), peer.lines.at(-2)]).toEqual([1000, "DATA 1 END_STREAM"]);
    peer.terminate();
  });

  test("6.9.2: a change of INITIAL_WINDOW_SIZE adjusts the windows of open streams, even below zero", async () => {
    const peer = await handshake([[Setting.INITIAL_WINDOW_SIZE, 100]]);
    await peer.send((f) => f.headers(1, request("/1000"))).pingRoundTrip();
    expect(peer.received.get(1)).toBe(100);
    await peer
      .send((f) =>
        f.settings([[Setting.INITIAL_WINDOW_SIZE, 20]]).uint32Frame(WINDOW_UPDATE, 1, 80),
      )
      .pingRoundTrip();
    expect(peer.received.get(1)).toBe(100);
    await peer.send((f) => f.uint32Frame(WINDOW_UPDATE, 1, 1)).pingRoundTrip();
    expect(peer.received.get(1)).toBe(101);
    await peer.send((f) => f.settings([[Setting.INITIAL_WINDOW_SIZE, 5000]])).pingRoundTrip();
    expect(peer.received.get(1)).toBe(1000);
    await peer.send((f) => f.headers(3, request("/4000"))).pingRoundTrip();
    expect(peer.received.get(3)).toBe(4000);
    peer.terminate();
  });

  test("6.9.1: all streams share the connection's window, and none starves", async () => {
    const peer = await handshake([[Setting.INITIAL_WINDOW_SIZE, 1_000_000]]);
    await peer
      .send((f) =>
        f.headers(1, request("/60000")).headers(3, request("/60000")).headers(5, request("/60000")),
      )
      .pingRoundTrip();
    const sum = () => [...peer.received.values()].reduce((a, b) => a + b, 0);
    expect(sum()).toBe(65_535);
    await peer.send((f) => f.uint32Frame(WINDOW_UPDATE, 0, 60_000)).pingRoundTrip();
    expect(sum()).toBe(125_535);
    expect(peer.received.get(5)).toBeGreaterThan(0);
    await peer.send((f) => f.uint32Frame(WINDOW_UPDATE, 0, 60_000)).pingRoundTrip();
    expect([1, 3, 5].map((id) => peer.received.get(id))).toEqual([60_000, 60_000, 60_000]);
    peer.terminate();
  });

  test("6.5.2: a new MAX_FRAME_SIZE takes effect immediately", async () => {
    const peer = new RawPeer();
    const sizes: number[] = [];
    peer.onData = (_, length) => void sizes.push(length);
    await Bun.connect({ hostname: "127.0.0.1", port, socket: peer.handler });
    await peer
      .send((f) =>
        f.preface([[Setting.INITIAL_WINDOW_SIZE, 1 << 20]]).uint32Frame(WINDOW_UPDATE, 0, 1 << 20),
      )
      .pingRoundTrip();
    await peer.send((f) => f.headers(1, request("/100000"))).pingRoundTrip();
    expect(Math.max(...sizes.splice(0))).toBe(16_384);
    await peer
      .send((f) => f.settings([[Setting.MAX_FRAME_SIZE, 50_000]]).headers(3, request("/100000")))
      .pingRoundTrip();
    expect(Math.max(...sizes)).toBe(50_000);
    peer.terminate();
  });

  test("7541 4.2: HEADER_TABLE_SIZE may change at any time, and the next block says so", async () => {
    const peer = await handshake();
    const sendRequest = (id: number) => peer.send((f) => f.headers(id, request())).pingRoundTrip();
    await sendRequest(1);
    const blocks = peer.blocks.length;
    for (const [size, first] of [
      [0, 0x20],
      [4096, 0x3f],
      [100, 0x3f],
    ] as const) {
      await peer.send((f) => f.settings([[Setting.HEADER_TABLE_SIZE, size]])).pingRoundTrip();
      await sendRequest(1 + 2 * (peer.blocks.length - blocks + 1));
      expect(peer.blocks.at(-1)![0]).toBe(first);
    }
    await peer
      .send((f) =>
        f
          .settings([
            [1, 0],
            [1, 4096],
          ])
          .headers(11, request()),
      )
      .pingRoundTrip();
    expect([...peer.blocks.at(-1)!.subarray(0, 4)]).toEqual([0x20, 0x3f, 0xe1, 0x1f]);
    expect(peer.lines.filter((line) => line.startsWith("HEADERS"))).toEqual(
      [1, 3, 5, 7, 11].map((id) => `HEADERS ${id} 200`),
    );
    peer.terminate();
  });

  test("6.8: GOAWAY of an idle client ends the connection", async () => {
    const peer = await handshake();
    peer.send((f) => f.uint32Frame(GOAWAY, 0, 0, ErrorCode.NO_ERROR));
    await peer.until(() => peer.closed);
  });

  test("3.4: a connection without the preface is closed", async () => {
    for (const text of [
      "PRI * HTTP/2.0\r\n\r\nSN\r\n\r\n",
      "GET / HTTP/1.1\r\n\r\n",
      "\x16\x03\x01\x00",
    ]) {
      const peer = await RawPeer.connect(port);
      peer.write(new TextEncoder().encode(text));
      await peer.until(() => peer.closed);
      expect(peer.lines).toEqual(["SETTINGS", "GOAWAY PROTOCOL_ERROR"]);
    }
  });
});

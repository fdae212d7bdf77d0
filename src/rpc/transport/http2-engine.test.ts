// The HTTP/2 engine against node:http2. platform/http/verification.test.ts has its certificate checks.
import { expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { constants, createSecureServer, type ServerHttp2Stream } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import {
  type AddressInfo,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from "node:net";
import { HttpClient } from "../../platform/http/client.ts";
import type { FetchOptions } from "../../platform/http/request.ts";
import { serverChain } from "../../platform/tls/testing/shapes.ts";
import { until } from "../../testing/until.ts";
import { http2Engine, MAX_UNPROCESSED_RETRIES } from "./http2-engine.ts";

const { ca, cert, key, host: serverName } = serverChain("a plain leaf");

async function clientOf(server: Server) {
  const sockets: Socket[] = [];
  server.on("connection", (socket: Socket) => sockets.push(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const client = new HttpClient({ http2: http2Engine });
  return {
    sockets,
    fetch: (init: FetchOptions = {}) => client.fetch(url, { tls: { ca, serverName }, ...init }),
    [Symbol.dispose]() {
      client.close();
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

/** @param handle gets each stream, and its number from 1 */
async function serve(handle: (stream: ServerHttp2Stream, n: number) => void, maxStreams = 100) {
  const streams: ServerHttp2Stream[] = [];
  const server = createSecureServer({ cert, key, settings: { maxConcurrentStreams: maxStreams } });
  server.on("stream", (stream: ServerHttp2Stream) =>
    handle(stream, streams.push(stream.on("error", () => {}))),
  );
  return { server, streams, ...(await clientOf(server)) };
}

function respond(stream: ServerHttp2Stream): void {
  stream.respond({ ":status": 200 });
  stream.end("ok");
}

const POST = { method: "POST", body: "a" };

test("bodies that exceed the flow control windows arrive whole", async () => {
  using s = await serve((stream) => {
    stream.respond({ ":status": 200 });
    stream.pipe(stream);
  });
  const body = "0123456789".repeat(900_000);
  expect((await (await s.fetch({ method: "POST", body })).text()) === body).toBe(true);
});

test("requests beyond the server's limit on streams get another connection", async () => {
  using s = await serve(() => {}, 4);
  const all = Promise.all(Array.from({ length: 10 }, async () => (await s.fetch()).text()));
  await until("all requests", () => s.streams.length === 10);
  s.streams.forEach(respond);
  expect([new Set(await all), s.sockets.length]).toEqual([new Set(["ok"]), 3]);
});

test("a refused POST is sent again, but not forever", async () => {
  using s = await serve((stream, n) =>
    n === 2 ? respond(stream) : stream.close(constants.NGHTTP2_REFUSED_STREAM),
  );
  expect(await (await s.fetch(POST)).text()).toBe("ok");
  await expect(s.fetch(POST)).rejects.toThrow("REFUSED_STREAM");
  expect(s.streams).toHaveLength(3 + MAX_UNPROCESSED_RETRIES);
});

test("after a GOAWAY, a running request ends, and a POST that it left out moves", async () => {
  using s = await serve((stream, n) => {
    if (n === 2) stream.session!.goaway(constants.NGHTTP2_NO_ERROR, s.streams[0]!.id);
    if (n === 3) respond(stream);
  });
  const running = s.fetch();
  await until("the first request", () => s.streams.length === 1);
  expect(await (await s.fetch(POST)).text()).toBe("ok");
  respond(s.streams[0]!);
  expect([await (await running).text(), s.sockets.length]).toEqual(["ok", 2]);
});

test.each([
  ["GET", "200", 3],
  ["POST", "closed the connection", 2],
])("a %s whose connection breaks gives %s, after %d requests", async (method, outcome, count) => {
  using s = await serve((stream, n) => (n === 2 ? void s.sockets[0]!.destroy() : respond(stream)));
  await s.fetch();
  expect(await s.fetch({ method }).then(({ status }) => `${status}`, String)).toContain(outcome);
  expect(s.streams).toHaveLength(count);
});

test("a body that is cut off fails", async () => {
  using s = await serve((stream) => {
    stream.respond({ ":status": 200 });
    stream.write("half");
  });
  const response = await s.fetch();
  s.sockets[0]!.destroy();
  await expect(response.text()).rejects.toMatchObject({ code: "ECONNRESET" });
});

test("an abort and a canceled body reset their streams, and keep the connection", async () => {
  using s = await serve((stream, n) =>
    n < 3 ? stream.respond({ ":status": 200 }) : respond(stream),
  );
  const abort = new AbortController();
  const text = (await s.fetch({ signal: abort.signal })).text();
  abort.abort(new Error("enough"));
  await expect(text).rejects.toThrow("enough");
  await (await s.fetch()).body!.cancel();
  await until("the resets", () => s.streams.every(({ closed }) => closed));
  expect([await (await s.fetch()).text(), s.sockets.length]).toEqual(["ok", 1]);
});

test("the abort of the request that has started a connection does not fail the others", async () => {
  using s = await serve(respond);
  const abort = new AbortController();
  const first = s.fetch({ signal: abort.signal }).catch(String);
  const second = s.fetch();
  abort.abort(new Error("enough"));
  expect([await first, await (await second).text()]).toEqual(["Error: enough", "ok"]);
});

test.each<[string, (socket: Socket) => void, RegExp]>([
  [
    "closes at once",
    (socket) => void socket.end(),
    /closed the connection|TLS handshake with .* failed/,
  ],
  [
    "has no TLS",
    (socket) => void socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"),
    /TLS handshake with .* failed/,
  ],
])("a server that %s is named in the error", async (_, accept, message) => {
  using s = await clientOf(createTcpServer((socket) => socket.once("data", () => accept(socket))));
  await expect(s.fetch()).rejects.toThrow(message);
});

test("a port without a server, and a key of another certificate, have Go's errors", async () => {
  using s = await serve(respond);
  const tls = {
    ca,
    serverName,
    cert,
    key: generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({
      type: "pkcs8",
      format: "pem",
    }) as string,
  };
  await expect(s.fetch({ tls })).rejects.toThrow("private key does not match public key");
  s[Symbol.dispose]();
  await expect(s.fetch()).rejects.toThrow("connect: connection refused");
});

test.each([
  [undefined, "none"],
  ["10.0.0.1", "none"],
  ["a.test", "a.test"],
])("with the server name %p, SNI has %s", async (name, sent) => {
  using s = await serve(respond);
  const names: string[] = [];
  s.server.on("secureConnection", ({ servername }) => names.push(servername || "none"));
  await s.fetch({ tls: { serverName: name, rejectUnauthorized: false } });
  expect(names).toEqual([sent]);
});

test("a server without HTTP/2 gets each request once, in HTTP/1.1", async () => {
  const versions: string[] = [];
  using s = await clientOf(
    createHttpsServer({ cert, key }, ({ httpVersion }, response) => {
      versions.push(httpVersion);
      response.end();
    }),
  );
  await Promise.all([s.fetch(POST), s.fetch(POST)]);
  expect(versions).toEqual(["1.1", "1.1"]);
});

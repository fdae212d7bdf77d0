import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as tlsConnect from "../tls/connect.ts";
import {
  basicAuthorization,
  dial,
  isForwarded,
  type ProxyServer,
  proxyFields,
  withDialTimeout,
} from "./dial.ts";

let undo: DisposableStack;
beforeEach(() => {
  undo = new DisposableStack();
});
afterEach(() => undo.dispose());

/** A server that answers each message with the next reply. `closed` is for its first client. */
async function serve(replies: (string | Uint8Array)[] = [], path?: string) {
  const received: string[] = [];
  const first = Promise.withResolvers<void>();
  const closed = Promise.withResolvers<void>();
  const server = createServer((socket) => {
    undo.defer(() => socket.destroy());
    socket.on("error", () => {}).on("close", closed.resolve);
    socket.on("data", (data) => {
      received.push(data.toString("latin1"));
      first.resolve();
      if (replies.length > 0) socket.write(replies.shift()!);
    });
  });
  undo.defer(() => server.close());
  await once(server.listen(path ? { path } : { port: 0, host: "127.0.0.1" }), "listening");
  const { port } = server.address() as AddressInfo;
  return {
    port,
    host: `127.0.0.1:${port}`,
    received,
    asked: first.promise,
    closed: closed.promise,
  };
}

const kept = async (socket: Promise<Socket>): Promise<Socket> =>
  undo.adopt(await socket, (each) => each.destroy());

const url = new URL("http://a.test");

test("a URL's user or password is a login, decoded", () => {
  const logins = ["", "u@", ":%40@"].map((part) => basicAuthorization(new URL(`http://${part}a`)));
  expect(logins).toEqual([undefined, `Basic ${btoa("u:")}`, `Basic ${btoa(":@")}`]);
  expect(proxyFields({ url: "http://proxy.test" })).toEqual([]);
});

test.each([
  ["http://u:pass#word@proxy.test", /^percent-encode the characters/],
  ["ftp://proxy.test", /^the proxy is not an http/],
  ["http://u:password@[", /^the proxy is not an http/],
])("the proxy %s is refused without its password", (url, message) => {
  expect(() => proxyFields({ url })).toThrow(message);
});

test("only plain HTTP is left to an HTTP proxy without a tunnel", () => {
  const proxy = { url: "http://proxy.test" };
  expect(isForwarded({ url, proxy })).toBe(true);
  expect(isForwarded({ url: new URL("https://a.test"), proxy })).toBe(false);
  expect(isForwarded({ url, proxy: { url: "socks5://proxy.test" } })).toBe(false);
});

test("a Unix socket replaces the URL's host", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-dial-"));
  undo.defer(() => rmSync(dir, { recursive: true }));
  const unix = join(dir, "socket");
  const server = await serve([], unix);
  (await kept(dial({ url, unix }, undefined))).write("hello");
  await server.asked;
  await expect(dial({ url, unix: join(dir, "missing") }, undefined)).rejects.toThrow("ENOENT");
});

test("a tunnel is asked for in the proxy's protocol", async () => {
  const http = await serve(["HTTP/1.1 200 OK\r\n\r\n"]);
  await kept(dial({ url, proxy: { url: `http://u:p@${http.host}` } }, undefined));
  expect(http.received[0]).toMatch(/^CONNECT a.test:80 .*Proxy-Authorization: Basic dTpw/s);
  const socks = await serve([Uint8Array.of(5, 0), Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)]);
  await kept(dial({ url, proxy: { url: `socks5://${socks.host}` } }, undefined));
  expect(socks.received[1]).toContain("a.test");
});

test("a server that is not verified loses its connection, and an unusable key is named", async () => {
  const server = await serve();
  using _ = spyOn(tlsConnect, "connectVerified").mockRejectedValue(new Error("not verified"));
  const url = new URL(`https://${server.host}`);
  await expect(dial({ url }, undefined)).rejects.toThrow("not verified");
  await server.closed;
  await expect(dial({ url, tls: { cert: "a", key: "b" } }, undefined)).rejects.toThrow(/^tls: /);
});

test("a proxy's refusal fails the request, in the words of its owner", async () => {
  const refusal = "HTTP/1.1 403 Forbidden\r\n\r\n";
  const server = await serve();
  const url = new URL(`http://${server.host}`);
  const proxy: ProxyServer = { url: `http://${(await serve([refusal, refusal])).host}` };
  await expect(dial({ url, proxy }, undefined)).rejects.toThrow("403 Forbidden");
  proxy.describeFailure = (cause) => new Error(`described: ${cause.message}`);
  await expect(dial({ url, proxy }, undefined)).rejects.toThrow(/^described: .*403 Forbidden/);
});

test("an abort closes the attempt, with its own reason", async () => {
  const silent = await serve();
  const aborted = new AbortController();
  const proxy = { url: `http://${silent.host}`, describeFailure: () => new Error("described") };
  const result = dial({ url, proxy }, aborted.signal).catch((error: unknown) => error);
  await silent.asked;
  aborted.abort("stopping");
  expect(await result).toBe("stopping");
  await silent.closed;
});

test("a proxy that does not respond times out", async () => {
  const proxy = { url: `http://${(await serve()).host}` };
  const connect = (limit: AbortSignal) => dial({ url, proxy }, limit);
  for (const signal of [undefined, new AbortController().signal])
    await expect(withDialTimeout(signal, connect, 1)).rejects.toThrow("i/o timeout");
});

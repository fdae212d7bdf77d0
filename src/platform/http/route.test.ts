// Which requests share a route, and which engine sends each.
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import type { Socket } from "node:net";
import type { Destination } from "./dial.ts";
import { FetchEngine } from "./fetch-engine.ts";
import type { Hop } from "./request.ts";
import { type Http2EngineFactory, Route, type RouteOptions } from "./route.ts";
import { SocketEngine } from "./socket-engine.ts";

const url = new URL("https://a.test");
const plain = new URL("http://a.test");
const tls = { rejectUnauthorized: false };
const hop: Hop = { method: "POST", url, fields: [] };

let undo: DisposableStack;
let calls: string[];
/** The next request by `fetch` fails with it. */
let failure: Error | undefined;
let now: number;

beforeEach(() => {
  undo = new DisposableStack();
  calls = [];
  now = 0;
  undo.use(spyOn(performance, "now")).mockImplementation(() => now);
  for (const [name, { prototype }] of [
    ["fetch", FetchEngine],
    ["socket", SocketEngine],
  ] as const) {
    undo.use(spyOn(prototype, "close")).mockImplementation(() => void calls.push(`close ${name}`));
    undo.use(spyOn(prototype, "send")).mockImplementation(async () => {
      calls.push(name);
      const error = failure;
      failure = undefined;
      if (error) throw error;
      return new Response();
    });
  }
});
afterEach(() => undo.dispose());

async function enginesFor(route: Route, request: Hop = hop): Promise<string> {
  await route.send(request);
  return calls.splice(0).join();
}

test.each<Partial<Destination>>([
  { url: new URL("https://a.test:8443") },
  { tls: { ...tls, serverName: "b.test" } },
  { tls: {} },
  { tls: { ...tls, cert: "other" } },
  { tls: { ...tls, key: "other" } },
  { tls: { ...tls, ca: "other" } },
  { unix: "/socket" },
  { proxy: { url: "http://proxy.test" } },
])("a request with %j shares no connection with one without", (change) => {
  const route = new Route({ url, tls }, {});
  const other = { url, tls, ...change };
  expect(route.leadsTo(url.origin, { url, tls: { ...tls } })).toBe(true);
  expect(route.leadsTo(other.url.origin, other)).toBe(false);
});

test.each<[string, Partial<Destination>, RouteOptions, string[]]>([
  ["a direct route", {}, {}, ["fetch", "fetch"]],
  ["a proxy", { proxy: { url: "http://proxy.test" } }, {}, ["socket", "socket"]],
  ["a check of the whole chain", {}, { checksExtraCertificates: true }, ["socket", "fetch"]],
  ["plain HTTP", { url: plain }, { checksExtraCertificates: true }, ["fetch", "fetch"]],
])("%s chooses its engines", async (_, change, options, engines) => {
  const route = new Route({ url, tls, ...change }, options);
  expect([await enginesFor(route), await enginesFor(route)]).toEqual(engines);
});

test("a request that `fetch` would change takes a socket, and an aborted one nothing", async () => {
  const route = new Route({ url, tls }, {});
  await expect(route.send({ ...hop, signal: AbortSignal.abort() })).rejects.toThrow("aborted");
  expect(await enginesFor(route, { ...hop, method: "GET", body: "a" })).toBe("socket");
});

test("only a request that a certificate has stopped is sent again, on a socket", async () => {
  const route = new Route({ url, tls }, {});
  const error = (message: string, code: string) => Object.assign(new Error(message), { code });
  failure = error("reset", "ECONNRESET");
  await expect(route.send(hop)).rejects.toThrow("reset");
  expect(calls.splice(0)).toEqual(["fetch"]);
  for (const message of ["tls: unknown authority", "refused by BoringSSL"]) {
    failure = error(message, "UNABLE_TO_VERIFY_LEAF_SIGNATURE");
    expect(await enginesFor(route)).toBe("fetch,socket");
  }
  now = 599_999;
  expect(await enginesFor(route)).toBe("socket");
  now = 600_000;
  expect(await enginesFor(route)).toBe("fetch");
});

test("HTTP/2 is tried over TLS and TCP, and hands its socket over if the server lacks it", async () => {
  let hasHttp2 = true;
  const http2: Http2EngineFactory = (_, onHttp1) => ({
    async send() {
      calls.push("http2");
      if (hasHttp2) return new Response();
      onHttp1({} as Socket);
    },
    close: () => void calls.push("close http2"),
  });
  using _ = spyOn(SocketEngine.prototype, "adopt").mockImplementation(
    () => void calls.push("adopt"),
  );
  for (const destination of [{ url: plain }, { url, tls, unix: "/socket" }])
    expect(await enginesFor(new Route(destination, { http2 }))).toBe("fetch");
  const route = new Route({ url, tls }, { http2 });
  expect(await enginesFor(route)).toBe("http2");
  hasHttp2 = false;
  expect(await enginesFor(route)).toBe("http2,adopt,socket");
  route.close();
  expect(calls).toEqual(["close http2", "close fetch", "close socket"]);
});

// Which requests share a route, and which engine sends each.
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import type { Socket } from "node:net";
import { SimulatedClock } from "../time/clock.ts";
import type { Destination } from "./dial.ts";
import type { Hop } from "./request.ts";
import { type Http2EngineFactory, Route } from "./route.ts";
import { SocketEngine } from "./socket-engine.ts";

const url = new URL("https://a.test");
const plain = new URL("http://a.test");
const tls = { rejectUnauthorized: false };
const hop: Hop = { method: "POST", url, fields: [] };

let undo: DisposableStack;
let calls: string[];

beforeEach(() => {
  undo = new DisposableStack();
  calls = [];
  const { prototype } = SocketEngine;
  undo.use(spyOn(prototype, "close")).mockImplementation(() => void calls.push("close socket"));
  undo.use(spyOn(prototype, "send")).mockImplementation(async () => {
    calls.push("socket");
    return new Response();
  });
});
afterEach(() => undo.dispose());

async function enginesFor(route: Route): Promise<string> {
  await route.send(hop);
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

test("an aborted request reaches no engine", async () => {
  const route = new Route({ url, tls }, {});
  await expect(route.send({ ...hop, signal: AbortSignal.abort() })).rejects.toThrow("aborted");
  expect(calls).toEqual([]);
});

test.each<[string, boolean, number, boolean, boolean]>([
  ["was aborted after a second", true, 1000, false, true],
  ["was aborted sooner", true, 999, false, false],
  ["was aborted after another one was answered", true, 1000, true, false],
  ["failed by itself", false, 1000, false, false],
])("a route's silence, after a request that %s", async (_, aborts, waited, hasOther, isSilent) => {
  const clock = new SimulatedClock();
  const route = new Route({ url, tls }, { clock });
  await route.send(hop);
  const response = Promise.withResolvers<Response>();
  spyOn(SocketEngine.prototype, "send").mockReturnValueOnce(response.promise);
  const abort = new AbortController();
  const sent = route.send({ ...hop, signal: abort.signal });
  if (hasOther) await route.send(hop);
  clock.advance(waited);
  if (aborts) abort.abort();
  response.reject(new Error("failed"));
  await expect(sent).rejects.toThrow("failed");
  expect(route.isSilent).toBe(isSilent);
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
    expect(await enginesFor(new Route(destination, { http2 }))).toBe("socket");
  const route = new Route({ url, tls }, { http2 });
  expect(await enginesFor(route)).toBe("http2");
  hasHttp2 = false;
  expect(await enginesFor(route)).toBe("http2,adopt,socket");
  route.close();
  expect(calls).toEqual(["close http2", "close socket"]);
});

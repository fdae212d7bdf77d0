// @integration
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { HttpTransport } from "../../client/http.ts";
import { httpGet } from "../../kubelet/probes/http-get.ts";
import { pullClient, readAll, roundTrip } from "../../runtime/images/exchange.ts";
import { isExhaustive } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { SimulatedClock } from "../time/clock.ts";
import { MAX_DIALING } from "./dial-queue.ts";
import { directFetch } from "./direct-fetch.ts";
import { SocketEngine } from "./socket-engine.ts";

/** More than the socket engine keeps idle. */
const count = isExhaustive ? 2000 : 270;

const kinds: Record<string, (server: string, api: HttpTransport) => Promise<unknown>> = {
  "API requests": (_, api) => api.raw("/hang"),
  "webhook calls": async (server) =>
    (await directFetch(`${server}/hang`, { method: "POST", body: "{}" })).text(),
  "image downloads": (server) =>
    roundTrip(
      pullClient(),
      { url: new URL(`${server}/hang-in-body`), method: "GET", headers: {} },
      () => ({}),
      async (reply) => String(await readAll(reply, "layer", 100)),
      new SimulatedClock(),
    ),
  "HTTP probes": async (server) => {
    const port = Number(new URL(server).port);
    return (
      await httpGet({
        version: DEFAULT_VERSION,
        action: { path: "/hang", port },
        host: "127.0.0.1",
        port,
        purpose: "probe",
      })
    ).body;
  },
};

test.each(Object.entries(kinds))(
  `${count} %s that hang delay no other request, and all complete`,
  async (_, send) => {
    const hanging: (() => void)[] = [];
    await using server = createServer(({ url }, response) => {
      if (url === "/hang-in-body") response.flushHeaders();
      if (url === "/") response.end("ok");
      else hanging.push(() => response.end("ok"));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    using _connections = { [Symbol.dispose]: () => server.closeAllConnections() };
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const api = new HttpTransport({ server: url });
    const all = Promise.all(Array.from({ length: count }, () => send(url, api)));
    await until("all requests to arrive", () => hanging.length === count);
    expect(await api.raw("/")).toBe("ok");
    expect(await (await fetch(url)).text()).toBe("ok");
    for (const respond of hanging) respond();
    expect(new Set(await all)).toEqual(new Set(["ok"]));
  },
);

test("a server gets only so many TLS handshakes at a time", async () => {
  const sockets: Socket[] = [];
  await using server = createTcpServer((socket) =>
    sockets.push(socket.resume().on("error", () => socket.destroy())),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const abort = new AbortController();
  const url = new URL(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const engine = new SocketEngine({ url }, true);
  const all = Promise.allSettled(
    Array.from({ length: 2 * MAX_DIALING }, () =>
      engine.send({ method: "GET", url, fields: [], signal: abort.signal }),
    ),
  );
  await until("the first connections", () => sockets.length >= MAX_DIALING);
  sockets[0]!.destroy();
  await until("the next one", () => sockets.length > MAX_DIALING);
  abort.abort();
  expect(
    (await all).filter((result) => "reason" in result && result.reason === abort.signal.reason),
  ).toHaveLength(2 * MAX_DIALING - 1);
  expect(sockets).toHaveLength(MAX_DIALING + 1);
});

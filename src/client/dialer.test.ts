// @integration

import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { SimulatedClock } from "../platform/time/clock.ts";
import { urlPort } from "../platform/url-port.ts";
import { Connection } from "../rpc/http2/connection.ts";
import { testApiserver } from "../rpc/testing/apiserver.ts";
import { echoPod } from "../rpc/testing/echo-pod.ts";
import { startApiServer } from "../testing/api-server.ts";
import { testPki } from "../testing/certificates.ts";
import { startBalancer, startProxy } from "../testing/routes.ts";
import { until } from "../testing/until.ts";
import { Client } from "./client.ts";
import { HttpTransport, type HttpTransportOptions, type RestConfig } from "./http.ts";
import { forward, run } from "./pod-upgrades.ts";
import { configMaps, pods } from "./resources.ts";
import { MAX_SILENCE, RESUME_TIMEOUT } from "./rest-watch.ts";
import { servicesOf } from "./services.ts";

const pki = testPki();
const keyPair = pki.issue("server");
const { signal } = new AbortController();
const pod = { ...pods, namespace: "default", name: "p" };

function transportFor(
  config: RestConfig,
  options?: HttpTransportOptions,
): HttpTransport & Disposable {
  const transport = new HttpTransport({ ca: pki.ca, ...config }, options);
  return Object.assign(transport, { [Symbol.dispose]: () => transport.close() });
}

async function startPod(only?: "websocket" | "spdy") {
  const server = await testApiserver(echoPod(only), keyPair);
  return { ...server, port: urlPort(server.url), [Symbol.asyncDispose]: server.close };
}

async function expectAllCallsWork(transport: HttpTransport): Promise<void> {
  expect((await transport.get(pod)).metadata.name).toBe("p");
  const stdin = Buffer.alloc(300_000, "abc");
  const chunks: Uint8Array[] = [];
  const output = { onStdout: (chunk: Uint8Array) => chunks.push(chunk), onStderr() {} };
  const request = { namespace: "default", pod: "p", container: undefined, command: ["0"], stdin };
  expect(await run(transport, request, output, signal)).toBe(3);
  expect(Buffer.concat(chunks).equals(stdin)).toBe(true);
  const port = { namespace: "default", pod: "p", port: 80, localPort: 0, onError() {} };
  using forwarded = await forward(transport, port, signal);
  const socket = connect(forwarded.localPort, "127.0.0.1");
  socket.write("hello");
  expect(String(await once(socket, "data"))).toBe("hello");
  socket.destroy();
}

test.each([
  ["http", "api.test", "api.test:443"],
  ["https", "[2001:db8::1]:6443", "[2001:db8::1]:6443"],
  ["socks5", "api.test", "api.test:443"],
  ["socks5", "192.0.2.1:6443", "192.0.2.1:6443"],
  ["socks5", "[2001:db8::1]", "20010db8000000000000000000000001:443"],
] as const)("a proxy-url with %s carries all calls to %s", async (scheme, host, target) => {
  await using server = await startPod();
  using proxy = await startProxy(scheme, server.port, keyPair);
  const config = { server: `https://${host}`, proxyUrl: proxy.url, tlsServerName: "localhost" };
  using transport = transportFor(config);
  await expectAllCallsWork(transport);
  expect(new Set(proxy.targets)).toEqual(new Set([target]));
});

test.each(["http", "socks5"] as const)("gRPC calls go through a %s proxy", async (scheme) => {
  await using server = await startApiServer();
  using proxy = await startProxy(scheme, urlPort(server.server));
  const list = async (host: string): Promise<number> => {
    const config = { server: `https://${host}`, ca: server.ca, ...server.admin };
    using services = servicesOf({ ...config, proxyUrl: proxy.url });
    return (await services.objects.list({ apiVersion: "v1", kind: "Namespace" })).items.length;
  };
  expect(await list("127.0.0.1:1")).toBeGreaterThan(0);
  await expect(list("other.test")).rejects.toThrow(/x509: .*other\.test/);
});

test("the server's certificate is verified inside a tunnel", async () => {
  await using server = await startPod();
  using proxy = await startProxy("http", server.port);
  using transport = transportFor({ server: "https://api.test", proxyUrl: proxy.url });
  await expect(transport.get(pod)).rejects.toThrow(/x509: .*api\.test/);
});

test.each(["http", "socks5"] as const)(
  "if a %s proxy refuses, the request fails and names the setting, as with kubectl",
  async (scheme) => {
    await using server = await startPod();
    using proxy = await startProxy(scheme, undefined);
    using strict = transportFor({ server: server.url, proxyUrl: proxy.url });
    await expect(strict.get(pod)).rejects.toThrow(`through proxy-url ${scheme}://127.0.0.1:`);
    const environmentProxy = { url: proxy.url, variable: "HTTPS_PROXY" };
    using transport = transportFor({ server: server.url }, { environmentProxy });
    await expect(transport.get(pod)).rejects.toThrow(`through HTTPS_PROXY ${scheme}://127.0.0.1:`);
  },
);

test.each(["pass#1", "p@localhost#1", "100%sure", "a/b"])(
  "the proxy password %s is refused with the remedy, and not shown",
  async (password) => {
    const proxyUrl = `http://me:${password}@127.0.0.1:1`;
    using transport = transportFor({ server: "https://api.test", proxyUrl });
    await expect(transport.get(pod)).rejects.toThrow(
      "through proxy-url http://127.0.0.1:1: percent-encode",
    );
  },
);

test("a CA bundle without a certificate is named as the cause", async () => {
  await using server = await startPod();
  using transport = transportFor({ server: server.url, ca: btoa(pki.ca) });
  await expect(transport.get(pod)).rejects.toThrow("unable to parse bytes as PEM block");
});

test("a request to a plain server fails if HTTP_PROXY does not forward it", async () => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ a: 1 }),
  });
  using proxy = await startProxy("http", undefined);
  const environmentProxy = { url: proxy.url, variable: "HTTP_PROXY" };
  using transport = transportFor({ server: server.url.origin }, { environmentProxy });
  await expect(transport.post("/write", {})).rejects.toThrow();
  expect(proxy.targets).toEqual([`${server.url.origin}/write`]);
});

test.each([
  ["websocket", ["websocket"]],
  ["spdy", ["websocket", "SPDY/3.1"]],
] as const)("streams work if only %s is upgraded", async (only, attempts) => {
  await using server = await startPod(only);
  using transport = transportFor({ server: server.url });
  await expectAllCallsWork(transport);
  expect([...new Set(server.upgrades)]).toEqual([...attempts]);
});

async function startBalancedServer() {
  const server = await startApiServer();
  const balancer = await startBalancer(urlPort(server.server));
  const clock = new SimulatedClock();
  const config = { server: `https://127.0.0.1:${balancer.port}`, ca: server.ca, ...server.admin };
  const path = "/api/v1/namespaces/default/configmaps";
  return {
    balancer,
    clock,
    config,
    create: (name: string) => server.call("POST", path, { metadata: { name } }),
    remove: (name: string) => server.call("DELETE", `${path}/${name}`),
    async [Symbol.asyncDispose]() {
      balancer[Symbol.dispose]();
      await server[Symbol.asyncDispose]();
    },
  };
}

test.each([
  ["HTTP/2", false, true],
  ["HTTP/1.1", true, true],
  ["HTTP/2, before it has a resourceVersion", false, false],
])(
  "a watch continues within 90 s after its connection goes silent: %s",
  async (_, http1, hasVersion) => {
    await using setup = await startBalancedServer();
    const { balancer, clock, config } = setup;
    using transport = transportFor(config, { clock, http1 });
    const target = { ...configMaps, namespace: "default" };
    const { resourceVersion } = (await transport.list(target)).metadata;
    await setup.create("old");
    const seen: string[] = [];
    void (async () => {
      const options = hasVersion ? { resourceVersion } : {};
      for await (const { type, object } of transport.watch(target, options, signal))
        seen.push(`${type} ${object.metadata.name}`);
    })();
    await until("the first event", () => seen.length === 1);
    balancer.silence();
    await setup.remove("old");
    await setup.create("new");
    // In HTTP/2, a ping finds it first.
    clock.advance(http1 ? MAX_SILENCE : 60_000);
    await until("the missed events", () => seen.length === 3);
    await setup.create("later");
    await until("a later event", () => seen.length === 4);
    expect(seen).toEqual(["ADDED old", "DELETED old", "ADDED new", "ADDED later"]);
    expect(MAX_SILENCE + RESUME_TIMEOUT).toBeLessThan(90_000);
  },
);

test("an API server answers the pings on a quiet connection", async () => {
  await using setup = await startBalancedServer();
  const { clock, config } = setup;
  using transport = transportFor(config, { clock });
  const path = "/api/v1/namespaces/default/secrets?watch=true&timeoutSeconds=1";
  const text = (await transport.send({ method: "GET", path, signal })).text();
  // A server with gRPC's policy would refuse the fourth.
  for (let i = 0; i < 5; i++) {
    using received = spyOn(Connection.prototype, "onPing");
    clock.advance(45_000);
    await until("the answer", () => received.mock.calls.some(([, isAck]) => isAck));
  }
  expect(await text).toBe("");
});

test("a followed log fails within a minute after its connection goes silent", async () => {
  await using server = createSecureServer(keyPair, (_, response) => response.write("a\n"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  using balancer = await startBalancer((server.address() as AddressInfo).port);
  const clock = new SimulatedClock();
  using transport = transportFor({ server: `https://127.0.0.1:${balancer.port}` }, { clock });
  const log = transport.logs({ namespace: "default", pod: "p", follow: true }, signal);
  const lines = log[Symbol.asyncIterator]();
  await lines.next();
  balancer.silence();
  clock.advance(60_000);
  await expect(lines.next()).rejects.toThrow(/\/log": the connection is silent/);
});

test.each([false, true])(
  "a request that gets no response takes the connections out of use; HTTP/1.1: %p",
  async (http1) => {
    await using setup = await startBalancedServer();
    const { balancer, clock, config } = setup;
    using transport = transportFor(config, { clock, http1 });
    await Promise.all([transport.raw("/version"), transport.raw("/version")]);
    balancer.silence();
    const impatient = new AbortController();
    const lost = transport.send({ method: "GET", path: "/version", signal: impatient.signal });
    clock.advance(10_000);
    impatient.abort(new Error("too slow"));
    await expect(lost).rejects.toThrow("too slow");
    expect(await transport.raw("/version")).toHaveProperty("gitVersion");
  },
);

test.each(["rest", "grpc-web"] as const)(
  "the server's warnings are printed once each, or go to onWarning: %s",
  async (protocol) => {
    using warn = spyOn(console, "warn").mockImplementation(() => {});
    await using server = await startApiServer();
    const create = async (onWarning?: (message: string) => void): Promise<void> => {
      const { kubeconfig } = server;
      using client = await Client.connect("test", { kubeconfig, protocol, onWarning });
      const object = { metadata: { name: "a" }, [`é,${protocol}`]: 1 };
      for (let i = 0; i < 2; i++) await client.in("v1/ConfigMap").create(object, { dryRun: true });
    };
    const warning = `unknown field "é,${protocol}"`;
    const messages: string[] = [];
    await create((message) => messages.push(message));
    expect(messages).toEqual([warning, warning]);
    await create();
    expect(warn.mock.calls).toEqual([[`kubun: Warning: ${warning}`]]);
  },
);

test("a proxy's sign-in page is no list, watch or log", async () => {
  const page = () => new Response("<html>", { headers: { "content-type": "text/html" } });
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: page });
  using transport = transportFor({ server: server.url.origin });
  const log = transport.logs({ namespace: "default", pod: "p" }, signal);
  await expect(transport.list(pods)).rejects.toThrow("a web page");
  await expect(Array.fromAsync(transport.watch(pods, {}, signal))).rejects.toThrow("a web page");
  await expect(Array.fromAsync(log)).rejects.toThrow("a web page");
});

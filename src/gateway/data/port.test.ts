// Tests the data path between real clients and servers, with routing tables from the planner.
//
// @integration
import { afterEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import tls from "node:tls";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { eventually, untilTrue } from "../../testing/until.ts";
import { buildPlan } from "../core/plan.ts";
import { createLocalhostCa, LocalhostCertificates } from "../model/localhost-ca.ts";
import {
  backendRef,
  certificateFor,
  gateway,
  ingress,
  type Objects,
  route,
  service,
  slice,
  snapshot,
  tlsSecret,
} from "../testing.ts";
import { Pool } from "./balancer.ts";
import { HostPorts } from "./ports.ts";
import { normalizePath } from "./request.ts";
import {
  catchAllIngress,
  cleanUp,
  cleanups,
  dataPath,
  type Echo,
  echo,
  frontendsOf,
  gatewayWithRules,
  OK,
  open,
  overHttp2,
  portOf,
  rawServer,
  serve,
} from "./testing.ts";

afterEach(cleanUp);

describe("forwarding", () => {
  test("the backend learns the client from the gateway, not from the client", async () => {
    const headers = {
      host: "x.org",
      "x-forwarded-for": "1.2.3.4",
      "x-forwarded-proto": "https",
      x_real_ip: "1.2.3.4",
      forwarded: "for=1.2.3.4",
      proxy: "p",
    };
    const forwarded = ({ headers }: Echo) =>
      Object.fromEntries(
        Object.entries(headers).filter(([name]) => /^(x|forw|proxy|host)/.test(name)),
      );
    expect(forwarded(await (await open([echo()])).echoed("/", { headers }))).toEqual({
      host: "x.org",
      "x-forwarded-for": "127.0.0.1",
      "x-forwarded-host": "x.org",
      "x-forwarded-port": "80",
      "x-forwarded-proto": "http",
      "x-real-ip": "127.0.0.1",
    });
    const trusting = await open([echo()], catchAllIngress, {
      path: { trustedProxies: [parseNetwork("127.0.0.0/8")] },
    });
    expect((await trusting.echoed("/", { headers })).headers).toMatchObject({
      "x-forwarded-for": "1.2.3.4, 127.0.0.1",
      "x-forwarded-proto": "https",
    });
  });

  test("hop-by-hop headers named in Connection are removed, but never those that the gateway adds", async () => {
    const { raw } = await open([echo()]);
    const response = await raw(
      "POST / HTTP/1.1\r\nhost: x\r\nconnection: close, x-hop, x-real-ip, content-length\r\nx-hop: 1\r\ncontent-length: 2\r\n\r\nhi",
    );
    expect(response).toContain('"x-real-ip":"127.0.0.1"');
    expect(response).toContain('"body":"hi"');
    expect(response).not.toContain("x-hop");
  });

  test("requests share one connection to the backend, and are counted", async () => {
    const sockets = new Set<net.Socket>();
    const { get, telemetry } = await open([
      await rawServer((_, socket) => sockets.add(socket) && socket.write(OK)),
    ]);
    for (let i = 0; i < 3; i++) expect(await (await get()).text()).toBe("ok");
    // An idle connection is closed after a second, which a busy machine may take between two
    // requests.
    expect(sockets.size).toBeLessThan(3);
    expect(telemetry.text()).toContain(
      'gateway_requests_total{kind="Ingress",namespace="default",name="i",code="200"} 3',
    );
    expect(telemetry.activeRequests).toBe(0);
  });

  test("HTTP/2 becomes HTTP/1.1 with one Cookie header and a chunked body", async () => {
    const { url } = await open([echo()]);
    const { body } = await overHttp2(
      url,
      { ":method": "POST", ":path": "/p?q", ":authority": "x.org", cookie: ["a=1", "b=2"] },
      "hello",
    );
    expect(JSON.parse(body)).toMatchObject({
      url: "http://x.org/p?q",
      body: "hello",
      headers: { cookie: "a=1; b=2", "transfer-encoding": "chunked" },
    });
  });

  test("gRPC reaches its backend over HTTP/2 and keeps its trailers; the gateway's errors are gRPC statuses", async () => {
    const server = http2.createServer().on("stream", (stream: http2.ServerHttp2Stream, head) => {
      stream.respond({ ":status": 200, "x-te": head.te }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "5" })).pipe(stream);
    });
    const { url } = await open([await portOf(server)], {
      ingresses: [ingress("i", ["- Prefix /p.S a", "- Prefix /p.Down gone"])],
    });
    const call = (path: string, body = "") =>
      overHttp2(
        url,
        { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" },
        body,
      );
    const large = "x".repeat(3_000_000);
    const { head, body, trailers } = await call("/p.S/M", large);
    expect([head["x-te"], body.length, trailers["grpc-status"]]).toEqual([
      "trailers",
      large.length,
      "5",
    ]);
    expect([
      (await call("/p.None/M")).head["grpc-status"],
      (await call("/p.Down/M")).head["grpc-status"],
    ]).toEqual(["12", "14"]);
  });

  test("a WebSocket passes messages both ways", async () => {
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: (request, self) =>
        self.upgrade(request) ? undefined : new Response("no", { status: 400 }),
      websocket: { message: (socket, message) => void socket.send(message) },
    });
    cleanups.push(() => void server.stop(true));
    const { url, telemetry } = await open([server.port!]);
    const socket = new WebSocket(url.replace("http", "ws"));
    await once(socket, "open");
    socket.send("x".repeat(1_000_000));
    const [message] = (await once(socket, "message")) as [MessageEvent];
    expect(message.data.length).toBe(1_000_000);
    socket.close();
    await untilTrue(() => telemetry.activeRequests === 0);
  });

  test("any protocol but HTTP can be upgraded to, also with a body, and early bytes follow the 101", async () => {
    let seen = "";
    const backend = await rawServer((text, socket) => {
      seen += text;
      if (seen.endsWith("{}"))
        socket.write("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: DERP\r\n\r\n");
      else if (text === "early") socket.end("late");
    });
    const { raw } = await open([backend]);
    const response = await raw(
      "POST / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: DERP\r\nContent-Length: 2\r\n\r\n{}early",
    );
    expect(response).toMatch(/^HTTP\/1.1 101 .*Upgrade: DERP\r\n.*\r\n\r\nlate$/s);
    expect(seen).toMatch(/\r\nUpgrade: DERP\r\n.*\r\n\r\n\{\}early$/s);
  });

  test("header names keep their case, and get the usual one after HTTP/2", async () => {
    let seen = "";
    const backend = await rawServer((text, socket) => {
      seen = text;
      socket.write("HTTP/1.1 200 OK\r\nETag: 1\r\nx-lower: 1\r\nContent-Length: 0\r\n\r\n");
    });
    const { raw, url } = await open([backend]);
    expect(await raw("GET / HTTP/1.0\r\nHost: x\r\nSOAPAction: a\r\nx-lower: 1\r\n\r\n")).toContain(
      "ETag: 1\r\nx-lower: 1\r\nContent-Length: 0\r\nDate: ",
    );
    expect(seen).toContain("Host: x\r\nSOAPAction: a\r\nx-lower: 1\r\nX-Forwarded-For: ");
    await overHttp2(url, { "user-agent": "a" });
    expect(seen).toContain("User-Agent: a");
  });

  test.skipIf(lacks("curl"))(
    "curl gets a response that arrives during its upload over HTTP/2",
    async () => {
      const backend = await rawServer(
        (text, socket) =>
          text.startsWith("POST") && socket.write("HTTP/1.1 413 No\r\ncontent-length: 2\r\n\r\nno"),
      );
      const { number } = await open([backend], catchAllIngress, { secure: true });
      const command = [
        "curl",
        "-sSk",
        "--noproxy",
        "*",
        "--http2",
        "--data-binary",
        "@-",
        "-w",
        " %{http_code}",
        `https://127.0.0.1:${number}/`,
      ];
      const curl = Bun.spawn(command, { stdin: Buffer.alloc(8_000_000) });
      expect([await new Response(curl.stdout).text(), await curl.exited]).toEqual(["no 413", 0]);
    },
  );

  test("a client that does not read applies backpressure to the backend, and loses nothing", async () => {
    const [chunk, total] = [Buffer.alloc(1 << 20), 96];
    let written = 0;
    let stalls = 0;
    const backend = await rawServer(async (_, socket) => {
      socket.write("HTTP/1.0 200 OK\r\n\r\n");
      for (; written < total; written++) if (!socket.write(chunk)) await once(socket, "drain");
      socket.end();
    });
    const socket = (await open([backend])).connect().pause();
    socket.write("GET / HTTP/1.0\r\n\r\n");
    let last = -1;
    await untilTrue(() => {
      stalls = written > 0 && written === last ? stalls + 1 : 0;
      last = written;
      return stalls > 5;
    });
    expect(written).toBeLessThan(total / 2);
    let received = 0;
    await once(socket.on("data", (part) => (received += part.length)).resume(), "end");
    expect(Math.floor(received / chunk.length)).toBe(total);
  });

  test("a large upload arrives whole, after 100 Continue", async () => {
    const { number } = await open([
      serve(async (request) => new Response(String((await request.bytes()).length))),
    ]);
    const request = http.request({
      host: "127.0.0.1",
      port: number,
      method: "PUT",
      headers: { expect: "100-continue", "content-length": 20_000_000 },
    });
    request.on("continue", () => request.end(Buffer.alloc(20_000_000))).flushHeaders();
    const [response] = (await once(request, "response")) as [http.IncomingMessage];
    expect((await response.toArray()).join("")).toBe("20000000");
  });

  test.skipIf(lacks("curl")).each([
    ["http", "0\r\n\r\n", true],
    ["http", "", false],
    ["http", "zz\r\n", false],
    ["https", "0\r\n\r\n", true],
    ["https", "", false],
  ])(
    "an HTTP/1.0 client over %s can tell whether chunks that end in %j are complete",
    async (scheme, end, isComplete) => {
      const backend = await rawServer((_, socket) =>
        socket.end(`HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n${end}`),
      );
      const { number } = await open([backend], catchAllIngress, { secure: scheme === "https" });
      const curl = Bun.spawn([
        "curl",
        "-sk",
        "--noproxy",
        "*",
        "--http1.0",
        "--no-alpn",
        `${scheme}://127.0.0.1:${number}`,
      ]);
      expect((await curl.exited) === 0).toBe(isComplete);
    },
  );

  test("a backend may end its lines in a bare LF", async () => {
    const { get } = await open([
      await rawServer((_, socket) => socket.end("HTTP/1.1 200 OK\nX-A: 1\n\nbody\r\n\r\n")),
    ]);
    const response = await get();
    expect([response.headers.get("x-a"), await response.text()]).toEqual(["1", "body\r\n\r\n"]);
  });

  test("a client's disconnect cancels the backend request", async () => {
    let closed = false;
    const { connect } = await open([
      await rawServer((_, socket) =>
        socket
          .on("close", () => (closed = true))
          .write("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n"),
      ),
    ]);
    const socket = connect();
    socket.write("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
    await once(socket, "data");
    socket.destroy();
    expect(await untilTrue(() => closed)).toBe(true);
  });
});

describe("failures", () => {
  test("any request goes to another endpoint if the connection is refused", async () => {
    const { echoed } = await open([freePort(), echo()]);
    for (const body of ["1", "2", "3"])
      expect((await echoed("/", { method: "POST", body })).body).toBe(body);
  });

  test("a request that a backend may have acted on is repeated only if it is idempotent", async () => {
    const seen: string[] = [];
    const { get } = await open([
      await rawServer((text, socket) =>
        seen.push(text.split(" ")[0]!) === 3 ? socket.write(OK) : socket.destroy(),
      ),
    ]);
    expect([(await get("/", { method: "POST" })).status, (await get()).status]).toEqual([502, 200]);
    expect(seen).toEqual(["POST", "GET", "GET"]);
  });

  test("a removed endpoint finishes its request and gets no more", async () => {
    const { promise: arrived, resolve } = Promise.withResolvers<net.Socket>();
    const { get, slices, balancer } = await open([await rawServer((_, socket) => resolve(socket))]);
    const slow = get();
    const socket = await arrived;
    slices.a = [];
    balancer.refresh("default/a");
    expect((await get()).status).toBe(503);
    socket.write(OK);
    await once(socket, "close");
    expect(await (await slow).text()).toBe("ok");
  });

  test.each([
    "HTTP/1.1 200 OK\r\ncontent-length: 2\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
    "HTTP/1.1 200 OK\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nok",
    "HTTP/1.1 200 OK\r\nx: 1\r\n folded\r\n\r\n",
    "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\n\r\n",
    "SSH-2.0\r\n\r\n",
  ])("the response %j is a 502", async (response) => {
    expect(
      (await (await open([await rawServer((_, socket) => socket.write(response))])).get()).status,
    ).toBe(502);
  });

  test("a truncated response does not look complete, and a surplus one reaches nobody", async () => {
    const truncated = await open([
      await rawServer((_, socket) =>
        socket.end("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nok\r\n"),
      ),
    ]);
    expect(await truncated.raw("GET / HTTP/1.1\r\nhost: x\r\n\r\n")).toEndWith("ok\r\n");
    const { get } = await open([
      await rawServer((_, socket) => socket.write(OK + OK.replace(/ok$/, "no"))),
    ]);
    expect([await (await get()).text(), await (await get()).text()]).toEqual(["ok", "ok"]);
  });

  test("no request can be smuggled past the routes", async () => {
    let seen = "";
    const backend = await rawServer((text, socket) => {
      seen += text;
      socket.write(OK);
    });
    const { raw, url } = await open([backend], {
      ingresses: [ingress("i", ["- Prefix /public a"])],
    });
    const hidden = "GET /secret HTTP/1.1\r\nhost: x\r\n\r\n";
    const start = "POST /public HTTP/1.1\r\nhost: x\r\n";
    expect(
      await raw(
        `${start}content-length: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n${hidden}`,
      ),
    ).toStartWith("HTTP/1.1 400");
    expect(
      await raw(`${start}connection: upgrade\r\nupgrade: websocket\r\n\r\n${hidden}`),
    ).toEndWith("Connection: close\r\n\r\nok");
    expect(await raw(`${start}connection: upgrade, close\r\nupgrade: h2c\r\n\r\n`)).toEndWith("ok");
    expect(await raw("GET /public/%2e%2e/secret HTTP/1.0\r\n\r\n")).toStartWith("HTTP/1.1 404");
    expect(
      (
        await overHttp2(url, { ":method": "GET /secret", ":path": "/public" }).catch(
          () => undefined,
        )
      )?.head[":status"],
    ).not.toBe(200 as never);
    expect(seen).not.toMatch(/secret|h2c/);
  });

  test.each(["Ingress", "HTTPRoute"])(
    "an %s that asks for a password gets a 503 and a warning, unless restrictions are ignored",
    async (kind) => {
      const closedIngress = ingress("closed", ["- Prefix /admin a"]);
      const closedRoute = route("closed", [
        {
          matches: [{ path: { type: "PathPrefix", value: "/admin" } }],
          backendRefs: [backendRef("a")],
        },
      ]);
      for (const { metadata } of [closedIngress, closedRoute])
        metadata.annotations = { "example.com/auth-type": "basic" };
      const objects: Objects =
        kind === "Ingress"
          ? { ingresses: [...catchAllIngress.ingresses, closedIngress] }
          : {
              gateways: [gateway("gw")],
              httpRoutes: [route("open", [{ backendRefs: [backendRef("a")] }]), closedRoute],
            };
      const { get, update } = await open([echo()], objects);
      const refused = await get("/admin");
      expect([refused.status, (await get("/")).status]).toEqual([503, 200]);
      expect(await refused.text()).toEndWith(
        `the ${kind} has access restrictions that kubun does not enforce: example.com/auth-type\n`,
      );
      const warnings = (ignoreRestrictions: boolean) =>
        buildPlan(snapshot({ ...objects, services: [service("a")], ignoreRestrictions })).warnings;
      expect(warnings(false)).toMatchObject([
        { collection: { kind }, reason: "UnenforcedRestriction" },
      ]);
      expect(warnings(true)).toMatchObject([
        { collection: { kind }, reason: "UnsupportedAnnotation" },
      ]);
      await update({ ...objects, ignoreRestrictions: true });
      expect((await get("/admin")).status).toBe(200);
    },
  );

  test("a backend gets the client's spelling of a path, also after a replaced prefix", async () => {
    const filters = [
      {
        type: "URLRewrite",
        urlRewrite: { path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/new" } },
      },
    ];
    const backendRefs = [backendRef("a")];
    const { raw } = await open(
      [echo()],
      gatewayWithRules(
        { matches: [{ path: { type: "PathPrefix", value: "/api/v1" } }], filters, backendRefs },
        { backendRefs },
      ),
    );
    for (const [sent, received] of [
      ["/a//b%2F%63", "/a//b%2F%63"],
      ["//%61pi//v1/a%2Fb//c", "/new/a%2Fb//c"],
      ["/api%2Fv1%2Fa", "/new/a"],
    ])
      expect(await raw(`GET ${sent} HTTP/1.0\r\nhost: x\r\n\r\n`)).toContain(
        `"http://x${received}"`,
      );
  });

  test("a long host, a large expression and a text that is too long for its expression are refused", async () => {
    const matching = (value: string) =>
      gatewayWithRules({
        matches: [{ path: { type: "RegularExpression", value } }],
        backendRefs: [backendRef("a")],
      });
    const { get } = await open([echo()], matching("(.*a){100}"));
    const status = async (length: number, host = "x") =>
      (await get(`/${"a".repeat(length)}`, { headers: { host } })).status;
    expect([await status(100), await status(7000)]).toEqual([200, 400]);
    expect([
      await status(100, `${"a.".repeat(126)}a`),
      await status(100, `${"a.".repeat(126)}aa`),
    ]).toEqual([200, 400]);
    expect(JSON.stringify(buildPlan(snapshot(matching("(.*a){1000}x"))).statuses)).toContain(
      "instructions, and the limit is 1000",
    );
  });

  test("all expressions share one limit, to which those with another prefix add nothing", async () => {
    const statusWith = async (expression: (i: number) => string) => {
      const matches = Array.from({ length: 60 }, (_, i) => ({
        path: { type: "RegularExpression", value: expression(i) },
      }));
      const { get } = await open(
        [echo()],
        gatewayWithRules({ matches, backendRefs: [backendRef("a")] }),
      );
      return (await get(`/${"b".repeat(7000)}`)).status;
    };
    expect([
      await statusWith((i) => `/.a{40}${i}`),
      await statusWith((i) => `/c.a{40}${i}`),
    ]).toEqual([400, 404]);
  });

  test("dot segments are resolved, or refused where servers disagree about them", () => {
    const paths = [
      "/a/./b/../c",
      "/a/b/..",
      "/../..",
      "/.well-known/x..y",
      "/a/..%2Fb",
      "/a%2f../b",
      "/a/..;/b",
      "/a/..\\b",
    ];
    expect(paths.map(normalizePath)).toEqual([
      "/a/c",
      "/a/",
      "/",
      "/.well-known/x..y",
      undefined,
      undefined,
      undefined,
      undefined,
    ]);
  });

  test("a large header is refused, and a client that stalls in its header or body is dropped", async () => {
    const backend = await rawServer(() => {});
    expect(
      await (await open([backend])).raw(
        `GET / HTTP/1.1\r\nhost: x\r\nx: ${"x".repeat(9000)}\r\n\r\n`,
      ),
    ).toStartWith("HTTP/1.1 431");
    const { raw, telemetry } = await open([backend], catchAllIngress, {
      path: { clientTimeout: 300 },
    });
    const [head] = await Promise.all([
      raw("GET / HTTP/1.1\r\nhost:"),
      raw("POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\n1"),
    ]);
    expect(head).toBe("");
    await eventually(() => expect(telemetry.activeRequests).toBe(0));
  });
});

describe("filters", () => {
  const matches = [{ path: { type: "PathPrefix", value: "/old" } }];

  test("headers and the URL are rewritten, and a mirror gets a copy", async () => {
    const copies: string[] = [];
    const b = serve(async (request) => new Response(String(copies.push(await request.text()))));
    const filters = [
      { type: "RequestMirror", requestMirror: { backendRef: backendRef("b") } },
      { type: "URLRewrite", urlRewrite: { hostname: "inner", path: { replacePrefixMatch: "/" } } },
      {
        type: "RequestHeaderModifier",
        requestHeaderModifier: {
          set: [{ name: "A", value: "2" }],
          add: [{ name: "B", value: "2" }],
          remove: ["C"],
        },
      },
      {
        type: "ResponseHeaderModifier",
        responseHeaderModifier: { add: [{ name: "D", value: "1" }] },
      },
    ];
    const { get } = await open(
      [echo()],
      gatewayWithRules({
        matches,
        filters,
        backendRefs: [backendRef("a"), backendRef("b", { weight: 0 })],
      }),
      { b },
    );
    const response = await get("/old/page?q", {
      method: "POST",
      body: "hi",
      headers: { a: "1", b: "1", c: "1" },
    });
    const { url, headers } = (await response.json()) as Echo;
    expect([url, headers.a, headers.b, headers.c, response.headers.get("d")]).toEqual([
      "http://inner/page?q",
      "2",
      "1, 2",
      undefined,
      "1",
    ]);
    await untilTrue(() => copies.join() === "hi");
  });

  test("a redirect and a CORS preflight need no backend", async () => {
    const redirect = {
      type: "RequestRedirect",
      requestRedirect: { scheme: "https", statusCode: 308, path: { replacePrefixMatch: "/new" } },
    };
    const cors = {
      type: "CORS",
      cors: { allowOrigins: ["https://*.x.org"], allowMethods: ["*"], maxAge: 5 },
    };
    const { get } = await open(
      [],
      gatewayWithRules({ matches, filters: [redirect] }, { filters: [cors] }),
    );
    const moved = await get("/old/page?q", { headers: { host: "x.org" } });
    expect([moved.status, moved.headers.get("location")]).toEqual([
      308,
      "https://x.org/new/page?q",
    ]);
    const allowed = async (origin: string) =>
      (
        await get("/", {
          method: "OPTIONS",
          headers: { origin, "access-control-request-method": "PUT" },
        })
      ).headers.get("access-control-allow-methods");
    expect([
      await allowed("https://a.b.x.org"),
      await allowed("https://ax.org"),
      await allowed("http://a.x.org"),
    ]).toEqual(["PUT", null, null]);
  });

  test("a route's retries repeat the body, and its timeout is a 504", async () => {
    let attempts = 0;
    const flaky = serve(
      async (request) => new Response(await request.text(), { status: ++attempts < 3 ? 503 : 200 }),
    );
    const rules = [
      { matches, timeouts: { request: "20ms" }, backendRefs: [backendRef("b")] },
      { retry: { attempts: 2, codes: [503], backoff: "1ms" }, backendRefs: [backendRef("a")] },
    ];
    const { get } = await open([flaky], gatewayWithRules(...rules), {
      b: await rawServer(() => {}),
    });
    const response = await get("/", { method: "POST", body: "again" });
    expect([response.status, await response.text(), (await get("/old")).status]).toEqual([
      200,
      "again",
      504,
    ]);
  });
});

describe("TLS", () => {
  async function commonName(port: number, servername: string): Promise<unknown> {
    const socket = tls.connect({ host: "127.0.0.1", port, servername, rejectUnauthorized: false });
    await once(socket, "secureConnect");
    const { CN } = socket.getPeerCertificate().subject;
    socket.destroy();
    return CN;
  }

  test("a name below localhost is trusted through a CA that can sign no other name", async () => {
    const ca = createLocalhostCa("test");
    const verify = async (port: number, servername?: string): Promise<string> => {
      const socket = tls.connect({ host: "127.0.0.1", port, servername, ca: ca.cert });
      const outcome = await once(socket, "secureConnect").then(() => "trusted", String);
      socket.destroy();
      return outcome;
    };
    const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + 86_400_000) };
    const forge = (host: string) =>
      issueCertificate({ commonName: "forged", hosts: [host], ...validity }, ca);
    const hosts = ["x.org", "xlocalhost"];
    const { number } = await open(
      [echo()],
      {
        ingresses: [
          ingress("i", ["- Prefix / a"], {
            tls: hosts.map((host) => ({ hosts: [host], secretName: host })),
          }),
        ],
        secrets: hosts.map((host) => tlsSecret(host, forge(host))),
      },
      { secure: true, path: { localhostCertificates: new LocalhostCertificates(ca) } },
    );
    for (const name of ["localhost", "App.localhost", "a.b.localhost"])
      expect(await verify(number, name)).toBe("trusted");
    for (const name of hosts) expect(await verify(number, name)).toMatch(/subtree/i);
  });

  test("SNI selects the certificate, and a renewed one is used at once", async () => {
    const ingresses = [
      ingress("i", ["- Prefix / a"], {
        tls: [
          { hosts: ["x.org"], secretName: "x" },
          { hosts: ["*.y.org"], secretName: "y" },
        ],
      }),
    ];
    const secrets = [
      tlsSecret("x", certificateFor("x.org")),
      tlsSecret("y", certificateFor("*.y.org")),
    ];
    const { number, update } = await open([echo()], { ingresses, secrets }, { secure: true });
    expect(
      await Promise.all(["X.org", "a.y.org", "z.org"].map((name) => commonName(number, name))),
    ).toEqual(["x.org", "*.y.org", "kubun default certificate"]);
    await update({ ingresses, secrets: [tlsSecret("x", certificateFor("renewed"))] });
    expect(await commonName(number, "x.org")).toBe("renewed");
    const { body } = await overHttp2(
      `https://127.0.0.1:${number}`,
      { ":authority": "x.org" },
      undefined,
      { servername: "x.org" },
    );
    expect(JSON.parse(body).headers["x-forwarded-proto"]).toBe("https");
  });

  test("a request for another listener than the handshake's is misdirected", async () => {
    const listener = (hostname: string) => ({
      hostname,
      port: 443,
      protocol: "HTTPS",
      tls: { certificateRefs: [{ group: "", kind: "Secret", name: "x" }] },
    });
    const objects = {
      ...gatewayWithRules({ backendRefs: [backendRef("a")] }),
      gateways: [gateway("gw", [listener("x.org"), listener("y.org")])],
      secrets: [tlsSecret("x", certificateFor("x.org"))],
    };
    const { number } = await open([echo()], objects, { secure: true });
    const status = async (host: string) =>
      Number(
        (
          await overHttp2(`https://127.0.0.1:${number}`, { ":authority": host }, undefined, {
            servername: "x.org",
          })
        ).head[":status"],
      );
    expect([await status("x.org"), await status("y.org")]).toEqual([200, 421]);
  });

  test("appProtocol https reaches the backend over TLS", async () => {
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: certificateFor("pod"),
      fetch: () => new Response("secure"),
    });
    cleanups.push(() => void server.stop(true));
    const { get } = await open([server.port!], {
      ...catchAllIngress,
      services: [service("a", { appProtocol: "https" })],
    });
    expect(await (await get()).text()).toBe("secure");
  });
});

describe("endpoints", () => {
  const backend = {
    service: "default/a",
    port: "http",
    protocol: "http",
    family: "IPv4",
    affinity: false,
  } as const;
  const ips = Array.from({ length: 1000 }, (_, i) => `10.0.${i >> 8}.${i & 255}`);

  test("a terminating endpoint is used only while none is ready", () => {
    const pool = new Pool(backend);
    const terminating = slice(1, { ready: false, serving: true, terminating: true });
    const picks = (...slices: discovery.EndpointSlice[]) => {
      pool.update([terminating, slice(2, { ready: false }), ...slices]);
      return new Set(ips.map((ip) => pool.pick(ip, undefined)?.port));
    };
    expect([picks(slice(3), slice(4)), picks()]).toEqual([new Set([3, 4]), new Set([1])]);
  });

  test("with session affinity, few clients of the other endpoints move when one is removed", () => {
    const pool = new Pool({ ...backend, affinity: true });
    const picks = (count: number) => {
      pool.update(Array.from({ length: count }, (_, i) => slice(i + 1)));
      return ips.map((ip) => pool.pick(ip, undefined)!.port);
    };
    const [before, after] = [picks(7), picks(6)];
    expect(new Set(before).size).toBe(7);
    expect(before.filter((port, i) => port !== 7 && port !== after[i]).length).toBeLessThan(30);
  });

  test("the machine's port is open only while there is something to serve", async () => {
    const port = freePort();
    const ports = new HostPorts(dataPath({ a: [slice(echo())] }), ["127.0.0.1"], {
      http: port,
      https: 0,
    });
    cleanups.push(() => ports.close(0));
    const isOpen = () =>
      fetch(`http://127.0.0.1:${port}`, { proxy: "", keepalive: false }).then(
        ({ ok }) => ok,
        () => false,
      );
    await ports.update(frontendsOf(catchAllIngress), []);
    expect([await isOpen(), ports.urls]).toEqual([true, [`http://NAME.localhost:${port}`]]);
    await ports.update([], []);
    expect(await isOpen()).toBe(false);
  });
});

test.each([
  ["HEAD", "200"],
  ["GET", "304"],
  ["GET", "204"],
])(
  "an HTTP/2 backend may end its response to %s with %s, a length and empty DATA",
  async (method, status) => {
    const server = net.createServer((socket) => {
      const frame = (type: number, flags: number, id: number, payload: number[] = []) =>
        socket.write(Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, id, ...payload]));
      // HPACK literals for :status and content-length, which have the indexes 8 and 28.
      const head = [8, 3, ...Buffer.from(status), 15, 13, 1, ...Buffer.from("5")];
      let received = Buffer.alloc(0);
      let at = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".length;
      frame(4, 0, 0);
      socket
        .on("error", () => {})
        .on("data", (chunk: Buffer) => {
          received = Buffer.concat([received, chunk]);
          for (; at + 9 <= received.length; at += 9 + received.readUIntBE(at, 3)) {
            if (received[at + 3] !== 1) continue;
            frame(1, 4, received[at + 8]!, head);
            frame(0, 1, received[at + 8]!);
          }
        });
    });
    const services = [service("a", { appProtocol: "kubernetes.io/h2c" })];
    const { url, raw } = await open([await portOf(server)], { ...catchAllIngress, services });
    const { head, body } = await overHttp2(url, { ":method": method, ":path": "/" });
    expect([String(head[":status"]), body]).toEqual([status, ""]);
    const request = `${method} / HTTP/1.1\r\nhost: a\r\n`;
    const responses = await raw(`${request}\r\n${request}connection: close\r\n\r\n`);
    const statusLine = `HTTP/1.1 ${status}`;
    expect(responses.match(/^HTTP\/1.1 \d+/gm)).toEqual([statusLine, statusLine]);
  },
);

test("a HEAD request with an invalid path gets 400 without a body over HTTP/2", async () => {
  const { url } = await open([echo()]);
  const { head, body } = await overHttp2(url, { ":method": "HEAD", ":path": "/..%5cx/" });
  expect(Number(head[":status"])).toBe(400);
  expect(body).toBe("");
});

test("a new client timeout applies to a connection that is open", async () => {
  const { connect, dataPath, update } = await open([echo()]);
  const socket = connect();
  socket.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
  await once(socket, "data");
  dataPath.clientTimeout = 20;
  await update(catchAllIngress);
  await once(socket.resume(), "close");
  expect(socket.destroyed).toBe(true);
});

test.each([
  ["a download", "", "200 OK\r\ncontent-length: 999999999"],
  [
    "a WebSocket",
    "connection: upgrade\r\nupgrade: websocket\r\n",
    "101 OK\r\nconnection: upgrade\r\nupgrade: websocket",
  ],
])("a backend's reset ends %s whose client is behind", async (_, fields, head) => {
  const accepted = Promise.withResolvers<net.Socket>();
  const port = await rawServer((_, socket) => {
    socket.write(`HTTP/1.1 ${head}\r\n\r\n${"x".repeat(32 << 20)}`);
    accepted.resolve(socket);
  });
  const client = (await open([port])).connect();
  client.write(`GET / HTTP/1.1\r\nhost: a\r\n${fields}\r\n`);
  await once(client, "readable");
  (await accepted.promise).resetAndDestroy();
  await new Promise((resolve) =>
    client
      .on("close", resolve)
      .on("data", () => {})
      .resume(),
  );
  expect(client.bytesRead).toBeLessThan(32 << 20);
});

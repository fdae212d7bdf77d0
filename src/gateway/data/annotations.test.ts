// The annotations of ingress-nginx, with the results that its documentation gives.
//
// @integration
import { afterEach, describe, expect, test } from "bun:test";
import http2 from "node:http2";
import type * as networking from "../../api/gen/networking/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { untilTrue } from "../../testing/until.ts";
import { buildPlan } from "../core/plan.ts";
import {
  certificateFor,
  ingress,
  metadata,
  type Objects,
  service,
  slice,
  snapshot,
} from "../testing.ts";
import {
  catchAllIngress,
  cleanUp,
  cleanups,
  type Echo,
  echo,
  OK,
  open,
  overHttp2,
  portOf,
  rawServer,
  serve,
} from "./testing.ts";

afterEach(cleanUp);

type Annotations = Record<string, string>;

function annotated(
  annotations: Annotations,
  rules = ["- Prefix / a"],
  spec: networking.IngressSpec = {},
): networking.Ingress {
  const result = ingress(`i-${Object.keys(annotations)[0]}`, rules, spec);
  result.metadata.annotations = Object.fromEntries(
    Object.entries(annotations).map(([name, value]) => [
      `nginx.ingress.kubernetes.io/${name}`,
      value,
    ]),
  );
  return result;
}

const only = (...args: Parameters<typeof annotated>): Objects => ({
  ingresses: [annotated(...args)],
});
const named = (name: string) => serve(() => new Response(name));
const text = async (response: Promise<Response>) => (await response).text();
const outcome = async (response: Promise<Response>) =>
  `${(await response).status} ${(await response).headers.get("location") ?? ""}`.trim();
const warningsOf = (objects: Objects) =>
  buildPlan(snapshot({ services: [service("a"), service("b")], ...objects })).warnings.map(
    ({ reason, message }) => `${reason}: ${message}`,
  );
const host = { headers: { host: "x.org" } };

describe("paths", () => {
  test.each([
    ["/something(/|$)(.*)", "/$2", "/something", "/"],
    ["/something(/|$)(.*)", "/$2", "/SOMETHING/new?q=1", "/new?q=1"],
    ["/app/(.*)", "/$1", "//%61pp/a%20b%3F%25%0A/caf%C3%A9", "/a%20b%3F%25%0A/caf%C3%A9"],
    ["/app", "/", "/app/dropped", "/"],
    ["/", "/", "/kept", "/kept"],
    ["/u/(.*)", "/user?name=$1", "/u/a&b?q=1", "/user?name=a%26b&q=1"],
    ["/u/(.*)", "/$1x?", "/u/a?q=1", "/ax"],
  ])(
    "the path %s with the rewrite-target %s turns %s into %s",
    async (path, target, sent, received) => {
      const { raw } = await open(
        [await rawServer((head, socket) => socket.end(`HTTP/1.0 200 OK\r\n\r\n${head}`))],
        only({ "rewrite-target": target }, [`- ImplementationSpecific ${path} a`]),
      );
      expect(await raw(`GET ${sent} HTTP/1.0\r\n\r\n`)).toContain(`GET ${received} HTTP/1.1`);
    },
  );

  test("a rewrite cannot leave its directory, and one to a URL redirects", async () => {
    const inside = annotated({ "rewrite-target": "/public/$1" }, ["- Prefix /app(.*) a"]);
    const away = annotated({ "rewrite-target": "https://y.org/$1" }, ["- Prefix /old/(.*) a"]);
    const { get } = await open([echo()], { ingresses: [inside, away] });
    expect([await outcome(get("/app../secret")), await outcome(get("/old/a?q"))]).toEqual([
      "400",
      "302 https://y.org/a?q",
    ]);
  });

  test("use-regex applies to the whole host, longest first, but not to an Ingress without annotations", async () => {
    const ingresses = [
      annotated({ "use-regex": "true" }, ["x.org ImplementationSpecific /foo/bar/[A-Z0-9]{3} a"]),
      annotated({ "ssl-redirect": "false" }, [
        "x.org Prefix /foo/bar/bar b",
        "y.org Prefix /foo b",
      ]),
      ingress("plain", ["x.org Prefix /plain b"]),
    ];
    const { get } = await open([named("a")], { ingresses }, { b: named("b") });
    expect([await text(get("/foo/bar/bar", host)), await text(get("/plain", host))]).toEqual([
      "a",
      "b",
    ]);
    expect([
      await outcome(get("/PLAIN", host)),
      await outcome(get("/FOO", { headers: { host: "y.org" } })),
    ]).toEqual(["404", "404"]);
  });

  test("an expression that RE2 lacks gets a 503 where a wider rule would serve it", async () => {
    const objects = {
      ingresses: [
        annotated({ "use-regex": "true" }, ["- Prefix /admin/(?!health) a"]),
        ...catchAllIngress.ingresses,
      ],
    };
    const { get } = await open([echo()], objects);
    expect([await outcome(get("/admin/users")), await outcome(get("/other"))]).toEqual([
      "503",
      "200",
    ]);
    expect(warningsOf(objects)).toEqual([
      expect.stringMatching(/^InvalidPath: Responding with 503 below \/admin\//),
    ]);
  });
});

describe("redirects", () => {
  const tls = { tls: [{ hosts: ["x.org"] }] };
  const rules = ["x.org Prefix / a", "x.org Prefix /.well-known/acme-challenge/t a"];

  test.each([
    [{ "ssl-redirect": "true" }, tls, "/a/?q", "308 https://x.org/a/?q"],
    [{ "ssl-redirect": "true" }, tls, "/a/", "308 https://x.org/a"],
    [
      { "ssl-redirect": "true", "preserve-trailing-slash": "true" },
      tls,
      "/a/",
      "308 https://x.org/a/",
    ],
    [{ "ssl-redirect": "true" }, tls, "/.well-known/acme-challenge/t", "200"],
    [{ "ssl-redirect": "true" }, {}, "/a", "200"],
    [{ "force-ssl-redirect": "true" }, {}, "/a", "308 https://x.org/a"],
    [{}, tls, "/a", "200"],
    [{}, { ...tls, ingressClassName: "nginx" }, "/a", "308 https://x.org/a"],
    [{ "ssl-redirect": "false" }, { ...tls, ingressClassName: "nginx" }, "/a", "200"],
    [{ "app-root": "/app1" }, {}, "/?q", "302 http://x.org/app1"],
    [{ "app-root": "/app1" }, {}, "/app1", "200"],
    [{ "permanent-redirect": "https://y.org$request_uri" }, {}, "/a?q", "301 https://y.org/a?q"],
    [
      { "permanent-redirect": "https://y.org", "permanent-redirect-code": "308" },
      {},
      "/a",
      "308 https://y.org",
    ],
    [
      { "temporal-redirect": "https://y.org/t", "permanent-redirect": "https://y.org" },
      {},
      "/a",
      "302 https://y.org/t",
    ],
  ] as [Annotations, networking.IngressSpec, string, string][])(
    "%j with %j answers %s with %s",
    async (annotations, spec, path, expected) => {
      const { get } = await open([echo()], {
        ...only(annotations, rules, spec),
        adoptedClasses: ["nginx"],
      });
      expect(await outcome(get(path, host))).toBe(expected);
    },
  );

  test("only a trusted proxy can say that the client used HTTPS, and who the client is", async () => {
    const objects = only({ "force-ssl-redirect": "true", "whitelist-source-range": "192.0.2.1" });
    const from = (chain: string) => ({
      headers: { host: "x.org", "x-forwarded-proto": "https", "x-forwarded-for": chain },
    });
    const { get } = await open([echo()], objects, {
      path: { trustedProxies: [parseNetwork("127.0.0.0/8")] },
    });
    expect([
      await outcome(get("/", from("192.0.2.1"))),
      await outcome(get("/", from("192.0.2.1, 192.0.2.2"))),
    ]).toEqual(["200", "403"]);
    expect(await outcome((await open([echo()], objects)).get("/a", from("192.0.2.1")))).toBe(
      "308 https://x.org/a",
    );
  });
});

describe("backends", () => {
  test("backend-protocol selects TLS and HTTP/2", async () => {
    const server = http2.createSecureServer(
      { ...certificateFor("pod"), allowHTTP1: true },
      (request, response) => response.end(request.httpVersion),
    );
    const port = await portOf(server);
    const via = async (protocol: string) =>
      text((await open([port], only({ "backend-protocol": protocol }))).get());
    expect([await via("HTTPS"), await via("grpcs")]).toEqual(["1.1", "2.0"]);
    expect(await text((await open([port], only({ "ssl-passthrough": "true" }))).get())).toBe("1.1");
    const { number } = await open([port], only({ "backend-protocol": "AUTO_HTTP" }), {
      secure: true,
    });
    expect((await overHttp2(`https://127.0.0.1:${number}`, {})).body).toBe("1.1");
  });

  test("upstream-vhost and the class nginx change the headers", async () => {
    const objects = only({ "upstream-vhost": "$service_name.$namespace.svc:80" }, undefined, {
      ingressClassName: "nginx",
    });
    const { headers } = await (
      await open([echo()], { ...objects, adoptedClasses: ["nginx"] })
    ).echoed("/", host);
    expect(headers).toMatchObject({
      host: "a.default.svc:80",
      "x-forwarded-host": "x.org",
      "x-scheme": "http",
      "x-request-id": expect.stringMatching(/^\w{32}$/),
    });
  });

  test("proxy-body-size limits a body with or without a length, and 0 does not", async () => {
    const { get, raw, update } = await open([echo()], only({ "proxy-body-size": "1k" }));
    const post = (length: number) =>
      outcome(get("/", { method: "POST", body: "x".repeat(length) }));
    expect([await post(1024), await post(1025)]).toEqual(["200", "413"]);
    const chunked = `POST / HTTP/1.1\r\nhost: x\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n401\r\n${"x".repeat(1025)}\r\n0\r\n\r\n`;
    expect(await raw(chunked)).toStartWith("HTTP/1.1 413");
    await update(only({ "proxy-body-size": "0" }));
    expect(await post(2_000_000)).toBe("200");
  });

  test("the timeouts end a request whose backend is silent, stops its response or does not read", async () => {
    const backend = await rawServer((head, socket) =>
      head.startsWith("GET /half") ? socket.write(OK.slice(0, -1)) : socket.pause(),
    );
    const reading = await open([backend], only({ "proxy-read-timeout": "1" }));
    const sending = await open([backend], only({ "proxy-send-timeout": "1" }));
    const socket = sending.connect();
    socket.write("PUT / HTTP/1.1\r\nhost: x\r\ncontent-length: 64000000\r\n\r\n");
    socket.write(Buffer.alloc(32_000_000));
    const [silent, half] = await Promise.all([
      outcome(reading.get()),
      reading.raw("GET /half HTTP/1.1\r\nhost: x\r\n\r\n"),
    ]);
    expect([silent, half.slice(-3)]).toEqual(["504", "\r\no"]);
    await untilTrue(() => sending.telemetry.text().includes('code="504"'));
  });

  test("upstream-hash-by keeps each key with one endpoint", async () => {
    const { get } = await open(
      [named("1"), named("2"), named("3")],
      only({ "upstream-hash-by": "$arg_user" }),
    );
    const round = (path: string) =>
      Promise.all(Array.from({ length: 40 }, (_, i) => text(get(`${path}?user=${i}`))));
    const first = await round("/a");
    expect([await round("/b"), new Set(first).size]).toEqual([first, 3]);
  });

  test("an affinity cookie is set once, and a persistent one outlasts new endpoints but not its own", async () => {
    const cookie = {
      affinity: "cookie",
      "session-cookie-name": "route",
      "session-cookie-max-age": "60",
      "session-cookie-samesite": "lax",
    };
    const { get, update, slices, balancer } = await open([named("1"), named("2")], only(cookie));
    const visit = async (value = "") => {
      const response = await get("/", { headers: { cookie: `other=1; ${value}` } });
      return { pod: await response.text(), set: response.headers.get("set-cookie") };
    };
    const balanced = await visit();
    expect(balanced.set).toMatch(/^route=\w+\|\w+; Max-Age=60; SameSite=Lax; Path=\/; HttpOnly$/);
    for (let i = 0; i < 3; i++)
      expect(await visit(balanced.set!)).toEqual({ pod: balanced.pod, set: null });
    await update(only({ ...cookie, "affinity-mode": "persistent" }));
    const persistent = await visit();
    slices.a.push(...["3", "4", "5", "6"].map((name) => slice(named(name))));
    balancer.refresh("default/a");
    for (let i = 0; i < 3; i++)
      expect(await visit(persistent.set!)).toEqual({ pod: persistent.pod, set: null });
    slices.a.splice(0, 2);
    balancer.refresh("default/a");
    expect((await visit(persistent.set!)).set).toStartWith("route=");
  });
});

describe("canaries", () => {
  const pair = (canary: Annotations, primary: Annotations = {}) => ({
    ingresses: [annotated({ canary: "true", ...canary }, ["- Prefix / b"]), annotated(primary)],
  });

  test.each([
    [{ "canary-weight": "0" }, {}, "a"],
    [{ "canary-weight": "1000", "canary-weight-total": "1000" }, {}, "b"],
    [{ "canary-by-header": "X-C" }, { "x-c": "always" }, "b"],
    [
      { "canary-by-header": "X-C", "canary-by-cookie": "c" },
      { "x-c": "never", cookie: "c=always" },
      "a",
    ],
    [
      { "canary-by-header": "X-C", "canary-by-cookie": "c" },
      { "x-c": "other", cookie: "c=always" },
      "b",
    ],
    [{ "canary-by-cookie": "c", "canary-weight": "100" }, { cookie: "c=never" }, "a"],
    [{ "canary-by-header": "X-C", "canary-by-header-value": "v" }, { "x-c": "always" }, "a"],
    [{ "canary-by-header": "X-C", "canary-by-header-value": "v" }, { "x-c": "v" }, "b"],
    [{ "canary-by-header": "X-C", "canary-by-header-pattern": "e[uw]" }, { "x-c": "in-eu" }, "b"],
  ] as [Annotations, Annotations, string][])(
    "%j sends %j to %s",
    async (annotations, headers, expected) => {
      const { get } = await open([named("a")], pair(annotations), { b: named("b") });
      expect(await text(get("/", { headers }))).toBe(expected);
    },
  );

  test("a weight is a share of the requests, and an affinity cookie keeps a client on its side", async () => {
    const { get, update } = await open(
      [named("a")],
      pair({ "canary-weight": "20" }, { affinity: "cookie" }),
      { b: named("b") },
    );
    const visits = await Promise.all(
      Array.from({ length: 200 }, () =>
        get().then(async (r) => [await r.text(), r.headers.get("set-cookie")!]),
      ),
    );
    const onCanary = visits.filter(([pod]) => pod === "b");
    expect(onCanary.length).toBeWithin(8, 85);
    await update(pair({ "canary-weight": "0" }, { affinity: "cookie" }));
    expect(await text(get("/", { headers: { cookie: onCanary[0]![1]! } }))).toBe("b");
  });

  test("a canary has its primary's restrictions, gets nothing without endpoints, and needs a primary", async () => {
    const { get, update, slices, balancer } = await open(
      [named("a")],
      pair({ "canary-weight": "100" }, { "denylist-source-range": "127.0.0.0/8" }),
    );
    expect(await outcome(get())).toBe("403");
    await update(pair({ "canary-weight": "100" }));
    slices.b = [];
    balancer.refresh("default/b");
    expect(await text(get())).toBe("a");
    expect(warningsOf(only({ canary: "true" }))).toEqual([
      "PathConflict: Ignoring /: a canary needs another Ingress that has it",
    ]);
  });
});

test("CORS answers OPTIONS itself, before any restriction, and only for allowed origins", async () => {
  const { get, update } = await open(
    [echo()],
    only({ "enable-cors": "true", "whitelist-source-range": "192.0.2.1" }),
  );
  const ask = async (method: string, origin: string) => {
    const { status, headers } = await get("/", { method, headers: { origin } });
    return [
      status,
      ...["origin", "credentials"].map((name) => headers.get(`access-control-allow-${name}`)),
    ];
  };
  expect([await ask("OPTIONS", "https://y.org"), await ask("GET", "https://y.org")]).toEqual([
    [204, "*", "true"],
    [403, "*", "true"],
  ]);
  await update(
    only({
      "enable-cors": "true",
      "cors-allow-origin": "https://*.y.org, app://z",
      "cors-allow-credentials": "false",
    }),
  );
  const results = ["https://a.y.org", "app://z", "https://a.b.y.org", "https://a.y.org.evil"].map(
    (origin) => ask("OPTIONS", origin),
  );
  expect(await Promise.all(results)).toEqual([
    [204, "https://a.y.org", null],
    [204, "app://z", null],
    [200, null, null],
    [200, null, null],
  ]);
});

describe("access", () => {
  const HASH = "{SHA}Ys23Ag/5IOWqZCw9QGaVDdHwH00=";
  const secrets = [
    {
      metadata: metadata("users"),
      data: { auth: btoa(`# staff\r\nfoo:${HASH}\r\n`), foo: btoa(HASH) },
    },
  ];
  const basic = { "auth-type": "basic", "auth-secret": "users", "auth-realm": 'The "staff"' };
  const as = (credentials: string) => ({
    headers: { authorization: `Basic ${btoa(credentials)}` },
  });

  test.each([
    [{ "whitelist-source-range": "192.0.2.0/24, 127.0.0.1" }, "200"],
    [{ "allowlist-source-range": "192.0.2.0/24" }, "403"],
    [{ "whitelist-source-range": "127.0.0.0/8", "denylist-source-range": "127.0.0.1" }, "403"],
    [{ "denylist-source-range": "192.0.2.0/24" }, "200"],
    [{ ...basic, "whitelist-source-range": "127.0.0.1" }, "401"],
    [{ ...basic, "whitelist-source-range": "127.0.0.1", satisfy: "any" }, "200"],
    [{ ...basic, "whitelist-source-range": "192.0.2.1", satisfy: "any" }, "401"],
    [{ ...basic, "denylist-source-range": "192.0.2.1", satisfy: "any" }, "401"],
    [{ "whitelist-source-range": "192.0.2.0/99" }, "503"],
    [{ "auth-type": "basic" }, "503"],
    [{ ...basic, "auth-type": "digest" }, "503"],
    [{ ...basic, "auth-secret": "gone" }, "503"],
    [{ ...basic, "auth-secret": "other/users" }, "503"],
    [{ "auth-secret": "users" }, "503"],
    [{ "auth-url": "http://gone.default.svc/" }, "503"],
    [{ "auth-url": "http://b.default.svc/$unknown" }, "503"],
    [
      { "auth-url": "http://b.default.svc/", "auth-snippet": "proxy_set_header X-Group admins;" },
      "503",
    ],
    [{ "auth-tls-secret": "default/ca" }, "503"],
    [{ "server-snippet": "deny all;" }, "503"],
  ] as [Annotations, string][])("%j gets an anonymous client a %s", async (annotations, status) => {
    const objects = { ...only(annotations), secrets };
    const { get, update } = await open([echo()], objects);
    expect([await outcome(get()), warningsOf(objects).length]).toEqual([
      status,
      status === "503" ? 1 : 0,
    ]);
    await update({ ...objects, ignoreRestrictions: true });
    expect(await outcome(get())).toBe("200");
  });

  test.each(["localhost:9", "127.0.0.1", "0x7f.1", "[::1]", "[::ffff:127.0.0.1]", "169.254.0.1"])(
    "the auth-url http://%s is refused in the plan",
    (server) => {
      expect(warningsOf(only({ "auth-url": `http://${server}/` }))).toEqual([
        expect.stringContaining("is local to the machine"),
      ]);
    },
  );

  test.each(["auth-file", "auth-map"])(
    "a password from an %s is checked, and does not reach the backend",
    async (type) => {
      const { get, echoed } = await open([echo()], {
        ...only({ ...basic, "auth-secret-type": type }),
        secrets,
      });
      expect((await get("/", as("foo:wrong"))).headers.get("www-authenticate")).toBe(
        'Basic realm="The \\"staff\\""',
      );
      expect(await outcome(get("/", as("nobody:bar")))).toBe("401");
      const { body, headers } = await echoed("/", {
        ...as("foo:bar"),
        method: "POST",
        body: "x".repeat(1_000_000),
      });
      expect([body.length, headers.authorization]).toEqual([1_000_000, undefined]);
    },
  );

  /** Responds with the status in the cookie. */
  const authServer = (seen: Record<string, unknown>[] = []) =>
    serve((request) => {
      seen.push({ ...request.headers.toJSON(), line: `${request.method} ${request.url}` });
      const headers = { "x-user": "ann", "set-cookie": "fresh=1", "www-authenticate": "Bearer" };
      return new Response("ignored", {
        status: Number(request.headers.get("cookie") ?? 401),
        headers,
      });
    });

  test("auth-url decides by its status, and the backend gets only its copy of the named headers", async () => {
    const seen: Record<string, unknown>[] = [];
    const annotations = {
      "auth-url": "http://b.default.svc.cluster.local/check",
      "auth-response-headers": "X-User, X-Group",
    };
    const { get } = await open([echo()], only(annotations), { b: authServer(seen) });
    const headers = {
      host: "x.org",
      cookie: "202",
      "x-user": "root",
      x_user: "root",
      "x-group": "admins",
      "x-original-url": "/public",
    };
    const response = await get("/a?q", { method: "POST", body: "hi", headers });
    const echoed = (await response.json()) as Echo;
    expect([echoed.body, echoed.headers["x-user"], response.headers.get("set-cookie")]).toEqual([
      "hi",
      "ann",
      "fresh=1",
    ]);
    expect(JSON.stringify(echoed)).not.toMatch(/root|admins/);
    expect(seen[0]!.line).toBe("GET http://b.default.svc.cluster.local/check");
    expect(seen[0]).toMatchObject({
      "x-original-url": "http://x.org/a?q",
      "x-original-method": "POST",
    });
    const statuses = ["401", "403", "302", "404"].map((cookie) =>
      outcome(get("/", { headers: { cookie } })),
    );
    expect(await Promise.all(statuses)).toEqual(["401", "403", "500", "500"]);
    expect((await get()).headers.get("www-authenticate")).toBe("Bearer");
  });

  test("an auth-url on the same host goes through the gateway's routes, and auth-signin gets the original URL", async () => {
    const app = annotated(
      { "auth-url": "https://$host/oauth2/auth", "auth-signin": "https://$host/oauth2/start" },
      ["x.org Prefix / a"],
    );
    const proxy = annotated({ "force-ssl-redirect": "true" }, ["x.org Prefix /oauth2 b"]);
    const { get, update, telemetry } = await open(
      [echo()],
      { ingresses: [app, proxy] },
      { b: authServer() },
    );
    expect(await outcome(get("/a?q=1&r", host))).toBe(
      "302 https://x.org/oauth2/start?rd=http://x.org%2Fa%3Fq%3D1%26r",
    );
    expect(await outcome(get("/", { headers: { host: "x.org", cookie: "200" } }))).toBe("200");
    await update({ ingresses: [app] });
    expect(await outcome(get("/", host))).toBe("500");
    await untilTrue(() => telemetry.activeRequests === 0);
  });

  test("a gRPC request does not turn the failure of its subrequest into a 200", async () => {
    const { url } = await open(
      [echo()],
      only({ "auth-url": "http://$host/none", "auth-method": "POST" }, ["- Prefix /p.S a"]),
    );
    const { head } = await overHttp2(
      url,
      { ":method": "POST", ":path": "/p.S/M", "content-type": "application/grpc" },
      "",
    );
    expect(head["grpc-message"]).toStartWith("500");
  });

  test("a client that leaves cancels its subrequest", async () => {
    let state = "new";
    const b = await rawServer((_, socket) => {
      state = "asked";
      socket.on("close", () => (state = "closed"));
    });
    const { url, telemetry } = await open([echo()], only({ "auth-url": "http://b.default.svc/" }), {
      b,
    });
    const session = http2.connect(url).on("error", () => {});
    cleanups.push(() => session.destroy());
    const stream = session.request().on("error", () => {});
    await untilTrue(() => state === "asked");
    stream.close(http2.constants.NGHTTP2_CANCEL);
    await untilTrue(() => state === "closed" && telemetry.activeRequests === 0);
  });
});

test("an invalid value is ignored with a warning, a snippet too, and buffer sizes without one", () => {
  const annotations = {
    "proxy-read-timeout": "60s",
    "configuration-snippet": "more_set_headers a;",
    "proxy-buffer-size": "16k",
  };
  expect(warningsOf(only(annotations))).toEqual([
    'InvalidAnnotation: Ignoring nginx.ingress.kubernetes.io/proxy-read-timeout: "60s" is not a whole number',
    "UnsupportedAnnotation: Ignoring annotations that kubun does not implement: nginx.ingress.kubernetes.io/configuration-snippet",
  ]);
});

describe("the scope of a restriction", () => {
  const ACME = "/.well-known/acme-challenge/token";
  const neighbors = [
    ingress("api", ["x.org Prefix /api a", `x.org Exact ${ACME} a`, "y.org Prefix /api a"]),
    ingress("wider", ["- Prefix /any a", "*.org Prefix /wildcard a"]),
  ];

  test.each([
    [{ "auth-tls-secret": "default/ca" }, "503", "200"],
    [{ "auth-tls-secret": "default/ca", canary: "true" }, "503", "200"],
    [{ "auth-tls-secret": "default/ca", "auth-type": "invalid" }, "503", "200"],
    [{ "server-snippet": "deny all;" }, "503", "503"],
    [{ "server-snippet": "deny all;", canary: "true" }, "200", "200"],
    [{ "server-snippet": "gzip on;" }, "200", "200"],
    [{ "configuration-snippet": "deny all;" }, "200", "200"],
    [{ "allowlist-source-range": "192.0.2.0/24" }, "200", "200"],
    [{ "auth-type": "digest" }, "200", "200"],
  ] as [Annotations, string, string][])(
    "%j gives other Ingresses of the host a %s, and ACME challenges a %s",
    async (annotations, status, acme) => {
      const objects = {
        ingresses: [annotated(annotations, ["x.org Prefix /own a"]), ...neighbors],
      };
      const { get, update } = await open([echo()], objects);
      for (const path of ["/api", "/any", "/wildcard"])
        expect(await outcome(get(path, host))).toBe(status);
      expect(await outcome(get(ACME, host))).toBe(acme);
      expect(await outcome(get("/api", { headers: { host: "y.org" } }))).toBe("200");
      await update({ ...objects, ignoreRestrictions: true });
      expect(await outcome(get("/api", host))).toBe("200");
    },
  );

  test("a closed host's other Ingress gets an Event, and its defaultBackend is not served under another name", async () => {
    const other = ingress("other", ["x.org Prefix /api a"], {
      defaultBackend: { service: { name: "a", port: { number: 80 } } },
    });
    const objects = {
      ingresses: [annotated({ "auth-tls-secret": "default/ca" }, ["x.org Prefix /own a"]), other],
    };
    const { get } = await open([echo()], objects);
    expect([await outcome(get("/", host)), await outcome(get("/"))]).toEqual(["503", "404"]);
    expect(warningsOf(objects)).toContainEqual(
      expect.stringMatching(
        /503 for x.org, .*auth-tls-secret of Ingress default\/i-auth-tls-secret/,
      ),
    );
  });
});

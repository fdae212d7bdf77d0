// Request paths, HEAD, timeouts, metrics and graceful shutdown, over real connections.
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { type ClientHttp2Session, connect } from "node:http2";
import { decodeCbor } from "../../api/codec/cbor.ts";
import * as timers from "../../platform/time/timers.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually, untilTrue } from "../../testing/until.ts";
import { decodePath, resourcePath } from "./path.ts";

let s: TestApiServer;
let session: ClientHttp2Session;

const dial = (to: TestApiServer): ClientHttp2Session => {
  const connection = connect(to.server, { ca: to.ca, cert: to.admin.cert, key: to.admin.key });
  connection.on("error", () => {});
  return connection;
};

beforeAll(async () => {
  s = await startApiServer();
  session = dial(s);
});
afterAll(async () => {
  session?.destroy();
  await s?.[Symbol.asyncDispose]();
});

interface Answer {
  status: number;
  headers: Record<string, unknown>;
  text: string;
}

/** Sends a raw path, which fetch would normalize. */
function ask(path: string, headers: Record<string, string> = {}, on = session): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const stream = on.request({ ":path": path, ...headers });
    const answer: Answer = { status: 0, headers: {}, text: "" };
    stream.on("response", (h) =>
      Object.assign(answer, { status: Number(h[":status"]), headers: h }),
    );
    stream.on("data", (d) => (answer.text += d));
    stream.on("error", reject);
    stream.on("close", () => resolve(answer));
  });
}

/** The lines of a metric whose labels match. */
async function metric(name: string, labels = ""): Promise<string[]> {
  const { text } = await ask("/metrics");
  return text.split("\n").filter((line) => line.startsWith(`${name}{`) && line.includes(labels));
}

test("a path is percent-decoded, as in Go", () => {
  expect(decodePath("/api/v1")).toBe("/api/v1");
  expect(decodePath("/%61pi/a%2Fb%c3%a4%ff+")).toBe("/api/a/bä\ufffd+");
  expect(decodePath("/\xc3\xa4")).toBe("/ä");
  expect(() => decodePath("/%zz")).toThrow('invalid URL escape "%zz"');
  expect(() => decodePath("/a%4")).toThrow('invalid URL escape "%4"');
  const proxy = (raw: string) => resourcePath(decodePath(raw), raw)?.proxyPath;
  expect(proxy("/api/v1/namespaces/d/pods/p/proxy/a%2Fb/c%3Fd/")).toBe("/a%2Fb/c%3Fd/");
  expect(proxy("/api/v1/namespaces/d/pods%2Fp/proxy/c%3Fd")).toBe("/c%3Fd");
  expect(resourcePath(decodePath("/api/v1/namespaces/d%2Fpods/p"))).toMatchObject({
    namespace: "d",
    resource: "pods",
    name: "p",
  });
});

test("a path is decoded before authorization", async () => {
  expect(await ask("/api/v1/%6eamespaces/default")).toMatchObject({ status: 200 });
  expect(JSON.parse((await ask("/api/v1/namespaces%2fdefault")).text)).toMatchObject({
    kind: "Namespace",
  });
  const wrong = await ask("/api/v1/namespaces/%zz");
  expect(JSON.parse(wrong.text)).toMatchObject({
    reason: "BadRequest",
    message: expect.stringContaining('invalid URL escape "%zz"'),
  });
});

test("documents accept a trailing slash, and health checks do not", async () => {
  for (const path of ["/api/", "/apis/", "/api/v1/", "/apis/apps/", "/apis/apps/v1/", "/version/"])
    expect(await ask(path)).toMatchObject({
      status: 200,
      text: (await ask(path.slice(0, -1))).text,
    });
  expect((await ask("/healthz/")).status).toBe(404);
});

test("Cache-Control is private unless a handler sets another value", async () => {
  for (const path of ["/", "/metrics", "/statusz", "/healthz", "/api/v1/namespaces", "/none"])
    expect((await ask(path)).headers["cache-control"]).toBe("no-cache, private");
  expect((await ask("/openid/v1/jwks")).headers["cache-control"]).toStartWith("public");
});

test("discovery and z-pages are served as CBOR, like resources", async () => {
  for (const [path, parameters] of [
    ["/api", ""],
    ["/apis/apps", ""],
    ["/apis/apps/v1", ""],
    ["/apis", ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"],
    ["/flagz", ";g=config.k8s.io;v=v1beta1;as=Flagz"],
  ] as const) {
    const get = (type: string) =>
      fetch(s.server + path, {
        headers: { accept: type + parameters },
        tls: { ca: s.ca, ...s.admin },
      });
    const cbor = await get("application/cbor");
    expect(cbor.headers.get("content-type")).toStartWith("application/cbor");
    expect(decodeCbor(await cbor.bytes())).toEqual(await (await get("application/json")).json());
  }
});

test("HEAD has the headers of GET and no body, and ends a watch at once", async () => {
  for (const path of ["/version", "/api/v1/namespaces/default", "/api/v1/namespaces/none"]) {
    const [head, get] = [await ask(path, { ":method": "HEAD" }), await ask(path)];
    for (const name of ["content-type", "content-length"])
      expect(head.headers[name]).toBe(get.headers[name]);
    expect([head.status, head.text]).toEqual([get.status, ""]);
  }
  for (let i = 0; i < 20; i++)
    expect(await ask("/api/v1/secrets?watch=1", { ":method": "HEAD" })).toMatchObject({
      status: 200,
      text: "",
    });
  await untilTrue(async () =>
    (await metric("apiserver_longrunning_requests", 'resource="secrets"')).every((line) =>
      line.endsWith(" 0"),
    ),
  );
});

test("a watch is counted while it runs, and as a request when it has ended", async () => {
  const stream = session.request({ ":path": "/api/v1/nodes?watch=1" });
  await new Promise((resolve) => stream.once("response", resolve));
  const labels = 'resource="nodes"';
  expect(await metric("apiserver_longrunning_requests", labels)).toEqual([
    expect.stringMatching(/verb="WATCH".* 1$/),
  ]);
  expect(await metric("apiserver_request_total", labels)).toEqual([]);
  stream.close(8);
  await untilTrue(async () => (await metric("apiserver_request_total", labels)).length === 1);
  await eventually(async () =>
    expect(await metric("apiserver_longrunning_requests", labels)).toEqual([
      expect.stringMatching(/ 0$/),
    ]),
  );
});

test("reads are counted with the bytes of their answers", async () => {
  const { text } = await ask("/api/v1/persistentvolumes");
  await untilTrue(
    async () =>
      (await metric("apiserver_response_sizes_count", 'resource="persistentvolumes"')).length === 1,
  );
  expect(await metric("apiserver_response_sizes_sum", 'resource="persistentvolumes"')).toEqual([
    expect.stringMatching(new RegExp(` ${text.length}$`)),
  ]);
});

test("client-chosen values do not become metric labels", async () => {
  const before = (await metric("apiserver_request_total")).length;
  for (let i = 0; i < 20; i++) {
    await ask(`/apis/g${i}.example.com/v${i}/things${i}`);
    await ask(`/api/v1/namespaces/default/pods/p/sub${i}`);
    await ask("/healthz", { ":method": `M${i}` });
  }
  expect((await metric("apiserver_request_total")).length).toBeLessThanOrEqual(before + 3);
  expect(await metric("apiserver_request_total", "example.com")).toEqual([]);
});

test("a request without a path is answered", async () => {
  const stream = session.request({ ":method": "CONNECT", ":authority": "a:1" });
  const status = new Promise((resolve) => stream.once("response", (h) => resolve(h[":status"])));
  stream.on("error", () => {});
  expect(await status).toBe(404);
  stream.close();
});

test("the command of exec may be long: a head of 500 KB is read", async () => {
  const { cert, key } = s.admin;
  const one = await fetch(`${s.server}/version?${"x".repeat(500_000)}`, {
    tls: { ca: s.ca, cert, key },
  });
  expect(one.status).toBe(200);
});

/** A store whose responses are delayed until a promise resolves. */
class HeldStore extends MemoryStore {
  writes: Promise<void> | undefined;
  reads: Promise<void> | undefined;
  /** The number of delayed writes. */
  held = 0;
  override async txn(...args: Parameters<MemoryStore["txn"]>) {
    // The API server's own writes, such as those of its Lease, must not be taken for the test's.
    const [, operations] = args;
    if (this.writes && operations.some(({ key }) => Buffer.from(key).includes("/namespaces/"))) {
      this.held++;
      await this.writes;
    }
    return super.txn(...args);
  }
  override async range(...args: Parameters<MemoryStore["range"]>) {
    await this.reads;
    return super.range(...args);
  }
}

/** A namespace being created. */
function creating(client: ClientHttp2Session, name: string) {
  const stream = client.request({
    ":path": "/api/v1/namespaces",
    ":method": "POST",
    "content-type": "application/json",
  });
  stream.on("error", () => {}).end(JSON.stringify({ metadata: { name } }));
  return stream;
}

test("shutdown fails readiness, waits, ends watches cleanly and drains requests", async () => {
  const store = new HeldStore();
  const shutdownDelay = 2345;
  const own = await startApiServer({ store, shutdownDelay });
  const client = dial(own);
  let goaway = false;
  client.on("goaway", () => (goaway = true));
  const watching = client.request({ ":path": "/api/v1/nodes?watch=1" });
  let whole = false;
  watching.on("end", () => (whole = true)).resume();
  await new Promise((resolve) => watching.once("response", resolve));
  const release = Promise.withResolvers<void>();
  store.writes = release.promise;
  const stream = creating(client, "late");
  const created = new Promise((resolve) => stream.once("response", (h) => resolve(h[":status"])));
  await untilTrue(() => store.held > 0);
  const delay = Promise.withResolvers<void>();
  const { sleep } = timers;
  using sleeps = spyOn(timers, "sleep").mockImplementation((ms, options) =>
    ms === shutdownDelay ? delay.promise : sleep(ms, options),
  );
  const ended = own.api.stop();
  const requests = ["/readyz", "/livez", "/api/v1/namespaces/default"].map((path) =>
    ask(path, {}, client),
  );
  expect((await Promise.all(requests)).map(({ status }) => status)).toEqual([500, 200, 200]);
  await eventually(() => expect(sleeps).toHaveBeenCalledWith(shutdownDelay));
  expect(goaway).toBe(false);
  delay.resolve();
  await untilTrue(() => goaway);
  // The watch ends cleanly rather than with an error.
  await untilTrue(() => whole);
  release.resolve();
  expect(await created).toBe(201);
  await ended;
  client.destroy();
  await own[Symbol.asyncDispose]();
});

test("shutdown does not wait for requests if the store is down", async () => {
  const store = new HeldStore();
  const own = await startApiServer({ store, requestTimeout: 3_600_000 });
  const client = dial(own);
  store.writes = store.reads = new Promise<never>(() => {});
  const stream = creating(client, "never");
  await untilTrue(() => store.held > 0);
  let closed = false;
  stream.on("close", () => (closed = true));
  await own.api.stop();
  await untilTrue(() => closed);
  client.destroy();
  await own[Symbol.asyncDispose]();
});

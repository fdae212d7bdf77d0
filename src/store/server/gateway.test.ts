// Sends the same JSON to kubun's gateway and to that of Debian's etcd, and compares the status and
// body.
//
// @integration
import { expect, test } from "bun:test";
import { connect as connectHttp2 } from "node:http2";
import { startEtcd } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { TestServer } from "../testing/served.ts";

const b64 = (s: string) => Buffer.from(s).toString("base64");
const foo = b64("foo");

interface Step {
  readonly path: string;
  readonly body?: unknown;
  /** A raw body, used instead of `body`. */
  readonly text?: string;
  readonly method?: string;
  readonly headers?: Record<string, string>;
  /** Names of fields that need not agree. */
  readonly ignore?: readonly string[];
}

const step = (path: string, body: unknown = {}, more: Partial<Step> = {}): Step => ({
  path,
  body,
  ...more,
});
const text = (path: string, body: string): Step => ({ path, text: body });

/** Fields that are specific to a cluster, or newer than etcd 3.4. */
const instanceFields = ["cluster_id", "member_id", "raft_term"];
const ofStatus = [
  "version",
  "dbSize",
  "dbSizeInUse",
  "leader",
  "raftIndex",
  "raftTerm",
  "raftAppliedIndex",
];
const header = ["header"];
const newerFields = ["storageVersion", "dbSizeQuota", "downgradeInfo"];

const ranges: readonly string[] = [
  "",
  "   ",
  "null",
  '"s"',
  "[]",
  "12",
  "nope",
  "truth",
  '{"key":',
  '{"key":"Zm9v"',
  '{"key":"Zm9v"} and more',
  '{"key":"Zm9v",}',
  '{"key" "x"}',
  '{"key":"x" "y"}',
  "{key:1}",
  '{"key":"\\x"}',
  '{"key":"\\u00g0"}',
  '{"key":"a\nb"}',
  '{"limit":01}',
  '{"limit":-}',
  '{"limit":1.}',
  '{"limit":1e+}',
  '{"limit":[1 2]}',
  '{"limit":trux}',
  '{"key":null}',
  '{"key":12}',
  '{"key":{}}',
  '{"key":[102,111,111]}',
  '{"key":[102,"o"]}',
  '{"key":[256]}',
  '{"key":"\\u0059\\u0057E="}',
  ...[
    "!!!",
    "Zm8",
    "Zm9v=",
    "Zm8=x",
    "Zm=",
    "Zm=8",
    "Z===",
    "Zm9vZm8=\\n",
    "_-A=",
    "Zg==",
    "Zg=",
    "Zg=x",
    "Zm8==",
  ].map((k) => `{"key":"${k}"}`),
  '{"key":"Zm9v","limit":"1"}',
  '{"key":"Zm9v","limit":" 1 "}',
  '{"key":"Zm9v","limit":"1 2"}',
  '{"key":"Zm9v","limit":""}',
  '{"key":"Zm9v","limit":"x"}',
  '{"key":"Zm9v","limit":1.5}',
  '{"key":"Zm9v","limit":1e2}',
  '{"key":"Zm9v","limit":9223372036854775807}',
  '{"key":"Zm9v","limit":9223372036854775808}',
  '{"key":"Zm9v","limit":true}',
  '{"key":"Zm9v","limit":null}',
  '{"key":"Zm9v","serializable":"x"}',
  '{"key":"Zm9v","serializable":1}',
  '{"key":"Zm9v","serializable":true}',
  '{"key":"Zm9v","sort_order":"BOGUS"}',
  '{"key":"Zm9v","sort_order":"1"}',
  '{"key":"Zm9v","sort_order":1.5}',
  '{"key":"Zm9v","sort_order":true}',
  '{"key":"Zm9v","sort_order":"DESCEND","sort_target":2}',
  '{"key":"Zm9v","sort_order":null}',
  '{"key":"Zm9v","bogus":{"a":[1,"b",null,-0.5e-3]}}',
  '{"key":"Zm8=","range_end":"enp6"}',
  '{"key":"Zm8=","rangeEnd":"enp6","keysOnly":true}',
  '{"key":"Zm8=","range_end":"enp6","count_only":true}',
  '{"key":"Zm9v","revision":99}',
];

const beforeAuth: readonly Step[] = [
  step("/v3/kv/put", { key: foo, value: b64("bar") }),
  step("/v3/kv/put", { key: b64("large"), value: b64("x".repeat(300_000)) }),
  step("/v3/kv/put", { key: foo, value: b64("baz"), prev_kv: true }),
  // These exceed the request limit and the gRPC message limit.
  ...[1_700_000, 2_600_000].map((size) =>
    step("/v3/kv/put", { key: foo, value: b64("x".repeat(size)) }),
  ),
  step("/v3beta/kv/put", { key: b64("empty") }),
  step("/v3/kv/range", { key: b64("empty") }),
  step("/v3/kv/range?limit=5", { key: foo }),
  ...ranges.map((r) => text("/v3/kv/range", r)),
  ...["GET", "PUT", "DELETE", "PATCH"].map((method) => ({
    path: "/v3/kv/range",
    method,
    text: method === "GET" ? undefined : "{}",
  })),
  ...[
    "/v3/",
    "/v3/kv/nothing",
    "/v3/kv/range/",
    "/v3/kv/range:x",
    "/v3/kv/lease/grant",
    "/v3beta/no",
  ].map((p) => step(p)),
  { path: "/v3/nothing", method: "GET" },
  step("/v3/kv/txn", {
    compare: [
      { result: "EQUAL", target: "VALUE", key: foo, value: b64("baz") },
      { result: "GREATER", target: 0, key: foo, version: "1" },
      { target: "MOD", key: foo, mod_revision: 4 },
      { target: "CREATE", key: foo, createRevision: "2" },
    ],
    success: [
      { request_put: { key: foo, value: "" } },
      { requestDeleteRange: { key: b64("a"), range_end: b64("b"), prev_kv: true } },
      { request_range: { key: foo } },
      { request_txn: { failure: [], success: [{ request_range: { key: b64("nothing") } }] } },
    ],
  }),
  step("/v3/kv/txn", {
    compare: [{ key: foo, target: "VERSION", version: 77 }],
    failure: [{ request_put: { key: foo, value: foo } }],
  }),
  ...[
    '{"success":{}}',
    '{"success":null}',
    '{"success":[1]}',
    '{"success":[{}]}',
    '{"compare":"x"}',
  ].map((t) => text("/v3/kv/txn", t)),
  step("/v3/kv/deleterange", { key: b64("empty"), prev_kv: true }),
  step("/v3/kv/compaction", { revision: "900" }),
  step("/v3/kv/compaction", { revision: 3, physical: true }),
  step("/v3/kv/range", { key: foo, revision: 2 }),
  step("/v3/lease/grant", { TTL: "100", ID: 77 }),
  step("/v3/lease/grant", { TTL: 100, ID: "77" }),
  step("/v3/kv/put", { key: b64("leased"), lease: 77 }),
  step("/v3/lease/timetolive", { ID: 77, keys: true }, { ignore: ["TTL"] }),
  step("/v3/kv/lease/timetolive", { ID: 78 }),
  step("/v3/lease/leases"),
  step("/v3/kv/lease/leases"),
  text("/v3/lease/keepalive", '{"ID":77}{"ID":"78"} {"ID":77} bad'),
  text("/v3/lease/keepalive", ""),
  text("/v3/lease/keepalive", '{"ID":[]}'),
  text("/v3/lease/keepalive", '{"ID":77'),
  text("/v3/watch", '{"create_request":{"key":5}}'),
  text("/v3/watch", '{"create_request":'),
  step("/v3/kv/lease/revoke", { ID: 77 }),
  step("/v3/lease/revoke", { ID: 77 }),
  step("/v3/cluster/member/list", {}, { ignore: ["ID", "peerURLs", "clientURLs"] }),
  step("/v3/cluster/member/remove", { ID: "1" }),
  step("/v3/cluster/member/update", { ID: 1, peerURLs: ["http://127.0.0.1:1"] }),
  step("/v3/cluster/member/add", { peerURLs: ["no url"] }),
  step("/v3/maintenance/status", {}, { ignore: [...ofStatus, ...newerFields] }),
  step("/v3/maintenance/alarm", { action: "GET" }, { ignore: header }),
  step(
    "/v3/maintenance/alarm",
    { action: 1, alarm: "NOSPACE", memberID: "18446744073709551615" },
    { ignore: header },
  ),
  step(
    "/v3/maintenance/alarm",
    { action: "DEACTIVATE", alarm: "NOSPACE", memberID: "18446744073709551615" },
    { ignore: header },
  ),
  step("/v3/maintenance/alarm", { action: "GET", memberID: "-1" }),
  step("/v3/maintenance/defragment", {}, { ignore: header }),
  step("/v3/maintenance/hash", {}, { ignore: ["hash"] }),
  step("/v3/maintenance/transfer-leadership", { targetID: "1" }),
  text("/v3/maintenance/snapshot", '{"x'),
  step("/v3/election/leader", { name: b64("e") }),
  step("/v3/election/campaign", { name: b64("e"), lease: 7 }),
  step("/v3/election/proclaim", {}),
  step("/v3/election/resign", { leader: { name: b64("e"), key: b64("e/1"), rev: 1, lease: 1 } }),
  step("/v3/election/resign", { leader: {} }),
  step("/v3/lock/unlock"),
  step("/v3/lock/unlock", { key: b64("l/none") }),
  step("/v3/lock/lock", { name: b64("l"), lease: 7 }),
  step("/v3/lock/lock", { name: b64("l") }, { ignore: ["key"] }),
  step("/v3/kv/range", { key: foo }, { headers: { "grpc-timeout": "zz" } }),
  step("/v3/auth/user/get", { name: "x" }),
  step("/v3/auth/enable"),
  step("/v3/auth/disable"),
  step("/v3/auth/authenticate", { name: "x" }),
  step("/v3/auth/user/add", { name: "root", password: "pw" }),
  step("/v3/auth/user/add", { name: "" }),
  step("/v3/auth/user/add", { name: "alice", password: "old" }),
  step("/v3/auth/user/changepw", { name: "alice", password: "apw" }),
  step("/v3/auth/user/list"),
  step("/v3/auth/role/add", { name: "root" }),
  step("/v3/auth/role/add", { name: "r" }),
  step("/v3/auth/role/list"),
  step("/v3/auth/role/grant", {
    name: "r",
    perm: { permType: "READWRITE", key: b64("a"), range_end: b64("b") },
  }),
  step("/v3/auth/role/grant", { name: "r", perm: { permType: "WRITE", key: b64("w") } }),
  step("/v3/auth/role/revoke", { role: "r", key: b64("w") }),
  step("/v3/auth/role/get", { role: "r" }),
  step("/v3/auth/user/grant", { user: "root", role: "root" }),
  step("/v3/auth/user/grant", { user: "alice", role: "r" }),
  step("/v3/auth/user/get", { name: "alice" }),
  step("/v3/auth/user/revoke", { user: "alice", role: "none" }),
  step("/v3/auth/user/delete", { name: "none" }),
  step("/v3/auth/role/delete", { role: "none" }),
  step("/v3/auth/enable"),
  step("/v3/auth/authenticate", { name: "root", password: "bad" }),
];

const withAuth = (token: string): readonly Step[] => {
  const put = (key: string, headers: Record<string, string>) =>
    step("/v3/kv/put", { key: b64(key) }, { headers });
  return [
    put("aa", {}),
    put("aa", { authorization: token }),
    put("aa", { "grpc-metadata-token": token }),
    put("aa", { token }),
    put("zz", { authorization: token }),
    put("aa", { authorization: "bad" }),
    step("/v3/auth/user/list", {}, { headers: { authorization: token } }),
  ];
};

/** Returns a copy of a value without the named fields. */
function without(value: unknown, names: ReadonlySet<string>): unknown {
  if (Array.isArray(value)) return value.map((item) => without(item, names));
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => !names.has(name));
  return Object.fromEntries(fields.map(([name, item]) => [name, without(item, names)]));
}

const parsed = (body: string): unknown => {
  try {
    return JSON.parse(body);
  } catch {
    return body;
  }
};

async function send(
  endpoint: string,
  { path, body, text, method = "POST", headers, ignore = [] }: Step,
) {
  const sent = method === "GET" ? undefined : (text ?? JSON.stringify(body));
  const failed = (error: unknown) => {
    throw new Error(`${method} ${endpoint}${path} ${sent?.slice(0, 100)}: ${error}`);
  };
  const response = await fetch(endpoint + path, { method, headers, body: sent }).catch(failed);
  const names = new Set([...instanceFields, ...ignore]);
  const lines = (await response.text()).split("\n").map((line) => without(parsed(line), names));
  return {
    step: `${method} ${path} ${sent?.slice(0, 100)}`,
    status: response.status,
    type: response.headers.get("content-type"),
    lines,
  };
}

/**
 * Sends each part of a body after its number of response lines. Then it calls `last`, and awaits
 * one more line.
 */
async function streamRequest(
  endpoint: string,
  path: string,
  pieces: readonly (readonly [lines: number, text: string])[],
  last: () => Promise<unknown>,
) {
  const { hostname, port } = new URL(endpoint);
  let seen = "";
  const socket = await Bun.connect({
    hostname,
    port: Number(port),
    socket: {
      data(_, data) {
        seen += data.toString("latin1");
      },
    },
  });
  const lines = () => seen.split("\n").filter((line) => line.startsWith("{"));
  const untilLines = (count: number) =>
    until(`${count} lines`, () => lines().length >= count, { details: () => seen });
  socket.write(`POST ${path} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n`);
  for (const [count, text] of pieces) {
    await untilLines(count);
    socket.write(`${text.length.toString(16)}\r\n${text}\r\n`);
  }
  socket.write("0\r\n\r\n");
  const before = lines().length;
  await last();
  await untilLines(before + 1);
  socket.end();
  return lines().map((line) => without(JSON.parse(line), new Set(instanceFields)));
}

const tokenOf = async (endpoint: string) => {
  const response = await fetch(`${endpoint}/v3/auth/authenticate`, {
    method: "POST",
    body: '{"name":"alice","password":"apw"}',
  });
  return ((await response.json()) as { token: string }).token;
};

/** Reads the first lines of a streaming response. */
async function firstLines(endpoint: string, path: string, body: string, count: number) {
  const stop = new AbortController();
  const response = await fetch(endpoint + path, { method: "POST", body, signal: stop.signal });
  let seen = "";
  const decoder = new TextDecoder();
  const reader = response.body!.getReader();
  while (seen.split("\n").length <= count) {
    const { value, done } = await reader.read();
    if (done) break;
    seen += decoder.decode(value, { stream: true });
  }
  stop.abort();
  const lines = seen.trimEnd().split("\n");
  return {
    status: response.status,
    lines: lines.map((line) => without(JSON.parse(line), new Set(instanceFields))),
  };
}

const create = `{"create_request":{"key":"${foo}","start_revision":2,"prev_kv":true}}`;
const watches = [
  [2, create],
  [
    4,
    `${create}{"create_request":{"key":"YQ==","watch_id":9,"filters":["NOPUT",1]}}{"cancel_request":{"watch_id":"9"}} bad`,
  ],
  [1, '{"create_request":{"key":"Yg==","range_end":"YQ=="}}'],
] as const;

test.skipIf(lacks("etcd"))(
  "the gateway answers each request with the status and the body that Debian's etcd answers",
  async () => {
    await using etcd = await startEtcd(["--bcrypt-cost", "4"]);
    await using served = await TestServer.start();
    const theirs = `http://${etcd.endpoint}`;
    const ours = served.store.address!;
    // The steps depend on each other, so they run in order.
    const all = async (endpoint: string) => {
      const answers: unknown[] = [];
      for (const s of beforeAuth.slice(0, 3)) answers.push(await send(endpoint, s));
      for (const [count, body] of watches) {
        const { status, lines } = await firstLines(endpoint, "/v3/watch", body, count);
        // The order across watches is unspecified.
        answers.push({ status, lines: lines.map((line) => JSON.stringify(line)).sort() });
      }
      for (const s of beforeAuth.slice(3)) answers.push(await send(endpoint, s));
      for (const s of withAuth(await tokenOf(endpoint))) answers.push(await send(endpoint, s));
      return answers;
    };
    const [expected, got] = await Promise.all([all(theirs), all(ours)]);
    expect(got).toEqual(expected!);
  },
);

test("the gateway answers over HTTP/2, streams snapshots, and has the paths that came after 3.4", async () => {
  await using served = await TestServer.start();
  const endpoint = served.store.address!;
  const session = connectHttp2(endpoint);
  const answered = Promise.withResolvers<string>();
  const stream = session.request({ ":method": "POST", ":path": "/v3/kv/put" });
  stream.on("error", answered.reject);
  let body = "";
  stream.on("data", (chunk) => (body += chunk)).on("end", () => answered.resolve(body));
  stream.end(JSON.stringify({ key: foo, value: b64("bar") }));
  expect(JSON.parse(await answered.promise)).toMatchObject({ header: { revision: "2" } });
  session.close();

  // This is not compared, because etcd 3.4 hangs on it once in a hundred runs.
  expect(await send(endpoint, step("/v3/cluster/member/promote", { ID: 1 }))).toMatchObject({
    status: 404,
    type: "application/json",
    lines: [
      { error: "etcdserver: member not found", message: "etcdserver: member not found", code: 5 },
    ],
  });

  const post = async (path: string, text = "{}") => {
    const response = await fetch(endpoint + path, { method: "POST", body: text });
    return { status: response.status, body: await response.text() };
  };
  const snapshot = (await post("/v3/maintenance/snapshot")).body
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line).result);
  expect(snapshot.at(-1).remaining_bytes).toBeUndefined();
  const blobs = Buffer.concat(snapshot.map(({ blob }) => Buffer.from(blob ?? "", "base64")));
  // A page of bbolt begins with its number, and the meta page has this magic.
  expect(blobs.readUInt32LE(16)).toBe(0xed0cdaed);
  expect(JSON.parse((await post("/v3/maintenance/hashkv", '{"revision":2}')).body)).toMatchObject({
    hash_revision: "2",
  });
  expect(JSON.parse((await post("/v3/auth/status")).body)).toMatchObject({ authRevision: "1" });
  expect(
    JSON.parse((await post("/v3/maintenance/downgrade", '{"action":"CANCEL"}')).body),
  ).toMatchObject({ version: "3.6" });
  // Such a body is not even read to its end.
  const farTooLarge = await post(
    "/v3/kv/put",
    JSON.stringify({ key: foo, value: b64("x".repeat(5_000_000)) }),
  );
  expect(farTooLarge).toMatchObject({ status: 429, body: expect.stringContaining('"code":8') });
});

test("a watch handles streamed requests, and continues after they end", async () => {
  await using served = await TestServer.start();
  const endpoint = served.store.address!;
  const put = () => send(endpoint, step("/v3/kv/put", { key: foo }));
  await put();
  const pieces = [
    [0, '{"create_requ'],
    [0, `est":{"key":"${foo}","start_revision":2}}`],
    [2, '{"create_request":{"key":"YQ==","watch_id":9}} {"cancel_request"'],
    [3, ':{"watch_id":"9"}}'],
    [4, "what is no request ends them, and not the watch"],
  ] as const;
  const conversation = streamRequest(endpoint, "/v3/watch", pieces, put);
  const result = (fields: object) => ({ result: expect.objectContaining(fields) });
  expect(await conversation).toEqual([
    result({ created: true }),
    result({
      events: [{ kv: { key: foo, create_revision: "2", mod_revision: "2", version: "1" } }],
    }),
    result({ created: true, watch_id: "9" }),
    result({ canceled: true, watch_id: "9" }),
    result({
      events: [{ kv: { key: foo, create_revision: "2", mod_revision: "3", version: "2" } }],
    }),
  ]);
});

test("--cors allows cross-origin requests to the gateway", async () => {
  await using served = await TestServer.start({ connections: { cors: ["https://a.example"] } });
  const request = async (origin: string, init: RequestInit) => {
    const headers = {
      origin,
      "access-control-request-method": "POST",
      "access-control-request-headers": "authorization",
    };
    const response = await fetch(`${served.store.address}/v3/kv/range`, { headers, ...init });
    return [
      response.status,
      response.headers.get("access-control-allow-origin"),
      response.headers.get("access-control-allow-headers"),
    ];
  };
  expect(await request("https://a.example", { method: "OPTIONS" })).toEqual([
    204,
    "https://a.example",
    "authorization",
  ]);
  expect(await request("https://a.example", { method: "POST", body: `{"key":"${foo}"}` })).toEqual([
    200,
    "https://a.example",
    null,
  ]);
  expect(await request("https://b.example", { method: "POST", body: `{"key":"${foo}"}` })).toEqual([
    200,
    null,
    null,
  ]);
});

test("a disabled gateway serves none of its paths", async () => {
  await using served = await TestServer.start({ gateway: false });
  const response = await fetch(`${served.store.address}/v3/kv/range`, {
    method: "POST",
    body: `{"key":"${foo}"}`,
  });
  expect(response.status).toBe(404);
});

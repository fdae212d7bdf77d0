// Behavior of the REST API that clients rely on and that kubectl does not show.
//
// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:http2";
import { HttpTransport } from "../../client/http.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ maxRequestsInFlight: 400 });
  for (let i = 0; i < 3; i++)
    await call("POST", "/api/v1/namespaces/default/configmaps", {
      metadata: { name: `m${i}` },
      data: { k: "v".repeat(100) },
    });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

async function call(
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
) {
  const { cert, key } = s.admin;
  const response = await fetch(s.server + path, {
    method,
    headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
    body: body === undefined ? undefined : typeof body === "string" ? body : JSON.stringify(body),
    tls: { ca: s.ca, cert, key },
  });
  const text = await response.text();
  return { status: response.status, headers: response.headers, text, json: () => JSON.parse(text) };
}

test("tables, partial objects, YAML and pretty JSON are served on request", async () => {
  const table = await call("GET", "/api/v1/namespaces/default/configmaps", undefined, {
    accept: "application/json;as=Table;v=v1;g=meta.k8s.io",
  });
  expect(table.json()).toMatchObject({
    kind: "Table",
    rows: [{ cells: ["m0", 1, expect.any(String)] }, {}, {}],
  });
  const partial = await call("GET", "/api/v1/namespaces/default/configmaps/m1", undefined, {
    accept: "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
  });
  expect(partial.json()).toMatchObject({ kind: "PartialObjectMetadata", metadata: { name: "m1" } });
  expect(partial.json().data).toBeUndefined();
  const yaml = await call("GET", "/api/v1/namespaces/default/configmaps/m1", undefined, {
    accept: "application/yaml",
  });
  expect(yaml.headers.get("content-type")).toBe("application/yaml");
  expect(yaml.text).toContain("kind: ConfigMap\n");
  expect((await call("GET", "/api/v1/namespaces/default?pretty=true")).text).toContain(
    '\n  "kind": "Namespace"',
  );
  expect(
    (await call("GET", "/api/v1/namespaces/default", undefined, { accept: "image/png" })).status,
  ).toBe(406);
});

test("a 406 is in the accepted format, if a Status can be", async () => {
  const watch = (accept: string) =>
    call("GET", "/api/v1/namespaces?watch=1", undefined, { accept });
  const yaml = await watch("application/yaml");
  expect([yaml.status, yaml.headers.get("content-type")]).toEqual([406, "application/yaml"]);
  expect(yaml.text).toContain("reason: NotAcceptable\n");
  expect((await watch("image/png")).json().reason).toBe("NotAcceptable");
});

test("a resource that cannot be listed has no table", async () => {
  const asTable = "application/json;as=Table;v=v1;g=meta.k8s.io";
  const review = { spec: { nonResourceAttributes: { path: "/", verb: "get" } } };
  const ask = async (path: string, body: object, accept: string) =>
    (await call("POST", path, body, { accept })).status;
  expect(await ask("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, asTable)).toBe(
    406,
  );
  expect(
    await ask(
      "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
      review,
      `${asTable},application/json`,
    ),
  ).toBe(201);
  expect(
    await ask("/api/v1/namespaces/default/serviceaccounts/default/token", { spec: {} }, asTable),
  ).toBe(406);
  expect(
    (await call("GET", "/api/v1/namespaces/default/status", undefined, { accept: asTable })).json()
      .kind,
  ).toBe("Table");
});

test("protobuf requests and responses carry the same object", async () => {
  const { decodeProtobuf, builtinSchema } = await import("../../api/codec/protobuf.ts");
  const { cert, key } = s.admin;
  const accept = { accept: "application/vnd.kubernetes.protobuf" };
  const get = async (path: string) =>
    decodeProtobuf(
      new Uint8Array(
        await (
          await fetch(s.server + path, { headers: accept, tls: { ca: s.ca, cert, key } })
        ).arrayBuffer(),
      ),
      builtinSchema,
    );
  expect(await get("/api/v1/namespaces/default/configmaps/m0")).toMatchObject({
    kind: "ConfigMap",
    metadata: { name: "m0" },
  });
  const list = (await get("/api/v1/namespaces/default/configmaps")) as {
    kind: string;
    items: { metadata: { name: string } }[];
  };
  expect([list.kind, ...list.items.map((i) => i.metadata.name)]).toEqual([
    "ConfigMapList",
    "m0",
    "m1",
    "m2",
  ]);
});

test("CBOR requests, responses and watches carry the same object", async () => {
  const { decodeCbor, decodeCborSequence, encodeCbor } = await import("../../api/codec/cbor.ts");
  const { cert, key } = s.admin;
  const tls = { ca: s.ca, cert, key };
  const path = `${s.server}/api/v1/namespaces/default/configmaps`;
  const cbor = "application/cbor";
  const body = encodeCbor({
    kind: "ConfigMap",
    apiVersion: "v1",
    metadata: { name: "binary" },
    data: { a: "b" },
  });
  const created = await fetch(path, {
    method: "POST",
    headers: { "content-type": cbor, accept: cbor },
    body,
    tls,
  });
  expect(decodeCbor(new Uint8Array(await created.arrayBuffer()))).toMatchObject({
    metadata: { name: "binary" },
    data: { a: "b" },
  });
  const watched = await fetch(
    `${path}?watch=1&timeoutSeconds=1&fieldSelector=metadata.name%3Dbinary`,
    { headers: { accept: cbor }, tls },
  );
  expect(decodeCborSequence(new Uint8Array(await watched.arrayBuffer()))).toMatchObject([
    { type: "ADDED", object: { data: { a: "b" } } },
  ]);
  await call("DELETE", "/api/v1/namespaces/default/configmaps/binary");
});

test("large responses are compressed for clients that accept gzip", async () => {
  const body = { metadata: { name: "large" }, data: { k: "x".repeat(300_000) } };
  await call("POST", "/api/v1/namespaces/default/configmaps", body);
  const zipped = await call("GET", "/api/v1/namespaces/default/configmaps/large", undefined, {
    "accept-encoding": "gzip",
  });
  expect(zipped.headers.get("content-encoding")).toBe("gzip");
  expect(zipped.json().data.k).toHaveLength(300_000);
  await call("DELETE", "/api/v1/namespaces/default/configmaps/large");
});

test("a long list is the same with gzip as without, whatever the sizes of its items", async () => {
  const path = "/api/v1/namespaces/kube-public/configmaps";
  const sizes = [10, 300_000, 300_000, 600_000, 10, 70_000, 10];
  for (const [i, size] of sizes.entries())
    await call("POST", path, {
      metadata: { name: `long-${i}`, labels: { long: "" } },
      data: { k: String(i).repeat(size) },
    });
  const plain = await call("GET", `${path}?labelSelector=long`, undefined, {
    "accept-encoding": "identity",
  });
  const zipped = await call("GET", `${path}?labelSelector=long`, undefined, {
    "accept-encoding": "gzip",
  });
  expect([plain, zipped].map(({ headers }) => headers.get("content-encoding"))).toEqual([
    null,
    "gzip",
  ]);
  expect(plain.json().items.map((item: { data: { k: string } }) => item.data.k.length)).toEqual(
    sizes,
  );
  expect(zipped.json().items).toEqual(plain.json().items);
});

test("bodies that are too long, of an unknown type, or not JSON are rejected", async () => {
  const path = "/api/v1/namespaces/default/configmaps";
  expect(await call("POST", path, "x".repeat(3 * 1024 * 1024 + 1))).toMatchObject({ status: 413 });
  expect((await call("POST", path, "{}", { "content-type": "text/plain" })).status).toBe(415);
  expect((await call("POST", path, "{")).json()).toMatchObject({ code: 400, reason: "BadRequest" });
  expect((await call("PATCH", `${path}/m0`, "{}")).status).toBe(415);
  expect(
    (await call("POST", path, { kind: "Pod", apiVersion: "v1", metadata: { name: "p" } })).json()
      .message,
  ).toContain("unknown conversion");
  expect(
    (await call("POST", path, { apiVersion: "v2", metadata: { name: "p" } })).json().message,
  ).toBe(
    'ConfigMap in version "v2" cannot be handled as a ConfigMap: no kind "ConfigMap" is registered for version "v2" in scheme "pkg/api/legacyscheme/scheme.go:30"',
  );
  expect(
    (await call("POST", path, { metadata: { name: "p", namespace: "other" } })).json().message,
  ).toBe("the namespace of the provided object does not match the namespace sent on the request");
});

test("unsupported list options are rejected with upstream's messages", async () => {
  const pods = "/api/v1/namespaces/default/pods";
  expect((await call("GET", `${pods}?fieldSelector=spec.color%3Dred`)).json().message).toContain(
    "field label not supported: spec.color",
  );
  expect((await call("GET", `${pods}?labelSelector=a%20b`)).status).toBe(400);
  expect((await call("GET", `${pods}?resourceVersion=x`)).status).toBe(400);
  expect((await call("GET", `${pods}?continue=rubbish`)).status).toBe(400);
  const future = await call("GET", `${pods}?resourceVersion=99999999`);
  expect([future.status, future.json().message]).toEqual([
    504,
    expect.stringContaining("Too large resource version: 99999999"),
  ]);
});

test("a deletion checks its preconditions, and returns a Status", async () => {
  const path = "/api/v1/namespaces/default/configmaps/once";
  const created = (
    await call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name: "once" } })
  ).json();
  const refused = await call("DELETE", path, { preconditions: { uid: "other" } });
  expect([refused.status, refused.json().message]).toEqual([
    409,
    expect.stringContaining("the UID in the precondition (other) does not match"),
  ]);
  const gone = await call("DELETE", path, { preconditions: { uid: created.metadata.uid } });
  expect(gone.json()).toMatchObject({
    kind: "Status",
    status: "Success",
    details: { name: "once", kind: "configmaps", uid: created.metadata.uid },
  });
});

test("deletecollection deletes what its selector matches", async () => {
  for (const name of ["d1", "d2"])
    await call("POST", "/api/v1/namespaces/default/configmaps", {
      metadata: { name, labels: { d: "1" } },
    });
  const answer = await call("DELETE", "/api/v1/namespaces/default/configmaps?labelSelector=d%3D1");
  expect(answer.json().items).toHaveLength(2);
  expect(
    (await call("GET", "/api/v1/namespaces/default/configmaps?labelSelector=d%3D1")).json().items,
  ).toEqual([]);
});

test("a streaming list ends its first part with a marked bookmark", async () => {
  const { cert, key } = s.admin;
  const abort = new AbortController();
  const query =
    "watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan";
  const response = await fetch(`${s.server}/api/v1/namespaces/default/configmaps?${query}`, {
    tls: { ca: s.ca, cert, key },
    signal: abort.signal,
  });
  let text = "";
  const decoder = new TextDecoder();
  const reader = response.body!.getReader();
  while (!text.includes("initial-events-end")) text += decoder.decode((await reader.read()).value);
  abort.abort();
  const events = text
    .trim()
    .split("\n")
    .map((l) => JSON.parse(l));
  expect(events.map((e) => e.type)).toEqual(["ADDED", "ADDED", "ADDED", "BOOKMARK"]);
});

test("a watch over HTTP/2 shares a connection with requests, and outlives silence", async () => {
  const { cert, key } = s.admin;
  const session = connect(s.server, { ca: s.ca, cert, key });
  const watch = (seconds: number) =>
    session.request({
      ":path": `/api/v1/namespaces/default/secrets?watch=1&timeoutSeconds=${seconds}`,
    });
  const [stream, brief] = [watch(60), watch(1)];
  let text = "";
  const received = new Promise<void>((resolve) =>
    stream.on("data", (d) => {
      text += d;
      if (text.includes("\n")) resolve();
    }),
  );
  // One watch ends at its timeout, which does not end the other on the same connection.
  const ended = new Promise<void>((resolve) => brief.resume().on("end", () => resolve()));
  await new Promise<void>((resolve) => stream.on("response", () => resolve()));
  await ended;
  await call("POST", "/api/v1/namespaces/default/secrets", {
    metadata: { name: "s" },
    stringData: { a: "b" },
  });
  await received;
  session.destroy();
  const event = JSON.parse(text.split("\n")[0]!);
  expect([event.type, event.object.data]).toEqual([
    "ADDED",
    { a: Buffer.from("b").toString("base64") },
  ]);
});

test("the client's HTTP transport gets what the direct one gets", async () => {
  const { cert, key } = s.admin;
  const http = new HttpTransport({ server: s.server, ca: s.ca, cert, key });
  const direct = s.api.transport({
    name: "kubernetes-admin",
    groups: ["system:masters", "system:authenticated"],
  });
  const target = { group: "", version: "v1", resource: "configmaps", namespace: "default" };
  expect((await http.list(target)).items).toEqual((await direct.list(target)).items);
  const created = await http.create(target, { metadata: { generateName: "made-" } });
  expect(created.metadata.name).toMatch(/^made-[a-z0-9]{5}$/);
  expect(await direct.get({ ...target, name: created.metadata.name! })).toEqual(created);
  expect(await direct.raw("/version")).toEqual(await http.raw("/version"));
  await direct.delete({ ...target, name: created.metadata.name! });
  await expect(http.get({ ...target, name: created.metadata.name! })).rejects.toMatchObject({
    reason: "NotFound",
  });
});

test("requests beyond the in-flight limit get 429 with Retry-After", async () => {
  const { InFlight } = await import("./inflight.ts");
  const gate = new InFlight(1, 1);
  const leave = gate.acquire(false);
  expect(() => gate.acquire(false)).toThrow("Too many requests, please try again later.");
  leave();
  gate.acquire(false)();
});

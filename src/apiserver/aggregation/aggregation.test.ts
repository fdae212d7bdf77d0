// Proxying to an aggregated API server.
//
// @integration

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { directFetch } from "../../platform/http/direct-fetch.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { lacks } from "../../testing/needs.ts";
import { eventually } from "../../testing/until.ts";
import type { Incoming } from "../http/incoming.ts";
import { Listener } from "../http/listener.ts";
import { jsonReply, Reply } from "../http/reply.ts";
import { proxiedHeaders } from "./trust.ts";

const directory = mkdtempSync(join(tmpdir(), "kubun-aggregation-"));
let s: TestApiServer;
let other: Listener;
let ca: KeyPair;
const seen: { request: Incoming; body: string }[] = [];
const resources = [
  {
    name: "things",
    singularName: "thing",
    namespaced: true,
    kind: "Thing",
    verbs: ["get", "list", "watch", "create"],
  },
  { name: "things/shell", singularName: "", namespaced: true, kind: "Thing", verbs: ["get"] },
];
const GROUP = "/apis/other.example.com/v1";
/** The resources in the discovery document. */
let listed: unknown[] = resources;

async function answer(request: Incoming): Promise<Response> {
  const { target } = request;
  if (/watch=(1|true)/.test(target)) {
    request.state.longRunning = true;
    return new Reply(200, { "content-type": "application/json" }, async (sink) => {
      await sink.write('{"type":"ADDED"}\n');
      await new Promise((resolve) => sink.signal.addEventListener("abort", resolve));
    });
  }
  if (!request.certificate || subjectOf(request.certificate).commonName !== "front-proxy-client")
    return jsonReply(401, {});
  if (target === GROUP)
    return jsonReply(200, {
      kind: "APIResourceList",
      apiVersion: "v1",
      groupVersion: "other.example.com/v1",
      resources: listed,
    });
  if (target === "/openapi/v3")
    return jsonReply(200, {
      paths: { [GROUP.slice(1)]: { serverRelativeURL: `/openapi/v3${GROUP}?hash=A1` } },
    });
  if (target === "/openapi/v2" || target === "/apis") return jsonReply(404, {});
  // Periodic discovery requests are not recorded.
  seen.push({ request, body: new TextDecoder().decode(await request.body(1000)) });
  if (target.endsWith("/away"))
    return new Reply(302, { location: "https://elsewhere.example.com/" });
  return jsonReply(request.method === "POST" ? 201 : 200, {
    kind: "Thing",
    apiVersion: "other.example.com/v1",
    metadata: { name: "a" },
  });
}

const service = (port: number) => ({
  apiVersion: "apiregistration.k8s.io/v1",
  kind: "APIService",
  metadata: { name: "v1.other.example.com" },
  spec: {
    group: "other.example.com",
    version: "v1",
    groupPriorityMinimum: 100,
    versionPriority: 100,
    service: { namespace: "default", name: "other", port },
    caBundle: Buffer.from(ca.cert).toString("base64"),
  },
});

/** Resolves with the condition Available once it has a reason. */
function available(reason: string): Promise<{ status: string; message: string }> {
  return eventually(async () => {
    const { body } = await s.call(
      "GET",
      "/apis/apiregistration.k8s.io/v1/apiservices/v1.other.example.com",
    );
    const found = body.status?.conditions?.find((c: { type: string }) => c.type === "Available");
    expect(found?.reason).toBe(reason);
    return found;
  });
}

const headersOf = (name: string) => seen.at(-1)!.request.headerValues(name);

beforeAll(async () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  ca = issueCertificate({ commonName: "ca", isCa: true, ...times });
  const serving = issueCertificate(
    { commonName: "other", hosts: ["other.default.svc"], usages: ["serverAuth"], ...times },
    ca,
  );
  const proxyClient = issueCertificate(
    { commonName: "front-proxy-client", usages: ["clientAuth"], ...times },
    ca,
  );
  const policy = { rules: [{ level: "Metadata" }] } as const;
  const file = {
    path: join(directory, "audit.log"),
    maxSize: 1e9,
    maxAge: 0,
    maxBackups: 0,
    compress: false,
  } as const;
  s = await startApiServer({
    audit: { ...file, policy, format: "json", strict: false },
    proxyClient,
    requestHeaders: { ...proxiedHeaders, clientCa: ca.cert, allowedNames: ["front-proxy-client"] },
  });
  other = new Listener({
    host: "127.0.0.1",
    port: 0,
    tls: { ...serving, clientCa: ca.cert },
    handler: answer,
    upgrade(request, socket) {
      seen.push({ request, body: "" });
      socket.write(
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
      );
      socket.pipe(socket);
    },
    requestTimeout: 10_000,
    maxStreams: 0,
  });
  const port = await other.listen();
  const created = await s.call(
    "POST",
    "/apis/apiregistration.k8s.io/v1/apiservices",
    service(port),
  );
  expect(created.code).toBe(201);
  expect(created.headers.get("warning")).toBeNull();
  expect(await available("ServiceNotFound")).toMatchObject({
    status: "False",
    message: 'service/other in "default" is not present',
  });
  const response = await fetch(`${s.server}${GROUP}/things`, {
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  expect([response.status, await response.text()]).toEqual([503, "service unavailable\n"]);
  await s.call("POST", "/api/v1/namespaces/default/services", {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "other" },
    spec: { type: "ExternalName", externalName: "localhost" },
  });
  expect(await available("Passed")).toMatchObject({ status: "True", message: "all checks passed" });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
  await other?.close();
  rmSync(directory, { recursive: true });
});

test("a request reaches the aggregated server with the user's identity", async () => {
  const { code, body } = await s.call(
    "POST",
    `${GROUP}/namespaces/default/things?fieldManager=me`,
    { kind: "Thing" },
  );
  expect([code, body.kind]).toEqual([201, "Thing"]);
  const { request, body: sent } = seen.at(-1)!;
  expect([request.method, request.target, sent]).toEqual([
    "POST",
    `${GROUP}/namespaces/default/things?fieldManager=me`,
    '{"kind":"Thing"}',
  ]);
  expect(headersOf("x-remote-user")).toEqual(["kubernetes-admin"]);
  // The groups must not be joined into one named "system:masters, system:authenticated".
  expect(headersOf("x-remote-group")).toEqual(["system:masters", "system:authenticated"]);
});

test("both servers use the same audit ID", async () => {
  const { headers } = await s.call("GET", `${GROUP}/namespaces/default/things/a`);
  expect(headersOf("audit-id")).toEqual([headers.get("audit-id")!]);
});

test("clients cannot spoof identity headers", async () => {
  const headers = {
    "x-remote-user": "root",
    "x-remote-group": "all",
    "x-remote-extra-a": "b",
    authorization: "Basic YTpi",
  };
  const tls = { ca: s.ca, cert: s.admin.cert, key: s.admin.key };
  await fetch(`${s.server}${GROUP}/namespaces/default/things/a`, { headers, tls });
  expect(headersOf("x-remote-user")).toEqual(["kubernetes-admin"]);
  expect(headersOf("x-remote-group")).not.toContain("all");
  expect([...headersOf("x-remote-extra-a"), ...headersOf("authorization")]).toEqual([]);
});

test("an unauthorized request is not forwarded", async () => {
  const before = seen.length;
  for (const path of ["things", "things/a", "things/a/sub/and/more"]) {
    const response = await fetch(`${s.server}${GROUP}/namespaces/default/${path}`, {
      tls: { ca: s.ca },
    });
    expect([path, response.status]).toEqual([path, 403]);
  }
  expect(seen.length).toBe(before);
});

test("a redirect is not passed on", async () => {
  const response = await fetch(`${s.server}${GROUP}/away`, {
    redirect: "manual",
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  expect([response.status, await response.text()]).toEqual([
    502,
    "the backend attempted to redirect this request, which is not permitted",
  ]);
});

test("a watch is streamed", async () => {
  const controller = new AbortController();
  const tls = { ca: s.ca, cert: s.admin.cert, key: s.admin.key };
  const response = await fetch(`${s.server}${GROUP}/things?watch=1`, {
    tls,
    signal: controller.signal,
  });
  const { value } = await response.body!.getReader().read();
  expect(new TextDecoder().decode(value)).toBe('{"type":"ADDED"}\n');
  controller.abort();
});

test("an upgraded connection is joined to the server's", async () => {
  const socket = connect({
    port: Number(new URL(s.server).port),
    host: "127.0.0.1",
    ca: s.ca,
    cert: s.admin.cert,
    key: s.admin.key,
  });
  let text = "";
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.on("error", reject).on("data", (part: Buffer) => {
    text += part;
    if (text.endsWith("\r\n\r\n")) socket.write("hello");
    if (text.endsWith("hello")) resolve();
  });
  const wanted =
    "Connection: Upgrade\r\nUpgrade: websocket\r\nX-Remote-User: root\r\nSec-WebSocket-Key: eA==";
  socket.write(
    `GET ${GROUP}/namespaces/default/things/a/shell HTTP/1.1\r\nHost: a\r\n${wanted}\r\n\r\n`,
  );
  await promise;
  socket.destroy();
  expect(text).toStartWith("HTTP/1.1 101");
  expect([...headersOf("x-remote-user"), ...headersOf("sec-websocket-key")]).toEqual([
    "kubernetes-admin",
    "eA==",
  ]);
});

test("aggregated servers can read the authentication ConfigMap", async () => {
  const { code, body } = await s.call(
    "GET",
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
  );
  expect([code, body.data]).toEqual([
    200,
    {
      "client-ca-file": s.ca,
      "requestheader-allowed-names": '["front-proxy-client"]',
      "requestheader-client-ca-file": ca.cert,
      "requestheader-extra-headers-prefix": '["X-Remote-Extra-"]',
      "requestheader-group-headers": '["X-Remote-Group"]',
      "requestheader-uid-headers": '["X-Remote-Uid"]',
      "requestheader-username-headers": '["X-Remote-User"]',
    },
  ]);
});

test("an aggregated server is called directly, despite proxy environment variables", async () => {
  const before = process.env.HTTPS_PROXY;
  process.env.HTTPS_PROXY = "http://127.0.0.1:1";
  try {
    const response = await directFetch(`${s.server}${GROUP}/things/a`, {
      tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
    });
    expect(response.status).toBe(200);
  } finally {
    if (before === undefined) delete process.env.HTTPS_PROXY;
    else process.env.HTTPS_PROXY = before;
  }
});

test("both discovery formats include the aggregated resources", async () => {
  const { body } = await s.call("GET", "/apis");
  const version = { groupVersion: "other.example.com/v1", version: "v1" };
  const found = body.groups.at(-1);
  expect(found).toEqual({
    name: "other.example.com",
    versions: [version],
    preferredVersion: version,
  });
  expect((await s.call("GET", "/apis/other.example.com")).body).toMatchObject(found);
  expect((await s.call("GET", GROUP)).body.resources).toEqual(resources);
  const accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
  const response = await directFetch(`${s.server}/apis`, {
    headers: { accept },
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  const { items } = (await response.json()) as {
    items: { metadata: { name: string }; versions: object[] }[];
  };
  expect(items.at(-1)).toMatchObject({
    metadata: { name: "other.example.com" },
    versions: [
      {
        version: "v1",
        freshness: "Current",
        resources: [
          {
            resource: "things",
            scope: "Namespaced",
            responseKind: { group: "other.example.com", version: "v1", kind: "Thing" },
            subresources: [{ subresource: "shell", verbs: ["get"] }],
          },
        ],
      },
    ],
  });
});

test.skipIf(lacks("kubectl"))("kubectl finds the other server's resources", async () => {
  expect(await s.kubectl(["get", "thing", "a", "-o", "name"])).toBe("thing.other.example.com/a\n");
});

test("controllers of this process reach the other server's resources", async () => {
  const transport = s.api.transport({
    name: "system:kube-controller-manager",
    groups: ["system:masters", "system:authenticated"],
  });
  expect(await transport.raw(GROUP)).toMatchObject({ resources });
  const things = {
    group: "other.example.com",
    version: "v1",
    resource: "things",
    namespace: "default",
  };
  expect(await transport.create(things, { kind: "Thing" })).toMatchObject({
    metadata: { name: "a" },
  });
  expect([seen.at(-1)!.body, ...headersOf("x-remote-user")]).toEqual([
    '{"kind":"Thing"}',
    "system:kube-controller-manager",
  ]);
  const controller = new AbortController();
  for await (const { type } of transport.watch(things, {}, controller.signal)) {
    expect(type).toBe("ADDED");
    controller.abort();
  }
});

test("aggregated OpenAPI documents are indexed and proxied", async () => {
  const { paths } = (await s.call("GET", "/openapi/v3")).body;
  expect(paths["apis/apps/v1"]).toBeDefined();
  expect(paths["apis/other.example.com/v1"]).toEqual({
    serverRelativeURL: `/openapi/v3${GROUP}?hash=A1`,
  });
  await s.call("GET", `/openapi/v3${GROUP}?hash=A1`);
  expect(seen.at(-1)!.request.target).toBe(`/openapi/v3${GROUP}?hash=A1`);
});

test("an untrusted certificate is rejected, unless verification is skipped", async () => {
  const path = "/apis/apiregistration.k8s.io/v1/apiservices/v1.other.example.com";
  const patch = (spec: object) => s.call("PATCH", path, { spec }, "application/merge-patch+json");
  await patch({ caBundle: Buffer.from(s.ca).toString("base64") });
  expect((await available("FailedDiscoveryCheck")).message).toStartWith(
    "failing or missing response from https://localhost:",
  );
  const metrics = await directFetch(`${s.server}/metrics`, {
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  const lines = (await metrics.text())
    .split("\n")
    .filter((line) => line.startsWith("aggregator_unavailable_apiservice"));
  expect(lines).toContain('aggregator_unavailable_apiservice{name="v1.other.example.com"} 1');
  expect(lines).toContain('aggregator_unavailable_apiservice{name="v1.apps"} 0');
  expect(lines.join("\n")).toContain(
    'aggregator_unavailable_apiservice_total{name="v1.other.example.com",reason="FailedDiscoveryCheck"}',
  );
  const tls = { ca: s.ca, cert: s.admin.cert, key: s.admin.key };
  expect((await directFetch(`${s.server}${GROUP}/things`, { tls })).status).toBe(503);
  await patch({ caBundle: null, insecureSkipTLSVerify: true });
  await available("Passed");
  expect((await s.call("GET", `${GROUP}/things`)).code).toBe(200);
});

test("a discovery document with a value of the wrong type does not break discovery", async () => {
  const path = "/apis/apiregistration.k8s.io/v1/apiservices/v1.other.example.com";
  const patch = (spec: object) => s.call("PATCH", path, { spec }, "application/merge-patch+json");
  await patch({ caBundle: btoa(s.ca), insecureSkipTLSVerify: null });
  await available("FailedDiscoveryCheck");
  listed = [{ name: 1 }];
  await patch({ caBundle: btoa(ca.cert) });
  await available("Passed");
  listed = resources;
  const response = await directFetch(`${s.server}/apis`, {
    headers: { accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList" },
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  expect(response.status).toBe(200);
  expect(await response.text()).toContain('"resource":"things"');
});

test("a non-ASCII user name arrives as UTF-8", async () => {
  await s.api
    .transport({ name: "zoë", groups: ["system:masters"] })
    .raw(`${GROUP}/things/a`)
    .catch(() => undefined);
  expect(
    headersOf("x-remote-user").map((value) => Buffer.from(value, "latin1").toString()),
  ).toEqual(["zoë"]);
});

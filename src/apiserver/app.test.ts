// Every request passes through the same middleware, and is routed by what it was authorized for.
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { connectServices } from "../client/services.ts";
import { GetRequestSchema } from "../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { TUNNEL_PATH, TUNNEL_PROTOCOL } from "../rpc/tunnel.ts";
import { startApiServer } from "../testing/api-server.ts";
import { defaultGates } from "../testing/default-version.ts";
import { rounds } from "../testing/seed.ts";
import { eventually } from "../testing/until.ts";
import { parsePolicy } from "./audit/policy.ts";

const directory = mkdtempSync(join(tmpdir(), "kubun-chain-"));
const auditLog = join(directory, "audit.log");
const policy = parsePolicy(
  "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}",
  () => {},
  defaultGates,
);
const server = await startApiServer({
  audit: {
    path: auditLog,
    format: "json",
    maxSize: 1e9,
    maxAge: 0,
    maxBackups: 0,
    compress: false,
    strict: false,
    policy,
  },
  history: { dir: join(directory, "history"), maxBytes: 2 ** 24 },
});
const services = await connectServices({ kubeconfig: server.kubeconfig });
afterAll(async () => {
  services[Symbol.dispose]();
  await server[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true });
});

const CORE = "/api/v1/namespaces/default";
const tls = { ca: server.ca, cert: server.admin.cert, key: server.admin.key };

/**
 * Sends a request over HTTP/1.1 exactly as it is spelled, and returns the start of the response.
 */
function sendRaw(line: string, ...headers: string[]): Promise<string> {
  const socket = connect({ ...tls, host: "127.0.0.1", port: Number(new URL(server.server).port) });
  socket.write([`${line} HTTP/1.1`, "Host: a", ...headers, "", ""].join("\r\n"));
  return new Promise<string>((resolve, reject) =>
    socket.once("data", (data: Buffer) => resolve(String(data))).once("error", reject),
  ).finally(() => socket.destroy());
}

const upgrade = (line: string, protocol: string): Promise<string> =>
  sendRaw(
    line,
    "Connection: Upgrade",
    `Upgrade: ${protocol}`,
    "Sec-WebSocket-Version: 13",
    "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
  );

const configMap = (name: string) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  namespace: "default",
  name,
});
const callGet = (type: string, body: BodyInit): Promise<Response> =>
  fetch(`${server.server}/kubun.cluster.v1.Objects/Get`, {
    method: "POST",
    headers: { "content-type": type },
    body,
    tls,
  });

/** A gRPC frame with a GetRequest. */
function frameOf(name: string): Uint8Array<ArrayBuffer> {
  const message = toBinary(GetRequestSchema, create(GetRequestSchema, configMap(name)));
  return Uint8Array.of(0, 0, 0, 0, message.length, ...message);
}

test.each<[kind: string, uri: string, send: (uri: string) => Promise<unknown>]>([
  ["HTTP/1.1", `${CORE}/configmaps/one`, (uri) => sendRaw(`GET ${uri}`)],
  [
    "HTTP/2",
    `${CORE}/configmaps/two`,
    (uri) => fetch(server.server + uri, { tls, protocol: "http2" } as RequestInit),
  ],
  ["HEAD", `${CORE}/configmaps/head`, (uri) => sendRaw(`HEAD ${uri}`)],
  ["an unknown method", `${CORE}/configmaps/method`, (uri) => sendRaw(`PROPFIND ${uri}`)],
  ["a watch", `${CORE}/configmaps?watch=1`, (uri) => sendRaw(`GET ${uri}`)],
  ["a log", `${CORE}/pods/a/log`, (uri) => sendRaw(`GET ${uri}`)],
  ["a proxied request", `${CORE}/services/a/proxy/b`, (uri) => sendRaw(`GET ${uri}`)],
  ["discovery", "/apis/apps", (uri) => sendRaw(`GET ${uri}`)],
  ["a health check", "/livez/ping", (uri) => sendRaw(`GET ${uri}`)],
  ["an unknown path with line breaks", "/a%0A%0D%E2%80%A8b", (uri) => sendRaw(`GET ${uri}`)],
  ["a path that is no path", "*", (uri) => sendRaw(`OPTIONS ${uri}`)],
  [
    "a watch over a WebSocket",
    `${CORE}/secrets?watch=1`,
    (uri) => upgrade(`GET ${uri}`, "websocket"),
  ],
  ["exec over SPDY", `${CORE}/pods/a/exec?command=b`, (uri) => upgrade(`POST ${uri}`, "SPDY/3.1")],
  ["a node's tunnel", TUNNEL_PATH, (uri) => upgrade(`GET ${uri}`, TUNNEL_PROTOCOL)],
  ["gRPC", `${CORE}/configmaps/grpc`, () => services.objects.get(configMap("grpc")).catch(String)],
  [
    "gRPC-Web",
    `${CORE}/configmaps/web`,
    () => callGet("application/grpc-web+proto", frameOf("web")),
  ],
  [
    "Connect",
    `${CORE}/configmaps/connect`,
    () => callGet("application/json", JSON.stringify(configMap("connect"))),
  ],
  [
    "gRPC without a REST equivalent",
    "/history",
    () => services.history.forget({ resource: "pods", name: "a" }).catch(String),
  ],
  [
    "the Fetch API",
    `${CORE}/configmaps/fetch`,
    (target) => server.api.fetch(new Request(`https://a${target}`), { target }),
  ],
])("the audit middleware sees %s", async (_, uri, send) => {
  await send(uri);
  await eventually(() =>
    expect(readFileSync(auditLog, "utf8")).toContain(
      `"stage":"RequestReceived","requestURI":"${uri}`,
    ),
  );
});

test.each(["/console/", "/%zz"])("the middleware before authentication sees %s", async (path) => {
  expect(await sendRaw(`POST ${path}`, "Audit-Id: seen")).toMatch(/^audit-id: seen\r$/im);
});

test.each([
  "/<resource>/list",
  "/%3Cresource%3E/list",
  "/<authorization>",
  "/<upgrade>",
  "/apis/%2561pps",
  "//version",
])("%s reaches no route", async (path) => {
  expect(await sendRaw(`GET ${path}`)).toStartWith("HTTP/1.1 404");
});

test.each([
  ["/version", "websocket", 200],
  [`${CORE}/configmaps`, "websocket", 200],
  [`${CORE}/configmaps?watch=1`, "SPDY/3.1", 200],
  [`${CORE}/configmaps?watch=1`, "websocket", 101],
  ["/%zz", "websocket", 400],
])("GET %s with Upgrade: %s gets %i", async (path, protocol, code) => {
  expect(await upgrade(`GET ${path}`, protocol)).toStartWith(`HTTP/1.1 ${code}`);
});

test("a request whose Upgrade header is ignored is authorized as usual", async () => {
  const headers = ["Connection: Upgrade", "Upgrade: websocket", "Impersonate-User: nobody"];
  expect(await sendRaw(`GET ${CORE}/secrets`, ...headers)).toStartWith("HTTP/1.1 403");
});

/** The status of a request over a new HTTP/2 connection, and whether the server sent GOAWAY. */
async function overHttp2(
  to: string,
  credentials: object,
  headers = {},
): Promise<[number, boolean]> {
  const session = connectHttp2(to, { ca: server.ca, ...credentials });
  let hasGoaway = false;
  session.on("goaway", () => (hasGoaway = true));
  try {
    const stream = session.request({ ":path": "/version", ...headers });
    const [response] = await once(stream, "response");
    // A GOAWAY precedes the response.
    await once(stream.resume(), "end");
    return [response[":status"], hasGoaway];
  } finally {
    session.destroy();
  }
}

test("UnauthenticatedHTTP2DOSMitigation ends the connection of an anonymous or rejected request", async () => {
  const impersonation = { "impersonate-user": "system:anonymous" };
  expect(await overHttp2(server.server, {})).toEqual([200, true]);
  expect(await overHttp2(server.server, {}, { authorization: "Bearer a" })).toEqual([401, true]);
  expect(await overHttp2(server.server, tls)).toEqual([200, false]);
  expect(await overHttp2(server.server, tls, impersonation)).toEqual([200, false]);
  await using without = await startApiServer({
    featureGates: { UnauthenticatedHTTP2DOSMitigation: false },
  });
  expect(await overHttp2(without.server, { ca: without.ca })).toEqual([200, false]);
});

test("API Priority and Fairness needs an in-flight limit that is not 0", async () => {
  const limits = { maxRequestsInFlight: 0, maxMutatingRequestsInFlight: 0 };
  await expect(startApiServer(limits)).rejects.toThrow("must add up to something positive");
});

test("no spelling of a path gives a user more than RBAC allows", async () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const rules = [
    { apiGroups: [""], resources: ["configmaps"], resourceNames: ["open"], verbs: ["*"] },
    { nonResourceURLs: ["/open/*", "/api/*", "/apis/*"], verbs: ["*"] },
  ];
  await server.call("POST", `${rbac}/clusterroles`, { metadata: { name: "open" }, rules });
  const binding = {
    metadata: { name: "open" },
    roleRef: { kind: "ClusterRole", name: "open" },
    subjects: [{ kind: "User", name: "eve" }],
  };
  await server.call("POST", `${rbac}/clusterrolebindings`, binding);
  await server.call("POST", `${CORE}/configmaps`, { metadata: { name: "open" } });
  await server.call("POST", `${CORE}/configmaps`, {
    metadata: { name: "closed" },
    data: { a: "CLASSIFIED" },
  });
  const asEve = async (method: string, target: string): Promise<[number, string]> => {
    const response = await server.api.fetch(new Request("https://a", { method }), {
      target,
      user: { name: "eve", groups: [] },
    });
    return [response.status, await response.text()];
  };
  await eventually(async () =>
    expect((await asEve("GET", `${CORE}/configmaps%2Fopen`))[0]).toBe(200),
  );

  const start = fc.constantFrom(
    `${CORE}/configmaps/open`,
    `${CORE}/configmaps`,
    CORE,
    "/api/v1/watch/namespaces/default",
    "/open/a",
    "",
  );
  const separator = fc.constantFrom(
    "/",
    "/",
    "//",
    "%2F",
    "%252F",
    "\\",
    "/./",
    "/../",
    "/%2e%2e/",
    "/../../",
    "#/",
    ";/",
    "%0A/",
  );
  const segment = fc.constantFrom(
    "closed",
    "open",
    "configmaps",
    "metrics",
    "",
    "..",
    "status",
    "<resource>",
    "get",
    CORE.slice(1),
  );
  const path = fc
    .tuple(start, fc.array(fc.tuple(separator, segment), { maxLength: 3 }))
    .map((parts) => parts.flat(2).join(""));
  const property = fc.property(
    fc.constantFrom("GET", "HEAD", "DELETE"),
    path,
    async (method, target) => {
      const [code, text] = await asEve(method, target);
      expect(text).not.toMatch(/CLASSIFIED|apiserver_request_total/);
      if (code < 400)
        expect(decodeURIComponent(target)).toMatch(new RegExp(`^${CORE}/configmaps/open/{0,2}$`));
    },
  );
  await fc.assert(property, { numRuns: rounds(1000) });
  expect((await server.call("GET", `${CORE}/configmaps/closed`)).code).toBe(200);
});

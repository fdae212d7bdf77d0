// The transport against servers of node:http2, over HTTP/2 and HTTP/1.1, and of node:http.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import {
  createServer as createPlainServer,
  type IncomingMessage,
  type ServerResponse,
} from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { isNotFound, StatusError } from "../api/status.ts";
import { type TestPki, testPki } from "../testing/certificates.ts";
import { until, untilTrue } from "../testing/until.ts";
import { HttpTransport } from "./http.ts";
import { parseKubeconfig } from "./kubeconfig.ts";
import { pods } from "./resources.ts";
import { JsonLines } from "./watch-lines.ts";

type Handler = (req: IncomingMessage, res: ServerResponse) => void;

let pki: TestPki;
let server: { cert: string; key: string };
let dir: string;
const closers: (() => void)[] = [];

beforeAll(async () => {
  pki = testPki();
  server = pki.issue("server");
  dir = mkdtempSync(join(tmpdir(), "kubun-client-"));
});
afterAll(() => {
  for (const close of closers) close();
  rmSync(dir, { recursive: true, force: true });
});

async function listen(kind: "https" | "http", handler: Handler): Promise<{ url: string }> {
  const tls = { ...server, ca: pki.ca, requestCert: true, rejectUnauthorized: false };
  const created =
    kind === "http"
      ? createPlainServer(handler)
      : createSecureServer({ ...tls, allowHTTP1: true }, handler as never);
  await new Promise<void>((resolve) => created.listen(0, "127.0.0.1", resolve));
  closers.push(() => created.close());
  return {
    url: `${kind === "http" ? "http" : "https"}://127.0.0.1:${(created.address() as AddressInfo).port}`,
  };
}

interface Peer {
  getPeerCertificate?(): { subject?: { CN?: string } };
}
const commonName = (req: IncomingMessage) => {
  const h2 = (req as unknown as { stream?: { session?: { socket?: Peer } } }).stream?.session
    ?.socket;
  return (h2 ?? (req.socket as unknown as Peer)).getPeerCertificate?.()?.subject?.CN;
};

const send = (
  res: ServerResponse,
  code: number,
  body: unknown,
  headers: Record<string, string> = {},
) => {
  res.writeHead(code, { "content-type": "application/json", ...headers });
  res.end(JSON.stringify(body));
};

for (const http1 of [false, true]) {
  describe(http1 ? "over HTTP/1.1" : "over HTTP/2", () => {
    test("identifies itself by its own client certificate, also next to another client", async () => {
      const s = await listen("https", (req, res) =>
        send(res, 200, { cn: commonName(req), version: req.httpVersion }),
      );
      const clients = await Promise.all(
        ["alice", "bob"].map(
          async (cn) =>
            new HttpTransport({ server: s.url, ca: pki.ca, ...pki.issue(cn) }, { http1 }),
        ),
      );
      const seen = [];
      for (const c of [...clients, ...clients])
        seen.push(((await c.raw("/version")) as { cn: string }).cn);
      expect(seen).toEqual(["alice", "bob", "alice", "bob"]);
      expect(((await clients[0]!.raw("/version")) as { version: string }).version).toBe(
        http1 ? "1.1" : "2.0",
      );
    });

    test("rejects a server with an unknown CA", async () => {
      const s = await listen("https", (_, res) => send(res, 200, {}));
      await expect(new HttpTransport({ server: s.url }, { http1 }).raw("/version")).rejects.toThrow(
        /certificate/,
      );
    });

    test("streams a watch line by line, and ends it when aborted", async () => {
      let closed = false;
      let sendRest = (): unknown => undefined;
      const s = await listen("https", (req, res) => {
        if (!req.url?.includes("watch=true")) return send(res, 200, {});
        res.writeHead(200, { "content-type": "application/json" });
        const line = (n: number) =>
          `${JSON.stringify({ type: "ADDED", object: { metadata: { name: `pod-${n}`, resourceVersion: String(n) } } })}\n`;
        res.write(line(1) + line(2).slice(0, 20));
        sendRest = () => res.write(line(2).slice(20));
        res.on("close", () => {
          closed = true;
        });
      });
      const c = new HttpTransport({ server: s.url, ca: pki.ca }, { http1 });
      const stop = new AbortController();
      const names: (string | undefined)[] = [];
      for await (const e of c.watch(pods, { resourceVersion: "0" }, stop.signal)) {
        expect(Object.isFrozen(e.object.metadata)).toBe(true);
        names.push(e.object.metadata.name);
        if (names.length === 1) sendRest();
        if (names.length === 2) stop.abort();
      }
      expect(names).toEqual(["pod-1", "pod-2"]);
      await untilTrue(() => closed);
    });
  });
}

test("many watches and requests share one HTTP/2 connection", async () => {
  let open = 0;
  const clientPorts = new Set<number | undefined>();
  const s = await listen("https", (req, res) => {
    clientPorts.add(req.socket.remotePort);
    if (!req.url?.includes("watch=true")) return send(res, 200, {});
    open++;
    res.writeHead(200);
    res.write(`{"type":"BOOKMARK","object":{"metadata":{}}}\n`);
    res.on("close", () => open--);
  });
  const c = new HttpTransport({ server: s.url, ca: pki.ca });
  await c.raw("/version");
  const stop = new AbortController();
  let seen = 0;
  const watches = Array.from({ length: 40 }, async () => {
    for await (const _ of c.watch(pods, { allowWatchBookmarks: true }, stop.signal))
      if (++seen === 40) stop.abort();
  });
  await Promise.all(watches);
  await Promise.all(Array.from({ length: 20 }, () => c.raw("/version")));
  // The verifier's probe carries no request, and may end before the server counts it.
  expect([...clientPorts]).toEqual([expect.any(Number)]);
});

test("stripManagedFields removes managedFields from lists and watches", async () => {
  const pod = { metadata: { name: "a", managedFields: [{ manager: "m" }] } };
  const { url } = await listen("http", (req, res) =>
    req.url!.includes("watch=true")
      ? res.end(`${JSON.stringify({ type: "ADDED", object: pod })}\n`)
      : send(res, 200, { kind: "PodList", items: [pod] }),
  );
  const managersSeenBy = async (api: HttpTransport) => {
    const { items } = await api.list(pods);
    const seen = items.map((item) => item.metadata.managedFields);
    for await (const { object } of api.watch(pods, {}, new AbortController().signal))
      seen.push(object.metadata.managedFields);
    api.close();
    return seen;
  };
  expect(await managersSeenBy(new HttpTransport({ server: url }))).toEqual([
    [{ manager: "m" }],
    [{ manager: "m" }],
  ]);
  expect(
    await managersSeenBy(new HttpTransport({ server: url }, { stripManagedFields: true })),
  ).toEqual([undefined, undefined]);
});

test("an error is the server's Status, or is built from a proxy's response", async () => {
  const s = await listen("http", (req, res) => {
    if (req.url?.includes("pods"))
      return send(res, 404, {
        kind: "Status",
        reason: "NotFound",
        message: 'pods "x" not found',
        code: 404,
      });
    res.writeHead(502);
    res.end("bad gateway");
  });
  const c = new HttpTransport({ server: s.url });
  const refused = await c
    .get({ ...pods, namespace: "default", name: "x" })
    .catch((e: unknown) => e);
  expect(isNotFound(refused)).toBe(true);
  const proxy = await c.raw("/version").catch((e: unknown) => e);
  expect(proxy).toBeInstanceOf(StatusError);
  expect(proxy).toMatchObject({ code: 502, message: "bad gateway" });
});

test("an expired watch throws the Status inside it", async () => {
  const s = await listen("http", (_, res) =>
    send(res, 200, { type: "ERROR", object: { kind: "Status", code: 410, reason: "Expired" } }),
  );
  // A watch's lines end with a newline, also the last.
  const c = new HttpTransport({ server: s.url });
  const s2 = await listen("http", (_, res) =>
    res.end(`{"type":"ERROR","object":{"kind":"Status","code":410,"reason":"Expired"}}\n`),
  );
  const drain = async (t: HttpTransport) => {
    for await (const _ of t.watch(pods, {}, new AbortController().signal));
  };
  await expect(drain(new HttpTransport({ server: s2.url }))).rejects.toMatchObject({ code: 410 });
  await drain(c);
});

test("a request is retried after Retry-After", async () => {
  let n = 0;
  const s = await listen("http", (_, res) =>
    n++ < 2
      ? send(res, 429, { kind: "Status", code: 429 }, { "retry-after": "0" })
      : send(res, 200, { n }),
  );
  expect(await new HttpTransport({ server: s.url }).raw("/version")).toEqual({ n: 3 });
});

test("the query, body, content type and path of each verb are those of the REST API", async () => {
  const seen: { line: string; type?: string; body: string }[] = [];
  const s = await listen("http", (req, res) => {
    let body = "";
    req.on("data", (d) => {
      body += d;
    });
    req.on("end", () => {
      seen.push({ line: `${req.method} ${req.url}`, type: req.headers["content-type"], body });
      send(res, 200, {
        kind: "PodList",
        apiVersion: "v1",
        metadata: {},
        items: [{ metadata: { name: "a" } }],
      });
    });
  });
  const c = new HttpTransport({ server: s.url });
  const at = { ...pods, namespace: "default", name: "a" };
  await c.patch(at, "apply", { kind: "Pod" }, { fieldManager: "me", force: true });
  await c.patch({ ...at, subresource: "status" }, "strategic", {});
  await c.delete(at, { gracePeriodSeconds: 0, preconditions: { uid: "u" } });
  await c.deleteCollection(
    { ...pods, namespace: "default" },
    { labelSelector: "a=b", propagationPolicy: "Background" },
  );
  const list = await c.list(pods, { labelSelector: "a in (b,c)", limit: 5 });
  expect(list.items[0]).toMatchObject({ kind: "Pod", apiVersion: "v1" });
  expect(seen.map((x) => x.line)).toEqual([
    "PATCH /api/v1/namespaces/default/pods/a?fieldManager=me&force=true",
    "PATCH /api/v1/namespaces/default/pods/a/status",
    "DELETE /api/v1/namespaces/default/pods/a",
    "DELETE /api/v1/namespaces/default/pods?labelSelector=a%3Db",
    "GET /api/v1/pods?labelSelector=a+in+%28b%2Cc%29&limit=5",
  ]);
  expect(seen.slice(0, 2).map((x) => x.type)).toEqual([
    "application/apply-patch+yaml",
    "application/strategic-merge-patch+json",
  ]);
  expect(JSON.parse(seen[2]!.body)).toMatchObject({
    kind: "DeleteOptions",
    gracePeriodSeconds: 0,
    preconditions: { uid: "u" },
  });
  expect(JSON.parse(seen[3]!.body)).toMatchObject({ propagationPolicy: "Background" });
});

test("a kubeconfig's context gives the server, CA, certificate and token, and an exec plugin is rejected by name", async () => {
  const alice = pki.issue("alice");
  const s = await listen("https", (req, res) =>
    send(res, 200, { cn: commonName(req), auth: req.headers.authorization }),
  );
  writeFileSync(join(dir, "ca.crt"), pki.ca);
  writeFileSync(join(dir, "token"), "secret-1\n");
  const b64 = (text: string) => Buffer.from(text).toString("base64");
  const yaml = `
apiVersion: v1
kind: Config
current-context: main
clusters: [{ name: c, cluster: { server: "${s.url}", certificate-authority: ca.crt } }]
users:
- name: alice
  user: { client-certificate-data: ${b64(alice.cert)}, client-key-data: ${b64(alice.key)} }
- name: robot
  user: { tokenFile: token }
- name: cloud
  user: { exec: { command: get-token } }
contexts:
- { name: main, context: { cluster: c, user: alice, namespace: dev } }
- { name: robot, context: { cluster: c, user: robot } }
- { name: cloud, context: { cluster: c, user: cloud } }
`;
  const file = join(dir, "config");
  const main = await parseKubeconfig(yaml, file);
  expect(main.namespace).toBe("dev");
  expect(await new HttpTransport(main).raw("/")).toEqual({ cn: "alice" });
  const robot = new HttpTransport(await parseKubeconfig(yaml, file, { context: "robot" }));
  expect(await robot.raw("/")).toMatchObject({ auth: "Bearer secret-1" });
  await expect(parseKubeconfig(yaml, file, { context: "cloud" })).rejects.toThrow(
    /user "cloud".*exec.apiVersion is missing/,
  );
  await expect(parseKubeconfig(yaml, file, { context: "none" })).rejects.toThrow(
    /context "none" does not exist/,
  );
});

test("watch lines are parsed regardless of chunk boundaries", () => {
  const bytes = Buffer.from('{"a":"é"}\n\n{"b":[1,2]}\n{"c":null}\n');
  for (let size = 1; size < bytes.length; size++) {
    const lines = new JsonLines();
    const got: unknown[] = [];
    for (let i = 0; i < bytes.length; i += size)
      got.push(...lines.push(bytes.subarray(i, i + size)).map((line) => JSON.parse(line)));
    expect(got).toEqual([{ a: "é" }, { b: [1, 2] }, { c: null }]);
  }
});

test("proxy environment variables are ignored, and the kubeconfig's proxy is used", async () => {
  const requests: string[] = [];
  const respondAs = (who: string) => (req: IncomingMessage, res: ServerResponse) => {
    requests.push(`${who} ${req.url}`);
    send(res, 200, { kind: "Pod" });
  };
  const [direct, proxy] = await Promise.all([
    listen("http", respondAs("server")),
    listen("http", respondAs("proxy")),
  ]);
  const names = ["HTTP_PROXY", "http_proxy", "ALL_PROXY"];
  const before = names.map((name) => process.env[name]);
  for (const name of names) process.env[name] = proxy.url;
  try {
    const target = { ...pods, namespace: "a", name: "b" };
    await new HttpTransport({ server: direct.url }).get(target);
    const cluster = {
      server: direct.url.replace("127.0.0.1", "server.test"),
      "proxy-url": proxy.url,
    };
    const config = await parseKubeconfig(JSON.stringify({ clusters: [{ cluster }] }), "config");
    await new HttpTransport(config).get(target);
    expect(requests).toEqual([
      "server /api/v1/namespaces/a/pods/b",
      `proxy ${cluster.server}/api/v1/namespaces/a/pods/b`,
    ]);
  } finally {
    names.forEach((name, i) => {
      if (before[i] === undefined) delete process.env[name];
      else process.env[name] = before[i];
    });
  }
});

test("impersonation headers go with each request, and several groups are rejected", async () => {
  const s = createPlainServer((req, res) => res.end(JSON.stringify(req.headers))).listen(
    0,
    "127.0.0.1",
  );
  closers.push(() => s.close());
  await new Promise((resolve) => s.once("listening", resolve));
  const url = `http://127.0.0.1:${(s.address() as AddressInfo).port}`;
  const client = (groups: string[]) =>
    new HttpTransport({ server: url, impersonate: { user: "jane", uid: "7", groups } });
  expect(JSON.parse((await client(["dev"]).raw("/")) as string)).toMatchObject({
    "impersonate-user": "jane",
    "impersonate-uid": "7",
    "impersonate-group": "dev",
  });
  expect(() => client(["dev", "ops"])).toThrow("one group can be impersonated, not 2: dev, ops");
});

describe("hundreds of watches at a time", () => {
  const WATCHES = 270;

  async function listenAsProxy(): Promise<{ url: string; tunnels: () => number }> {
    let tunnels = 0;
    const proxy = createPlainServer().on("connect", (req, client) => {
      tunnels++;
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(client, connect(Number(req.url!.split(":")[1]), "127.0.0.1"), client, () =>
        client.destroy(),
      );
    });
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    closers.push(() => proxy.close());
    return {
      url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      tunnels: () => tunnels,
    };
  }

  test.each(["directly", "through a proxy"])(
    "%s: all get events, other requests go on, and all end",
    async (variant) => {
      let open = 0;
      const s = await listen("https", (req, res) => {
        if (!req.url!.includes("watch")) return send(res, 200, {});
        open++;
        res.on("close", () => open--);
        res.write(
          `${JSON.stringify({ type: "ADDED", object: { user: commonName(req), version: req.httpVersion } })}\n`,
        );
      });
      const proxy = variant === "directly" ? undefined : await listenAsProxy();
      const config = { server: s.url, ca: pki.ca, ...pki.issue("alice") };
      const api = new HttpTransport({ ...config, proxyUrl: proxy?.url });
      const firstEvent = async (transport: HttpTransport) =>
        (
          await transport
            .watch(pods, {}, new AbortController().signal)
            [Symbol.asyncIterator]()
            .next()
        ).value.object;
      const events = await Promise.all(Array.from({ length: WATCHES }, () => firstEvent(api)));
      expect(events.map(({ user }) => user)).toEqual(Array(WATCHES).fill("alice"));
      if (proxy) expect(proxy.tunnels()).toBe(1);
      expect(await api.raw("/version")).toEqual({});
      await expect(
        firstEvent(new HttpTransport({ ...config, ca: testPki().ca, proxyUrl: proxy?.url })),
      ).rejects.toThrow(/certificate/);
      api.close();
      await until("the watches to end", () => open === 0);

      const later = new HttpTransport(config);
      expect((await firstEvent(later)).version).toBe("2.0");
      later.close();
    },
  );
});

test.each([
  ["", 400],
  [".", 404],
  ["..", 404],
])("a deletion of %p, whose path is that of more objects, is not sent", async (name, code) => {
  let requests = 0;
  const plain = createPlainServer((_, res) => res.end(`${++requests}`));
  closers.push(() => plain.close());
  await new Promise<void>((resolve) => plain.listen(0, "127.0.0.1", resolve));
  const server = `http://127.0.0.1:${(plain.address() as AddressInfo).port}`;
  const deleted = new HttpTransport({ server }).delete({ ...pods, namespace: "a", name });
  await expect(deleted).rejects.toMatchObject({ code });
  expect(requests).toBe(0);
});

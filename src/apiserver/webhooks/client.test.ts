import { afterAll, beforeAll, expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { HttpClient } from "../../platform/http/client.ts";
import { WatchCache } from "../storage/watch-cache.ts";
import { callWebhook, resolveServiceEndpoint } from "./client.ts";

let server: Bun.Server<undefined>;
let caBundle: string;
/** The server's own certificate. */
let pinned: string;
const received: string[] = [];
/** The next responses. */
let script: Response[] = [];

beforeAll(async () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "ca", isCa: true, ...times });
  const { cert, key } = issueCertificate(
    { commonName: "hook", hosts: ["hook.tools.svc"], usages: ["serverAuth"], ...times },
    ca,
  );
  caBundle = Buffer.from(ca.cert).toString("base64");
  pinned = Buffer.from(cert).toString("base64");
  server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    fetch(request) {
      const { pathname, search } = new URL(request.url);
      received.push(pathname + search);
      const scripted = script.shift();
      if (scripted) return scripted;
      if (pathname === "/moved") return Response.redirect("https://hook.tools.svc/relative", 307);
      if (pathname === "/relative")
        return new Response("", { status: 308, headers: { location: "/new" } });
      return pathname === "/no"
        ? new Response("not today\n", { status: 500 })
        : Response.json({ fine: true });
    },
  });
});
afterAll(() => server?.stop(true));

/** A Service whose port 443 leads to a port of this machine. */
function collections(ready = true) {
  const of = (name: string, object: object) => {
    const watchCache = new WatchCache(name);
    watchCache.startLoad().commit(1);
    watchCache.apply(
      "tools/hook",
      2,
      { metadata: { name: "hook", namespace: "tools" }, ...object } as KubeObject,
      0,
    );
    return watchCache;
  };
  const watchCaches: Record<string, WatchCache> = {
    services: of("services", { spec: { ports: [{ name: "https", port: 443 }] } }),
    endpointslices: of("endpointslices", {
      metadata: {
        name: "hook",
        namespace: "tools",
        labels: { "kubernetes.io/service-name": "hook" },
      },
      endpoints: [{ addresses: ["127.0.0.1"], conditions: { ready } }],
      ports: [{ name: "https", port: server.port }],
    }),
  };
  return {
    webhookClient: new HttpClient(),
    mustFind: (_: string, __: string, plural: string) => ({ watchCache: watchCaches[plural]! }),
  };
}
const service = { namespace: "tools", name: "hook", path: "/convert" };

test("a Service's webhook is called at a ready endpoint, and verified against the Service's name", async () => {
  expect(await callWebhook(collections(), { service, caBundle }, {}, 30)).toBe('{"fine":true}');
  expect(received).toEqual(["/convert?timeout=30s"]);
  // The certificate is for the Service and for no address.
  const url = `https://127.0.0.1:${server.port}/convert`;
  await expect(callWebhook(collections(), { url, caBundle }, {}, 30)).rejects.toThrow(
    `Post "${url}?timeout=30s": tls: failed to verify certificate: x509: cannot validate certificate for 127.0.0.1`,
  );
  await expect(callWebhook(collections(), { service }, {}, 30)).rejects.toThrow(
    'Post "https://hook.tools.svc:443/convert?timeout=30s"',
  );
});

test("a pinned certificate is trusted, and no other", async () => {
  expect(await callWebhook(collections(), { service, caBundle: pinned }, {}, 30)).toBe(
    '{"fine":true}',
  );
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const other = issueCertificate({
    commonName: "hook",
    hosts: ["hook.tools.svc"],
    usages: ["serverAuth"],
    ...times,
  });
  const foreign = Buffer.from(other.cert).toString("base64");
  await expect(callWebhook(collections(), { service, caBundle: foreign }, {}, 30)).rejects.toThrow(
    "certificate",
  );
});

test("call failures have a reason", async () => {
  const refused = (where: object, ready?: boolean) =>
    callWebhook(collections(ready), { service: { ...service, ...where }, caBundle }, {}, 30);
  await expect(refused({ path: "/no" })).rejects.toThrow("not today");
  await expect(refused({ name: "other" })).rejects.toThrow('service "other" not found');
  await expect(refused({ port: 8443 })).rejects.toThrow(
    'no service port 8443 found for service "hook"',
  );
  await expect(refused({}, false)).rejects.toThrow('no endpoints available for service "hook"');
});

test("a dual-stack Service is reached over its primary IP family", async () => {
  const slice = (addressType: string, address: string) => ({
    object: {
      metadata: { namespace: "tools", labels: { "kubernetes.io/service-name": "hook" } },
      addressType,
      endpoints: [{ addresses: [address] }],
      ports: [{ port: 1 }],
    },
  });
  const watchCache = {
    get: () => ({ object: { spec: { ipFamilies: ["IPv6", "IPv4"], ports: [{ port: 443 }] } } }),
    inNamespace: () => [slice("IPv4", "127.0.0.1"), slice("IPv6", "::1")],
  } as unknown as WatchCache;
  for (let i = 0; i < 20; i++) {
    const { origin } = await resolveServiceEndpoint({ mustFind: () => ({ watchCache }) }, service);
    expect(origin).toBe("https://[::1]:1");
  }
});

test("redirects within a Service go to its endpoint, once each", async () => {
  received.length = 0;
  const address = { service: { ...service, path: "/moved" }, caBundle };
  expect(await callWebhook(collections(), address, {}, 30)).toBe('{"fine":true}');
  expect(received).toEqual(["/moved?timeout=30s", "/relative", "/new"]);
});

const call = (seconds = 30) => callWebhook(collections(), { service, caBundle }, {}, seconds);
const busy = (status: number, seconds: string) =>
  new Response("busy", { status, headers: { "retry-after": seconds } });

test("a webhook is called again after Retry-After, at most ten times and within its timeout", async () => {
  script = [busy(429, "0"), busy(503, "0")];
  expect(await call()).toBe('{"fine":true}');
  script = Array.from({ length: 12 }, () => busy(429, "0"));
  await expect(call()).rejects.toThrow("too many requests");
  expect(script).toHaveLength(1);
  script = [busy(429, "3600")];
  await expect(call(1)).rejects.toThrow("context deadline exceeded");
});

test("Retry-After counts only as seconds, and only with 429 or 5xx", async () => {
  for (const response of [busy(403, "0"), busy(503, "Wed, 21 Oct 2015 07:28:00 GMT")]) {
    script = [response];
    await expect(call()).rejects.toThrow();
  }
});

test("a webhook's Status is the error's message", async () => {
  const status = { apiVersion: "v1", kind: "Status", status: "Failure", message: "not now" };
  script = [Response.json(status, { status: 500 })];
  await expect(call()).rejects.toThrow(/^not now$/);
});

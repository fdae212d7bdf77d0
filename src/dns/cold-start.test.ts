// The DNS server, started while the API server is down or its Corefile is invalid.
//
// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { configMaps, coreEvents, namespaces, resource, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import type { DnsServerOptions } from "./dns-server.ts";
import { DnsServer } from "./mod.ts";
import { FakeUpstream, sendQuery, service } from "./testing.ts";

const WEB = "web.default.svc.cluster.local";
let stack: AsyncDisposableStack;
let api: MemoryApi;
let upstream: FakeUpstream;
/** Every list waits for it. */
let beforeList: () => Promise<unknown>;
const refuse = () => Promise.reject(new Error("connection refused"));

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  upstream = stack.adopt(await FakeUpstream.start(), (it) => it.stop());
  upstream.answers.set("a.test A", { answers: [{ type: "A", name: "a.test", data: "192.0.2.1" }] });
  upstream.answers.set("1.2.0.192.in-addr.arpa PTR", { answers: [] });
  api = new MemoryApi();
  await api.create(namespaces, { metadata: { name: "default" } });
  await resource(api, services, "default").create(service("web", { clusterIP: "10.96.0.7" }));
  const list = api.list.bind(api);
  beforeList = refuse;
  api.list = (async (...args: Parameters<typeof list>) => {
    await beforeList();
    return list(...args);
  }) as typeof list;
});
afterEach(() => stack.disposeAsync());

async function start(options: Partial<DnsServerOptions> = {}) {
  const server = new DnsServer({
    transport: api,
    domain: "cluster.local",
    listen: [{ host: "127.0.0.1", port: 0 }],
    upstreams: [{ host: upstream.host, port: upstream.port }],
    ...options,
  });
  stack.defer(() => server.stop());
  const started = server.start();
  // The test may await it only after it has failed.
  started.catch(() => undefined);
  const port = await until("the port", () => Number(new URL(server.address).port));
  const rcode = async (name: string, type: "A" | "PTR" = "A") =>
    (await sendQuery(port, name, type)).rcode;
  return { server, started, rcode };
}

test("it forwards at once, and the cluster's names get SERVFAIL until they are known", async () => {
  const { server, started, rcode } = await start();
  const answers = () =>
    Promise.all([
      rcode("a.test"),
      rcode("1.2.0.192.in-addr.arpa", "PTR"),
      rcode(WEB),
      rcode("7.0.96.10.in-addr.arpa", "PTR"),
      rcode(`other.${WEB}`),
    ]);
  expect(await answers()).toEqual(["NOERROR", "NOERROR", "SERVFAIL", "SERVFAIL", "SERVFAIL"]);
  expect(server.notReady()).toContain("connection refused");
  expect(server.metrics.text()).toContain("\nkubun_cache_stale 1\n");
  beforeList = async () => {};
  await started;
  expect(await answers()).toEqual(["NOERROR", "NOERROR", "NOERROR", "NOERROR", "NXDOMAIN"]);
});

test("a query waits for lists that are on their way", async () => {
  const listed = Promise.withResolvers<void>();
  beforeList = () => listed.promise;
  const { rcode } = await start();
  const waiting = rcode(WEB);
  expect(await rcode("a.test")).toBe("NOERROR");
  listed.resolve();
  expect(await waiting).toBe("NOERROR");
});

test("with a ConfigMap, it forwards only by the last Corefile that it has seen", async () => {
  const dir = stack.adopt(mkdtempSync(join(tmpdir(), "cold-start-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  const corefile = { namespace: "default", name: "dns", copyFile: join(dir, "copy") };
  await resource(api, configMaps, "default").create({
    metadata: { name: "dns" },
    data: { Corefile: ". {\n hosts {\n 192.0.2.2 stub.test\n }\n}" },
  });
  const first = await start({ corefile });
  expect(await first.rcode("stub.test")).toBe("SERVFAIL");
  beforeList = async () => {};
  await first.started;
  beforeList = refuse;
  const second = await start({ corefile });
  expect(await second.rcode("stub.test")).toBe("NOERROR");
  expect(upstream.queries).toEqual([]);
});

/** Serves a valid Corefile, breaks it, calls `meanwhile`, and starts another server. */
async function restartWithTypo(meanwhile: (copyFile: string) => void) {
  const dir = stack.adopt(mkdtempSync(join(tmpdir(), "cold-start-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  const corefile = { namespace: "default", name: "dns", copyFile: join(dir, "copy") };
  const maps = resource(api, configMaps, "default");
  const Corefile = ". {\n hosts {\n 192.0.2.2 stub.test\n }\n}";
  beforeList = async () => {};
  await maps.create({ metadata: { name: "dns" }, data: { Corefile } });
  const first = await start({ corefile });
  await first.started;
  await first.server.stop();
  await maps.patch("dns", "merge", { data: { Corefile: ". {\n cahce\n}" } });
  meanwhile(corefile.copyFile);
  const { server, started, rcode } = await start({ corefile });
  await started;
  const events = resource(api, coreEvents);
  const event = await until("the event", async () => (await events.list()).items[0]);
  return { rcode, event: event.message, finding: server.findings[0]?.detail };
}

test("with an invalid Corefile, it serves the last valid one", async () => {
  const { rcode, event, finding } = await restartWithTypo(() => {});
  expect([await rcode("stub.test"), upstream.queries]).toEqual(["NOERROR", []]);
  expect(event).toContain("keeping the previous configuration: line 2");
  expect(finding).toContain("ignores its invalid Corefile: line 2");
});

test.each<[string, (file: string) => void]>([
  ["is missing", (file) => rmSync(file)],
  ["is corrupt", (file) => writeFileSync(file, "{")],
  ["is invalid", (file) => writeFileSync(file, '{"Corefile":". {"}')],
])("with an invalid Corefile and a copy that %s, it refuses to start", async (_, change) => {
  await expect(restartWithTypo(change)).rejects.toThrow(
    /^the Corefile in the ConfigMap dns of default is invalid: line 2.*; correct it$/,
  );
  expect(upstream.queries).toEqual([]);
});

test("with an invalid Corefile where there was none, it keeps the default", async () => {
  const { rcode, event, finding } = await restartWithTypo((file) => writeFileSync(file, "null"));
  expect(await rcode("a.test")).toBe("NOERROR");
  expect(event).toMatch(/serving the default configuration.*line 2/);
  expect(finding).toMatch(/serves the default configuration.*line 2/);
});

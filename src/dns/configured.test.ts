// The DNS server, configured by a Corefile.
//
// @needs linux

import { afterEach, beforeEach, expect, setSystemTime, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  configMaps,
  coreEvents,
  endpointSlices,
  namespaces,
  pods,
  resource,
  services,
} from "../client/resources.ts";
import { testPki } from "../testing/certificates.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import { diskFiles } from "./files.ts";
import { DnsServer } from "./mod.ts";
import { RELOAD_INTERVAL } from "./reloading-file.ts";
import { answerData, FakeUpstream, sendQuery, service, slice } from "./testing.ts";

const a = (name: string, ip: string, ttl = 60) => ({ type: "A" as const, name, ttl, data: ip });

let directory: string;
let api: MemoryApi;
let upstreams: FakeUpstream[];
let server: DnsServer | undefined;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "kubun-corefile-"));
  upstreams = await Promise.all([FakeUpstream.start(), FakeUpstream.start()]);
  api = new MemoryApi();
  await api.create(namespaces, { metadata: { name: "default" } });
  await api.create(
    { ...services, namespace: "default" },
    service("web", { clusterIP: "10.96.0.7", ports: [{ port: 80, protocol: "TCP" }] }),
  );
  await api.create(
    { ...endpointSlices, namespace: "default" },
    slice("web", [{ ip: "10.0.0.1" }], [{ port: 80, protocol: "TCP" }]),
  );
});
afterEach(async () => {
  await server?.stop();
  server = undefined;
  for (const u of upstreams) u.stop();
  rmSync(directory, { recursive: true });
});

/** Starts a server with the Corefile, and returns its port. */
async function start(
  corefile: string,
  overrides: Partial<ConstructorParameters<typeof DnsServer>[0]> = {},
): Promise<number> {
  const path = join(directory, "Corefile");
  writeFileSync(path, corefile);
  server = new DnsServer({
    transport: api,
    domain: "cluster.local",
    listen: [{ host: "127.0.0.1", port: 0 }],
    upstreamTimeout: 800,
    corefile: { path },
    ...overrides,
  });
  await server.start();
  return Number(new URL(server.address).port);
}

afterEach(() => setSystemTime());

test("a stub domain is forwarded to its own servers, and excepted names are not forwarded", async () => {
  const [corp, rest] = upstreams as [FakeUpstream, FakeUpstream];
  corp.answers.set("git.corp.test A", { answers: [a("git.corp.test", "192.0.2.1")] });
  rest.answers.set("www.test A", { answers: [a("www.test", "192.0.2.2")] });
  const port = await start(`
    corp.test { forward . 127.0.0.1:${corp.port} }
    . {
      kubernetes cluster.local
      hosts {
        192.0.2.9 printer.test scanner.test
        fallthrough
      }
      rewrite name shop.test web.default.svc.cluster.local
      forward . 127.0.0.1:${rest.port} { except private.test }
    }`);
  const answerOf = async (name: string) => {
    const answer = await sendQuery(port, name, "A");
    return answer.rcode === "NOERROR"
      ? `${answer.answers![0]!.name} ${answerData(answer)}`
      : answer.rcode;
  };
  expect(await answerOf("git.corp.test")).toBe("git.corp.test 192.0.2.1");
  expect(await answerOf("www.test")).toBe("www.test 192.0.2.2");
  expect(await answerOf("scanner.test")).toBe("scanner.test 192.0.2.9");
  expect(await answerOf("shop.test")).toBe("shop.test 10.96.0.7");
  expect(await answerOf("web.default.svc.cluster.local")).toBe(
    "web.default.svc.cluster.local 10.96.0.7",
  );
  expect(await answerOf("x.private.test")).toBe("SERVFAIL");
  expect(answerData(await sendQuery(port, "9.2.0.192.in-addr.arpa", "PTR"))).toEqual([
    "printer.test",
    "scanner.test",
  ]);
  expect([corp.queries, rest.queries]).toEqual([["udp git.corp.test A"], ["udp www.test A"]]);
});

test("zone transfers are refused", async () => {
  const port = await start(". {\n kubernetes cluster.local\n}");
  for (const type of ["AXFR", "IXFR"] as const)
    expect((await sendQuery(port, "cluster.local", type)).rcode).toBe("REFUSED");
});

test("serve_stale returns an expired response at once while refreshing it, for the configured duration", async () => {
  const [up] = upstreams as [FakeUpstream];
  up.answers.set("old.test A", { answers: [a("old.test", "192.0.2.1", 1)] });
  const port = await start(
    `. {\n forward . 127.0.0.1:${up.port}\n cache {\n success 1000 60 0\n serve_stale 1h immediate\n }\n}`,
  );
  expect(answerData(await sendQuery(port, "old.test", "A"))).toEqual(["192.0.2.1"]);
  up.answers.set("old.test A", { answers: [a("old.test", "192.0.2.2")] });
  setSystemTime(Date.now() + 1000);
  const stale = await sendQuery(port, "old.test", "A");
  expect([answerData(stale), stale.answers![0]]).toMatchObject([["192.0.2.1"], { ttl: 0 }]);
  await until(
    "the new answer",
    async () => answerData(await sendQuery(port, "old.test", "A"))[0] === "192.0.2.2",
  );
});

test("DNS over TLS reuses one connection, and verifies the server name", async () => {
  const pki = testPki();
  const secure = await FakeUpstream.start(undefined, undefined, pki.issue("dns"));
  upstreams.push(secure);
  for (const name of ["one.test", "two.test"])
    secure.answers.set(`${name} A`, { answers: [a(name, "192.0.2.5")] });
  writeFileSync(join(directory, "ca.pem"), pki.ca);
  const by = (zone: string, name: string) =>
    `${zone} {\n forward . tls://127.0.0.1:${secure.port} {\n tls ca.pem\n tls_servername ${name}\n }\n}\n`;
  const port = await start(by(".", "localhost") + by("other.test", "other.test"));
  for (const name of ["one.test", "two.test"])
    expect(answerData(await sendQuery(port, name, "A"))).toEqual(["192.0.2.5"]);
  expect((await sendQuery(port, "x.other.test", "A")).rcode).toBe("SERVFAIL");
  expect(secure.queries).toEqual(["tls one.test A", "tls two.test A"]);
});

test("a changed Corefile is reloaded, unless it is invalid", async () => {
  const hosts = (ip: string) => `. {\n hosts {\n ${ip} x.test\n }\n}`;
  const port = await start(hosts("192.0.2.1"));
  const resolvesTo = (ip: string) => async () =>
    answerData(await sendQuery(port, "x.test", "A"))[0] === ip;
  expect(await resolvesTo("192.0.2.1")()).toBe(true);
  writeFileSync(join(directory, "Corefile"), `${hosts("192.0.2.2")}\n# longer`);
  await until("the new address", resolvesTo("192.0.2.2"));
  writeFileSync(join(directory, "a.conf"), hosts("192.0.2.3"));
  writeFileSync(join(directory, "Corefile"), "import *.conf");
  await until("the imported address", resolvesTo("192.0.2.3"));
  writeFileSync(join(directory, "a.conf"), hosts("192.0.2.4"));
  await until("the change of the imported file", resolvesTo("192.0.2.4"));
  await server!.stop();
  await expect(start(". {\n nothing\n}")).rejects.toThrow(
    'line 2: plugin "nothing" is not supported',
  );
});

test("a hosts file has IPv4-mapped addresses, gets the cache's least TTL, and outlasts its removal", async () => {
  const file = join(directory, "hosts");
  writeFileSync(file, "::ffff:192.0.2.2 x.test\n");
  const port = await start(
    `. {\n hosts ${file} {\n ttl 10\n }\n cache {\n success 5000 600 60\n }\n}`,
  );
  const { answers } = await sendQuery(port, "x.test", "A");
  expect(answers).toMatchObject([{ data: "192.0.2.2", ttl: 60 }]);
  expect(answerData(await sendQuery(port, "2.2.0.192.in-addr.arpa", "PTR"))).toEqual(["x.test"]);
  const files = diskFiles(directory);
  const text = files.text("hosts");
  rmSync(file);
  using _ = spyOn(Date, "now").mockReturnValue(Date.now() + RELOAD_INTERVAL);
  expect(files.text("hosts")).toBe(text);
});

test("the CoreDNS ConfigMap applies while it exists, and an invalid one gets an event", async () => {
  const port = await start("", { corefile: { namespace: "kube-system", name: "coredns" } });
  const all = resource(api, configMaps, "kube-system");
  const put = (corefile: string) => ({
    metadata: { name: "coredns", namespace: "kube-system" },
    data: { Corefile: corefile, NodeHosts: "192.0.2.3 node.test" },
  });
  const rcode = async () => (await sendQuery(port, "node.test", "A")).rcode;
  expect(await rcode()).toBe("SERVFAIL");
  await all.create(put(".:53 {\n hosts /etc/coredns/NodeHosts {\n fallthrough\n }\n}"));
  await until("the names of the ConfigMap", async () => (await rcode()) === "NOERROR");
  await all.update(put(".:53 {\n hosts /home/me/hosts\n}"));
  await until("the event", async () => (await resource(api, coreEvents).list()).items.length > 0);
  const [event] = (await resource(api, coreEvents).list()).items;
  expect([event!.reason, event!.message]).toEqual([
    "InvalidCorefile",
    expect.stringContaining("line 2: hosts: /home/me/hosts cannot be read"),
  ]);
  expect(await rcode()).toBe("NOERROR");
  await all.delete("coredns");
  await until("the end of its names", async () => (await rcode()) === "SERVFAIL");
});

test("k3s's ConfigMap coredns-custom gets a finding and an event, while it exists", async () => {
  await start("", { corefile: { namespace: "kube-system", name: "coredns" }, upstreams: [] });
  const all = resource(api, configMaps, "kube-system");
  await all.create({ metadata: { name: "coredns-custom" }, data: { "a.server": "a.test {\n}" } });
  await until("the event", async () => (await resource(api, coreEvents).list()).items.length > 0);
  const detail = expect.stringContaining("coredns-custom has no effect");
  expect(server!.findings).toEqual([{ code: "EditIgnored", detail }]);
  expect((await resource(api, coreEvents).list()).items).toMatchObject([
    { type: "Warning", involvedObject: { name: "coredns-custom" } },
  ]);
  await all.delete("coredns-custom");
  await until("the end of the finding", () => server!.findings.length === 0);
});

test("records follow a pod's IP, and a slice that leaves its Service", async () => {
  const port = await start(". {\n kubernetes {\n pods verified\n }\n}");
  const becomes = (name: string, rcode: string) =>
    until(
      `${name} is ${rcode}`,
      async () => (await sendQuery(port, `${name}.cluster.local`, "A")).rcode === rcode,
    );
  const pod = { ...pods, namespace: "default", name: "p" };
  await api.create(pod, { metadata: { name: "p" }, status: { podIPs: [{ ip: "10.0.0.1" }] } });
  await becomes("10-0-0-1.default.pod", "NOERROR");
  await api.delete(pod);
  await becomes("10-0-0-1.default.pod", "NXDOMAIN");
  await api.create(pod, { metadata: { name: "p" }, status: { podIPs: [{ ip: "10.0.0.1" }] } });
  await becomes("10-0-0-1.default.pod", "NOERROR");
  await api.patch({ ...pod, subresource: "status" }, "merge", { status: { phase: "Succeeded" } });
  await becomes("10-0-0-1.default.pod", "NXDOMAIN");
  await becomes("10-0-0-1.web.default.svc", "NOERROR");
  await resource(api, endpointSlices, "default").patch("web-1", "merge", {
    metadata: { labels: null },
  });
  await becomes("10-0-0-1.web.default.svc", "NXDOMAIN");
});

test("the server is ready only while it serves, and reports a Corefile that it ignores", async () => {
  const starting = start("", { corefile: { namespace: "default", name: "dns" }, upstreams: [] });
  expect(server!.notReady()).toContain("waiting");
  await starting;
  expect([server!.notReady(), server!.findings]).toEqual([undefined, []]);
  await resource(api, configMaps, "default").create({
    metadata: { name: "dns" },
    data: { Corefile: ". {" },
  });
  await until("the finding", () => server!.findings[0]?.code === "EditIgnored");
  await server!.stop();
  expect(server!.notReady()).toBe("stopped");
});

test("with lameduck, the server answers while it stops", async () => {
  const corefile = ". {\n kubernetes\n health {\n lameduck 1s\n }\n}";
  const port = await start(corefile, { hasLameDuck: true });
  const stopped = server!.stop();
  expect(server!.notReady()).toBe("stopped");
  expect((await sendQuery(port, "web.default.svc.cluster.local", "A")).rcode).toBe("NOERROR");
  await stopped;
});

test("force_tcp applies to the servers of a resolv.conf", async () => {
  const [upstream] = upstreams as [FakeUpstream];
  const file = join(directory, "resolv.conf");
  writeFileSync(file, `nameserver 127.0.0.1:${upstream.port}\n`);
  const port = await start(`. {\n forward . ${file} {\n force_tcp\n }\n}`);
  await sendQuery(port, "a.test", "A");
  expect(upstream.queries).toEqual(["tcp a.test A"]);
});

test("a question with a compression pointer is malformed", async () => {
  const port = await start(". {\n kubernetes cluster.local\n}");
  const header = [0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
  const raw = Uint8Array.of(...header, 0xc0, 18, 0, 1, 0, 1, 1, 97, 0);
  expect((await sendQuery(port, "", "A", { raw })).rcode).toBe("FORMERR");
});

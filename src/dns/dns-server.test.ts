// @needs linux
import { afterAll, afterEach, beforeAll, describe, expect, setSystemTime, test } from "bun:test";
import packet from "dns-packet";
import * as fc from "fast-check";
import { endpointSlices, namespaces, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { eventually } from "../testing/until.ts";
import { DnsServer } from "./mod.ts";
import { answerData, FakeUpstream, sendQuery, service, slice } from "./testing.ts";

const http = { name: "http", port: 80, protocol: "TCP" as const };
const a = (name: string, ip: string, ttl = 60) => ({ type: "A" as const, name, ttl, data: ip });
const soa = (minimum: number) => ({
  type: "SOA" as const,
  name: "test",
  ttl: 60,
  data: {
    mname: "ns.test",
    rname: "root.test",
    serial: 1,
    refresh: 1,
    retry: 1,
    expire: 1,
    minimum,
  },
});

afterEach(() => setSystemTime());

describe("DnsServer", () => {
  let api: MemoryApi;
  let upstream: FakeUpstream;
  let server: DnsServer;
  let port: number;
  const inDefault = { namespace: "default" };

  beforeAll(async () => {
    api = new MemoryApi();
    upstream = await FakeUpstream.start();
    for (const name of ["default", "kube-system"])
      await api.create(namespaces, { metadata: { name } });
    const create = async (...objects: ReturnType<typeof service>[]) => {
      for (const o of objects)
        await api.create({ ...services, namespace: o.metadata.namespace }, o);
    };
    await create(
      service("web", {
        clusterIP: "10.96.0.10",
        ports: [http, { name: "dns", port: 53, protocol: "UDP" }],
      }),
      service("db", { clusterIP: "None", ports: [{ name: "sql", port: 5432, protocol: "TCP" }] }),
      service("idle", { clusterIP: "None", ports: [http] }),
      service("far", { type: "ExternalName", externalName: "www.test." }),
      service("near", { type: "ExternalName", externalName: "web.default.svc.cluster.local" }),
      service(
        "kube-dns",
        { clusterIP: "10.96.0.2", ports: [{ name: "dns", port: 53, protocol: "UDP" }] },
        "kube-system",
      ),
      service("kubun-localhost", { clusterIP: "10.96.0.80", ports: [http] }, "kube-system"),
      service("six", { clusterIP: "None", ports: [http] }),
      service("big", { clusterIP: "None", ports: [http] }),
    );
    const sql = [{ name: "sql", port: 5432, protocol: "TCP" as const }];
    await api.create(
      { ...endpointSlices, ...inDefault },
      slice("web", [{ ip: "10.244.0.5" }], [{ ...http, port: 8080 }]),
    );
    await api.create(
      { ...endpointSlices, ...inDefault },
      slice(
        "db",
        [
          { ip: "10.244.0.7", hostname: "db-0" },
          { ip: "10.244.0.8" },
          { ip: "10.244.0.9", ready: false },
        ],
        sql,
      ),
    );
    await api.create(
      { ...endpointSlices, ...inDefault },
      { ...slice("six", [{ ip: "fd00:7::" }, { ip: "::7" }], [http]), addressType: "IPv6" },
    );
    const many = Array.from({ length: 60 }, (_, i) => ({ ip: `10.244.1.${i}` }));
    await api.create({ ...endpointSlices, ...inDefault }, slice("big", many, [http]));
    server = new DnsServer({
      transport: api,
      domain: "cluster.local",
      listen: [{ host: "127.0.0.1", port: 0 }],
      upstreams: [{ host: "127.0.0.1", port: upstream.port }],
      // Long enough for a busy machine. A query to a dead upstream takes twice this.
      upstreamTimeout: 800,
    });
    await server.start();
    port = Number(new URL(server.address).port);
  });
  afterAll(async () => {
    await server?.stop();
    upstream?.stop();
  });

  test("survives clients that disconnect before their response", async () => {
    upstream.silent = true;
    try {
      for (let i = 0; i < 8; i++) {
        const socket = await Bun.udpSocket({
          connect: { hostname: "127.0.0.1", port },
          socket: { data() {}, error() {} },
        });
        socket.send(
          packet.encode({
            type: "query",
            id: i,
            questions: [{ type: "A", name: `gone${i}.test` }],
          }),
        );
        await eventually(async () =>
          expect(upstream.queries.includes(`udp gone${i}.test A`)).toEqual(true),
        );
        socket.close();
      }
      // This response comes after those to the earlier queries, which are sent when the upstream
      // times out.
      expect((await sendQuery(port, "last.test", "A")).rcode).toBe("SERVFAIL");
    } finally {
      upstream.silent = false;
    }
    expect(answerData(await sendQuery(port, "web.default.svc.cluster.local", "A"))).toEqual([
      "10.96.0.10",
    ]);
  });

  test("answers for services by address, port and reverse name", async () => {
    expect(answerData(await sendQuery(port, "web.default.svc.cluster.local", "A"))).toEqual([
      "10.96.0.10",
    ]);
    expect(
      answerData(await sendQuery(port, "_http._tcp.web.default.svc.cluster.local", "SRV")),
    ).toEqual(["0 100 80 web.default.svc.cluster.local"]);
    const srv = await sendQuery(port, "web.default.svc.cluster.local", "SRV");
    expect(answerData(srv).length).toBe(2);
    expect(srv.additionals?.map((r) => `${r.name} ${(r as { data?: unknown }).data}`)).toEqual([
      "web.default.svc.cluster.local 10.96.0.10",
    ]);
    expect(answerData(await sendQuery(port, "10.0.96.10.in-addr.arpa", "PTR"))).toEqual([
      "web.default.svc.cluster.local",
    ]);
  });

  test("answers for NAME.localhost with the gateway's Service", async () => {
    expect(answerData(await sendQuery(port, "a.b.localhost", "A"))).toEqual(["10.96.0.80"]);
    expect(await sendQuery(port, "a.localhost", "AAAA")).toMatchObject({
      rcode: "NOERROR",
      answers: [],
    });
    expect(answerData(await sendQuery(port, "localhost", "A"))).not.toContain("10.96.0.80");
  });

  test("answers for headless services by endpoint, and only for those that are ready", async () => {
    expect(answerData(await sendQuery(port, "db.default.svc.cluster.local", "A")).sort()).toEqual([
      "10.244.0.7",
      "10.244.0.8",
    ]);
    expect(answerData(await sendQuery(port, "db-0.db.default.svc.cluster.local", "A"))).toEqual([
      "10.244.0.7",
    ]);
    expect(
      answerData(await sendQuery(port, "10-244-0-8.db.default.svc.cluster.local", "A")),
    ).toEqual(["10.244.0.8"]);
    expect(
      answerData(await sendQuery(port, "_sql._tcp.db.default.svc.cluster.local", "SRV")),
    ).toEqual([
      "0 50 5432 db-0.db.default.svc.cluster.local",
      "0 50 5432 10-244-0-8.db.default.svc.cluster.local",
    ]);
    expect(answerData(await sendQuery(port, "7.0.244.10.in-addr.arpa", "PTR"))).toEqual([
      "db-0.db.default.svc.cluster.local",
    ]);
    expect((await sendQuery(port, "idle.default.svc.cluster.local", "A")).rcode).toBe("NXDOMAIN");
  });

  test("an SRV target neither begins nor ends with a hyphen (coredns#7430)", async () => {
    const name = "six.default.svc.cluster.local";
    expect(answerData(await sendQuery(port, name, "SRV")).sort()).toEqual([
      `0 50 80 0--7.${name}`,
      `0 50 80 fd00-7--0.${name}`,
    ]);
    for (const label of ["fd00-7--0", "fd00-7--"])
      expect(answerData(await sendQuery(port, `${label}.${name}`, "AAAA"))).toEqual(["fd00:7::"]);
  });

  test("rotates several addresses round-robin", async () => {
    const firsts = new Set<string>();
    for (let i = 0; i < 4; i++)
      firsts.add(answerData(await sendQuery(port, "db.default.svc.cluster.local", "A"))[0]!);
    expect(firsts.size).toBe(2);
  });

  test("answers for pods by address, in existing namespaces", async () => {
    expect(answerData(await sendQuery(port, "10-244-0-5.default.pod.cluster.local", "A"))).toEqual([
      "10.244.0.5",
    ]);
    expect((await sendQuery(port, "10-244-0-5.nowhere.pod.cluster.local", "A")).rcode).toBe(
      "NXDOMAIN",
    );
    expect((await sendQuery(port, "nonsense.default.pod.cluster.local", "A")).rcode).toBe(
      "NXDOMAIN",
    );
  });

  test("distinguishes NXDOMAIN from NODATA, both with the SOA", async () => {
    const no = async (name: string, type: "A" | "AAAA" | "TXT") => {
      const m = await sendQuery(port, name, type);
      return [m.rcode, answerData(m).length, m.authorities?.[0]?.type, m.flag_aa];
    };
    expect(await no("nope.default.svc.cluster.local", "A")).toEqual(["NXDOMAIN", 0, "SOA", true]);
    expect(await no("web.default.svc.cluster.local", "AAAA")).toEqual(["NOERROR", 0, "SOA", true]);
    expect(await no("web.default.svc.cluster.local.default.svc.cluster.local", "A")).toEqual([
      "NXDOMAIN",
      0,
      "SOA",
      true,
    ]);
    for (const name of [
      "svc.cluster.local",
      "default.svc.cluster.local",
      "_tcp.web.default.svc.cluster.local",
    ])
      expect(await no(name, "A")).toEqual(["NOERROR", 0, "SOA", true]);
    expect(await no("nowhere.svc.cluster.local", "A")).toEqual(["NXDOMAIN", 0, "SOA", true]);
  });

  test("serves the dns-version, NS and SOA records", async () => {
    expect(answerData(await sendQuery(port, "dns-version.cluster.local", "TXT"))).toEqual([
      "1.1.0",
    ]);
    expect(answerData(await sendQuery(port, "cluster.local", "NS"))).toEqual([
      "ns.dns.cluster.local",
    ]);
    expect(answerData(await sendQuery(port, "ns.dns.cluster.local", "A"))).toEqual(["10.96.0.2"]);
    expect((await sendQuery(port, "cluster.local", "SOA")).answers?.[0]?.type).toBe("SOA");
  });

  test("keeps the case of the question, the id and the flags", async () => {
    const m = await sendQuery(port, "WeB.dEfAult.SVC.cluster.LOCAL", "A");
    expect([m.id, m.questions?.[0]?.name, m.answers?.[0]?.name, answerData(m)[0]]).toEqual([
      4711,
      "WeB.dEfAult.SVC.cluster.LOCAL",
      "WeB.dEfAult.SVC.cluster.LOCAL",
      "10.96.0.10",
    ]);
  });

  test("follows an ExternalName out of the cluster and within it", async () => {
    upstream.answers.set("www.test A", {
      answers: [
        { type: "CNAME", name: "www.test", ttl: 60, data: "host.test" },
        a("host.test", "192.0.2.7"),
      ],
    });
    expect(answerData(await sendQuery(port, "far.default.svc.cluster.local", "A"))).toEqual([
      "www.test",
      "host.test",
      "192.0.2.7",
    ]);
    expect(answerData(await sendQuery(port, "far.default.svc.cluster.local", "CNAME"))).toEqual([
      "www.test",
    ]);
    expect(answerData(await sendQuery(port, "near.default.svc.cluster.local", "A"))).toEqual([
      "web.default.svc.cluster.local",
      "10.96.0.10",
    ]);
  });

  test("follows the creation and deletion of Services and endpoints", async () => {
    expect((await sendQuery(port, "new.default.svc.cluster.local", "A")).rcode).toBe("NXDOMAIN");
    await api.create(
      { ...services, ...inDefault },
      service("new", { clusterIP: "10.96.0.99", ports: [http] }),
    );
    await eventually(async () =>
      expect(answerData(await sendQuery(port, "new.default.svc.cluster.local", "A"))).toEqual([
        "10.96.0.99",
      ]),
    );
    await api.delete({ ...services, ...inDefault, name: "new" });
    await eventually(async () =>
      expect((await sendQuery(port, "new.default.svc.cluster.local", "A")).rcode).toEqual(
        "NXDOMAIN",
      ),
    );
    expect((await sendQuery(port, "99.0.96.10.in-addr.arpa", "PTR")).rcode).toBe("NXDOMAIN");
  });

  test("truncates long responses to the client's UDP size, and sends them whole over TCP", async () => {
    const plain = await sendQuery(port, "big.default.svc.cluster.local", "A");
    expect([plain.flag_tc, answerData(plain).length]).toEqual([true, 29]);
    const edns = await sendQuery(port, "big.default.svc.cluster.local", "A", { edns: 4096 });
    expect([edns.flag_tc, answerData(edns).length]).toEqual([false, 60]);
  });

  test("forwards other names, merges concurrent queries, and caches the response", async () => {
    upstream.answers.set("once.test A", { answers: [a("once.test", "192.0.2.1")] });
    const before = upstream.queries.length;
    const all = await Promise.all(
      Array.from({ length: 5 }, () => sendQuery(port, "once.test", "A")),
    );
    expect(all.map((m) => answerData(m)[0])).toEqual(Array(5).fill("192.0.2.1"));
    expect(answerData(await sendQuery(port, "ONCE.test", "A", { edns: 1232 }))).toEqual([
      "192.0.2.1",
    ]);
    expect(upstream.queries.slice(before)).toEqual(["udp once.test A"]);
  });

  test("caches NXDOMAIN for the SOA's TTL", async () => {
    const queryCount = (name: string) =>
      upstream.queries.filter((a) => a === `udp ${name} A`).length;
    upstream.answers.set("none.test A", { rcode: "NXDOMAIN", authorities: [soa(60)] });
    for (let i = 0; i < 3; i++)
      expect((await sendQuery(port, "none.test", "A")).rcode).toBe("NXDOMAIN");
    expect(queryCount("none.test")).toBe(1);
    upstream.answers.set("soon.test A", { rcode: "NXDOMAIN", authorities: [soa(1)] });
    const start = Date.now();
    const queryCountAfter = async (milliseconds: number): Promise<number> => {
      setSystemTime(start + milliseconds);
      expect((await sendQuery(port, "soon.test", "A")).rcode).toBe("NXDOMAIN");
      return queryCount("soon.test");
    };
    expect(await queryCountAfter(0)).toBe(1);
    expect(await queryCountAfter(999)).toBe(1);
    expect(await queryCountAfter(1000)).toBe(2);
  });

  test("retries over TCP after a truncated response", async () => {
    const many = Array.from({ length: 100 }, (_, i) => a("long.test", `192.0.2.${i}`));
    upstream.answers.set("long.test A", { answers: many, truncate: true });
    expect((await sendQuery(port, "long.test", "A", { edns: 1232 })).flag_tc).toBe(true);
    expect(answerData(await sendQuery(port, "long.test", "A", { edns: 4096 })).length).toBe(100);
    expect(upstream.queries).toContain("tcp long.test A");
  });

  test("keeps an upstream TTL of 0", async () => {
    upstream.answers.set("uncached.test A", { answers: [a("uncached.test", "192.0.2.8", 0)] });
    expect((await sendQuery(port, "uncached.test", "A")).answers).toMatchObject([
      { data: "192.0.2.8", ttl: 0 },
    ]);
  });

  test("serves stale responses while the upstream is down, and SERVFAIL for uncached names", async () => {
    upstream.answers.set("kept.test A", { answers: [a("kept.test", "192.0.2.9", 1)] });
    expect(answerData(await sendQuery(port, "kept.test", "A"))).toEqual(["192.0.2.9"]);
    upstream.silent = true;
    try {
      setSystemTime(Date.now() + 1000);
      const stale = await sendQuery(port, "kept.test", "A");
      expect(answerData(stale)).toEqual(["192.0.2.9"]);
      expect((stale.answers![0] as { ttl: number }).ttl).toBe(30);
      expect((await sendQuery(port, "never.test", "A")).rcode).toBe("SERVFAIL");
    } finally {
      upstream.silent = false;
    }
    upstream.answers.set("kept.test A", { answers: [a("kept.test", "192.0.2.10", 1)] });
    // The upstream is still thought to be down, so this query does not wait for its answer.
    expect(answerData(await sendQuery(port, "kept.test", "A"))).toEqual(["192.0.2.9"]);
    await eventually(async () =>
      expect(answerData(await sendQuery(port, "kept.test", "A"))).toEqual(["192.0.2.10"]),
    );
  });

  test("refuses what it does not serve and survives any bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 0, maxLength: 80 }), async (bytes) => {
        const socket = await Bun.udpSocket({ connect: { hostname: "127.0.0.1", port } });
        socket.send(bytes);
        socket.close();
        // Let the server run, because its socket buffers only a few hundred datagrams.
        await new Promise((resolve) => setImmediate(resolve));
      }),
      { numRuns: 200 },
    );
    expect(answerData(await sendQuery(port, "web.default.svc.cluster.local", "A"))).toEqual([
      "10.96.0.10",
    ]);
    const chaos = Uint8Array.of(
      0x12,
      0x67,
      1,
      0,
      0,
      1,
      0,
      0,
      0,
      0,
      0,
      0,
      7,
      118,
      101,
      114,
      115,
      105,
      111,
      110,
      4,
      98,
      105,
      110,
      100,
      0,
      0,
      16,
      0,
      3,
    );
    expect((await sendQuery(port, "", "TXT", { raw: chaos })).rcode).toBe("REFUSED");
    const update = Uint8Array.of(0x12, 0x67, 0x28, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 6, 0, 1);
    expect((await sendQuery(port, "", "SOA", { raw: update })).rcode).toBe("NOTIMP");
  });

  test("names the address on which it cannot listen", async () => {
    const second = new DnsServer({
      transport: api,
      domain: "cluster.local",
      listen: [{ host: "127.0.0.1", port }],
      upstreams: [],
    });
    const error = await second.start().then(
      () => undefined,
      (e: Error) => e,
    );
    await second.stop();
    expect(String(error)).toContain(String(port));
  });

  test("exports CoreDNS's metrics", () => {
    const text = server.metrics.text();
    for (const name of [
      "coredns_dns_requests_total",
      "coredns_dns_responses_total",
      "coredns_cache_hits_total",
      "coredns_cache_served_stale_total",
      "coredns_cache_entries",
      "coredns_dns_do_requests_total",
      "coredns_dns_request_size_bytes_bucket",
      "coredns_dns_response_size_bytes_bucket",
    ])
      expect(text).toContain(`\n${name}{`);
  });
});

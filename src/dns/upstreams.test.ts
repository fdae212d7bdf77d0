// The DNS server with upstream servers that fail, recover and change.
//
// @needs linux

import { afterEach, describe, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setLogWriter } from "../platform/log.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { freePort } from "../testing/ports.ts";
import { DEADLINE, until, untilTrue } from "../testing/until.ts";
import { DnsServer } from "./mod.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { parseResolvConf } from "./resolv-conf.ts";
import { answerData, FakeUpstream, Relay, sendQuery } from "./testing.ts";
import { Upstreams } from "./upstreams.ts";

const a = (name: string, ip: string, ttl = 60) => ({ type: "A" as const, name, ttl, data: ip });

afterEach(() => setSystemTime());

describe("upstream servers", () => {
  /** Only for the tests in which an upstream server has to time out. */
  const upstreamTimeout = 800;
  const serve = async (options: Partial<ConstructorParameters<typeof DnsServer>[0]>) => {
    const server = new DnsServer({
      transport: new MemoryApi(),
      domain: "cluster.local",
      listen: [{ host: "127.0.0.1", port: 0 }],
      upstreamTimeout: DEADLINE,
      ...options,
    });
    await server.start();
    return {
      server,
      port: Number(new URL(server.address).port),
      [Symbol.asyncDispose]: () => server.stop(),
    };
  };

  test("are tried in turn when one times out, fails or refuses", async () => {
    const [silent, failing, good] = await Promise.all([
      FakeUpstream.start(),
      FakeUpstream.start(),
      FakeUpstream.start(),
    ]);
    try {
      silent.silent = true;
      failing.answers.set("x.test A", { rcode: "SERVFAIL" });
      good.answers.set("x.test A", { answers: [a("x.test", "192.0.2.1")] });
      await using s = await serve({
        upstreams: [silent, failing, good].map((u) => ({ host: "127.0.0.1", port: u.port })),
        upstreamTimeout,
      });
      expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.1"]);
    } finally {
      for (const u of [silent, failing, good]) u.stop();
    }
  });

  test("that forward to this server are detected and skipped", async () => {
    const logged: string[] = [];
    using _ = { [Symbol.dispose]: setLogWriter((line) => void logged.push(line)) };
    const port = freePort();
    await using s = await serve({
      listen: [{ host: "127.0.0.1", port }],
      upstreams: [{ host: "127.0.0.1", port }],
      upstreamTimeout,
    });
    expect((await sendQuery(s.port, "x.test", "A")).rcode).toBe("SERVFAIL");
    expect((await sendQuery(s.port, "y.test", "A")).rcode).toBe("SERVFAIL");
    await untilTrue(() => logged.join("").includes("Forwarding loop detected"));
  });

  test("come from resolv.conf; without any, other names fail at once", async () => {
    const directory = mkdtempSync(join(tmpdir(), "kubun-dns-"));
    try {
      writeFileSync(
        join(directory, "resolv.conf"),
        "# nothing\nsearch example.com\noptions ndots:5\n",
      );
      await using s = await serve({ resolvConf: join(directory, "resolv.conf") });
      expect((await sendQuery(s.port, "x.test", "A")).rcode).toBe("SERVFAIL");
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  const resolver = async (address: string, options: { host?: string; port?: number } = {}) => {
    const server = await FakeUpstream.start(options.port, options.host);
    for (const name of ["x.test", "y.test"])
      server.answers.set(`${name} A`, { answers: [a(name, address)] });
    return Object.assign(server, { [Symbol.dispose]: () => server.stop() });
  };

  test("are reached at IPv6 addresses, over UDP and TCP", async () => {
    using six = await resolver("192.0.2.6", { host: "::1" });
    six.answers.set("long.test A", { answers: [a("long.test", "192.0.2.7")], truncate: true });
    await using s = await serve({ upstreams: [{ host: "::1", port: six.port }] });
    expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.6"]);
    expect(answerData(await sendQuery(s.port, "long.test", "A"))).toEqual(["192.0.2.7"]);
  });

  test("without EDNS support are queried without it", async () => {
    using old = await resolver("192.0.2.1");
    old.rejectsEdns = true;
    await using s = await serve({ upstreams: [{ host: "127.0.0.1", port: old.port }] });
    expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.1"]);
  });

  test("are replaced as soon as resolv.conf changes, also for cached names", async () => {
    const directory = mkdtempSync(join(tmpdir(), "kubun-dns-"));
    const file = join(directory, "resolv.conf");
    try {
      using home = await resolver("192.0.2.1");
      using office = await resolver("198.51.100.1");
      writeFileSync(file, `nameserver 127.0.0.1:${home.port}\n`);
      await using s = await serve({ resolvConf: file });
      expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.1"]);
      // As NetworkManager does it.
      writeFileSync(`${file}.new`, `nameserver 127.0.0.1:${office.port}\noptions use-vc\n`);
      renameSync(`${file}.new`, file);
      await untilTrue(
        async () => answerData(await sendQuery(s.port, "x.test", "A"))[0] === "198.51.100.1",
      );
      expect(office.queries).toEqual(["tcp x.test A"]);
      // Cached names are still served while the host is offline.
      rmSync(file);
      await untilTrue(async () => (await sendQuery(s.port, "new.test", "A")).rcode === "SERVFAIL");
      expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["198.51.100.1"]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  test("that are down delay only one query, and are preferred again once they recover", async () => {
    using first = await resolver("192.0.2.1");
    using second = await resolver("192.0.2.2");
    first.silent = true;
    await using s = await serve({
      upstreams: [first, second].map(({ port }) => ({ host: "127.0.0.1", port })),
      cacheTtl: 0,
      upstreamTimeout,
    });
    expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.2"]);
    // Continue past the first backoff.
    const start = Date.now();
    for (const milliseconds of [0, 500, 1000]) {
      setSystemTime(start + milliseconds);
      expect(answerData(await sendQuery(s.port, "y.test", "A"))).toEqual(["192.0.2.2"]);
    }
    expect(first.queries).not.toContain("udp y.test A");
    first.silent = false;
    await until("a health check to find it recovered", async () => {
      setSystemTime(Date.now() + 1000);
      return answerData(await sendQuery(s.port, "x.test", "A"))[0] === "192.0.2.1";
    });
  });

  test("that later start to forward to this server are detected and skipped", async () => {
    using good = await resolver("192.0.2.1");
    using other = await resolver("192.0.2.2");
    using between = await Relay.start(other.port);
    await using s = await serve({
      upstreams: [between, good].map(({ port }) => ({ host: "127.0.0.1", port })),
      cacheTtl: 0,
      upstreamTimeout,
    });
    expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.2"]);
    between.to = s.port;
    expect(answerData(await sendQuery(s.port, "x.test", "A"))).toEqual(["192.0.2.1"]);
    await until("a query to skip the relay", async () => {
      const before = between.relayed;
      await sendQuery(s.port, "y.test", "A");
      return between.relayed === before;
    });
    expect(good.queries.length).toBeGreaterThan(1);
  });
});

describe("resolv.conf", () => {
  const rows: [text: string, servers: UpstreamAddress[]][] = [
    [
      "nameserver 192.0.2.1\r\nnameserver\t2001:db8::1 # second\n",
      [
        { host: "192.0.2.1", port: 53 },
        { host: "2001:db8::1", port: 53 },
      ],
    ],
    ["nameserver fe80::1%eth0", [{ host: "fe80::1%eth0", port: 53 }]],
    ["nameserver ::ffff:192.0.2.1", [{ host: "::ffff:192.0.2.1", port: 53 }]],
    [
      "nameserver 127.0.0.1:5353\nnameserver [::1]:5353",
      [
        { host: "127.0.0.1", port: 5353 },
        { host: "::1", port: 5353 },
      ],
    ],
    [
      "nameserver dns.example\nnameserver\n#nameserver 192.0.2.1\nnameserver 192.0.2.1:0\nsearch 192.0.2.1",
      [],
    ],
    ["options ndots:5 use-vc\nnameserver 192.0.2.1", [{ host: "192.0.2.1", port: 53, tcp: true }]],
  ];
  for (const [text, servers] of rows)
    test(`${JSON.stringify(text)} names ${servers.length}`, () =>
      expect(parseResolvConf(text)).toEqual(servers));
});

describe("the policy", () => {
  /** The orders of three servers for successive queries, such as "021". */
  async function orders(policy: "random" | "round_robin", queries: number): Promise<string[]> {
    const fakes = await Promise.all([0, 1, 2].map(() => FakeUpstream.start()));
    try {
      const list = fakes.map(({ port }) => ({ host: "127.0.0.1", port }));
      const upstreams = new Upstreams({ list: () => list, policy, onChange() {}, now: () => 0 });
      return Array.from({ length: queries }, () =>
        upstreams
          .inOrder()
          .map(({ port }) => list.findIndex((server) => server.port === port))
          .join(""),
      );
    } finally {
      for (const fake of fakes) fake.stop();
    }
  }

  test("round_robin moves each server to the front in turn, as CoreDNS does", async () => {
    expect(await orders("round_robin", 4)).toEqual(["102", "201", "012", "102"]);
  });

  test("random gives every order", async () => {
    expect(new Set(await orders("random", 1000)).size).toBe(6);
  });
});

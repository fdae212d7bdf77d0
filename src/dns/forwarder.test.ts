import { afterEach, beforeEach, expect, test } from "bun:test";
import { eventually } from "../testing/until.ts";
import { Forwarder } from "./forwarder.ts";
import { Metrics } from "./metrics.ts";
import type { CacheConfig } from "./model/config.ts";
import { FakeUpstream } from "./testing.ts";
import { encodeQuestion, Rcode, RecordType } from "./wire.ts";

let upstreams: [FakeUpstream, FakeUpstream];
let now: number;
beforeEach(async () => {
  upstreams = [await FakeUpstream.start(), await FakeUpstream.start()];
  now = 0;
  for (const { answers } of upstreams)
    answers.set("a A", { answers: [{ type: "A", name: "a", ttl: 10, data: "192.0.2.1" }] });
});
afterEach(() => {
  for (const upstream of upstreams) upstream.stop();
});

function start(cache: Partial<CacheConfig> = {}, timeout = 1500) {
  const limits = { ttl: 30, min: 0, capacity: 9, except: [] };
  const addresses = upstreams.map(({ host, port }) => ({ host, port }));
  const forwarder = new Forwarder({
    upstreams: () => addresses,
    policy: "sequential",
    cache: { success: limits, denial: limits, servfailTtl: 5, ...cache },
    maxConcurrent: 1,
    timeout,
    metrics: new Metrics(),
    now: () => now,
  });
  async function ask(name = "a"): Promise<number | "stale"> {
    const result = await forwarder.resolve(name, name, {
      section: encodeQuestion(name, RecordType.A),
      dnssecOk: false,
      checkingDisabled: false,
    });
    if ("rcode" in result) return result.rcode;
    return result.stale ? "stale" : result.cached.message[3]! & 15;
  }
  return { forwarder, ask };
}

const counts = () => upstreams.map(({ queries }) => queries.length);

test.each([
  [["NXDOMAIN"], Rcode.NXDOMAIN, [1, 0]],
  [["SERVFAIL"], Rcode.NOERROR, [1, 1]],
  [["REFUSED", "REFUSED"], Rcode.REFUSED, [1, 1]],
])(
  "after %j from the upstreams, the code is %d, with %j queries",
  async (rcodes, expected, queries) => {
    for (const [i, rcode] of rcodes.entries()) upstreams[i]!.answers.set("a A", { rcode });
    expect(await start().ask()).toBe(expected);
    expect(counts()).toEqual(queries);
  },
);

test("beyond max_concurrent, only a query that is already on its way is answered", async () => {
  const { ask } = start();
  expect(await Promise.all([ask(), ask(), ask("b")])).toEqual([
    Rcode.NOERROR,
    Rcode.NOERROR,
    Rcode.REFUSED,
  ]);
  expect(counts()).toEqual([1, 0]);
});

test.each([
  ["NOERROR", Rcode.NOERROR],
  ["NXDOMAIN", Rcode.NXDOMAIN],
  ["SERVFAIL", "stale"],
] as const)(
  "when an expired answer is verified with %s, the client gets %p",
  async (rcode, expected) => {
    const { ask } = start({ stale: { maxAge: 60_000, clientTimeout: 60_000, answerTtl: 0 } });
    await ask();
    now += 11_000;
    for (const { answers } of upstreams) answers.set("a A", { rcode });
    expect(await ask()).toBe(expected);
  },
);

test("a popular answer is fetched again shortly before it expires", async () => {
  const { forwarder, ask } = start({
    prefetch: { minHits: 1, window: 60_000, remainingFraction: 0.2 },
  });
  for (now of [0, 1000, 9000]) await ask();
  now = 15_000;
  await eventually(() => expect(forwarder.cached("a")).toBeDefined());
  expect(counts()).toEqual([2, 0]);
});

test("upstreams that are all down are reported for a minute", async () => {
  const { forwarder, ask } = start();
  upstreams[0].stop();
  expect([await ask(), forwarder.problem]).toEqual([Rcode.NOERROR, undefined]);
  upstreams[1].stop();
  expect(await ask("b")).toBe(Rcode.SERVFAIL);
  expect(forwarder.problem).toContain("does not answer");
  now += 60_000;
  expect(forwarder.problem).toBeUndefined();
});

test("a slow server's answer counts after the next server has been asked", async () => {
  const nextAsked = Promise.withResolvers<void>();
  upstreams[0].hold = () => nextAsked.promise;
  upstreams[1].silent = true;
  upstreams[1].hold = async () => upstreams[1].queries.length > 0 && nextAsked.resolve();
  expect(await start({}, 500).ask()).toBe(Rcode.NOERROR);
  expect(counts()).toEqual([1, 1]);
});

test("after a faster server has answered, the next query begins with that one", async () => {
  upstreams[0].silent = true;
  const { ask } = start({}, 500);
  expect([await ask(), await ask("b")]).toEqual([Rcode.NOERROR, Rcode.NXDOMAIN]);
  expect(counts()).toEqual([1, 2]);
});

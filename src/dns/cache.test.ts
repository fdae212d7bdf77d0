import { expect, test } from "bun:test";
import packet from "dns-packet";
import { AnswerCache, defaultCacheConfig, ttlsAt } from "./cache.ts";
import { Rcode } from "./wire.ts";

const name = "a.test";
const config = defaultCacheConfig(30);
const address = (ttl: number): packet.Packet => ({
  answers: [{ type: "A", name, ttl, data: "192.0.2.1" }],
});
const soa = (ttl: number, minimum: number): packet.Answer[] => [
  { type: "SOA", name, ttl, data: { mname: name, rname: name, minimum } },
];
const put = (cache: AnswerCache, response: packet.Packet, now = 0) =>
  cache.put(
    "key",
    name,
    packet.encode({ type: "response", questions: [{ type: "A", name }], ...response }),
    now,
  );

test.each<[what: string, seconds: number, packet.Packet]>([
  ["an answer", 10, address(10)],
  ["an answer with a long TTL", 30, address(99)],
  ["an answer with a TTL of 0", 0, address(0)],
  ["a truncated answer", 0, { ...address(10), flags: packet.TRUNCATED_RESPONSE }],
  ["NODATA", 7, { authorities: soa(20, 7) }],
  [
    "NXDOMAIN after an answer",
    7,
    { ...address(10), flags: Rcode.NXDOMAIN, authorities: soa(20, 7) },
  ],
  [
    "NXDOMAIN without an SOA as its authority",
    0,
    { flags: Rcode.NXDOMAIN, authorities: address(9).answers, additionals: soa(9, 9) },
  ],
  ["SERVFAIL", 5, { flags: Rcode.SERVFAIL }],
])("%s is cached for %d s", (_, seconds, response) => {
  const cache = new AnswerCache(config);
  put(cache, response);
  expect(cache.get("key", 1000 * seconds - 1) !== undefined).toBe(seconds > 0);
  expect(cache.get("key", 1000 * seconds)).toBeUndefined();
});

test("an expired answer outlasts a failure, but not a denial", () => {
  const cache = new AnswerCache(config);
  const entry = put(cache, address(10));
  expect([4000, 10_000].map((now) => ttlsAt(entry, now)[0]![1])).toEqual([6, 30]);
  put(cache, { flags: Rcode.SERVFAIL }, 20_000);
  expect(cache.get("key", 20_000, true)).toBe(entry);
  put(cache, { authorities: soa(9, 9) }, 20_000);
  expect(cache.sizes).toEqual({ success: 0, denial: 1 });
});

test("a TTL of 0 is passed on", () => {
  expect(ttlsAt(put(new AnswerCache(config), address(0)), 0)[0]![1]).toBe(0);
});

test.each([
  [[7000, 7500, 8000, 8500], [8000]],
  [[8000, 8500], [8500]],
  [[8000, 9000], []],
])("hits at %j ms prefetch at %j", (hits, expected) => {
  const cache = new AnswerCache({
    ...config,
    prefetch: { minHits: 2, window: 1000, remainingFraction: 0.2 },
  });
  const entry = put(cache, address(10));
  expect<number[]>(hits.filter((now) => cache.shouldPrefetch(entry, now))).toEqual([...expected]);
});

test("a name outside the cache's zones is not cached, and keeps its TTL", () => {
  const cache = new AnswerCache({ ...config, zones: ["other.test"] });
  expect(ttlsAt(put(cache, address(99)), 0)[0]![1]).toBe(99);
  expect(cache.size).toBe(0);
});

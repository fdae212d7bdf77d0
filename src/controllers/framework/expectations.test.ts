import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { type Cache, compareVersions, Expectations } from "./expectations.ts";

const object = (name: string, resourceVersion: string, overrides = {}): KubeObject => ({
  metadata: { name, uid: name, resourceVersion, ...overrides },
});
const cacheAt = (resourceVersion: string, ...objects: KubeObject[]): Cache => ({
  resourceVersion,
  lister: { get: (key) => objects.find((o) => o.metadata.name === key) },
});

test("a write is pending until the cache has reached its version, even if the object is gone again by then", () => {
  const expectations = new Expectations(new SimulatedClock());
  expect(expectations.pendingWrites("g", cacheAt("1"))).toEqual([]);
  expectations.expectWrite("g", object("a", "9"));
  expect(expectations.pendingWrites("g", cacheAt("8", object("a", "8")))).toEqual([
    object("a", "9"),
  ]);
  expect(expectations.pendingWrites("other", cacheAt("8"))).toEqual([]);
  expect(expectations.pendingWrites("g", cacheAt("10"))).toEqual([]);
});

test("a deletion is pending until the object is gone, replaced or terminating", () => {
  const expectations = new Expectations(new SimulatedClock());
  for (const after of [
    [],
    [object("a", "3", { uid: "new" })],
    [object("a", "3", { deletionTimestamp: "2026-01-01T00:00:00Z" })],
  ]) {
    expectations.expectDeletion("g", object("a", "1"));
    expect(expectations.pendingWrites("g", cacheAt("2", object("a", "1")))).toHaveLength(1);
    expect(expectations.pendingWrites("g", cacheAt("3", ...after))).toEqual([]);
  }
});

test("a write that the cache never shows is forgotten after five minutes", () => {
  const clock = new SimulatedClock();
  const expectations = new Expectations(clock);
  expectations.expectWrite("g", object("a", "5"));
  clock.advance(300_000);
  expect(expectations.pendingWrites("g", cacheAt("1"))).toHaveLength(1);
  clock.advance(1);
  expect(expectations.pendingWrites("g", cacheAt("1"))).toEqual([]);
});

test("after a lost response, every difference between the API server and the cache is pending", async () => {
  const expectations = new Expectations(new SimulatedClock());
  const [kept, deleted, created] = [
    object("kept", "1"),
    object("deleted", "2"),
    object("created", "4"),
  ];
  const confirm = (): Promise<void> =>
    expectations.relistIfUncertain(
      "g",
      async () => [kept, created],
      () => [kept, deleted],
    );
  await confirm();
  expect(expectations.pendingWrites("g", cacheAt("2", kept, deleted))).toEqual([]);
  expectations.recordFailure("g", new Error("connection reset"));
  await confirm();
  expect(expectations.pendingWrites("g", cacheAt("2", kept, deleted))).toEqual([created, deleted]);
});

test("the latest object is the written one until the cache has it", () => {
  const expectations = new Expectations(new SimulatedClock());
  expectations.expectWrite("g", object("a", "10"));
  expect(expectations.latest("g", object("a", "9"))).toEqual(object("a", "10"));
  expect(expectations.latest("g", object("a", "11"))).toEqual(object("a", "11"));
});

test("resource versions compare as numbers of any length", () => {
  expect(["10", "9", "100", "99"].sort(compareVersions)).toEqual(["9", "10", "99", "100"]);
});

import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Lessor, MIN_TTL } from "./lessor.ts";

test("leases expire when their time is over and no sooner, however they are renewed", async () => {
  const step = fc.record({
    id: fc.bigInt(1n, 6n),
    ttl: fc.integer({ min: 0, max: 8 }),
    what: fc.constantFrom("grant", "renew", "wait", "remove"),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const lessor = new Lessor();
      const expiry = new Map<bigint, { at: number; ttl: number }>();
      let now = 0;
      for (const { id, ttl, what } of steps) {
        const known = expiry.get(id);
        if (what === "grant" && !known) {
          const granted = lessor.grant(id, ttl, now).ttl;
          expect(granted).toBe(Math.max(ttl, MIN_TTL));
          expiry.set(id, { at: now + granted * 1000, ttl: granted });
        } else if (what === "renew") {
          expect(lessor.renew(id, now) !== undefined).toBe(known !== undefined);
          if (known) known.at = now + known.ttl * 1000;
        } else if (what === "remove") {
          expect(lessor.remove(id) !== undefined).toBe(known !== undefined);
          expiry.delete(id);
        } else if (what === "wait") {
          now += ttl * 1000;
          const due = [...expiry].filter(([, e]) => e.at <= now).map(([i]) => i);
          const found = lessor.popExpired(now, 100).map((l) => l.id);
          expect(found.sort()).toEqual(due.sort());
          for (const i of due) {
            lessor.remove(i);
            expiry.delete(i);
          }
          const next = Math.min(...[...expiry.values()].map((e) => e.at));
          // The next expiry may be early for a renewed lease, but is never late.
          if (expiry.size > 0) expect(lessor.nextExpiry()).toBeLessThanOrEqual(next);
        }
      }
    }),
  );
});

test("an expired lease cannot be renewed, and is requeued if its revocation fails", () => {
  const lessor = new Lessor();
  const lease = lessor.grant(1n, 5, 0);
  expect(lessor.popExpired(5000, 10)).toEqual([lease]);
  expect(lessor.renew(1n, 5000)).toBeUndefined();
  lessor.requeue(lease, 5500);
  expect(lessor.popExpired(5400, 10)).toEqual([]);
  expect(lessor.popExpired(5500, 10)).toEqual([lease]);
});

test("a revoked lease leaves nothing behind on a member that never expires any", () => {
  const lessor = new Lessor();
  const lease = lessor.grant(1n, 5, 0);
  lessor.remove(1n);
  lessor.requeue(lease, 500);
  expect(lessor.nextExpiry()).toBeUndefined();
});

test("a restart resets every lease's TTL", () => {
  const lessor = new Lessor();
  const lease = lessor.grant(1n, 5, 0);
  lessor.renewAll(100_000);
  expect(lessor.popExpired(104_999, 10)).toEqual([]);
  expect(lessor.popExpired(105_000, 10)).toEqual([lease]);
});

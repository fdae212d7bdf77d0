import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { claim, MAX_SILENCE } from "./claim.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-claim-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("a claim is taken when its holder releases it, and leaves no file", async () => {
  const clock = new SimulatedClock();
  const first = await claim(dir, "a", undefined, clock);
  const second = claim(dir, "a", undefined, clock);
  expect(Bun.peek.status(second)).toBe("pending");
  first![Symbol.dispose]();
  clock.advance(100);
  (await second)![Symbol.dispose]();
  expect(readdirSync(dir)).toEqual([]);
});

test("a holder that is frozen is not waited for", async () => {
  using _frozen = await claim(dir, "b", undefined, new SimulatedClock());
  const clock = new SimulatedClock();
  const second = claim(dir, "b", undefined, clock);
  clock.advance(2 * MAX_SILENCE);
  expect(await second).toBeUndefined();
});

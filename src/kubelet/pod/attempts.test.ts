import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { WaitError } from "../images/manager.ts";
import { StartAttempts } from "./attempts.ts";

const clock = new SimulatedClock();
const c = { name: "a", image: "img:1" };

test("a failed container is retried with backoff until it starts", () => {
  const attempts = new StartAttempts(clock);
  const delays = [1, 2, 3].map(() => attempts.recordFailure(c, new Error("x")).retryAfter);
  expect(delays).toEqual([500, 1000, 2000]);
  expect(attempts.remainingBackoff(c)).toBe(2000);
  attempts.recordSuccess(c);
  expect([
    attempts.remainingBackoff(c) <= 0,
    attempts.reasons.size,
    attempts.recordFailure(c, new Error("x")).retryAfter,
  ]).toEqual([true, 0, 500]);
});

test("setting the clock back delays no retry", () => {
  const attempts = new StartAttempts(clock);
  attempts.recordFailure(c, new Error("x"));
  clock.stepWallClock(-3_600_000);
  expect(attempts.remainingBackoff(c)).toBe(500);
});

test("a failed pull syncs again soon to show its backoff, and a backoff when it expires or its event is due", () => {
  const attempts = new StartAttempts(clock);
  expect(
    attempts.recordFailure(c, new WaitError("ErrImagePull", "x", { retryAfter: 10_000 }))
      .retryAfter,
  ).toBe(1000);
  expect(
    attempts.recordFailure(c, new WaitError("ImagePullBackOff", "x", { retryAfter: 9000 }))
      .retryAfter,
  ).toBe(9000);
  const again = attempts.recordFailure(
    c,
    new WaitError("CrashLoopBackOff", "x", { retryAfter: 300_000 }),
  ).retryAfter;
  expect(again).toBeGreaterThanOrEqual(10_000);
  expect(again).toBeLessThanOrEqual(15_000);
});

test("a change of a referenced object resets only config errors", () => {
  const attempts = new StartAttempts(clock);
  attempts.recordFailure(c, new WaitError("CreateContainerConfigError", "no map"));
  attempts.recordFailure(
    { name: "b" },
    new WaitError("CrashLoopBackOff", "x", { retryAfter: 10_000 }),
  );
  attempts.resetConfigErrors();
  expect([attempts.remainingBackoff(c) <= 0, attempts.remainingBackoff({ name: "b" }) > 0]).toEqual(
    [true, true],
  );
});

test("an image is looked up once, until it fails or changes", async () => {
  const attempts = new StartAttempts(clock);
  let lookups = 0;
  const ok = () => {
    lookups++;
    return Promise.resolve({ ref: "r", user: {} });
  };
  await attempts.image(c, ok);
  await attempts.image(c, ok);
  await attempts.image({ ...c, image: "img:2" }, ok);
  expect(lookups).toBe(2);
  attempts.recordFailure(c, new Error("x"));
  await attempts.image(c, ok);
  expect(lookups).toBe(3);
});

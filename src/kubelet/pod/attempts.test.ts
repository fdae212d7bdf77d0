import { expect, setSystemTime, test } from "bun:test";
import { WaitError } from "../images/manager.ts";
import { StartAttempts } from "./attempts.ts";

const c = { name: "a", image: "img:1" };

test("a failed container is retried with backoff until it starts", () => {
  const attempts = new StartAttempts();
  const delays = [1, 2, 3].map(() => attempts.failed(c, new Error("x")).after);
  expect(delays).toEqual([500, 1000, 2000]);
  expect(attempts.left(c)).toBeGreaterThan(1900);
  attempts.started(c);
  expect([attempts.left(c) <= 0, attempts.reasons.size, attempts.failed(c, new Error("x")).after]).toEqual([true, 0, 500]);
});

test("setting the clock back delays no retry", () => {
  const attempts = new StartAttempts();
  attempts.failed(c, new Error("x"));
  try {
    setSystemTime(Date.now() - 3_600_000);
    expect(attempts.left(c)).toBeLessThanOrEqual(500);
  } finally {
    setSystemTime();
  }
});

test("a failed pull syncs again soon to show its backoff, and a backoff when it expires or its event is due", () => {
  const attempts = new StartAttempts();
  expect(attempts.failed(c, new WaitError("ErrImagePull", "x", { retryAfter: 10_000 })).after).toBe(1000);
  expect(attempts.failed(c, new WaitError("ImagePullBackOff", "x", { retryAfter: 9000 })).after).toBe(9000);
  const again = attempts.failed(c, new WaitError("CrashLoopBackOff", "x", { retryAfter: 300_000 })).after;
  expect(again).toBeGreaterThanOrEqual(10_000);
  expect(again).toBeLessThanOrEqual(15_000);
});

test("a change of a referenced object resets only config errors", () => {
  const attempts = new StartAttempts();
  attempts.failed(c, new WaitError("CreateContainerConfigError", "no map"));
  attempts.failed({ name: "b" }, new WaitError("CrashLoopBackOff", "x", { retryAfter: 10_000 }));
  attempts.resetConfigErrors();
  expect([attempts.left(c) <= 0, attempts.left({ name: "b" }) > 0]).toEqual([true, true]);
});

test("an image is looked up once, until it fails or changes", async () => {
  const attempts = new StartAttempts();
  let lookups = 0;
  const ok = () => {
    lookups++;
    return Promise.resolve({ ref: "r", user: {} });
  };
  await attempts.image(c, ok);
  await attempts.image(c, ok);
  await attempts.image({ ...c, image: "img:2" }, ok);
  expect(lookups).toBe(2);
  attempts.failed(c, new Error("x"));
  await attempts.image(c, ok);
  expect(lookups).toBe(3);
});

import { expect, test } from "bun:test";
import { badRequest, notFound } from "../api/status.ts";
import type { Clock } from "../platform/time/clock.ts";
import { DEADLINE, eventually, until } from "./until.ts";

const missing = notFound({ group: "", resource: "endpoints" }, "back");

/** A clock that jumps to each timer as soon as it is set. */
function jumpingClock(): Clock {
  let now = 0;
  return {
    now: () => now,
    elapsed: () => now,
    after(ms, fire) {
      now += ms;
      queueMicrotask(fire);
      return { cancel() {} };
    },
  };
}

test("NotFound is retried", async () => {
  let attempts = 0;
  expect(await until("endpoints", () => (++attempts < 3 ? Promise.reject(missing) : "there"))).toBe(
    "there",
  );
});

test("the timeout's error has the condition, the last error and the details", async () => {
  const waiting = until("endpoints", () => Promise.reject(missing), {
    clock: jumpingClock(),
    details: () => "the log",
  });
  await expect(waiting).rejects.toMatchObject({
    message: 'timed out waiting for: endpoints\nendpoints "back" not found\nthe log',
    cause: missing,
  });
});

test("productDelay extends the deadline", async () => {
  const clock = jumpingClock();
  expect(
    await until("an eviction", () => clock.elapsed() > 2 * DEADLINE, {
      clock,
      productDelay: 2 * DEADLINE,
    }),
  ).toBe(true);
});

test("another error ends the wait at once", async () => {
  await expect(until("endpoints", () => Promise.reject(badRequest("wrong")))).rejects.toThrow(
    "wrong",
  );
});

test("eventually repeats an assertion until it passes, and reports its last failure", async () => {
  let attempts = 0;
  await eventually(() => expect(++attempts).toBe(3));
  expect(attempts).toBe(3);
  await expect(
    eventually(() => expect("Pending").toBe("Running"), { clock: jumpingClock() }),
  ).rejects.toThrow("Pending");
});

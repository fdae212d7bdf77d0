import { expect, test } from "bun:test";
import { interruptible } from "./interruptible.ts";

test("SIGTERM ends the wait for a source that never answers", async () => {
  async function* stuck(): AsyncGenerator<number> {
    yield 1;
    await new Promise(() => {});
  }
  const others = process.listeners("SIGTERM");
  const items = interruptible(stuck());
  expect((await items.next()).value).toBe(1);
  const waiting = items.next();
  // A real signal would also reach the test runner's listeners.
  process.listeners("SIGTERM").find((listener) => !others.includes(listener))!("SIGTERM");
  await expect(waiting).rejects.toThrow("interrupted; nothing was changed");
  expect(process.listeners("SIGTERM")).toEqual(others);
});

test("a consumer that stops early closes the source", async () => {
  let isClosed = false;
  async function* endless(): AsyncGenerator<number> {
    try {
      for (;;) yield 1;
    } finally {
      isClosed = true;
    }
  }
  for await (const _ of interruptible(endless())) break;
  expect(isClosed).toBe(true);
});

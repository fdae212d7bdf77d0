import { expect, test } from "bun:test";
import { realClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { Resource } from "../registry/registry.ts";
import { Watcher } from "../registry/watch.ts";
import { DelayedReader } from "./delayed-reader.ts";

const MIB = 2 ** 20;

class HeldWatch {
  readonly #watcher = new Watcher({} as Resource);
  #lag = Number.POSITIVE_INFINITY;
  readonly reader = new DelayedReader(
    { next: () => this.#watcher.next(), sizeOf: () => this.#watcher.lastBatchBytes },
    () => this.#lag,
    realClock,
  );

  set lag(milliseconds: number) {
    this.#lag = milliseconds;
    this.reader.wake();
  }

  async addEvents(mebibytes: number): Promise<void> {
    for (let i = 0; i < mebibytes; i++) {
      this.#watcher.push({ type: "BOOKMARK", resourceVersion: String(i) }, MIB);
      await nextTurn();
    }
  }
}

test("a held watch is closed when its delayed events reach 32 MiB", async () => {
  const watch = new HeldWatch();
  const next = watch.reader.next();
  await watch.addEvents(31);
  expect(Bun.peek.status(next)).toBe("pending");
  await watch.addEvents(1);
  expect(Bun.peek.status(next)).toBe("fulfilled");
  expect(await next).toBeUndefined();
});

test("delivered events no longer count against the limit", async () => {
  const watch = new HeldWatch();
  for (let round = 0; round < 3; round++) {
    watch.lag = Number.POSITIVE_INFINITY;
    const first = watch.reader.next();
    await watch.addEvents(20);
    watch.lag = 0;
    expect(await first).toMatchObject([{ resourceVersion: "0" }]);
    for (let i = 1; i < 20; i++)
      expect(await watch.reader.next()).toMatchObject([{ resourceVersion: String(i) }]);
  }
});

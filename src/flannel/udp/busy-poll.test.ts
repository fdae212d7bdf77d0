import { expect, test } from "bun:test";
import { BusyPoll, type Poller } from "./busy-poll.ts";

/** A thread with a simulated clock. All times are in ms. */
class Thread implements Poller {
  readonly #busyPoll = new BusyPoll(this);
  #now = 0;
  #arrival = 0;
  #sleeps = 0;
  #polled = 0;
  /** How long other threads keep the CPU after a yield. */
  yieldTakes = 0.001;
  /** The number of bytes forwarded between two waits. */
  bytes = 100;

  now(): number {
    return this.#now;
  }
  ready(): boolean {
    return this.#now >= this.#arrival;
  }
  sleep(): void {
    this.#sleeps++;
    this.#now = Math.max(this.#now, this.#arrival);
  }
  yield(): void {
    this.#now += this.yieldTakes;
    this.#polled += this.yieldTakes;
  }

  /** Waits for packets that arrive after each of the gaps, `times` times over. */
  receive(gaps: readonly number[], times = 1): { sleeps: number; polled: number; elapsed: number } {
    const start = this.#now;
    this.#sleeps = this.#polled = 0;
    for (let i = 0; i < times; i++)
      for (const gap of gaps) {
        this.#arrival = this.#now + gap;
        this.#busyPoll.wait(this.bytes);
        if (!this.ready()) throw new Error("wait() returned before the packet arrived");
      }
    return { sleeps: this.#sleeps, polled: this.#polled, elapsed: this.#now - start };
  }
}

test("packets that follow each other closely need wake-ups only at first", () => {
  expect(new Thread().receive([0.05], 1000).sleeps).toBe(3);
});

test("rare packets cause no polling", () => {
  expect(new Thread().receive([1], 1000)).toMatchObject({ sleeps: 1000, polled: 0 });
});

test("occasional requests with quick responses cause no polling", () => {
  expect(new Thread().receive([2, 0.1], 100).polled).toBe(0);
});

test("a bulk transfer causes no polling", () => {
  const thread = new Thread();
  thread.bytes = 65_000;
  expect(thread.receive([0.05], 1000).polled).toBe(0);
});

test("polling stops within a quarter of a millisecond of CPU time after traffic slows down", () => {
  const thread = new Thread();
  thread.receive([0.05], 100);
  expect(thread.receive([1000], 100).polled).toBeLessThan(0.25);
});

test("on a contended CPU little time is lost in yields, and polling resumes when the CPU is free", () => {
  const thread = new Thread();
  thread.yieldTakes = 3;
  const { polled, elapsed } = thread.receive([0.1], 20_000);
  expect(polled / elapsed).toBeLessThan(0.03);
  thread.yieldTakes = 0.001;
  thread.receive([200, 0.1, 0.1, 0.1]);
  expect(thread.receive([0.1], 100).sleeps).toBe(0);
});

test("one long stall does not suspend polling", () => {
  const thread = new Thread();
  thread.receive([0.1], 3);
  thread.yieldTakes = 60_000;
  thread.receive([0.1]);
  thread.yieldTakes = 0.001;
  thread.receive([1, 0.1, 0.1, 0.1]);
  expect(thread.receive([0.1], 100).sleeps).toBe(0);
});

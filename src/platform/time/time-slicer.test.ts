import { expect, test } from "bun:test";
import { SimulatedClock } from "./clock.ts";
import { MAX_STEPS, TimeSlicer } from "./time-slicer.ts";
import { nextTurn } from "./timers.ts";

test.each([
  ["a chain of slow steps", 1, 2, 4],
  ["a chain on a clock that stands still", 1, 0, 2 * (MAX_STEPS + 1)],
  ["a burst", 500, 2, 2 * MAX_STEPS],
])("%s returns to the event loop", async (_, workers, stepTime, maxPerTurn) => {
  const clock = new SimulatedClock();
  const slicer = new TimeSlicer(clock);
  let steps = 0;
  const work = async (): Promise<void> => {
    for (let i = 0; i < 1000 / workers; i++) {
      await slicer.admit();
      clock.advance(stepTime);
      steps++;
    }
  };
  const firstTurn = nextTurn();
  for (let i = 0; i < workers; i++) void work();
  await firstTurn;
  for (let seen = 0; seen < 1000; await nextTurn()) {
    expect(steps - seen).toBeLessThanOrEqual(maxPerTurn);
    seen = steps;
  }
  expect(slicer.hasBacklog).toBe(false);
});

test("endless work lets other work finish", async () => {
  const clock = new SimulatedClock();
  const slicer = new TimeSlicer(clock);
  let steps = 0;
  const work = async (step: () => void): Promise<void> => {
    while (steps < 100) {
      await slicer.admit();
      step();
    }
  };
  await Promise.all([work(() => clock.advance(10)), work(() => steps++)]);
  expect(steps).toBe(100);
});

test("an urgent step passes the backlog, and endless urgent work lets other work finish", async () => {
  const clock = new SimulatedClock();
  const slicer = new TimeSlicer(clock);
  let done = 0;
  const bulk = Array.from({ length: 500 }, async () => {
    await slicer.admit();
    clock.advance(2);
    done++;
  });
  await slicer.admit(true);
  expect(done).toBeLessThanOrEqual(MAX_STEPS + 1);
  const loop = async (): Promise<void> => {
    while (done < 500) await slicer.admit(true);
  };
  await Promise.all([...bulk, loop(), loop()]);
  expect(done).toBe(500);
});

test.each([0, 10, 40, 100, 140].flatMap((other) => [0.3, 1, 2].map((step) => [other, step])))(
  "beside %d ms of other work in each turn, steps of %d ms give each lane its time",
  async (otherWork, stepTime) => {
    const clock = new SimulatedClock(0);
    const slicer = new TimeSlicer(clock);
    const time = { urgent: 0, ordinary: 0 };
    const turns = 60;
    let turn = 0;
    const work = async (lane: keyof typeof time): Promise<void> => {
      while (turn < turns) {
        await slicer.admit(lane === "urgent");
        clock.advance(stepTime);
        time[lane] += stepTime;
      }
    };
    const workers = Array.from({ length: 256 }, (_, i) => work(i % 2 ? "urgent" : "ordinary"));
    for (; turn < turns; turn++) {
      await nextTurn();
      clock.advance(otherWork);
    }
    const urgentShare = time.urgent / clock.elapsed();
    expect(urgentShare).toBeGreaterThan(0.1);
    expect(urgentShare).toBeLessThan(0.75);
    expect(time.ordinary / turns).toBeGreaterThan(2);
    expect(time.ordinary / turns).toBeLessThan(6);
    await Promise.all(workers);
  },
);

import { afterAll, expect, test } from "bun:test";
import { OffsetClock } from "../client/offset-clock.ts";
import { setLogWriter } from "../platform/log.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import type { ClockStep } from "./child-protocol.ts";
import { ParentFollower } from "./parent-follower.ts";

afterAll(setLogWriter(() => {}));

const HOUR = 3_600_000;

/** A parent that ends each turn with `delay`, the time until its next timer. */
class Parent {
  readonly clock = Object.assign(new SimulatedClock(), { offset: 0 });
  readonly steps: ClockStep[] = [];
  delay: number | undefined;
  readonly follower: ParentFollower = new ParentFollower(
    this.clock as unknown as OffsetClock,
    (step) => {
      this.steps.push(step);
      queueMicrotask(() => this.follower.endTurn(this.delay));
    },
  );

  /** The turns that it gets until the clock may go on. */
  async turns(remaining = HOUR, beforeTurn: (turns: number) => void = () => {}): Promise<number> {
    for (let turns = 0; ; turns++) {
      beforeTurn(turns);
      if (!(await this.follower.catchUp(remaining))) return turns;
    }
  }
}

test("the parent gets a turn at the start, after a message, and at the end", async () => {
  const parent = new Parent();
  expect([await parent.turns(9), await parent.turns(8)]).toEqual([1, 0]);
  expect(parent.clock.nextTimerDelay).toBeUndefined();
  parent.follower.beforeMessage();
  expect([await parent.turns(7), await parent.turns(6)]).toEqual([1, 0]);
  expect([await parent.turns(0), await parent.turns(0)]).toEqual([1, 0]);
  expect(parent.steps.map(({ remaining }) => remaining)).toEqual([9, 7, 0]);
});

test("the parent gets the cluster's time before a message if it lacks it, and at the end", () => {
  const { clock, follower, steps } = new Parent();
  for (const offset of [0, 0, 5, 5]) {
    clock.offset = offset;
    follower.beforeMessage();
  }
  clock.offset = 9;
  follower[Symbol.dispose]();
  expect(steps).toEqual([{ offset: 0 }, { offset: 5 }, { offset: 9 }]);
});

test("the clock stops only at the timer that the parent has named last, until the advance ends", async () => {
  const parent = new Parent();
  const { clock, follower } = parent;
  for (const delay of [100, 500]) {
    parent.delay = delay;
    follower.beforeMessage();
    expect(await parent.turns()).toBe(1);
  }
  clock.advance(499);
  expect(await parent.turns()).toBe(0);
  clock.advance(1);
  expect(await parent.turns()).toBe(1);
  follower[Symbol.dispose]();
  expect(clock.nextTimerDelay).toBeUndefined();
});

test("the clock waits while a timer of the parent is due, but for endless work only once", async () => {
  const parent = new Parent();
  const busyFor = (count: number): Promise<number> => {
    parent.follower.beforeMessage();
    return parent.turns(HOUR, (turns) => {
      parent.delay = turns + 1 < count ? 0 : undefined;
    });
  };
  const turns: number[] = [];
  for (const count of [1999, 1999, 5000, 5000]) turns.push(await busyFor(count));
  expect(turns).toEqual([1999, 1999, 2000, 1]);
});

/** Follows a cluster's clock, as the one of a Node.js program does. */
class FollowingClock extends OffsetClock {
  turn(remaining: number): Promise<number | undefined> {
    return this.takeTurn(remaining);
  }
}

const hoursOf = (ms: number | undefined): number | undefined => ms && Math.round(ms / HOUR);

test("an advance runs the timers of both processes in order, each after the work of the last", async () => {
  const cluster = new OffsetClock();
  const parent = new FollowingClock();
  const remainders: unknown[] = [];
  using follower: ParentFollower = new ParentFollower(cluster, ({ offset, remaining }) => {
    parent.jumpTo(offset);
    if (remaining === undefined) return;
    remainders.push(hoursOf(remaining));
    void parent.turn(remaining).then((delay) => follower.endTurn(delay));
  });
  const runs: string[] = [];
  const record = (name: string): void =>
    void runs.push(`${name} ${hoursOf(parent.offset)} ${hoursOf(cluster.offset)}`);
  parent.after(HOUR, async () => {
    await nextTurn();
    record("parent");
    parent.after(2 * HOUR, () => record("parent"));
  });
  cluster.after(2 * HOUR, () => {
    follower.beforeMessage();
    record("cluster");
  });
  await cluster.advanceWith(follower, 5 * HOUR);
  expect(runs).toEqual(["parent 1 1", "cluster 2 2", "parent 3 3"]);
  expect([...new Set(remainders)]).toEqual([5, 4, 3, 2, 0]);
  expect([hoursOf(parent.offset), hoursOf(cluster.offset)]).toEqual([5, 5]);
});

test("a turn runs one timer that is due, and tells when the next is", async () => {
  const clock = new FollowingClock();
  const runs: number[] = [];
  for (const hours of [2, 1, 7]) clock.after(hours * HOUR, () => runs.push(hours));
  const turnAt = async (hours: number) => {
    clock.jumpTo(hours * HOUR);
    return [hoursOf(await clock.turn(HOUR)), runs.splice(0)];
  };
  expect(await turnAt(0)).toEqual([1, []]);
  expect(await turnAt(3)).toEqual([-1, [1]]);
  // The clock does not go back.
  expect(await turnAt(0)).toEqual([4, [2]]);
  expect(await turnAt(8)).toEqual([undefined, [7]]);
  expect(clock.slowedLoops).toEqual([]);
});

test("a turn slows down work that never settles", async () => {
  const clock = new FollowingClock();
  clock.after(HOUR, () => {}, { loop: { name: "endless" } });
  clock.jumpTo(2 * HOUR);
  await clock.turn(HOUR);
  expect(clock.slowedLoops).toEqual(["endless"]);
});

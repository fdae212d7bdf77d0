import { afterEach, beforeEach, expect, test } from "bun:test";
import { logger } from "../../../platform/log.ts";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import { nextTurn } from "../../../platform/time/timers.ts";
import { DemandLoop, LINGER_TIME } from "./demand-loop.ts";

let clock: SimulatedClock;
let loop: DemandLoop;
let isNeeded: boolean;
let isDiskFull: boolean;
/** The starts and stops that succeeded. */
let changes: string[];

beforeEach(() => {
  clock = new SimulatedClock();
  isNeeded = false;
  isDiskFull = false;
  changes = [];
  const change = (name: string) => async () => {
    if (isDiskFull) throw new Error("no space left on device");
    changes.push(name);
  };
  loop = new DemandLoop({
    isNeeded: () => isNeeded,
    start: change("start"),
    stop: change("stop"),
    log: logger("gateway"),
    clock,
  });
});
afterEach(() => loop.stop());

/** Returns the changes since the last call. */
async function after(ms: number): Promise<string[]> {
  await nextTurn();
  clock.advance(ms);
  await nextTurn();
  return changes.splice(0);
}

function need(value: boolean): void {
  isNeeded = value;
  loop.demandChanged();
}

test("the gateway starts once for its Ingresses, and stops a while after the last", async () => {
  await loop.start(false);
  expect(await after(0)).toEqual(["stop"]);
  need(true);
  expect(await after(0)).toEqual(["start"]);
  need(true);
  expect(await after(2 * LINGER_TIME)).toEqual([]);
  need(false);
  expect(await after(LINGER_TIME - 1)).toEqual([]);
  need(false);
  expect(await after(1)).toEqual(["stop"]);
});

test("a new Ingress keeps a lingering gateway from stopping", async () => {
  isNeeded = true;
  await loop.start(false);
  need(false);
  expect(await after(LINGER_TIME - 1)).toEqual(["start"]);
  need(true);
  expect(await after(0)).toEqual([]);
  need(false);
  expect(await after(LINGER_TIME - 1)).toEqual([]);
  need(true);
  expect(await after(2 * LINGER_TIME)).toEqual([]);
});

test("a gateway that an earlier process left is adopted, and lingers", async () => {
  await loop.start(true);
  expect(await after(LINGER_TIME - 1)).toEqual(["start"]);
  expect(await after(1)).toEqual(["stop"]);
});

test("a failed start is reported, and retried until it succeeds", async () => {
  isNeeded = true;
  isDiskFull = true;
  await loop.start(false);
  for (let i = 0; i < 10; i++) await after(10_000);
  expect(loop.problem).toBe("failed to start, and will retry: no space left on device");
  isDiskFull = false;
  expect(await after(10_000)).toEqual(["start"]);
  expect(loop.problem).toBeUndefined();
});

test("a start that has failed is cleaned up as soon as no Ingress needs it", async () => {
  await loop.start(false);
  isDiskFull = true;
  need(true);
  await after(0);
  isDiskFull = false;
  need(false);
  expect(await after(0)).toEqual(["stop"]);
  expect(loop.problem).toBeUndefined();
});

test("a failed stop is retried, and a new Ingress then starts the gateway again", async () => {
  isNeeded = true;
  await loop.start(false);
  isDiskFull = true;
  need(false);
  expect(await after(LINGER_TIME)).toEqual(["start"]);
  expect(loop.problem).toStartWith("failed to stop");
  isDiskFull = false;
  need(true);
  expect(await after(0)).toEqual(["start"]);
});

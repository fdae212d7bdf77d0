import { beforeEach, expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CpuRates, type RateOf } from "./cpu-rates.ts";

let clock: SimulatedClock;
let times: Map<string, number>;
let rates: CpuRates;

beforeEach(() => {
  clock = new SimulatedClock();
  times = new Map([["a", 100]]);
  rates = new CpuRates(() => new Map(times), clock);
});

function run(seconds: number, cores: number): void {
  for (let i = 0; i < seconds; i++) {
    times.set("a", times.get("a")! + cores);
    clock.advance(1000);
  }
}

function firstRequest(cores: number): Promise<RateOf> {
  const measured = rates.measure();
  run(1, cores);
  return measured;
}

test("the first request has a usageNanoCores", async () => {
  expect((await firstRequest(0.5))("a")).toBe(500_000_000);
});

test("a rate covers at most the last 20 seconds, whenever the last request was", async () => {
  await firstRequest(2);
  run(100, 2);
  run(20, 0.25);
  expect((await rates.measure())("a")).toBe(250_000_000);
});

test("the rate of a new container covers its lifetime", async () => {
  await firstRequest(0);
  run(15, 0);
  times.set("new", 1);
  const rateOf = await rates.measure();
  expect(rateOf("new", 4000)).toBe(250_000_000);
  expect(rateOf("unknown")).toBeUndefined();
});

test("nothing is sampled before the first request, or long after the last", async () => {
  expect(clock.nextTimerDelay).toBeUndefined();
  await firstRequest(2);
  run(620, 2);
  expect(clock.nextTimerDelay).toBeUndefined();
  expect((await firstRequest(1))("a")).toBe(1_000_000_000);
});

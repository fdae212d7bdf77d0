import { describe, expect, test } from "bun:test";
import { PressureTracker, type ThresholdSettings, thresholdsOf } from "./thresholds.ts";

const settings = (some: Partial<ThresholdSettings>): ThresholdSettings => ({
  evictionHard: {},
  evictionSoft: {},
  evictionSoftGracePeriod: {},
  evictionMinimumReclaim: {},
  ...some,
});
const memory = (available: number) => ({ "memory.available": { available, capacity: 1000 } });
const SECOND = 1000;

describe("invalid thresholds are rejected", () => {
  const cases: [title: string, given: Partial<ThresholdSettings>, message: string][] = [
    [
      "an unknown signal",
      { evictionHard: { "memory.free": "1Gi" } },
      "unsupported eviction signal memory.free",
    ],
    [
      "nothing at all",
      { evictionHard: { "memory.available": "0" } },
      "eviction threshold memory.available must be positive: 0",
    ],
    [
      "more than there is",
      { evictionHard: { "nodefs.available": "101%" } },
      "eviction percentage threshold nodefs.available must be <= 100%: 101%",
    ],
    [
      "a soft one without its time",
      { evictionSoft: { "memory.available": "1Gi" } },
      "grace period must be specified for the soft eviction threshold memory.available",
    ],
  ];
  for (const [title, given, message] of cases)
    test(title, () => expect(() => thresholdsOf(settings(given))).toThrow(message));
});

test("0 % and 100 % turn a threshold off", () => {
  expect(
    thresholdsOf(
      settings({ evictionHard: { "nodefs.available": "0%", "imagefs.available": "100%" } }),
    ),
  ).toEqual([]);
});

test("a hard threshold is met at once, and its condition stays for the transition period", () => {
  const pressure = new PressureTracker(
    thresholdsOf(settings({ evictionHard: { "memory.available": "10%" } })),
    30 * SECOND,
  );
  expect(pressure.synchronize(memory(100), 0)).toEqual({ conditions: [], thresholdsMet: [] });
  const { conditions, thresholdsMet } = pressure.synchronize(memory(99), 10 * SECOND);
  expect([conditions, thresholdsMet.length]).toEqual([["MemoryPressure"], 1]);
  expect(pressure.synchronize(memory(500), 20 * SECOND)).toEqual({
    conditions: ["MemoryPressure"],
    thresholdsMet: [],
  });
  expect(pressure.synchronize(memory(500), 40 * SECOND)).toEqual({
    conditions: [],
    thresholdsMet: [],
  });
});

test("a soft threshold must be met for its whole grace period", () => {
  const soft = settings({
    evictionSoft: { "memory.available": "200" },
    evictionSoftGracePeriod: { "memory.available": "20s" },
  });
  const pressure = new PressureTracker(thresholdsOf(soft), 0);
  const due = (available: number, at: number) =>
    pressure.synchronize(memory(available), at * SECOND).thresholdsMet.length;
  expect([due(150, 0), due(300, 10), due(150, 20), due(150, 30), due(150, 40)]).toEqual([
    0, 0, 0, 0, 1,
  ]);
});

test("evictions continue until the minimum reclaim is reached", () => {
  const given = settings({
    evictionHard: { "memory.available": "100" },
    evictionMinimumReclaim: { "memory.available": "50" },
  });
  const pressure = new PressureTracker(thresholdsOf(given), 0);
  const due = (available: number, at: number) =>
    pressure.synchronize(memory(available), at).thresholdsMet.length;
  expect([due(120, 0), due(90, 1), due(120, 2), due(150, 3), due(120, 4)]).toEqual([0, 1, 1, 0, 0]);
});

test("memory pressure takes precedence", () => {
  const pressure = new PressureTracker(
    thresholdsOf(settings({ evictionHard: { "pid.available": "50%", "memory.available": "50%" } })),
    0,
  );
  const { thresholdsMet } = pressure.synchronize(
    { ...memory(1), "pid.available": { available: 1, capacity: 100 } },
    0,
  );
  expect(thresholdsMet.map((t) => t.signal)).toEqual(["memory.available", "pid.available"]);
});

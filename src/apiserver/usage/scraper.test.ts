import { describe, expect, test } from "bun:test";
import { type MetricsPoint, podUsages, type Usage, usageOf } from "./history.ts";
import { Scraper } from "./scraper.ts";

/** A node with a container that uses half a core, and a fake clock. */
function nodeWith({ started = -3_600_000, answers = true } = {}) {
  let now = 1_700_000_000_000;
  const start = now + started;
  const scrapes: number[] = [];
  const read = async () => {
    scrapes.push(now);
    return answers
      ? new Map([["ns/p/c", { start, time: now, cpu: (now - start) / 2000, memory: 1 }]])
      : undefined;
  };
  const pass = async (milliseconds: number) => {
    now += milliseconds;
  };
  const onDemand = new Scraper(read, { now: () => now, delay: pass });
  const window = async () =>
    podUsages((await onDemand.historyOf("n")) ?? new Map())
      .get("ns/p")
      ?.get("c")?.window;
  return { scrapes, pass, window };
}

describe("scrapes of a node", () => {
  test("run twice for the first request, and once more after 15 seconds", async () => {
    const { scrapes, pass, window } = nodeWith();
    expect(await Promise.all([window(), window()])).toEqual([1000, 1000]);
    await pass(14_999);
    expect(await window()).toBe(1000);
    expect(scrapes).toHaveLength(2);
    await pass(1);
    expect(await window()).toBe(15_000);
    expect(scrapes).toHaveLength(3);
  });

  test("start over after a minute without requests", async () => {
    const { scrapes, pass, window } = nodeWith();
    await window();
    await pass(60_001);
    expect(await window()).toBe(1000);
    expect(scrapes).toHaveLength(4);
  });

  test("come as soon as a young container is old enough", async () => {
    const { pass, window } = nodeWith({ started: -2000 });
    expect(await window()).toBeUndefined();
    await pass(6999);
    expect(await window()).toBeUndefined();
    await pass(1);
    expect(await window()).toBe(10_000);
  });

  test("are not retried immediately after a failure", async () => {
    const { scrapes, pass, window } = nodeWith({ answers: false });
    for (let i = 0; i < 3; i++) expect(await window()).toBeUndefined();
    expect(scrapes).toHaveLength(1);
    await pass(15_000);
    await window();
    expect(scrapes).toHaveLength(2);
  });
});

/** The usages that a client sees each second, of a node and of a container with a burst every 5 s. */
async function usagesBeside(starts: readonly number[]): Promise<Map<string, Usage[]>> {
  let now = 0;
  const read = async (): Promise<Map<string, MetricsPoint>> => {
    const point = { time: now, cpu: Math.floor(now / 5000), memory: 1 };
    return new Map<string, MetricsPoint>([
      ["", point],
      ["ns/old/c", { ...point, start: -3_600_000 }],
      ...starts
        .filter((start) => start <= now)
        .map((start) => [`ns/${start}/c`, { ...point, start }] as const),
    ]);
  };
  const scraper = new Scraper(read, { now: () => now, delay: async (ms) => (now += ms) });
  const seen = new Map<string, Usage[]>();
  for (; now < 120_000; now += 1000)
    for (const [key, samples] of (await scraper.historyOf("n"))!) {
      const usage = usageOf(samples);
      if (usage) seen.set(key, [...(seen.get(key) ?? []), usage]);
    }
  return seen;
}

test("containers that start change neither the node's CPU window nor another container's", async () => {
  const alone = await usagesBeside([]);
  const starts = Array.from({ length: 20 }, (_, i) => 3000 + i * 4300);
  const crowded = await usagesBeside(starts);
  expect(crowded.get("")).toEqual(alone.get("")!);
  expect(crowded.get("ns/old/c")).toEqual(alone.get("ns/old/c")!);
  for (const start of starts) {
    const windows = crowded.get(`ns/${start}/c`)!.map(({ window }) => window);
    expect(Math.min(...windows)).toBeGreaterThanOrEqual(10_000);
  }
});

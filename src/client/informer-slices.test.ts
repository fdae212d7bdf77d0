import { expect, test } from "bun:test";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { Informer } from "./informer.ts";
import { configMaps, resource } from "./resources.ts";

const OBJECTS = 300;

/** An informer whose index and whose `work` take a millisecond for each object. */
async function slowInformer() {
  const api = new MemoryApi();
  const maps = resource(api, configMaps, "default");
  for (let i = 0; i < OBJECTS; i++) await maps.create({ metadata: { name: `map-${i}` } });
  let time = 0;
  const work = (): string[] => {
    time++;
    return [];
  };
  const clock: Clock = {
    now: () => realClock.now(),
    elapsed: () => time,
    after: (...args) => realClock.after(...args),
  };
  const informer = new Informer(api, configMaps, { clock }).addIndex("slow", work);
  /** Returns the time of the longest turn. */
  async function turnsUntil(isDone: () => boolean, eachTurn = () => {}): Promise<number> {
    let longest = 0;
    while (!isDone()) {
      const before = time;
      await nextTurn();
      longest = Math.max(longest, time - before);
      eachTurn();
    }
    return longest;
  }
  return { informer, work, turnsUntil, [Symbol.asyncDispose]: () => informer.stop() };
}

test("a long list is applied in slices, and every handler gets each object once", async () => {
  await using fixture = await slowInformer();
  const { informer, work, turnsUntil } = fixture;
  informer.on({ add: work });
  const seen: string[][] = [];
  const addHandler = (): void => {
    const names: string[] = [];
    seen.push(names);
    informer.on({ add: ({ metadata }) => names.push(metadata.name!) });
  };
  informer.start();
  expect(await turnsUntil(() => informer.hasSynced, addHandler)).toBeLessThanOrEqual(50);
  for (const names of seen) expect([names.length, new Set(names).size]).toEqual([OBJECTS, OBJECTS]);
});

test("onInSlices visits a large cache over several turns", async () => {
  await using fixture = await slowInformer();
  const { informer, work, turnsUntil } = fixture;
  informer.start();
  await informer.synced;
  let added = 0;
  const { visited } = informer.onInSlices({ add: () => work().length + added++ });
  expect(added).toBeLessThanOrEqual(50);
  expect(await turnsUntil(() => added === OBJECTS)).toBeLessThanOrEqual(50);
  await visited;
});

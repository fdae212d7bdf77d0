import { expect, test } from "bun:test";
import { IdleGc } from "./idle-gc.ts";

/** Returns a function that writes bytes, waits until the store is idle, and resolves with the number of collections. */
function store(collectFor: number, thresholdBytes: number, quickFrom = Number.POSITIVE_INFINITY) {
  let written = 0;
  let collected = 0;
  let checks = 0;
  let time = 0;
  let onCheck = () => {};
  const idleGc = new IdleGc({
    churnBytes: () => {
      checks++;
      onCheck();
      return written;
    },
    collect: () => {
      if (collected++ < quickFrom) time += collectFor;
    },
    idleDelay: 1,
    now: () => time,
    thresholdBytes,
    maxPause: collectFor > 0 ? collectFor / 2 : Number.POSITIVE_INFINITY,
  });
  const write = async (bytes: number) => {
    written += bytes;
    const from = checks;
    idleGc.scheduleCheck();
    // The first check sees the write, and the second sees that the store is idle.
    while (checks < from + 2) await new Promise<void>((resolve) => (onCheck = resolve));
    await Bun.sleep(0);
    return collected;
  };
  return { write, tidy: idleGc };
}

test("an idle store is collected each time it has written enough", async () => {
  const { write } = store(0, 100);
  expect([await write(60), await write(60), await write(60), await write(60)]).toEqual([0, 1, 1, 2]);
});

test("slow collections run less often", async () => {
  const { write } = store(25, 100);
  expect([await write(100), await write(100), await write(100), await write(200), await write(200)]).toEqual([1, 1, 2, 2, 3]);
});

test("collections resume after the machine was busy", async () => {
  const { write } = store(25, 100, 3);
  const counts: number[] = [];
  for (const bytes of [100, 200, 400, 800, 400, 200, 100]) counts.push(await write(bytes));
  expect(counts).toEqual([1, 2, 3, 4, 5, 6, 7]);
});

import { afterEach, expect, jest, setSystemTime, spyOn, test } from "bun:test";
import { StoreError } from "../../client/etcd/store-client.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { MemoryStore } from "../../store/memory.ts";
import { Compactor } from "./compactor.ts";

const key = Buffer.from("/registry/a");
const put = (store: MemoryStore) => store.txn([], [{ type: "put", key, value: Buffer.from("x") }]);

test("history is compacted one round after it was written", async () => {
  const store = new MemoryStore();
  const compactor = new Compactor(store);
  const first = (await put(store)).revision;
  await compactor.run();
  expect((await store.range(key, { revision: first })).kvs).toHaveLength(1);
  await put(store);
  await compactor.run();
  await expect(store.range(key, { revision: first })).rejects.toThrow("compacted");
  expect((await store.range(key)).kvs).toHaveLength(1);
});

test("only one of two servers compacts in each round", async () => {
  const store = new MemoryStore();
  const compacted: number[] = [];
  const compact = store.compact.bind(store);
  store.compact = (revision) => {
    compacted.push(revision);
    return compact(revision);
  };
  const [a, b] = [new Compactor(store), new Compactor(store)];
  for (let i = 0; i < 3; i++) {
    await put(store);
    await a.run();
    await b.run();
  }
  expect(compacted.length).toBe(2);
});

const INTERVAL = 300_000;
afterEach(() => {
  jest.useRealTimers();
  setSystemTime();
});

/**
 * A server that runs at this minute, and stops before its first interval is over. Resolves to the
 * revision of its one write.
 */
async function shortRun(store: MemoryStore, minute: number): Promise<number> {
  setSystemTime(Date.UTC(2027, 0, 1, 0, minute));
  const { revision } = await put(store);
  await new Compactor(store).runIfOverdue(INTERVAL);
  return revision;
}

const has = (store: MemoryStore, revision: number): Promise<boolean> =>
  store.range(key, { revision }).then(
    () => true,
    () => false,
  );

test("servers that each run for less than an interval drop old history, and keep an interval of it", async () => {
  const store = new MemoryStore();
  const revisions: number[] = [];
  for (const minute of [0, 2, 4, 6, 8, 10, 12]) revisions.push(await shortRun(store, minute));
  expect(await Promise.all(revisions.map((revision) => has(store, revision)))).toEqual([
    false,
    false,
    false,
    false,
    true,
    true,
    true,
  ]);
});

test("a round of unknown time, such as upstream's, counts from the next start", async () => {
  const store = new MemoryStore();
  const first = await shortRun(store, 0);
  await store.txn(
    [],
    [{ type: "put", key: Buffer.from("compact_rev_key"), value: Buffer.from("0") }],
  );
  await shortRun(store, 10);
  expect(await has(store, first)).toBe(true);
  await shortRun(store, 20);
  expect(await has(store, first)).toBe(false);
});

test("a clock that was set back does not delay compaction", async () => {
  const store = new MemoryStore();
  const first = await shortRun(store, 600);
  await shortRun(store, 0);
  expect(await has(store, first)).toBe(false);
});

test("rounds run 20 s after the start and then each interval, also after a failure, until stop", async () => {
  jest.useFakeTimers();
  const store = new MemoryStore();
  const rounds = spyOn(store, "txn").mockRejectedValueOnce(new StoreError("timeout", "no leader"));
  const compactor = new Compactor(store);
  const roundsAfter = async (ms: number): Promise<number> => {
    jest.advanceTimersByTime(ms);
    await nextTurn();
    return rounds.mock.calls.length;
  };
  compactor.start(INTERVAL);
  const counts: number[] = [];
  for (const ms of [19_999, 1, INTERVAL - 1, 1, INTERVAL]) counts.push(await roundsAfter(ms));
  expect(counts).toEqual([0, 1, 1, 2, 3]);
  compactor.stop();
  expect(await roundsAfter(INTERVAL)).toBe(3);
});

test("a round keeps every change since the round before", async () => {
  const store = new MemoryStore();
  const compactor = new Compactor(store);
  await compactor.run();
  const { revision } = await store.range(key);
  await put(store);
  await compactor.run();
  expect([await has(store, revision - 1), await has(store, revision)]).toEqual([false, true]);
});

test("a server that has lost a round takes over when the other is gone", async () => {
  const store = new MemoryStore();
  const first = (await put(store)).revision;
  await new Compactor(store).run();
  const survivor = new Compactor(store);
  await survivor.run();
  expect(await has(store, first)).toBe(true);
  await survivor.run();
  expect(await has(store, first)).toBe(false);
});

test("a round accepts that etcd has compacted further, but no other error", async () => {
  const store = new MemoryStore();
  const compactor = new Compactor(store);
  await compactor.run();
  await store.compact((await put(store)).revision);
  await compactor.run();
  spyOn(store, "compact").mockRejectedValueOnce(new StoreError("timeout", "no leader"));
  await expect(compactor.run()).rejects.toThrow("no leader");
});

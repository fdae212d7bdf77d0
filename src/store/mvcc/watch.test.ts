import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { seed } from "../../testing/seed.ts";
import { Random } from "../raft/sim/random.ts";
import { keyBytes as bytes } from "./key.ts";
import { Mvcc } from "./mvcc.ts";
import { type Event, NO_LEASE, noBytes } from "./types.ts";
import { WatchHub, type WatchSpec } from "./watch.ts";

type Options = Omit<WatchSpec, "key" | "end">;

/** Such as "a2" for a put of the key "a" in revision 2, and "-a3" for its deletion. */
const show = ({ type, kv }: Event) =>
  `${type === "delete" ? "-" : ""}${kv.keyString}${kv.modRevision}`;

class Store {
  readonly mvcc = new Mvcc();
  readonly hub = new WatchHub(this.mvcc);

  /** Puts each key in a revision of its own. */
  put(keys: string): void {
    for (const key of keys) this.mvcc.writePut(key, noBytes, 0, 0, NO_LEASE);
  }

  publish(keys: string): void {
    this.put(keys);
    this.hub.publish();
  }

  /** @param keys a key, or the start and end of a range */
  watch(keys: string, options: Options = {}, onEvents?: () => void) {
    const [key, end] = [...keys].map(bytes);
    const calls: string[] = [];
    const batches: (readonly Event[])[] = [];
    const watcher = this.hub.add(
      { key: key!, end, ...options },
      {
        events(events, revision) {
          batches.push(events);
          calls.push(`${events.map(show).join(" ")} up to ${revision}`);
          onEvents?.();
        },
        compacted: (revision) => calls.push(`compacted at ${revision}`),
        caughtUp: () => calls.push("caught up"),
      },
    );
    return { watcher, calls, batches };
  }
}

test("each watcher gets its events once and in order, however it is paused and caught up", () => {
  const random = new Random(seed);
  for (let round = 0; round < 40; round++) {
    const store = new Store();
    const { mvcc, hub } = store;
    const watches: (ReturnType<Store["watch"]> & { wants(event: Event): boolean })[] = [];
    const removed = new Map<object, number>();
    const any = () => random.pick(watches.filter((w) => !removed.has(w)));
    const steps = {
      put: () => store.put(random.pick([..."abc"])),
      delete: () => mvcc.write(() => mvcc.delete(bytes("a"), bytes("c"))),
      publish: () => hub.publish(),
      sync: () => hub.syncWatchers(1 + random.below(4)),
      pause: () => watches.length > removed.size && hub.pause(any().watcher),
      resume: () => watches.length > removed.size && hub.resume(any().watcher),
      remove() {
        const watch = any();
        if (!watch) return;
        hub.remove(watch.watcher);
        removed.set(watch, watch.calls.length);
      },
      watch() {
        const [keys, matching] = random.pick([
          ["a", "a"],
          ["b", "b"],
          ["ac", "ab"],
          ["b\0", "bc"],
        ] as const);
        const startRevision = random.pick([undefined, 0, -1, 1, 1 + random.below(15)]);
        const from = (startRevision ?? 0) > 0 ? startRevision! : mvcc.revision + 1;
        const [noPut, noDelete] = [random.chance(0.25), random.chance(0.25)];
        // A slow client pauses its own watcher, and a closed stream those of others.
        const onEvents = () => random.chance(0.2) && steps.pause();
        watches.push({
          ...store.watch(keys, { startRevision, noPut, noDelete }, onEvents),
          wants: ({ type, kv }) =>
            kv.modRevision >= from &&
            matching.includes(kv.keyString) &&
            !(type === "put" ? noPut : noDelete),
        });
      },
    };
    const weights = { put: 6, delete: 2, publish: 4, sync: 3, pause: 1, resume: 3, remove: 1 };
    for (let i = 0; i < 100; i++) steps[random.weighted({ ...weights, watch: 4 })]();
    for (let i = 0; hub.unsynced > 0 || !hub.isFullyPublished; i++) {
      expect(i).toBeLessThan(100);
      hub.publish();
      for (const { watcher } of watches) hub.resume(watcher);
      hub.syncWatchers(Infinity);
    }

    const all: Event[] = [];
    mvcc.visitEvents(1, mvcc.revision, { start: "", end: undefined }, (event) => all.push(event));
    expect(hub.size).toBe(watches.length - removed.size);
    for (const watch of watches) {
      expect(watch.batches).not.toContainEqual([]);
      if (removed.has(watch)) expect(watch.calls).toHaveLength(removed.get(watch)!);
      else expect(watch.batches.flat().map(show)).toEqual(all.filter(watch.wants).map(show));
    }
  }
});

test("watchers of the same events get one array, so that it is encoded once", () => {
  const store = new Store();
  const [first, second] = [store.watch("az"), store.watch("az")];
  store.publish("ab");
  store.publish("c");
  expect(first.calls).toEqual(["a2 b3 up to 3", "c4 up to 4"]);
  for (const i of [0, 1]) expect(second.batches[i]).toBe(first.batches[i]!);
});

test("a watcher from the past catches up in steps, and then gets new events", () => {
  const store = new Store();
  store.publish("aabba");
  const { calls } = store.watch("a", { startRevision: 1 });
  const { hub } = store;
  expect([hub.unsynced, hub.hasWatchersToSync]).toEqual([1, true]);
  expect([2, 2, 2].map((revisions) => hub.syncWatchers(revisions))).toEqual([false, false, true]);
  store.publish("a");
  expect(calls).toEqual(["a2 a3 up to 3", "a6 up to 6", "caught up", "a7 up to 7"]);
  expect([hub.unsynced, hub.hasWatchersToSync]).toEqual([0, false]);
});

test("the watchers that catch up share one budget of revisions, and each costs at least one", () => {
  const store = new Store();
  store.publish("aaa");
  const [first, second, third] = [2, 2, 2].map((r) => store.watch("a", { startRevision: r }));
  store.hub.syncWatchers(4);
  expect([first!.calls, second!.calls, third!.calls]).toEqual([
    ["a2 a3 a4 up to 4", "caught up"],
    ["a2 up to 2"],
    [],
  ]);
  store.hub.syncWatchers(Infinity);
  for (const { watcher } of [first!, second!, third!]) {
    store.hub.pause(watcher);
    store.hub.resume(watcher);
  }
  expect([store.hub.syncWatchers(2), store.hub.unsynced]).toEqual([false, 1]);
});

test("a paused watcher gets nothing and causes no work until it is resumed", () => {
  const store = new Store();
  const { hub } = store;
  const { watcher, calls } = store.watch("a");
  hub.pause(watcher);
  store.publish("a");
  expect([hub.hasWatchersToSync, hub.syncWatchers(10), calls]).toEqual([false, true, []]);
  hub.resume(watcher);
  hub.syncWatchers(10);
  expect(calls).toEqual(["a2 up to 2", "caught up"]);
});

test("a watcher ends if its next revision is compacted, but can start at the compaction", () => {
  const store = new Store();
  const quiet = store.watch("b");
  store.publish("a");
  store.hub.pause(quiet.watcher);
  store.publish("aa");
  store.hub.resume(quiet.watcher);
  store.mvcc.compact(3);
  store.mvcc.prune();
  const [late, inTime] = [2, 3].map((startRevision) => store.watch("a", { startRevision }));
  store.hub.syncWatchers(10);
  store.publish("a");
  expect(late!.calls).toEqual(["compacted at 3"]);
  expect(inTime!.calls).toEqual(["a3 a4 up to 4", "caught up", "a5 up to 5"]);
  expect([quiet.calls, store.hub.size]).toEqual([["caught up"], 2]);
});

test("a removed watcher gets nothing more, even of the events that are being delivered", () => {
  const store = new Store();
  const { hub } = store;
  const first = store.watch("a", {}, () => hub.remove(second.watcher));
  const second = store.watch("a");
  store.publish("a");
  store.publish("a");
  hub.pause(second.watcher);
  expect([first.calls.length, second.calls, hub.size, hub.unsynced]).toEqual([2, [], 1, 0]);
});

test("a watcher is current only when a progress notification would skip none of its events", () => {
  const store = new Store();
  const { hub } = store;
  const duringDelivery: boolean[] = [];
  store.watch("a", {}, () => duringDelivery.push(hub.isCurrent(watcher)));
  const { watcher } = store.watch("a");
  const others = [1, 3, 4].map((startRevision) => store.watch("b", { startRevision }).watcher);
  expect(hub.isCurrent(watcher)).toBe(true);
  store.put("a");
  expect([hub.isCurrent(watcher), hub.isFullyPublished]).toEqual([false, false]);
  hub.publish();
  expect([...duringDelivery, hub.isCurrent(watcher)]).toEqual([false, true]);
  expect(others.map((other) => hub.isCurrent(other))).toEqual([false, true, false]);
});

test("a sink need not listen for the end of catching up", () => {
  const store = new Store();
  store.publish("a");
  const seen: string[] = [];
  store.hub.add(
    { key: bytes("a"), startRevision: 2 },
    { events: (events) => seen.push(...events.map(show)), compacted() {} },
  );
  expect([store.hub.syncWatchers(1), seen]).toEqual([true, ["a2"]]);
});

test.each([
  ["keys", undefined],
  ["ranges", bytes("z")],
])("ended watches of many %s leave nothing in memory", (_, end) => {
  const { hub } = new Store();
  const liveObjects = () => {
    Bun.gc(true);
    return heapStats().objectCount;
  };
  const before = liveObjects();
  const sink = { events() {}, compacted() {} };
  for (let i = 0; i < 10_000; i++) hub.remove(hub.add({ key: bytes(String(i)), end }, sink));
  expect(liveObjects() - before).toBeLessThan(10_000);
  expect(hub.size).toBe(0);
});

import { expect, test } from "bun:test";
import { nextTurn } from "../../platform/time/timers.ts";
import { zstdCodec } from "../member/compression.ts";
import { Random } from "../raft/sim/random.ts";
import { ScratchSpace } from "../scratch/space.ts";
import { ManualTasks } from "../testing/compression.ts";
import { FaultyFile, readFaults, writeFaults } from "../testing/scratch.ts";
import { seedsOf } from "../testing/store-pair.ts";
import { Block } from "./block.ts";
import { ValueCompressor } from "./compressor.ts";
import { keyBytes as bytes, keyText as text } from "./key.ts";
import { Mvcc } from "./mvcc.ts";
import type { Disk } from "./spilled.ts";
import { NO_LEASE, type Version } from "./types.ts";

const limits = { minStoreBytes: 0, minValueBytes: 16, blockBytes: 1000, batchBytes: 4000 };
const everything = { start: "", end: undefined };

/** A store with a scratch file. An uncompressed twin stands for its WAL. */
class SpillingStore implements Disk {
  readonly tasks = new ManualTasks();
  readonly file = new FaultyFile();
  readonly mvcc = new Mvcc();
  readonly twin = new Mvcc();
  isServing = false;
  hasWal = true;
  rereads = 0;

  constructor() {
    this.mvcc.compressor = new ValueCompressor(
      zstdCodec,
      this.tasks.schedule,
      limits,
      this,
      this.tasks.clock,
    );
  }

  openScratch(): ScratchSpace {
    return new ScratchSpace(this.file, 512);
  }

  onWriteFailed(): void {}

  onWriteSucceeded(): void {}

  reread(): (version: Version) => Uint8Array | undefined {
    this.rereads++;
    return (version) => (this.hasWal ? this.twin.findValue(version) : undefined);
  }

  put(key: string, value: string): void {
    for (const mvcc of [this.mvcc, this.twin])
      mvcc.writePut(key, bytes(value), 0, value.length, NO_LEASE);
  }

  /** Writes ten keys in turn. */
  churn(count: number, nextValue: () => string): void {
    for (let i = 0; i < count; i++) this.put(`key-${i % 10}`, nextValue());
    this.tasks.runAll();
  }

  compact(revision: number): void {
    this.mvcc.compact(revision);
    this.mvcc.prune();
  }

  /** Every event since the compaction, with its previous value. */
  history(mvcc: Mvcc = this.mvcc): string[] {
    const lines: string[] = [];
    const from = Math.max(this.mvcc.compactRevision, 2);
    mvcc.visitEvents(from, mvcc.revision, everything, ({ kv, prevKv }) =>
      lines.push(`${text(kv.value)} after ${prevKv && text(prevKv.value)}`),
    );
    return lines;
  }

  /** The bytes of the values and compressed blocks in the heap. */
  get heapBytes(): number {
    const held = new Set<Uint8Array | undefined>();
    this.mvcc.visitEvents(2, this.mvcc.revision, everything, ({ kv: { source } }) =>
      held.add(source instanceof Block ? source.compressed : source),
    );
    return [...held].reduce((sum, part) => sum + (part?.length ?? 0), 0);
  }
}

const randomText = (random: Random, length: number): string =>
  text(Uint8Array.from({ length }, () => random.below(256)));
const noise =
  (length: number, random = new Random(1)) =>
  () =>
    randomText(random, length);

test.each([
  ["small", 8, 20_000],
  ["medium", 200, 1000],
  ["large", 3000, 200],
])("old revisions of %s values leave the heap, even if incompressible", (_, length, count) => {
  const store = new SpillingStore();
  store.churn(count, noise(length));
  expect(store.heapBytes).toBeLessThanOrEqual(10 * length + limits.batchBytes);
  expect(store.history()).toEqual(store.history(store.twin));
  expect(store.rereads).toBe(0);
});

test("a compressed block leaves the heap once most of its values are old", () => {
  const store = new SpillingStore();
  const random = new Random(1);
  const write = (step: number) => {
    for (let i = 0; i < 1000; i += step) store.put(`key-${i}`, randomText(random, 20).padEnd(100));
    store.tasks.runAll();
  };
  write(1);
  const current = store.heapBytes;
  expect(store.file.bytes.length).toBe(0);
  for (let round = 0; round < 10; round++) write(round % 2 === 0 ? 1 : 2);
  expect(store.heapBytes).toBeLessThan(2 * current);
  expect(store.history()).toEqual(store.history(store.twin));
});

test("a load that never returns to the event loop also moves old revisions to the file", () => {
  const store = new SpillingStore();
  const next = noise(500);
  for (let i = 0; i < 1000; i++) store.put(`key-${i % 10}`, next());
  expect(store.heapBytes).toBeLessThanOrEqual(10 * 500 + 17 * limits.batchBytes);
});

test("the file reuses the space of compacted revisions, and is empty without any", () => {
  const store = new SpillingStore();
  const next = noise(500);
  for (let round = 0; round < 20; round++) {
    const { revision } = store.mvcc;
    store.churn(100, next);
    expect(store.file.bytes.length).toBeLessThan(2.2 * 100 * 500);
    store.compact(revision);
  }
  store.compact(store.mvcc.revision);
  expect(store.file.bytes.length).toBe(0);
});

test.each([...writeFaults, ...readFaults])("a scratch file with a %s loses nothing", (injected) => {
  const store = new SpillingStore();
  const next = noise(200);
  store.file.hasFault = (fault) => fault === injected;
  for (let round = 0; round < 2; round++) {
    store.churn(200, next);
    expect(store.history()).toEqual(store.history(store.twin));
  }
  expect(store.rereads).toBe(/full|failed write|short/.test(injected) ? 0 : 1);
});

test("blocks that a full disk refused leave the heap once it has space", () => {
  const store = new SpillingStore();
  const next = noise(200);
  store.file.hasFault = (fault) => fault === "full";
  store.churn(500, next);
  expect(store.heapBytes).toBeGreaterThanOrEqual(500 * 200);
  store.file.hasFault = () => false;
  store.churn(50, next);
  expect(store.heapBytes).toBeLessThanOrEqual(10 * 200 + limits.batchBytes);
});

test("a serving store never waits for a slow scratch file", async () => {
  const store = new SpillingStore();
  store.isServing = true;
  const disk = Promise.withResolvers<void>();
  store.file.delay = () => disk.promise;
  store.churn(500, noise(200));
  await nextTurn();
  expect(store.history()).toEqual(store.history(store.twin));
  disk.resolve();
  await nextTurn();
  store.tasks.runAll();
  expect(store.heapBytes).toBeLessThanOrEqual(10 * 200 + limits.batchBytes);

  const old = { key: bytes("key-"), end: bytes("key."), revision: 100 };
  await store.mvcc.preload(old);
  const values = (mvcc: Mvcc) => mvcc.range(old).kvs.map((kv) => text(kv.value));
  expect(values(store.mvcc)).toEqual(values(store.twin));
  store.compact(store.mvcc.revision);
  await nextTurn();
  expect([store.file.bytes.length, store.file.blockingCalls]).toEqual([0, 0]);
});

test("a read that fails once is repeated, without a reload of the store", () => {
  const store = new SpillingStore();
  store.churn(200, noise(200));
  let faults = 1;
  store.file.hasFault = (fault) => fault === "failed read" && faults-- > 0;
  expect(store.history()).toEqual(store.history(store.twin));
  expect([faults < 0, store.rereads]).toEqual([true, 0]);
});

test("if the WAL is unreadable too, only reads of the damaged old revisions fail", () => {
  const store = new SpillingStore();
  store.churn(200, noise(200));
  store.hasWal = false;
  store.file.bytes.fill(0);
  expect(() => store.history()).toThrow("an old revision can no longer be read");
  expect(store.mvcc.get("key-0")!.value).toEqual(store.twin.get("key-0")!.value);
  store.churn(200, noise(200));
  store.compact(300);
  expect(store.history()).toEqual(store.history(store.twin));
  expect(store.rereads).toBe(1);
});

test("a reader that holds a version past its compaction never gets another's bytes", () => {
  const store = new SpillingStore();
  const next = noise(200);
  store.churn(10, next);
  const held = store.mvcc.get("key-0")!;
  store.churn(200, next);
  store.compact(store.mvcc.revision);
  store.churn(200, next);
  expect(() => held.value).toThrow("an old revision can no longer be read");
});

test.each(seedsOf(1, 2, 3, 4, 5, 6, 7, 8))(
  "a random history with faults reads right, seed %d",
  async (seed) => {
    const random = new Random(seed);
    const store = new SpillingStore();
    const { mvcc, twin } = store;
    store.isServing = seed > 3;
    // A failed read ends the use of the file, so some histories have none.
    store.file.hasFault = (fault) =>
      /full|failed write|short/.test(fault)
        ? random.chance(0.1)
        : seed % 2 === 0 && random.chance(0.001);
    const steps = {
      put(key: string) {
        const length = random.pick([0, 1, 15, 16, 200, 200, 200, 1000, 1001]);
        store.put(key, "".padEnd(length, randomText(random, random.chance(0.1) ? length : 5)));
      },
      delete(key: string) {
        for (const side of [mvcc, twin]) side.write(() => side.delete(bytes(key)));
      },
      compact() {
        const behind = mvcc.revision - mvcc.compactRevision;
        if (behind > 0) mvcc.compact(mvcc.revision - random.below(behind));
      },
      prune: () => mvcc.prune(1 + random.below(200)),
      runTask: () => store.tasks.runNext(),
      read() {
        const found = store.history();
        // The first event may have lost its previous value to a fault.
        expect(found.slice(1)).toEqual(store.history(twin).slice(1));
      },
    };
    const weights = { put: 60, delete: 6, compact: 0.5, prune: 5, runTask: 10, read: 1 };
    for (let i = 0; i < 3000; i++) {
      steps[random.weighted(weights)](`key-${random.below(60)}`);
      // Lets a call on the pool advance a little.
      await Promise.resolve();
    }
    store.file.hasFault = () => false;
    steps.put("key-0");
    store.compact(mvcc.revision);
    await nextTurn();
    expect(store.file.isClosed || store.file.bytes.length === 0).toBe(true);
  },
);

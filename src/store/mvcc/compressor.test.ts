import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runSync } from "../../platform/time/steps.ts";
import { hashKv } from "../backend/hash.ts";
import { zstdCodec } from "../member/compression.ts";
import { Random } from "../raft/sim/random.ts";
import { SnapshotLoader, snapshotOf } from "../snapshot/content.ts";
import { writeSnapshot } from "../snapshot/file.ts";
import { StateMachine } from "../state/machine.ts";
import { ManualTasks } from "../testing/compression.ts";
import { Model } from "../testing/mvcc-model.ts";
import { seedsOf } from "../testing/store-pair.ts";
import { Block, type BlockCodec } from "./block.ts";
import { type CompressionLimits, ValueCompressor } from "./compressor.ts";
import { keyBytes as bytes, keyText as text } from "./key.ts";
import { Mvcc } from "./mvcc.ts";
import { NO_LEASE, type RangeRequest, type Version } from "./types.ts";

const smallLimits: CompressionLimits = {
  minStoreBytes: 0,
  minValueBytes: 8,
  blockBytes: 1000,
  batchBytes: 16_000,
};

/** A store that compresses with zstd, and counts the calls. */
class CompressedStore implements BlockCodec {
  readonly tasks = new ManualTasks();
  readonly state = new StateMachine();
  readonly mvcc = this.state.mvcc;
  compressions = 0;
  decompressions = 0;

  constructor(limits?: CompressionLimits) {
    this.mvcc.compressor = new ValueCompressor(
      this,
      this.tasks.schedule,
      limits,
      undefined,
      this.tasks.clock,
    );
  }

  compress(input: Uint8Array): Uint8Array {
    this.compressions++;
    return zstdCodec.compress(input);
  }

  decompress(input: Uint8Array): Uint8Array {
    this.decompressions++;
    return zstdCodec.decompress(input);
  }

  /** Puts a value that is part of a larger buffer, as the value of a request is. */
  put(key: string, value: string): void {
    this.mvcc.writePut(key, bytes(`<${value}>`), 1, 1 + value.length, NO_LEASE);
  }

  list(options: Partial<RangeRequest> = {}): Version[] {
    return this.mvcc.range({ key: bytes("\0"), end: bytes("\0"), ...options }).kvs;
  }

  eventValues(from: number): string[] {
    const values: string[] = [];
    this.mvcc.visitEvents(from, this.mvcc.revision, { start: "", end: undefined }, ({ kv }) =>
      values.push(text(kv.value)),
    );
    return values;
  }

  /** The number of blocks that hold the latest values. */
  get blockCount(): number {
    return new Set(this.list().flatMap(({ source }) => (source instanceof Block ? [source] : [])))
      .size;
  }

  reloadFromSnapshot(): void {
    this.mvcc.prune();
    const { id, chunks } = snapshotOf(this.state);
    const loaded = new StateMachine();
    loaded.mvcc.compressor = this.mvcc.compressor!.fork();
    const loader = new SnapshotLoader(loaded, id);
    for (const chunk of chunks) {
      loader.add(chunk, 0);
      this.tasks.runNext();
    }
    loader.finish();
    this.state.replaceWith(loaded);
  }
}

const valuesOf = (versions: readonly Version[]): string[] =>
  versions.map((version) => text(version.value));
const randomText = (random: Random, length: number): string =>
  text(Uint8Array.from({ length }, () => random.below(256)));

/**
 * Returns a store with 1600 values of 100 bytes, which were written in random key order and fill
 * 160 blocks.
 */
function filledStore(): CompressedStore {
  const store = new CompressedStore(smallLimits);
  for (const i of new Random(1).shuffled(Array(1600).keys()))
    store.put(`key-${i}`, String(i).padEnd(100));
  return store;
}

test.each(seedsOf(1, 2, 3, 4, 5, 6))(
  "a random history reads the same as the uncompressed model, seed %d",
  (seed) => {
    const random = new Random(seed);
    const store = new CompressedStore({
      ...smallLimits,
      batchBytes: seed % 2 === 0 ? 2000 : 16_000,
    });
    const model = new Model();
    const uncompressed = new Mvcc();
    const earlierReads: { versions: Version[]; values: string[] }[] = [];
    const readableRevision = () => model.revision - random.below(model.revision - model.compacted);
    const steps = {
      put(key: string) {
        const length = random.pick([0, 7, 8, 50, 50, 200, 200, 999, 1000, 1001]);
        const value = random.chance(0.1)
          ? randomText(random, length)
          : "".padEnd(length, randomText(random, 5));
        store.put(key, value);
        uncompressed.writePut(key, bytes(value), 0, length, NO_LEASE);
        model.write([{ type: "put", key, value, lease: NO_LEASE }]);
      },
      delete(key: string) {
        for (const mvcc of [store.mvcc, uncompressed]) mvcc.write(() => mvcc.delete(bytes(key)));
        model.write([{ type: "delete", key }]);
      },
      compact() {
        if (model.compacted === model.revision) return;
        model.compacted = readableRevision();
        for (const mvcc of [store.mvcc, uncompressed]) mvcc.compact(model.compacted);
      },
      prune: () => store.mvcc.prune(1 + random.below(50)),
      runTask: () => store.tasks.runNext(),
      reload: () => store.reloadFromSnapshot(),
      read() {
        const revision = readableRevision();
        const values = model.range("", "\0", revision).map((pair) => pair.value);
        const versions = store.list({ revision });
        expect(valuesOf(versions)).toEqual(values);
        expect(
          versions.filter((version, i) => version.compareValue(bytes(values[i]!)) !== 0),
        ).toEqual([]);
        expect(
          valuesOf(store.list({ revision, sort: { target: "value", descending: false } })),
        ).toEqual(values.toSorted());
        expect(store.eventValues(revision)).toEqual(
          model.events.filter((event) => event.revision >= revision).map((event) => event.value),
        );
        earlierReads.push({ versions, values });
      },
    };
    const weights = { put: 60, delete: 6, compact: 1, prune: 5, runTask: 10, reload: 0.3, read: 4 };
    for (let i = 0; i < 1500; i++) steps[random.weighted(weights)](`key-${random.below(60)}`);

    expect(store.decompressions).toBeGreaterThan(0);
    // A slow reader may hold versions that have since been moved or pruned.
    for (const { versions, values } of earlierReads) expect(valuesOf(versions)).toEqual(values);
    for (const mvcc of [store.mvcc, uncompressed]) mvcc.prune();
    expect(store.mvcc.size).toBe(uncompressed.size);
    expect(runSync(hashKv(store.mvcc, 0))).toEqual(runSync(hashKv(uncompressed, 0)));
  },
);

test("writes compress nothing, and each background task compresses only a few blocks", () => {
  const store = filledStore();
  expect(store.compressions).toBe(0);
  store.tasks.runNext();
  expect(store.compressions).toBe(16);
  store.tasks.runAll();
  expect(store.blockCount).toBe(160);
});

test.each([
  ["key", (store: CompressedStore) => valuesOf(store.list())],
  ["revision", (store: CompressedStore) => store.eventValues(1)],
])(
  "reading in %s order decompresses each block once, and the cache is emptied later",
  (_, readAll) => {
    const store = filledStore();
    store.tasks.runAll();
    const lastValue = readAll(store).at(-1)!;
    expect(store.decompressions).toBe(160);
    store.tasks.runAll();
    expect(text(store.mvcc.get(`key-${lastValue.trim()}`)!.value)).toBe(lastValue);
    expect(store.decompressions).toBe(161);
  },
);

test("values stay intact after their blocks are evicted from the cache", () => {
  const store = filledStore();
  const expected = valuesOf(store.list());
  store.tasks.runAll();
  const values = store.list().map((version) => version.value);
  expect(values.map(text)).toEqual(expected);
});

test("a snapshot file is byte for byte the same before and after compression", async () => {
  const store = filledStore();
  const dir = mkdtempSync(join(tmpdir(), "kubun-compressor-"));
  try {
    const save = async () => {
      const { id, chunks } = snapshotOf(store.state);
      return readFileSync(await writeSnapshot(dir, id, chunks));
    };
    const before = await save();
    store.tasks.runAll();
    expect(await save()).toEqual(before);
    expect(store.decompressions).toBe(160);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("pruning decompresses nothing, and the values that remain move into fewer blocks later", () => {
  const store = filledStore();
  const { mvcc } = store;
  store.tasks.runAll();
  const kept = new Set(new Map(store.list().map((version) => [version.source, version])).values());
  for (const version of store.list())
    if (!kept.has(version)) mvcc.write(() => mvcc.delete(version.key));
  mvcc.compact(mvcc.revision);
  mvcc.prune();
  expect([store.decompressions, store.blockCount]).toEqual([0, 160]);
  store.tasks.runAll();
  expect(store.blockCount).toBe(16);
});

test("a small store is not compressed, however much is written to it over time", () => {
  const store = new CompressedStore();
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 100; i++) store.put(`key-${i}`, "x".repeat(15_000));
    store.tasks.runAll();
    store.mvcc.compact(store.mvcc.revision);
    store.mvcc.prune();
  }
  expect(store.compressions).toBe(0);
});

test("a value larger than a block has its own, which is not compressed again when it is old", () => {
  const store = new CompressedStore(smallLimits);
  for (let i = 0; i < 160; i++) store.put(`key-${i}`, "x".repeat(1001));
  store.tasks.runAll();
  expect([store.compressions, store.blockCount]).toEqual([160, 160]);
  for (let i = 0; i < 160; i++) store.put(`key-${i}`, "y".repeat(1001));
  store.tasks.runAll();
  expect([store.compressions, store.decompressions]).toEqual([320, 0]);
  expect(valuesOf(store.list())).toEqual(Array(160).fill("y".repeat(1001)));
});

test("incompressible values are only sampled, and compression resumes when the values change", () => {
  const random = new Random(1);
  const store = new CompressedStore(smallLimits);
  const write = (count: number, nextValue: () => string) => {
    for (let i = 0; i < count; i++) {
      store.put(`key-${i}`, nextValue());
      store.tasks.runAll();
    }
  };
  write(2000, () => randomText(random, 1000));
  expect(store.blockCount).toBe(0);
  expect(store.compressions).toBeLessThan(100);
  write(1000, () => "x".repeat(1000));
  expect(store.blockCount).toBeGreaterThan(450);
});

test("a load that never returns to the event loop holds at most 17 batches uncompressed", () => {
  const store = new CompressedStore(smallLimits);
  for (let i = 0; i < 20_000; i++) store.put(`key-${i}`, String(i).padEnd(100));
  const plain = store.list().filter(({ source }) => !(source instanceof Block));
  expect(100 * plain.length).toBeLessThanOrEqual(17 * smallLimits.batchBytes + 100);
  expect(valuesOf(store.list({ key: bytes("key-7"), end: undefined }))).toEqual(["7".padEnd(100)]);
});

test("the values of a compacted snapshot are compressed after it is loaded", () => {
  const store = filledStore();
  store.mvcc.compact(store.mvcc.revision);
  const pairs = store.list();
  const loaded = new CompressedStore(smallLimits);
  loaded.mvcc.restore(store.mvcc.revision, pairs, []);
  loaded.tasks.runAll();
  expect(loaded.blockCount).toBe(160);
});

test.each([
  [1 / 32, 32],
  [1 / 2, 2],
  [10, 1],
])("if a block takes %d ms, a slice compresses %d", (stepTime, blocks) => {
  const store = filledStore();
  store.tasks.stepTime = stepTime;
  const before = store.compressions;
  store.tasks.runNext();
  expect(store.compressions - before).toBe(blocks);
});

import { heapStats } from "bun:jsc";
import { afterEach, expect, test } from "bun:test";
import type { Compare, KeyValue, Op } from "../../client/etcd/store-client.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryStore } from "../../store/memory.ts";
import { aesGcm } from "./ciphers.ts";
import { type PrefixTransformer, PrefixTransformers } from "./providers.ts";
import { EncryptedStore } from "./store.ts";

const keyOf = (path: string) => Buffer.from(`/registry/${path}`);
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");
const show = (kv: KeyValue | undefined) => kv?.decryptionError ?? (kv && text(kv.value));
const put = (path: string, value: string, prevKv = false): Op => ({
  type: "put",
  key: keyOf(path),
  value: Buffer.from(value),
  prevKv,
});
const has = (path: string, value: string): Compare[] => [
  { key: keyOf(path), target: "value", op: "=", value: Buffer.from(value) },
];
/** The in-memory store delivers its events in microtasks. */
const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

/** A provider that, like a KMS plugin, can decrypt only once it has its key. */
class Plugin implements PrefixTransformer {
  readonly prefix: string;
  readonly #key = Promise.withResolvers<void>();
  #hasKey = false;
  decryptions = 0;

  constructor(name: string) {
    this.prefix = `k8s:enc:${name}:`;
  }

  readonly cipher = {
    seal: aesGcm(Buffer.alloc(32)).seal,
    open: (key: Uint8Array, sealed: Uint8Array) => {
      if (!this.#hasKey) throw new Error("no key yet");
      this.decryptions++;
      return aesGcm(Buffer.alloc(32)).open(key, sealed);
    },
  };

  fetchKey(): Promise<void> | undefined {
    return this.#hasKey ? undefined : this.#key.promise;
  }

  answer(): this {
    this.#hasKey = true;
    this.#key.resolve();
    return this;
  }
}

const rulesFor = (...plugins: Plugin[]) =>
  new Map(["secrets.", "widgets.a.io"].map((name) => [name, new PrefixTransformers(plugins)]));

const stores: MemoryStore[] = [];
afterEach(() => {
  for (const store of stores.splice(0)) store.stop();
});

/** `other` is a second API server on the same etcd, which has all its keys. */
function setUp(plugin = new Plugin("a").answer()) {
  const clock = new SimulatedClock();
  const etcd = new MemoryStore(clock);
  stores.push(etcd);
  const store = new EncryptedStore(etcd, "/registry/", rulesFor(plugin), clock);
  const other = new EncryptedStore(etcd, "/registry/", rulesFor(new Plugin("a").answer()), clock);
  const read = async (path: string) => show((await store.range(keyOf(path))).kvs[0]);
  const stored = async (path: string) => show((await etcd.range(keyOf(path))).kvs[0]);
  return { clock, etcd, store, other, plugin, read, stored };
}

function watchAll(store: EncryptedStore) {
  const calls: string[] = [];
  const watch = store.watch(
    keyOf(""),
    { end: keyOf("~"), prevKv: true },
    {
      created: (revision) => calls.push(`created at ${revision}`),
      events: (events) =>
        calls.push(...events.map((e) => `${e.type} ${show(e.prevKv) ?? ""}>${show(e.kv)}`)),
      progress: (revision) => calls.push(`progress ${revision}`),
      closed: () => calls.push("closed"),
    },
  );
  const take = async () => {
    await nextTurn();
    return calls.splice(0);
  };
  return { watch, take };
}

test("both branches of a transaction encrypt the listed resources, and no others", async () => {
  const { store, read, stored } = setUp();
  await store.txn([], [put("a.io/gadgets/a", "1"), put("a.io/widgets/a", "2")]);
  await store.txn(has("none", "x"), [], [put("secrets/n/a", "3")]);
  const paths = ["a.io/gadgets/a", "a.io/widgets/a", "secrets/n/a"];
  const encrypted = expect.stringMatching(/^k8s:enc:a:/);
  expect(await Promise.all(paths.map(stored))).toEqual(["1", encrypted, encrypted]);
  expect(await Promise.all(paths.map(read))).toEqual(["1", "2", "3"]);
});

test("each result of a transaction is decrypted", async () => {
  const { store, other } = setUp();
  await other.txn(
    [],
    [..."abc"].map((name) => put(`secrets/n/${name}`, name)),
  );
  const { results } = await store.txn(
    [],
    [
      { type: "range", key: keyOf("secrets/n/a") },
      put("secrets/n/b", "new", true),
      { type: "delete", key: keyOf("secrets/n/c"), prevKv: true },
      put("secrets/n/d", "new", true),
    ],
  );
  const pair = (value: string) => ({ value: Buffer.from(value) });
  expect(results).toMatchObject([
    { type: "range", kvs: [pair("a")] },
    { type: "put", prevKv: pair("b") },
    { type: "delete", deleted: 1, prevKvs: [pair("c")] },
    { type: "put" },
  ]);
});

test("a list of keys needs no key from the plugin", async () => {
  const { store, other } = setUp(new Plugin("a"));
  await other.txn([], [put("secrets/n/a", "1")]);
  expect((await store.range(keyOf("secrets/n/a"), { keysOnly: true })).kvs.map(show)).toEqual([""]);
});

test("a value is decrypted once, and not at all by the server that wrote it", async () => {
  const { store, other, plugin, read } = setUp();
  await store.txn([], [put("secrets/n/own", "1")]);
  await other.txn([], [put("secrets/n/a", "2")]);
  for (const name of ["own", "a", "a"]) await read(`secrets/n/${name}`);
  expect(plugin.decryptions).toBe(1);
});

test("after a rotation, a value is outdated until it is written again", async () => {
  const { store, plugin, stored } = setUp();
  const outdated = () =>
    Promise.all(["secrets/n/a", "secrets/n/none"].map((path) => store.isOutdated(keyOf(path))));
  await store.txn([], [put("secrets/n/a", "1")]);
  expect(await outdated()).toEqual([false, false]);
  store.setTransformers(rulesFor(new Plugin("b"), plugin));
  expect(await outdated()).toEqual([true, false]);
  await store.txn([], [put("secrets/n/a", "1")]);
  expect(await outdated()).toEqual([false, false]);
  expect(await stored("secrets/n/a")).toStartWith("k8s:enc:b:");
});

test("a value that could not be read is read once the configuration allows it", async () => {
  const { store, etcd } = setUp();
  await etcd.txn([], [put("secrets/n/a", "plain")]);
  const { kvs } = await store.range(keyOf("secrets/n/a"));
  expect(kvs.map(show)).toEqual([expect.stringContaining("lacks the provider identity")]);
  store.setTransformers(new Map());
  expect((await store.decrypt(kvs)).map(show)).toEqual(["plain"]);
});

test("a write that compares values succeeds only on the value that this server last wrote", async () => {
  const { store, other, read } = setUp();
  const path = "secrets/n/a";
  const swap = async (from: string, to: string) =>
    (await store.txn(has(path, from), [put(path, to)])).succeeded;
  await store.txn([], [put(path, "1")]);
  const created: Compare = { key: keyOf(path), target: "version", op: "=", value: 1 };
  expect((await store.txn([created], [])).succeeded).toBe(true);
  expect([await swap("1", "2"), await swap("1", "3")]).toEqual([true, false]);
  await other.txn([], [put(path, "4")]);
  expect([await swap("3", "5"), await read(path)]).toEqual([false, "4"]);
});

test("only the latest mebibyte of encrypted writes is kept for comparisons", async () => {
  const { store } = setUp();
  /** With the prefix, the nonce and the tag, it takes a quarter of a mebibyte. */
  const value = "x".repeat(2 ** 18 - 38);
  const write = (path: string) => store.txn([], [put(path, value)]);
  const kept = async () => {
    const results = [..."abcde"].map((name) => store.txn(has(`secrets/n/${name}`, value), []));
    return (await Promise.all(results)).map(({ succeeded }) => succeeded);
  };
  for (const name of "abcda") await write(`secrets/n/${name}`);
  await write("configmaps/n/a");
  expect(await kept()).toEqual([true, true, true, true, false]);
  await write("secrets/n/e");
  expect(await kept()).toEqual([true, false, true, true, true]);
});

test("a watch decrypts values and previous values", async () => {
  const { store, other } = setUp();
  const { take } = watchAll(store);
  await other.txn([], [put("secrets/n/a", "1")]);
  await other.txn([], [put("secrets/n/a", "2")]);
  await other.txn([], [{ type: "delete", key: keyOf("secrets/n/a") }]);
  expect(await take()).toEqual([
    expect.stringMatching(/^created/),
    "put >1",
    "put 1>2",
    "delete 2>",
  ]);
});

test("all that follows an event waits with it for its key", async () => {
  const { store, other, etcd, plugin } = setUp(new Plugin("a"));
  await other.txn([], [put("secrets/n/a", "1")]);
  const { watch, take } = watchAll(store);
  expect(await take()).toEqual(["created at 2"]);
  await other.txn([], [{ type: "delete", key: keyOf("secrets/n/a") }]);
  expect(await take()).toEqual([]);
  await other.txn([], [put("configmaps/n/a", "2")]);
  watch.requestProgress();
  expect(await take()).toEqual([]);
  etcd.stop();
  expect(await take()).toEqual([]);
  plugin.answer();
  expect(await take()).toEqual(["delete 1>", "put >2", "progress 4", "closed"]);
});

test("a plugin that hangs delays each event by a second, and the order stays", async () => {
  const { store, other, clock } = setUp(new Plugin("a"));
  const { take } = watchAll(store);
  await other.txn([], [put("secrets/n/a", "1")]);
  await take();
  clock.advance(500);
  await other.txn([], [put("secrets/n/b", "2")]);
  expect(await take()).toEqual([]);
  clock.advance(500);
  expect(await take()).toEqual(["put >no key yet"]);
  await other.txn([], [put("configmaps/n/a", "3")]);
  expect(await take()).toEqual([]);
  clock.advance(500);
  expect(await take()).toEqual(["put >no key yet", "put >3"]);
});

test("once the key is there, events arrive as early as without encryption", async () => {
  const { store, other, etcd, plugin } = setUp(new Plugin("a"));
  const order: string[] = [];
  for (const [name, client] of Object.entries({ store, etcd }))
    client.watch(keyOf("secrets/n/a"), {}, { events: () => order.push(name), closed() {} });
  for (const value of "12") {
    await other.txn([], [put("secrets/n/a", value)]);
    await nextTurn();
    plugin.answer();
    await nextTurn();
  }
  expect(order).toEqual(["etcd", "store", "store", "etcd"]);
});

test("memory does not grow with the number of namespaces that have been read", async () => {
  const { store } = setUp();
  const liveObjects = () => {
    Bun.gc(true);
    return heapStats().objectCount;
  };
  const kv = { value: Buffer.from("{}"), createRevision: 1, modRevision: 1, version: 1, lease: 0n };
  const before = liveObjects();
  for (let i = 0; i < 31_000; i++) await store.decrypt([{ ...kv, key: keyOf(`pods/${i}/a`) }]);
  expect(liveObjects() - before).toBeLessThan(20_000);
});

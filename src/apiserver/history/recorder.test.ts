import { afterEach, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryStore } from "../../store/memory.ts";
import { historyText } from "../../testing/history.ts";
import { until } from "../../testing/until.ts";
import { AUTHOR_KEY, authorOp } from "../storage/author.ts";
import { Codec } from "../storage/codec.ts";
import { protobufSerializer } from "../stored-form.ts";
import { decodeSegment } from "./format.ts";
import { findChanges, type Page } from "./query.ts";
import { HistoryRecorder } from "./recorder.ts";

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

function setUp(maxBytes = 2 ** 20) {
  const root = fs.mkdtempSync(join(tmpdir(), "kubun-history-"));
  const [dir, store] = [join(root, "history"), new MemoryStore()];
  cleanups.push(
    () => fs.rmSync(root, { recursive: true }),
    () => store.stop(),
  );
  const files = () =>
    fs
      .readdirSync(dir)
      .sort()
      .map((name) => join(dir, name));
  return {
    dir,
    store,
    files,
    bytes: () => files().reduce((sum, file) => sum + fs.statSync(file).size, 0),
    /** Starts a server. Closing its client simulates a kill: it writes nothing more. */
    async start(own = dir) {
      const [clock, client] = [new SimulatedClock(), store.client()];
      const recorder = new HistoryRecorder({
        store: client,
        dir: own,
        maxBytes,
        clock,
        codec: new Codec(protobufSerializer, "application/json"),
      });
      await recorder.start((await store.status()).revision);
      return { recorder, clock };
    },
    async put(path: string, value = "") {
      const object = Buffer.from(JSON.stringify({ metadata: {}, data: { value } }));
      const author = authorOp(Buffer.from(`/registry/${AUTHOR_KEY}`), {
        user: { name: "ann", groups: [] },
      });
      return (
        await store.txn(
          [],
          [{ type: "put", key: Buffer.from(`/registry/${path}`), value: object }, author],
        )
      ).revision;
    },
  };
}

const all = (recorder: HistoryRecorder): Promise<Page> =>
  findChanges(recorder, {
    filter: () => true,
    since: 0,
    beforeRevision: Number.POSITIVE_INFINITY,
    limit: 0,
    withObjects: false,
    allowsValues: () => true,
    showSecrets: false,
  });
const names = ({ changes }: Page): string[] =>
  changes.map(({ object, user }) => `${object.name} ${user}`).reverse();

test("changes that a killed server had not written, or had written in part, are recorded by the next with their users", async () => {
  const { start, put, files } = setUp();
  const first = await start();
  await put("configmaps/default/a");
  await all(first.recorder);
  await put("configmaps/default/b");
  await all(first.recorder);
  fs.truncateSync(files()[0]!, fs.statSync(files()[0]!).size - 1);
  // The first server's clock stands still, so it never records this change.
  await put("configmaps/default/c");
  const page = await all((await start()).recorder);
  expect([names(page), page.gaps.map(({ from }) => from)]).toEqual([
    ["a ann", "b ann", "c ann"],
    [0],
  ]);
});

test("changes that etcd compacted while nothing recorded them are reported as a gap", async () => {
  const { start, put, store } = setUp();
  const first = await start();
  await put("configmaps/default/a");
  await first.recorder.stop();
  await put("configmaps/default/lost");
  await store.compact(await put("configmaps/default/lost-too"));
  await put("configmaps/default/b");
  const page = await all((await start()).recorder);
  expect([names(page), page.gaps.map(({ from }) => from > 0)]).toEqual([
    ["a ann", "b ann"],
    [true, false],
  ]);
});

test("the oldest changes are deleted to stay within the size, and the rest has no gap", async () => {
  const { start, put, bytes } = setUp();
  const { recorder } = await start();
  for (let i = 0; i < 60; i++) {
    await put(`configmaps/default/m${i}`, randomBytes(40_000).toString("base64"));
    expect(bytes()).toBeLessThanOrEqual(2 ** 20);
  }
  const page = await all(recorder);
  expect(page.changes.length).toBeWithin(15, 30);
  expect(names(page)).toEqual(
    Array.from({ length: 60 }, (_, i) => `m${i} ann`).slice(-page.changes.length),
  );
  expect(page.gaps.map(({ from }) => from)).toEqual([0]);
});

test("an idle cluster's Leases and Events cost a checkpoint every two minutes, which outlasts compaction", async () => {
  const { start, put, bytes, store } = setUp();
  const { clock } = await start();
  const before = bytes();
  let revision = 0;
  for (let i = 0; i < 60; i++) {
    revision = await put(i % 2 ? "leases/kube-node-lease/one" : `events/default/e${i}`, String(i));
    await store.status();
    clock.advance(10_000);
  }
  expect(bytes() - before).toBeWithin(1, 700);
  await store.compact(revision - 30);
  expect(await all((await start()).recorder)).toMatchObject({ changes: [], gaps: [{ from: 0 }] });
});

test("a directory that can't be written is reported, and nothing is lost once it can", async () => {
  const { start, put, dir } = setUp();
  fs.writeFileSync(dir, "");
  const { recorder, clock } = await start();
  await put("configmaps/default/a");
  const refused = all(recorder).catch((error: Error) => error.message);
  clock.advance(5000);
  expect(await refused).toContain("the history is not up to date");
  fs.rmSync(dir);
  clock.advance(5000);
  expect(names(await all(recorder))).toEqual(["a ann"]);
});

test("no damaged byte goes unnoticed", async () => {
  const { start, put, files } = setUp();
  const { recorder } = await start();
  await put("configmaps/default/a", "value");
  await recorder.stop();
  const file = fs.readFileSync(files()[0]!);
  const { length } = decodeSegment(file);
  for (let at = 0; at < file.length; at++)
    expect(decodeSegment(Buffer.from(file).fill(file[at]! ^ 1, at, at + 1)).length).toBeLessThan(
      length,
    );
});

const shop = { group: "", resource: "namespaces", namespace: "", name: "shop" };
const admin = { user: { name: "admin", groups: [] } };

test("every control plane erases a namespace, also one that was down until etcd compacted the request", async () => {
  const { start, put, store, dir } = setUp();
  const [asked, running, down] = [
    await start(),
    await start(`${dir}-running`),
    await start(`${dir}-down`),
  ];
  for (const path of ["namespaces/shop", "secrets/shop/a", "example.com/things/shop/b"])
    await put(path, "leaked");
  await put("secrets/shop2/kept");
  await all(running.recorder);
  await down.recorder.stop();
  for (const other of ["running", "down"])
    expect(historyText(`${dir}-${other}`)).toContain("leaked");
  expect(await asked.recorder.forget([shop], admin)).toBe(3);
  expect(historyText(dir)).not.toContain("leaked");
  await store.compact(await put("leases/default/a"));
  await put("secrets/shop/a", "rotated");
  const back = await start(`${dir}-down`);
  for (const other of ["running", "down"])
    await until(`${other} has erased it`, () => !historyText(`${dir}-${other}`).includes("leaked"));
  for (const { recorder } of [asked, running, back])
    expect(names(await all(recorder))).toEqual(["kept ann", "a ann"]);
  for (const suffix of ["", "-running", "-down"])
    expect(historyText(dir + suffix)).not.toContain("leaked");
  expect((await all(asked.recorder)).gaps).toMatchObject([{ from: 0 }]);
});

test("erasing also covers what a kill left: a torn block and a temporary file", async () => {
  const { start, put, files, dir } = setUp();
  const first = await start();
  await put("secrets/shop/leaked");
  await first.recorder.stop();
  const file = files()[0]!;
  fs.copyFileSync(file, `${file}.1.0.tmp`);
  fs.truncateSync(file, fs.statSync(file).size - 1);
  await (await start()).recorder.forget([shop], admin);
  expect(historyText(dir)).not.toContain("leaked");
});

test("a file from before there were tombstones is read, continued and erased", async () => {
  const { start, put, dir } = setUp();
  const segment = [
    "a3VidW5oaXMBAAAAABqdU5IAAAANAAAAeyJhZnRlciI6MCwidGhyb3VnaCI6MSwic2luY2UiOjEsInVudGlsIjoxLCJlbmNyeXB0ZWQiOiIiLCJyb3dzIjpbWyJzZWNy",
    "ZXRzL3Nob3AvYSIsMSwxLCJhbm4iLCIiLCIiLDAsMl0sWyJzZWNyZXRzL290aGVyL2IiLDEsMSwiYW5uIiwiIiwiIiwwLDJdXX0otS/9IAQhAAB7fXt9",
  ];
  fs.mkdirSync(dir);
  fs.writeFileSync(join(dir, "000000000001.history"), segment.join(""), "base64");
  const { recorder } = await start();
  await put("secrets/other/c");
  expect(names(await all(recorder))).toEqual(["a ann", "b ann", "c ann"]);
  await recorder.forget([shop], admin);
  expect(names(await all(recorder))).toEqual(["b ann", "c ann"]);
});

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { until } from "../../testing/until.ts";
import { Store } from "../mod.ts";
import { AutoMaintenance } from "./auto-maintenance.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-upkeep-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const value = new Uint8Array(100_000);

/** Opens a store whose quota fits about 40 values. */
async function open(name: string, autoMaintenance = false) {
  const clock = new SimulatedClock();
  const store = new Store({
    dataDir: join(dir, name),
    quotaBackendBytes: 40 * value.length,
    autoMaintenance,
    clock,
  });
  await store.start();
  const client = store.client();
  const put = (key: string) => client.txn([], [{ type: "put", key: Buffer.from(key), value }]);
  const fill = async (key: (i: number) => string) => {
    for (let i = 0; i < 50; i++) await put(key(i));
  };
  /** Runs rounds of maintenance until the condition holds. */
  const maintainUntil = (what: string, condition: () => boolean) =>
    until(what, () => {
      clock.advance(1000);
      return condition();
    });
  return {
    maintainUntil,
    member: store.member,
    client,
    put,
    fill,
    [Symbol.asyncDispose]: () => store.stop(),
  };
}

test("history is kept while there is space, and compacted before it fills the store", async () => {
  await using store = await open("history");
  const maintenance = new AutoMaintenance(store.member);
  const first = await store.put("k");
  const past = () => store.client.range(Buffer.from("k"), { revision: first.revision });
  for (let i = 0; i < 200; i++) {
    await store.put("k");
    await maintenance.runOnce();
    if (i === 10) expect((await past()).count).toBe(1);
  }
  await expect(past()).rejects.toThrow("compacted");
});

test("a restart keeps the history of a store whose live keys take over half of its quota", async () => {
  {
    await using before = await open("half");
    for (let i = 0; i < 28; i++) await before.put(`k${i % 26}`);
  }
  await using store = await open("half", true);
  expect(store.member.state.mvcc.compactRevision).toBe(0);
});

test("a store that stopped with NOSPACE accepts writes after a restart", async () => {
  {
    await using before = await open("left");
    await expect(before.fill(() => "k")).rejects.toThrow("space exceeded");
  }
  await using store = await open("left", true);
  expect((await store.put("k")).succeeded).toBe(true);
});

test("a store full of live objects rejects writes until some are deleted, and keeps the others", async () => {
  await using store = await open("objects", true);
  await expect(store.fill((i) => `${i % 2 ? "kept" : "gone"}/${i}`)).rejects.toThrow(
    "space exceeded",
  );
  const { mvcc } = store.member.state;
  await store.maintainUntil("all history to be gone", () => mvcc.compactRevision === mvcc.revision);
  expect(store.member.state.hasNoSpaceAlarm).toBe(true);
  const kept = async () =>
    (await store.client.range(Buffer.from("kept/"), { end: Buffer.from("kept0") })).count;
  const before = await kept();
  await store.client.txn(
    [],
    [{ type: "delete", key: Buffer.from("gone/"), end: Buffer.from("gone0") }],
  );
  await store.maintainUntil("the end of the alarm", () => !store.member.state.hasNoSpaceAlarm);
  expect((await store.put("new")).succeeded).toBe(true);
  expect(await kept()).toBe(before);
});

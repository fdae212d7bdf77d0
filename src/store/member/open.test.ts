import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { realClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { Store } from "../mod.ts";
import { Mvcc } from "../mvcc/mvcc.ts";

const KEYS = 120;
const keyOf = (i: number): Uint8Array => Buffer.from(`key-${String(i).padStart(3, "0")}`);
const valueAt = (i: number): Uint8Array => Buffer.from(String(i).padEnd(50_000, "."));

async function fill(dataDir: string, savesSnapshot: boolean): Promise<void> {
  const store = new Store({ dataDir, unsafeNoFsync: true });
  await store.start();
  try {
    const client = store.client();
    for (let i = 0; i < 2 * KEYS; i++)
      await client.txn([], [{ type: "put", key: keyOf(i % KEYS), value: valueAt(i) }]);
    if (savesSnapshot) await store.member.snapshots.save();
  } finally {
    await store.stop();
  }
}

test.each([
  ["replays the WAL", false],
  ["loads the snapshot", true],
])("a start %s in timed slices, and loses no revision", async (_, savesSnapshot) => {
  using cleanup = new DisposableStack();
  const dataDir = mkdtempSync(join(tmpdir(), "kubun-open-"));
  cleanup.defer(() => rmSync(dataDir, { recursive: true, force: true }));
  await fill(dataDir, savesSnapshot);

  // Each revision takes 5 ms.
  const puts = cleanup.use(spyOn(Mvcc.prototype, "writePut"));
  const replays = cleanup.use(spyOn(Mvcc.prototype, "replay"));
  const revisions = (): number => puts.mock.calls.length + replays.mock.calls.length;
  cleanup.use(spyOn(realClock, "elapsed").mockImplementation(() => 5 * revisions()));
  const store = new Store({ dataDir, unsafeNoFsync: true });
  let isStarting = true;
  const started = store.start().finally(() => (isStarting = false));
  try {
    let mostInTurn = 0;
    while (isStarting) {
      const before = revisions();
      await nextTurn();
      mostInTurn = Math.max(mostInTurn, revisions() - before);
    }
    await started;
    expect(mostInTurn).toBeWithin(1, KEYS / 2);
    for (let i = 0; i < 2 * KEYS; i++) {
      const { kvs } = await store.client().range(keyOf(i % KEYS), { revision: i + 2 });
      expect(Buffer.compare(kvs[0]!.value, valueAt(i))).toBe(0);
    }
  } finally {
    await store.stop();
  }
});

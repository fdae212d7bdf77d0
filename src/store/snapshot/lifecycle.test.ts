// Saving, loading, installing and pruning, and which of them waits for which.
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { onWarningOrError } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { noMembers } from "../membership/members.ts";
import { MemberMetrics } from "../model/metrics.ts";
import { ValueCompressor } from "../mvcc/compressor.ts";
import type { SnapshotMeta } from "../raft/entry.ts";
import { StateMachine } from "../state/machine.ts";
import { FakeCodec, newEagerCompressor } from "../testing/compression.ts";
import { TestDisk } from "../testing/disk.ts";
import { CorruptFile } from "../wal/format.ts";
import { receivedPath, snapshotPath } from "./file.ts";
import { isReadable, Snapshots } from "./snapshots.ts";

const configuration = { ...noMembers.configuration, voters: [22n] };

let disk: TestDisk;
let clock: SimulatedClock;
let state: StateMachine;
let metrics: MemberMetrics;
let snapshots: Snapshots;

beforeEach(async () => {
  disk = new TestDisk();
  clock = new SimulatedClock();
  state = new StateMachine();
  metrics = new MemberMetrics();
  snapshots = await load(state);
});
afterEach(async () => {
  await snapshots.idle();
  disk[Symbol.dispose]();
});

async function load(into: StateMachine, name = "snap"): Promise<Snapshots> {
  const loaded = new Snapshots(join(disk.dir, name), into, metrics, clock);
  await loaded.load();
  return loaded;
}

/** Applies puts of one key in term 3, up to this index. The revision is one more. */
function writeUpTo(index: number, machine = state): void {
  const { mvcc } = machine;
  while (machine.index < index) {
    mvcc.write(() => mvcc.put("k", Buffer.from("value"), 0n));
    machine.advance(machine.index + 1, 3);
  }
}

/** Leaves 20 revisions to prune. */
function compactHistory(): void {
  writeUpTo(20);
  state.mvcc.compact(21);
}

const isPruned = (): boolean => state.mvcc.log.firstRevision === state.mvcc.compactRevision;

/** Stores a leader's snapshot as the transport does. */
async function receive(index: number): Promise<SnapshotMeta> {
  const leader = new StateMachine();
  leader.membership.restore({ ...noMembers, configuration });
  writeUpTo(index, leader);
  const sender = await load(leader, "leader");
  const { path, meta } = await sender.save();
  await sender.idle();
  renameSync(path, receivedPath(snapshots.dir, meta));
  disk.takeCalls();
  return meta;
}

test("a new member has no snapshot, and a directory that only its owner can read", () => {
  expect([snapshots.newest, state.index]).toEqual([undefined, 0]);
  expect(statSync(snapshots.dir).mode & 0o777).toBe(0o700);
});

test("a restart loads the saved state, and gives its leases their whole TTL", async () => {
  writeUpTo(5);
  state.membership.restore({ ...noMembers, configuration });
  state.lessor.grant(7n, 60, clock.elapsed());
  const saved = await snapshots.save();
  expect(saved).toEqual({
    path: snapshotPath(snapshots.dir, { index: 5, term: 3 }),
    meta: { index: 5, term: 3, configuration },
  });
  expect(snapshots.newest).toEqual(saved);

  clock.advance(50_000);
  const restarted = new StateMachine();
  expect((await load(restarted)).newest).toEqual(saved);
  expect([restarted.index, restarted.term, restarted.mvcc.revision]).toEqual([5, 3, 6]);
  expect(restarted.lessor.get(7n)?.expiry).toBe(clock.elapsed() + 60_000);
});

test("a damaged or missing snapshot is not readable, and a damaged one stops the start", async () => {
  const saved = await snapshots.save();
  const logged = mock();
  using _ = { [Symbol.dispose]: onWarningOrError(logged) };
  expect(await isReadable(saved)).toBe(true);
  truncateSync(saved.path, statSync(saved.path).size - 1);
  expect(await isReadable(saved)).toBe(false);
  expect(logged.mock.calls).toEqual([[expect.stringContaining("a chunk is cut short")]]);
  await expect(load(new StateMachine())).rejects.toThrow(CorruptFile);
  rmSync(saved.path);
  expect(await isReadable(saved)).toBe(false);
});

test("the older snapshot is removed only once the new one is durable and on offer", async () => {
  writeUpTo(1);
  await snapshots.save();
  disk.takeCalls();
  writeUpTo(2);
  let offeredAtRemoval: number | undefined;
  disk.beforeCall = (call) => {
    if (call.startsWith("remove")) offeredAtRemoval = snapshots.newest?.meta.index;
  };
  await snapshots.save();
  expect(disk.takeCalls().slice(-2)).toEqual(["sync snap", "remove 3-1.snap"]);
  expect([offeredAtRemoval, disk.list(snapshots.dir)]).toEqual([2, ["3-2.snap"]]);
});

test("callers share the save that is in progress, and idle waits for it", async () => {
  expect(snapshots.isSaving).toBe(false);
  const saving = snapshots.save();
  expect(snapshots.save()).toBe(saving);
  expect(snapshots.isSaving).toBe(true);
  await snapshots.idle();
  expect([snapshots.isSaving, disk.list(snapshots.dir)]).toEqual([false, ["0-0.snap"]]);
  for (const histogram of [metrics.snapSave, metrics.snapMarshalling, metrics.snapFsync])
    expect(histogram.series().counts.filter((count) => count > 0)).toEqual([1]);
});

test("a failed save keeps the older snapshot, is logged by idle, and can be repeated", async () => {
  writeUpTo(1);
  const older = await snapshots.save();
  writeUpTo(2);
  const logged = mock();
  using _ = { [Symbol.dispose]: onWarningOrError(logged) };
  disk.failOnce("sync 3-2.snap.tmp", "ENOSPC");
  const results = await Promise.allSettled([snapshots.save(), snapshots.idle()]);
  expect(results).toMatchObject([{ reason: { code: "ENOSPC" } }, { status: "fulfilled" }]);
  expect(logged.mock.calls).toEqual([['etcd: Failed to save snapshot err="ENOSPC"']]);
  expect([snapshots.newest, disk.list(snapshots.dir)]).toEqual([older, ["3-1.snap"]]);
  expect((await snapshots.save()).meta.index).toBe(2);
});

test("a received snapshot has its name durably before the older one is removed", async () => {
  writeUpTo(1);
  await snapshots.save();
  const meta = await receive(9);
  await snapshots.install(meta);
  expect(disk.takeCalls()).toEqual([
    "rename 3-9.received.snap.tmp to 3-9.snap",
    "sync snap",
    "remove 3-1.snap",
  ]);
  expect([state.index, state.mvcc.revision, state.membership.configuration]).toEqual([
    9,
    10,
    configuration,
  ]);
  expect(snapshots.newest).toEqual({ path: snapshotPath(snapshots.dir, meta), meta });
});

test("an installation that failed after the rename can be repeated", async () => {
  const meta = await receive(9);
  disk.failOnce("open 3-9.snap", "EMFILE");
  await expect(snapshots.install(meta)).rejects.toThrow("EMFILE");
  await snapshots.install(meta);
  expect(state.index).toBe(9);
});

test("a damaged snapshot replaces neither the state nor the older snapshot, and fails no save", async () => {
  writeUpTo(1);
  const older = await snapshots.save();
  const meta = await receive(9);
  const received = receivedPath(snapshots.dir, meta);
  truncateSync(received, statSync(received).size - 1);
  const results = await Promise.allSettled([snapshots.install(meta), snapshots.save()]);
  expect(results).toMatchObject([{ reason: { name: "CorruptFile" } }, { value: older }]);
  expect([state.index, state.mvcc.revision]).toEqual([1, 2]);
  expect(disk.takeCalls(["remove"])).toEqual([]);
});

test("the values of an installed snapshot are compressed like the member's own", async () => {
  state.mvcc.compressor = newEagerCompressor(new FakeCodec(), () => {});
  using add = spyOn(ValueCompressor.prototype, "add");
  using close = spyOn(state.mvcc.compressor, "close");
  await snapshots.install(await receive(9));
  expect(add).toHaveBeenCalledTimes(9);
  // The scratch file of the replaced state is freed.
  expect(close).toHaveBeenCalledTimes(1);
});

test.each([
  ["succeeds", undefined],
  ["fails", "ENOSPC"],
])("an installation waits for a save that %s", async (_, code) => {
  writeUpTo(1);
  const meta = await receive(9);
  if (code) disk.failOnce("sync 3-1.snap.tmp", code);
  let wasSaving: boolean | undefined;
  disk.beforeCall = (call) => {
    if (call.startsWith("rename 3-9")) wasSaving = snapshots.isSaving;
  };
  await Promise.allSettled([snapshots.save(), snapshots.install(meta)]);
  expect([wasSaving, state.index, snapshots.newest?.meta]).toEqual([false, 9, meta]);
});

test("a save waits for an installation, and writes the new state", async () => {
  const meta = await receive(9);
  const [, saved] = await Promise.all([snapshots.install(meta), snapshots.save()]);
  expect(saved.meta).toEqual(meta);
});

test("pruning starts in the next turn, and yields by time", async () => {
  compactHistory();
  let time = 1000;
  using _ = spyOn(performance, "now").mockImplementation(() => time);
  const prune = state.mvcc.prune.bind(state.mvcc);
  using slices = spyOn(state.mvcc, "prune").mockImplementation((revisions) => {
    time += 3;
    return prune(revisions);
  });
  snapshots.prune();
  snapshots.prune();
  expect(slices).not.toHaveBeenCalled();
  time += 100;
  await nextTurn();
  expect(slices.mock.calls).toEqual([[1], [1]]);
  await snapshots.waitForPruning();
  expect(isPruned()).toBe(true);
  expect([metrics.compactionPause.series().sum, metrics.compaction.series().sum]).toEqual([
    60, 160,
  ]);
});

test("idle and a new reader wait for pruning", async () => {
  compactHistory();
  snapshots.prune();
  const waits = [snapshots.idle(), snapshots.blockPruning()];
  expect(await Promise.all(waits.map((wait) => wait.then(isPruned)))).toEqual([true, true]);
});

test("a save waits for pruning", async () => {
  compactHistory();
  snapshots.prune();
  let wasPruned: boolean | undefined;
  disk.beforeCall = () => {
    wasPruned ??= isPruned();
  };
  await snapshots.save();
  expect(wasPruned).toBe(true);
});

test("an installation waits for pruning", async () => {
  const meta = await receive(30);
  compactHistory();
  snapshots.prune();
  let wasPruned: boolean | undefined;
  disk.beforeCall = () => {
    wasPruned ??= isPruned();
  };
  await snapshots.install(meta);
  expect(wasPruned).toBe(true);
});

test.each(["save", "installation"])("pruning is put off until the %s has ended", async (work) => {
  const meta = await receive(30);
  compactHistory();
  using prune = spyOn(state.mvcc, "prune");
  const working = work === "save" ? snapshots.save() : snapshots.install(meta);
  snapshots.prune();
  await working;
  expect(prune).not.toHaveBeenCalled();
  await snapshots.waitForPruning();
  expect(prune).toHaveBeenCalled();
});

test("pruning is put off until the last reader is done", async () => {
  compactHistory();
  const readers = [await snapshots.blockPruning(), await snapshots.blockPruning()];
  snapshots.prune();
  for (const [done, reader] of readers.entries()) {
    await snapshots.waitForPruning();
    expect([snapshots.openReaders, isPruned()]).toEqual([2 - done, false]);
    reader[Symbol.dispose]();
  }
  await snapshots.waitForPruning();
  expect([snapshots.openReaders, isPruned()]).toEqual([0, true]);
});

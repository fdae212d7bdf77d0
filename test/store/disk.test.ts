// A full disk, and logs that a crash or a bad disk left damaged.
import { afterEach, describe, expect, test } from "bun:test";
import { createClient } from "../../src/rpc/client.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  KV,
  Maintenance,
} from "../../src/rpc/gen/etcd/rpc_pb.ts";
import { Code, RpcError } from "../../src/rpc/model/types.ts";
import { lacks } from "../../src/testing/needs.ts";
import { until } from "../../src/testing/until.ts";
import { allServing, sameHashes, serving, verifyHistory, withChannel } from "./support/checks.ts";
import { type ClusterOptions, type Member, StoreCluster } from "./support/cluster.ts";
import { must, RETRY_ERRORS } from "./support/commands.ts";
import { Load } from "./support/load.ts";
import { idOf } from "./support/members.ts";
import { timing } from "./support/scenario.ts";
import { beginFrame, flipBit, frames, tear, truncate } from "./support/wal-damage.ts";
import { bytes, endOf, text } from "./support/watcher.ts";

const open: AsyncDisposable[] = [];
afterEach(async () => {
  for (const o of open.splice(0).reverse()) await o[Symbol.asyncDispose]();
});

async function startCluster(options: Partial<ClusterOptions> = {}): Promise<StoreCluster> {
  const cluster = await StoreCluster.create({ kind: "kubun", members: 1, ...options });
  open.push(cluster);
  await allServing(cluster);
  return cluster;
}

const put = (m: Member, key: string, value: string) =>
  withChannel(m.endpoint, (c) =>
    createClient(KV, c).put({ key: bytes(key), value: bytes(value) }, { timeout: 10_000 }),
  );

async function all(m: Member, prefix: string): Promise<Map<string, string>> {
  const r = await withChannel(m.endpoint, (c) =>
    createClient(KV, c).range({ key: bytes(prefix), rangeEnd: endOf(prefix) }, { timeout: 10_000 }),
  );
  return new Map(r.kvs.map((kv) => [text(kv.key), text(kv.value)]));
}

/**
 * Writes until the disk is full, and returns that error. Records acknowledged writes and those with
 * an unknown outcome.
 */
async function fill(
  m: Member,
  acknowledged: Map<string, string>,
  unknown: Set<string>,
  bytesEach: number,
): Promise<RpcError> {
  for (let n = 0; ; n++) {
    const key = `/fill/${n}`;
    const value = `${n} `.repeat(bytesEach / 4);
    try {
      await put(m, key, value);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === Code.ResourceExhausted) return error;
      // The leader may have changed.
      unknown.add(key);
      continue;
    }
    acknowledged.set(key, value);
  }
}

/** Returns the entries under a prefix, except those with an unknown outcome. */
async function known(
  m: Member,
  prefix: string,
  unknown: ReadonlySet<string>,
): Promise<Map<string, string>> {
  return new Map([...(await all(m, prefix))].filter(([key]) => !unknown.has(key)));
}

const alarms = (m: Member) =>
  withChannel(m.endpoint, (c) =>
    createClient(Maintenance, c).alarm({ action: AlarmRequest_AlarmAction.GET }, { timeout: 5000 }),
  );
/** Clears the alarm of `memberID`, by default that of `m`. */
const disarm = (m: Member, memberID = 0n) =>
  withChannel(m.endpoint, (c) =>
    createClient(Maintenance, c).alarm(
      { action: AlarmRequest_AlarmAction.DEACTIVATE, alarm: AlarmType.NOSPACE, memberID },
      { timeout: 5000 },
    ),
  );

const remove = (m: Member, key: string) =>
  withChannel(m.endpoint, (c) =>
    createClient(KV, c).deleteRange({ key: bytes(key) }, { timeout: 10_000 }),
  );

describe.skipIf(lacks("root"))("a member whose disk is full", () => {
  const MIB = 1024 * 1024;

  test("reports it, keeps acknowledged writes and serves reads across a kill -9, and recovers when there is space", async () => {
    const cluster = await startCluster({ diskBytes: 6 * MIB });
    const member = cluster.members[0]!;
    const acknowledged = new Map<string, string>();
    const refused = await fill(member, acknowledged, new Set(), 100_000);
    expect([refused.code, refused.message]).toEqual([
      Code.ResourceExhausted,
      "etcdserver: mvcc: database space exceeded",
    ]);
    expect(acknowledged.size).toBeGreaterThan(10);
    expect((await alarms(member)).alarms.map((a) => a.alarm)).toEqual([AlarmType.NOSPACE]);
    expect(await all(member, "/fill/")).toEqual(acknowledged);

    await member.kill();
    member.start();
    await serving(member);
    const found = await all(member, "/fill/");
    for (const [key, value] of acknowledged) expect(found.get(key)).toBe(value);
    // Only the last failed write may have reached the disk.
    expect(found.size - acknowledged.size).toBeLessThanOrEqual(1);

    must("mount", "-o", `remount,size=${32 * MIB}`, member.dataDir);
    await disarm(member);
    await until("room to be noticed", () => put(member, "/after", "x"), RETRY_ERRORS);
    expect((await alarms(member)).alarms).toEqual([]);
    expect(await all(member, "/after")).toEqual(new Map([["/after", "x"]]));
  });

  test("raises a cluster-wide alarm, which can be disarmed once there is space", async () => {
    const cluster = await startCluster({ members: 3, diskBytes: 128 * MIB, flags: timing });
    const full = cluster.members[2]!;
    must("mount", "-o", `remount,size=${MIB}`, full.dataDir);
    const other = cluster.members[0]!;
    const acknowledged = new Map<string, string>();
    const unknown = new Set<string>();
    const refused = await fill(other, acknowledged, unknown, 100_000);
    expect([refused.code, refused.message]).toEqual([
      Code.ResourceExhausted,
      "etcdserver: mvcc: database space exceeded",
    ]);
    const id = await idOf(full);
    for (const m of cluster.members) {
      await until(`${m.name} to say so`, async () => (await alarms(m)).alarms.length > 0, {
        ...RETRY_ERRORS,
        details: () => cluster.logs(),
      });
      expect((await alarms(m)).alarms).toMatchObject([{ memberID: id, alarm: AlarmType.NOSPACE }]);
    }
    // Deletes are allowed, and need only a quorum.
    const [key] = acknowledged.keys();
    expect((await remove(other, key!)).deleted).toBe(1n);
    acknowledged.delete(key!);
    expect(await known(other, "/fill/", unknown)).toEqual(acknowledged);
    await full.kill();
    must("mount", "-o", `remount,size=${128 * MIB}`, full.dataDir);
    full.start();
    await serving(full);
    expect(await known(full, "/fill/", unknown)).toEqual(acknowledged);
    // Free space does not clear the alarm.
    expect((await alarms(full)).alarms).toHaveLength(1);
    await disarm(full, id);
    const end = await until("puts to be taken again", () => put(full, "/after", "x"), RETRY_ERRORS);
    await allServing(cluster);
    for (const m of cluster.members) expect((await alarms(m)).alarms).toEqual([]);
    await sameHashes(cluster, Number(end.header!.revision));
  });
});

describe("a log that is damaged", () => {
  /** Kills a member under load. */
  async function killUnderLoad(): Promise<{ cluster: StoreCluster; member: Member; load: Load }> {
    const cluster = await startCluster();
    const load = new Load(cluster.endpoints, { clients: 6 });
    await load.progress(200);
    const member = cluster.members[0]!;
    await member.kill();
    await load.stop();
    return { cluster, member, load };
  }

  test("by a torn write is truncated there, and no acknowledged write is lost", async () => {
    const { cluster, member, load } = await killUnderLoad();
    const last = frames(member).at(-1)!;
    beginFrame(last);
    member.start();
    await serving(member);
    expect(member.log).toContain("Truncated an incomplete WAL record left by a crash");
    expect(member.log).toContain(String(last.offset + last.bytes));
    await verifyHistory(cluster, load, []);
  });

  test("at its tail loses only the tail", async () => {
    const cluster = await startCluster();
    const member = cluster.members[0]!;
    const kept = new Map<string, string>();
    for (const damage of [truncate, tear]) {
      for (let i = 0; i < 10; i++) {
        const [key, value] = [`/kept/${damage.name}/${i}`, "x".repeat(3000)];
        await put(member, key, value);
        kept.set(key, value);
      }
      await put(member, "/kept/lost", "y".repeat(3000));
      await member.kill();
      damage(frames(member).at(-1)!);
      member.start();
      await serving(member);
      expect(member.log).toContain("Truncated an incomplete WAL record left by a crash");
      expect(await all(member, "/kept/")).toEqual(kept);
    }
  });

  test("in its middle makes the member refuse to start, and name the file and the offset", async () => {
    const { member } = await killUnderLoad();
    const all = frames(member);
    const corrupted = all[Math.floor(all.length / 2)]!;
    flipBit(corrupted);
    member.start();
    expect(await member.ended()).not.toBe(0);
    expect(member.log).toContain(`${corrupted.file}: corrupt at offset ${corrupted.offset}`);
    // Flipping the bit back repairs the log.
    flipBit(corrupted);
    member.start();
    await serving(member);
  });
});

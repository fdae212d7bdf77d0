// Compares the reported database size with Debian's etcd across writes, compaction and
// defragmentation.
//
// @integration
import { describe, expect, test } from "bun:test";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  KV,
  Lease,
  Maintenance,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { startEtcd } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { parseMetrics } from "../../testing/prometheus.ts";
import { eventually } from "../../testing/until.ts";
import { bytes, failure, TestServer } from "../testing/served.ts";

const QUOTA = 8 * 1024 * 1024;
const value = new Uint8Array(64 * 1024);
const ROUNDS = 60;

interface Sizes {
  dbSize: number;
  inUse: number;
}

/** Polls, because etcd commits every 100 ms and only counts a page as free after the next write. */
async function sizesWhen(
  what: string,
  channel: Channel,
  holds: (s: Sizes) => boolean,
  write = false,
): Promise<Sizes> {
  return eventually(async () => {
    if (write) await createClient(KV, channel).put({ key: bytes("other") });
    const { dbSize, dbSizeInUse } = await createClient(Maintenance, channel).status({});
    const sizes = { dbSize: Number(dbSize), inUse: Number(dbSizeInUse) };
    expect(sizes, what).toSatisfy(holds);
    return sizes;
  });
}

async function runLifecycle(channel: Channel, metricsUrl: string) {
  const kv = createClient(KV, channel);
  const maintenance = createClient(Maintenance, channel);
  const history = ROUNDS * value.length;
  const fill = async () => {
    let revision = 0n;
    for (let i = 0; i < ROUNDS; i++)
      revision = (await kv.put({ key: bytes("k"), value: value })).header!.revision;
    return revision;
  };

  const empty = await sizesWhen(
    "a little",
    channel,
    (s) => s.inUse > 0 && s.inUse <= s.dbSize && s.dbSize < 100_000,
  );
  const revision = await fill();
  const full = await sizesWhen(
    "grown",
    channel,
    (s) => s.dbSize >= history && s.inUse >= history && s.inUse <= s.dbSize,
  );
  await kv.compact({ revision, physical: true });
  let compacted = await sizesWhen("freed", channel, (s) => s.inUse < history / 2, true);
  expect(compacted.dbSize).toBeGreaterThanOrEqual(full.dbSize);
  // Wait until the sizes are stable.
  let metrics = new Map() as ReturnType<typeof parseMetrics>;
  for (let before: Sizes | undefined; !Bun.deepEquals(before, compacted);) {
    before = compacted;
    metrics = parseMetrics(await (await fetch(metricsUrl)).text());
    compacted = await sizesWhen("freed", channel, (s) => s.inUse < history / 2);
  }
  const gauge = (name: string) => metrics.get(name)!.samples.get(name);
  expect(gauge("etcd_mvcc_db_total_size_in_bytes")).toBe(compacted.dbSize);
  expect(gauge("etcd_mvcc_db_total_size_in_use_in_bytes")).toBe(compacted.inUse);
  expect(gauge("etcd_server_quota_backend_bytes")).toBe(QUOTA);

  // Freed space is reused.
  const again = await fill();
  const reused = await sizesWhen("used again", channel, (s) => s.inUse >= history);
  expect(reused.dbSize).toBeLessThan(compacted.dbSize * 1.2);
  await kv.compact({ revision: again, physical: true });
  await maintenance.defragment({});
  const reclaimed = await sizesWhen("given back", channel, (s) => s.dbSize < history / 2);
  expect(reclaimed.dbSize).toBeGreaterThan(empty.dbSize);

  // The quota applies to the allocated size, not the size in use.
  let refused: string | undefined;
  for (let i = 0; i < 1000 && !refused; i++)
    refused = await failure(kv.put({ key: bytes("k"), value: value }));
  expect(refused).toBe("ResourceExhausted: etcdserver: mvcc: database space exceeded");
  const overfull = await sizesWhen("full", channel, (s) => s.dbSize > QUOTA - 1024 * 1024);
  const { alarms } = await maintenance.alarm({ action: AlarmRequest_AlarmAction.GET });
  expect(alarms.map((a) => a.alarm)).toEqual([AlarmType.NOSPACE]);
  expect(await failure(createClient(Lease, channel).leaseGrant({ TTL: 60n }))).toBe(refused);
  const now = (await kv.range({ key: bytes("k") })).header!.revision;
  await kv.compact({ revision: now, physical: true });
  await sizesWhen("as large as before", channel, (s) => s.dbSize >= overfull.dbSize);
  await maintenance.defragment({});
  await sizesWhen("given back", channel, (s) => s.dbSize < history / 2);
  const { memberID, alarm } = alarms[0]!;
  await maintenance.alarm({ action: AlarmRequest_AlarmAction.DEACTIVATE, alarm, memberID });
  await kv.put({ key: bytes("k"), value: value });

  const status = await maintenance.status({});
  const { header, leader, raftIndex, raftAppliedIndex, raftTerm, isLearner, errors } = status;
  expect([leader, raftTerm, isLearner, errors]).toEqual([
    header!.memberId,
    header!.raftTerm,
    false,
    [],
  ]);
  expect(raftAppliedIndex).toBeGreaterThan(0n);
  expect(raftIndex).toBeGreaterThanOrEqual(raftAppliedIndex);
  return status;
}

describe("a store's size grows with history, is unchanged by compaction, and shrinks with defragmentation:", () => {
  test("ours", async () => {
    await using served = await TestServer.start({ quotaBackendBytes: QUOTA });
    const status = await runLifecycle(served.channel, `${served.store.address}/metrics`);
    expect(status).toMatchObject({
      dbSizeQuota: BigInt(QUOTA),
      storageVersion: "3.6.0",
      downgradeInfo: { enabled: false, targetVersion: "" },
    });
  });

  test.skipIf(lacks("etcd"))("Debian's etcd", async () => {
    await using etcd = await startEtcd(["--quota-backend-bytes", String(QUOTA)]);
    const [host, port] = etcd.endpoint.split(":") as [string, string];
    using channel = connect({ host, port: Number(port) });
    await runLifecycle(channel, `http://${etcd.endpoint}/metrics`);
  });
});

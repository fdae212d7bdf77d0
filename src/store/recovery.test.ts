// Restarts and membership changes, most with a bug that etcd has fixed.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, createClient } from "../rpc/client.ts";
import { Auth, Cluster, KV, Lease, Maintenance } from "../rpc/gen/etcd/rpc_pb.ts";
import { eventually } from "../testing/until.ts";
import { findInconsistentPeers } from "./member/corrupt.ts";
import type { Store } from "./mod.ts";
import { Members } from "./testing/members.ts";
import { bytes, failure, TestServer } from "./testing/served.ts";

const key = bytes("a");

function clientOf({ address }: Store) {
  const channel = connect({ host: "127.0.0.1", port: Number(new URL(address!).port) });
  return {
    auth: createClient(Auth, channel),
    cluster: createClient(Cluster, channel),
    kv: createClient(KV, channel),
    lease: createClient(Lease, channel),
    maintenance: createClient(Maintenance, channel),
    [Symbol.dispose]: () => void channel.close(),
  };
}

async function addLearner(members: Members, name: string): Promise<bigint> {
  const { member } = await members.leader();
  return (
    await member.changeMembership({ kind: "addLearner", id: 0n, peerUrls: [members.peerUrl(name)] })
  ).id;
}

test("the revision survives a compacted deletion, a defragmentation and a list of alarms (etcd#17865, #14733, #14429)", async () => {
  using stack = new DisposableStack();
  const dataDir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-recovery-")), (dir) =>
    rmSync(dir, { recursive: true }),
  );
  {
    await using s = await TestServer.start({ dataDir });
    await s.kv.put({ key });
    await s.kv.deleteRange({ key });
    await s.kv.compact({ revision: 3n, physical: true });
    await createClient(Maintenance, s.channel).defragment({});
    await createClient(Maintenance, s.channel).alarm({});
  }
  await using s = await TestServer.start({ dataDir });
  expect((await s.kv.put({ key })).header?.revision).toBe(4n);
});

test("--force-new-cluster removes the voters and learners of a snapshot (etcd#20896, #20071)", async () => {
  await using members = await Members.start(["a", "b"], { unsafeNoFsync: true });
  await addLearner(members, "c");
  using a = clientOf(members.get("a"));
  await a.kv.put({ key });
  await a.maintenance.defragment({});
  for (const forceNewCluster of [true, false]) {
    await members.stopAll();
    using alone = clientOf(await members.start("a", { forceNewCluster }));
    await alone.kv.put({ key });
    expect((await alone.cluster.memberList({})).members).toMatchObject([{ name: "a" }]);
  }
});

test("a learner is unready until a follower promotes it under auth, which survives a restart (etcd#19280, #20874, #19563, #20387)", async () => {
  await using members = await Members.start(["a", "b"], {
    unsafeNoFsync: true,
    auth: { bcryptCost: 4 },
  });
  using follower = clientOf(await members.follower());
  const ID = await addLearner(members, "c");
  const store = await members.start("c", { initialClusterState: "existing" });
  using learner = clientOf(store);
  await eventually(async () => expect((await learner.maintenance.status({})).isLearner).toBe(true));
  expect((await fetch(`${store.address}/readyz/non_learner`)).status).toBe(503);
  expect((await learner.kv.range({ key, serializable: true })).count).toBe(0n);
  for (const call of [
    () => learner.kv.range({ key }),
    () => learner.lease.leaseLeases({}),
    () => learner.maintenance.defragment({}),
  ])
    expect(await failure(call())).toContain("not supported for learner");

  const root = { name: "root", password: "pw" };
  await follower.auth.userAdd(root);
  await follower.auth.userGrantRole({ user: "root", role: "root" });
  await follower.auth.authEnable({});
  const { token } = await follower.auth.authenticate(root);
  await eventually(() => follower.cluster.memberPromote({ ID }, { headers: { token } }));
  await eventually(() => expect(store.member.isLearner).toBe(false));
  await members.stop("c");
  const { address } = await members.start("c");
  await eventually(async () => expect((await fetch(`${address}/readyz`)).status).toBe(200));
});

test("members agree right after a compaction, and one without a quorum is live but not healthy (etcd#16048, #13706)", async () => {
  await using members = await Members.start(["a", "b"], { unsafeNoFsync: true });
  await members.leader();
  const { member, address } = members.get("a");
  using a = clientOf(members.get("a"));
  await a.kv.put({ key });
  await a.kv.compact({ revision: 2n });
  expect(await findInconsistentPeers(member)).toEqual([]);
  await members.stop("b");
  await eventually(() => expect(member.consensus.leader).toBe(0n));
  expect(await (await fetch(`${address}/health`)).json()).toEqual({
    health: "false",
    reason: "RAFT NO LEADER",
  });
  expect((await fetch(`${address}/health?serializable=true`)).status).toBe(200);
  const read = { key, serializable: true };
  expect((await a.kv.range(read)).count).toBe(1n);
  expect(await failure(a.kv.range(read, { headers: { hasleader: "true" } }))).toContain(
    "no leader",
  );
});

test("/health excludes an alarm that several members have raised (etcd#13476)", async () => {
  await using s = await TestServer.start();
  const statuses = (...paths: string[]) =>
    Promise.all(paths.map(async (path) => (await fetch(s.store.address + path)).status));
  for (const memberId of [1n, 2n]) await s.store.member.alarm(true, { memberId, kind: "nospace" });
  expect(await statuses("/health", "/health?exclude=NOSPACE", "/readyz")).toEqual([503, 200, 200]);
  await s.store.member.alarm(true, { memberId: 1n, kind: "corrupt" });
  expect(await statuses("/readyz", "/readyz?exclude=data_corruption", "/livez")).toEqual([
    503, 200, 200,
  ]);
  expect(await statuses("/livez/non_learner", "/readyz/non_learner/x")).toEqual([404, 404]);
});

test("a member that lost its data cannot start as a new one, or join without a peer", async () => {
  await using members = await Members.start(["a", "b"], { unsafeNoFsync: true });
  const { membership } = members.get("a").member.state;
  await eventually(() => expect(membership.get(members.id("b"))?.clientUrls).toHaveLength(1));
  await members.stop("b");
  rmSync(members.dataDir("b"), { recursive: true });
  await expect(members.start("b")).rejects.toThrow("has already been bootstrapped");
  await members.stopAll();
  await expect(members.start("b", { initialClusterState: "existing" })).rejects.toThrow(
    "cannot fetch cluster info",
  );
});

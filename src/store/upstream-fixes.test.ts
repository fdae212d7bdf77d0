// Bugs that etcd has fixed since 3.4.23, which the differential tests compare with.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createClient } from "../rpc/client.ts";
import { Cluster, Lease, Maintenance } from "../rpc/gen/etcd/rpc_pb.ts";
import type { CallOptions } from "../rpc/model/types.ts";
import { Members } from "./testing/members.ts";
import { bytes, failure, PERMISSION_DENIED, TestServer, USER_EMPTY } from "./testing/served.ts";

const key = bytes("a");

function nestedPut(value: {
  key: Uint8Array;
  value?: Uint8Array;
  prevKv?: boolean;
  lease?: bigint;
}) {
  const success = [{ request: { case: "requestPut" as const, value } }];
  return { success: [{ request: { case: "requestTxn" as const, value: { success } } }] };
}

test("a watch from a negative revision is accepted, as in kubun 0.5.0 (etcd#20707)", async () => {
  await using s = await TestServer.start();
  expect(await s.watch("a", undefined, {}, -1n)).toEqual({
    id: 0n,
    reason: "",
  });
});

test("a GET is served whatever its content type", async () => {
  await using s = await TestServer.start();
  for (const path of ["/health", "/version", "/readyz"])
    for (const type of ["application/json", "application/proto", "text/plain"]) {
      const response = await fetch(s.store.address + path, { headers: { "content-type": type } });
      expect(response.status).toBe(200);
    }
});

test("the quota counts nested puts, spares reads, and is reported (etcd#22140, #14884, #20790)", async () => {
  await using s = await TestServer.start({ quotaBackendBytes: 100_000 });
  expect(await failure(s.kv.txn(nestedPut({ key, value: new Uint8Array(200_000) })))).toContain(
    "space exceeded",
  );
  const read = await s.kv.txn({ success: [{ request: { case: "requestRange", value: { key } } }] });
  expect(read.succeeded).toBe(true);
  expect((await createClient(Maintenance, s.channel).status({})).dbSizeQuota).toBe(100_000n);
});

test("a transaction that fails writes nothing (etcd#18799)", async () => {
  await using s = await TestServer.start();
  const success = [{ key }, { key: bytes("b"), lease: 7n }].flatMap(
    (put) => nestedPut(put).success,
  );
  expect(await failure(s.kv.txn({ success }))).toContain("lease not found");
  expect((await s.kv.range({ key })).count).toBe(0n);
});

test("a watch from the compacted revision gets its deletion (etcd#19249, #18474)", async () => {
  await using s = await TestServer.start();
  await s.kv.put({ key });
  const { revision } = (await s.kv.deleteRange({ key })).header!;
  await s.kv.compact({ revision, physical: true });
  expect(await firstEvents(s, Number(revision))).toMatchObject([
    { kv: { modRevision: Number(revision) } },
  ]);
});

test("a watch from a future revision gets no earlier event (etcd#20286)", async () => {
  await using s = await TestServer.start();
  const events = firstEvents(s, 4);
  for (let i = 0; i < 3; i++) await s.kv.put({ key });
  expect(await events).toMatchObject([{ kv: { modRevision: 4 } }]);
});

const firstEvents = ({ store }: TestServer, startRevision: number): Promise<unknown> =>
  new Promise((resolve, reject) =>
    store.member.watches.add(
      { key, startRevision },
      { events: resolve, compacted: reject, closed: reject, caughtUp() {} },
    ),
  );

test("a learner that never started is promoted neither on request nor by an update (etcd#15096, #21736)", async () => {
  await using members = await Members.start(["a"]);
  const { member } = await members.leader();
  const { id } = await member.changeMembership({
    kind: "addLearner",
    id: 0n,
    peerUrls: [members.peerUrl("b")],
  });
  await expect(member.changeMembership({ kind: "promote", id, peerUrls: [] })).rejects.toThrow(
    "in sync",
  );
  await member.propose({ type: "memberUpdate", id, peerUrls: [members.peerUrl("c")] });
  expect(member.state.membership.isLearner(id)).toBe(true);
});

describe("with auth", () => {
  let s: TestServer;
  let alice: CallOptions;
  let root: CallOptions;
  beforeAll(async () => {
    s = await TestServer.start();
    await createClient(Lease, s.channel).leaseGrant({ ID: 7n, TTL: 100n });
    await s.kv.put({ key: bytes("secret"), lease: 7n });
    await s.enableAuthWithUsers();
    root = await s.token("root", "pw");
    await s.auth.roleGrantPermission({ name: "r", perm: { key: bytes("one") } }, root);
    alice = await s.token("alice", "apw");
  });
  afterAll(() => s[Symbol.asyncDispose]());

  test("nested puts are authorized, with their prevKv and lease (etcd#21681, CVE-2026-33343)", async () => {
    for (const put of [
      { key: bytes("secret") },
      { key: bytes("w"), prevKv: true },
      { key, lease: 7n },
    ])
      expect(await failure(s.kv.txn(nestedPut(put), alice))).toBe(PERMISSION_DENIED);
  });

  test("a permission for one key allows no watch from that key on (etcd 3.6.14)", async () => {
    expect((await s.watch("one", undefined, alice)).reason).toBe("");
    expect((await s.watch("one", "\0", alice)).reason).toContain("permission denied");
  });

  test("a refused watch does not have the ID 0 (etcd#14563, #14547)", async () => {
    expect(await s.watch("a", undefined, { headers: { token: "old.1" } })).toEqual({
      id: -1n,
      reason: expect.stringContaining("invalid auth token"),
    });
  });

  test("a lease's keys need read permission (etcd#15815)", async () => {
    const asked = createClient(Lease, s.channel).leaseTimeToLive({ ID: 7n, keys: true }, alice);
    expect(await failure(asked)).toBe(PERMISSION_DENIED);
  });

  test("members, alarms and the status need a user, but not root (etcd#21549, #21811, CVE-2026-33413)", async () => {
    const maintenance = createClient(Maintenance, s.channel);
    for (const call of [
      createClient(Cluster, s.channel).memberList,
      maintenance.alarm,
      maintenance.status,
    ]) {
      expect(await failure(call({}, alice))).toBeUndefined();
      expect(await failure(call({}))).toBe(USER_EMPTY);
    }
  });

  test("a permission cannot have an empty range (etcd#15619)", async () => {
    const perm = { key: bytes("b"), rangeEnd: key };
    expect(await failure(s.auth.roleGrantPermission({ name: "r", perm }, root))).toContain(
      "invalid auth management",
    );
  });
});

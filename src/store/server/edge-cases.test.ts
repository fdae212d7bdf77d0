// Error paths and unusual requests. The expected results are those of etcd 3.6.14.
import { expect, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { RequestQueue } from "../../client/etcd/grpc-endpoints.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { connect, createClient } from "../../rpc/client.ts";
import {
  AlarmType,
  Auth,
  KV,
  Lease,
  Maintenance,
  Watch,
  type WatchRequestSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { until } from "../../testing/until.ts";
import type { Store } from "../mod.ts";
import { Members } from "../testing/members.ts";
import { bytes, failure, INVALID_TOKEN, TestServer } from "../testing/served.ts";
import { WatchStream } from "../testing/watch-stream.ts";

const key = bytes("a");
const AUTH_FAILED = "authentication failed, invalid user ID or password";

function dial({ address }: Store) {
  const { hostname, port } = new URL(address!);
  return connect({ host: hostname, port: Number(port) });
}

test("a CORRUPT alarm stops compaction and leases, so that no data is deleted", async () => {
  const clock = new SimulatedClock();
  await using s = await TestServer.start({ clock });
  const lease = createClient(Lease, s.channel);
  const maintenance = createClient(Maintenance, s.channel);
  await lease.leaseGrant({ ID: 7n, TTL: 10n });
  await s.kv.put({ key, lease: 7n });
  const alarm = { alarm: AlarmType.CORRUPT, memberID: 5n };
  await maintenance.alarm({ ...alarm, action: 1 });
  expect(await failure(maintenance.alarm({ ...alarm, action: 9 as never }))).toContain("action 9");
  const corrupt = "DataLoss: etcdserver: corrupt cluster";
  expect(await failure(s.kv.compact({ revision: 2n }))).toBe(corrupt);
  expect(await failure(lease.leaseGrant({ TTL: 10n }))).toBe(corrupt);
  expect(await failure(lease.leaseRevoke({ ID: 7n }))).toBe(corrupt);
  clock.advance(20_000);
  expect((await s.kv.range({ key })).count).toBe(1n);

  await maintenance.alarm({ ...alarm, action: 2 });
  await until("the lease to expire", async () => {
    clock.advance(500);
    return (await s.kv.range({ key })).count === 0n;
  });
});

test("a comparison with an unknown result or target is rejected, unlike in etcd", async () => {
  await using s = await TestServer.start();
  for (const unknown of [{ result: 9 as never }, { target: 9 as never }])
    expect(await failure(s.kv.txn({ compare: [{ key, ...unknown }] }))).toStartWith(
      "InvalidArgument: etcdserver: unknown result",
    );
});

test("without a quorum, a serializable transaction is served, alarms are not, and a half-closed require-leader watch ends", async () => {
  await using members = await Members.start(["a", "b"]);
  const follower = await members.follower();
  using channel = dial(follower);
  const kv = createClient(KV, channel);
  await kv.put({ key });
  const requests = new RequestQueue<MessageInitShape<typeof WatchRequestSchema>>();
  requests.push({ requestUnion: { case: "createRequest", value: { key } } });
  requests.end();
  const watch = createClient(Watch, channel).watch(requests, { headers: { hasleader: "true" } });
  const responses = watch[Symbol.asyncIterator]();
  expect((await responses.next()).value.created).toBe(true);
  await members.stop(follower === members.get("a") ? "b" : "a");
  expect(await failure(responses.next())).toBe("Unavailable: etcdserver: no leader");

  const read = (serializable: boolean) =>
    kv.txn({ success: [{ request: { case: "requestRange", value: { key, serializable } } }] });
  expect((await read(true)).succeeded).toBe(true);
  const refused = [read(false), createClient(Maintenance, channel).alarm({})].map(failure);
  for (const error of await Promise.all(refused)) expect(error).toStartWith("Unavailable");
});

test("canceling a watch that a compaction has ended is acknowledged", async () => {
  await using s = await TestServer.start();
  for (let i = 0; i < 3; i++) await s.kv.put({ key });
  await s.kv.compact({ revision: 4n });
  using stream = await WatchStream.open(s.channel);
  stream.send({ case: "createRequest", value: { key, startRevision: 2n, watchId: 5n } });
  await stream.until("compacted", (r) => r.compactRevision === 4n);
  await stream.takeResponses();
  for (let i = 0; i < 2; i++) stream.send({ case: "cancelRequest", value: { watchId: 5n } });
  stream.send({ case: "progressRequest", value: {} });
  await stream.until("progress", (r) => r.watchId === -1n);
  expect(await stream.takeResponses()).toMatchObject([
    ["canceled 5", [{ compactRevision: "0" }]],
    ["progress -1", [{}]],
  ]);
});

test("a restart invalidates simple tokens, and extends leases by an election timeout", async () => {
  const clock = new SimulatedClock();
  await using s = await TestServer.start({ clock });
  await createClient(Lease, s.channel).leaseGrant({ ID: 7n, TTL: 1000n });
  await s.enableAuthWithUsers();
  const expired = await s.token("alice", "apw");
  clock.advance(301_000);
  expect(await failure(s.kv.range({ key }, expired))).toBe(INVALID_TOKEN);

  await s.store.reopen(() => {});
  using channel = dial(s.store);
  const kv = createClient(KV, channel);
  expect(await failure(kv.range({ key }, expired))).toBe(INVALID_TOKEN);
  const { token } = await createClient(Auth, channel).authenticate({
    name: "root",
    password: "pw",
  });
  const headers = { token: `Bearer ${token}` };
  const { TTL } = await createClient(Lease, channel).leaseTimeToLive({ ID: 7n }, { headers });
  expect(TTL).toBe(1001n);
});

test("changing a password to an empty one ends logins by password", async () => {
  await using s = await TestServer.start();
  await s.enableAuthWithUsers();
  await s.auth.userChangePassword({ name: "alice" }, await s.token("root", "pw"));
  for (const password of ["", "apw"])
    expect(await failure(s.token("alice", password))).toContain(AUTH_FAILED);
});

test("an empty --auth-token allows no login by password", async () => {
  await using s = await TestServer.start({ auth: { bcryptCost: 4, token: { kind: "none" } } });
  await s.enableAuthWithUsers();
  expect(await failure(s.token("root", "pw"))).toContain(AUTH_FAILED);
});

// One member's fault stays with that member. test/store/one-bad-disk.test.ts has real disks.
import { expect, test } from "bun:test";
import { rmSync, truncateSync } from "node:fs";
import { connect, createClient } from "../rpc/client.ts";
import { KV } from "../rpc/gen/etcd/rpc_pb.ts";
import { until } from "../testing/until.ts";
import type { Store } from "./mod.ts";
import { addressOf } from "./peer/url.ts";
import { Members } from "./testing/members.ts";

const key = Buffer.from("key");
const put = (store: Store) => store.client().txn([], [{ type: "put", key, value: key }]);

test.each(["nospace", "corrupt"] as const)("a %s alarm ends with its member", async (kind) => {
  await using members = await Members.start(["a", "b", "c"]);
  const leader = await members.leader();
  const { memberId } = (await members.follower()).member.identity;
  await leader.member.alarm(true, { memberId, kind });
  await expect(put(leader)).rejects.toThrow();
  await leader.member.changeMembership({ kind: "remove", id: memberId, peerUrls: [] });
  await put(leader);
});

test("a former member's alarm in existing data is cleared, and what it refused stays refused", async () => {
  await using members = await Members.start(["a"]);
  await members.get("a").member.alarm(true, { memberId: 99n, kind: "nospace" });
  await expect(put(members.get("a"))).rejects.toThrow("database space exceeded");
  await members.stop("a");
  expect((await put(await members.start("a"))).revision).toBe(2);
});

test.each<[string, (path: string) => void]>([
  ["cut short", (path) => truncateSync(path, 40)],
  ["missing", (path) => rmSync(path)],
])("a leader whose snapshot is %s writes it again for a new member", async (_, damage) => {
  await using members = await Members.start(["a", "b"]);
  const leader = await members.leader();
  await put(leader);
  damage((await leader.member.snapshots.save()).path);
  await leader.member.changeMembership({ kind: "add", id: 0n, peerUrls: [members.peerUrl("c")] });
  const { member } = await members.start("c", { initialClusterState: "existing" });
  await until("the data", () => member.state.mvcc.revision === 2);
});

test("a member serves no read before it has joined, and afterwards also without a quorum", async () => {
  await using members = new Members({ electionTimeout: 200 });
  const read = async ({ address }: Store): Promise<number> => {
    using channel = connect(addressOf(address!));
    return (await createClient(KV, channel).range({ key, serializable: true })).kvs.length;
  };
  members.peerUrl("b");
  const a = await members.start("a");
  expect(await read(a).catch(String)).toContain("request timed out");
  await members.start("b");
  await a.joined;
  for (let i = 0; i < 2; i++) await put(a);
  await members.stopAll();
  expect(await read(await members.start("a"))).toBe(1);
});

test("members that restart with a larger quota accept writes once they have waited for the alarm", async () => {
  const names = ["a", "b", "c"];
  await using members = await Members.start(names, { quotaBackendBytes: 1_000_000 });
  const large = { type: "put", key, value: new Uint8Array(1_000_000) } as const;
  await expect((await members.leader()).client().txn([], [large])).rejects.toThrow(
    "space exceeded",
  );
  await members.stopAll();
  const options = { quotaBackendBytes: 10_000_000, autoMaintenance: true };
  const stores = await Promise.all(names.map((name) => members.start(name, options)));
  await members.leader();
  for (const store of stores) {
    await store.client().range(key);
    await store.waitForDisarm();
    expect((await put(store)).succeeded).toBe(true);
  }
});

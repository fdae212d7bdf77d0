// Tests the peer metrics.
//
// @integration
import { expect, test } from "bun:test";
import { parseMetrics } from "../../testing/prometheus.ts";
import { eventually, until } from "../../testing/until.ts";
import type { Store } from "../mod.ts";
import { Members } from "../testing/members.ts";
import { bytes } from "../testing/served.ts";

const scrape = async (store: Store) =>
  parseMetrics(await (await fetch(`${store.address}/metrics`)).text());

test("bytes, round trips, disconnects and snapshots are counted per peer", async () => {
  await using members = await Members.start(["a", "b", "c"], {
    catchUpEntries: 100,
    heartbeatInterval: 100,
    electionTimeout: 2000,
  });
  const leader = await members.leader();
  const stopped = [...members.stores].find(([, store]) => store !== leader)![0];
  const [own, other] = [leader.member.identity.memberId, members.id(stopped)].map((id) =>
    id.toString(16),
  );
  const value = async (store: Store, name: string, labels = "") =>
    (await scrape(store))
      .get(name.replace(/_(count|sum|bucket)$/, ""))
      ?.samples.get(`${name}${labels}`);

  const to = `{To="${other}"}`;
  await until(
    "a round trip is measured",
    async () => (await value(leader, "etcd_network_peer_round_trip_time_seconds_count", to)) ?? 0,
  );
  const seconds = await value(leader, "etcd_network_peer_round_trip_time_seconds_sum", to);
  expect(seconds).toBeGreaterThan(0);
  // In seconds, so no more than this process has run.
  expect(seconds).toBeLessThan(process.uptime());
  expect(await value(leader, "etcd_network_peer_sent_bytes_total", to)).toBeGreaterThan(0);
  expect(
    await value(members.get(stopped), "etcd_network_peer_received_bytes_total", `{From="${own}"}`),
  ).toBeGreaterThan(0);
  const labels = `{Local="${own}",Remote="${other}"}`;
  expect(await value(leader, "etcd_network_active_peers", labels)).toBe(1);
  const disconnects = (await value(leader, "etcd_network_disconnected_peers_total", labels)) ?? 0;

  await members.stop(stopped);
  await until(
    "the connection is gone",
    async () => (await value(leader, "etcd_network_active_peers", labels)) === 0,
  );
  expect(await value(leader, "etcd_network_disconnected_peers_total", labels)).toBeGreaterThan(
    disconnects,
  );
  // The leader keeps log entries for a follower while it is active.
  await until("it is given up", () =>
    leader.member.consensus.followers.some((f) => f.id.toString(16) === other && !f.active),
  );
  const client = leader.client();
  // Write more than the catch-up limit.
  for (let round = 0; round < 40; round++) {
    const put = (i: number) =>
      client.txn([], [{ type: "put", key: bytes(`k${i}`), value: bytes("value") }]);
    await Promise.all(Array.from({ length: 250 }, (_, i) => put(i)));
  }
  const restarted = await members.start(stopped);
  await until(
    "it has all",
    () => restarted.member.state.mvcc.revision === leader.member.state.mvcc.revision,
  );
  const sent = async () => (await value(leader, "etcd_network_snapshot_send_success", to)) ?? 0;
  await until("a snapshot is sent", async () => (await sent()) > 0);
  await eventually(async () =>
    expect(await value(leader, "etcd_network_snapshot_send_total_duration_seconds_count", to)).toBe(
      await sent(),
    ),
  );
  await eventually(async () =>
    expect(await value(leader, "etcd_network_snapshot_send_inflights_total", to)).toBe(0),
  );
  const from = `{From="${own}"}`;
  expect(await value(restarted, "etcd_network_snapshot_receive_success", from)).toBeGreaterThan(0);
  expect(await value(restarted, "etcd_network_snapshot_receive_inflights_total", from)).toBe(0);
  expect(await value(restarted, "etcd_snap_db_save_total_duration_seconds_count")).toBeGreaterThan(
    0,
  );
  expect(await value(restarted, "etcd_snap_db_fsync_duration_seconds_count")).toBeGreaterThan(0);
  await leader.member.snapshot();
  expect(await value(leader, "etcd_snap_fsync_duration_seconds_count")).toBeGreaterThan(0);
  expect(
    await value(leader, "etcd_debugging_snap_save_marshalling_duration_seconds_count"),
  ).toBeGreaterThan(0);
});

/** The series that etcd-mixin uses for a single member. `up` comes from Prometheus. */
const mixin = [
  "etcd_server_has_leader",
  "etcd_server_leader_changes_seen_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_quota_backend_bytes",
  "etcd_mvcc_db_total_size_in_bytes",
  "etcd_mvcc_db_total_size_in_use_in_bytes",
  "etcd_disk_wal_fsync_duration_seconds_bucket",
  "etcd_disk_backend_commit_duration_seconds_bucket",
  "etcd_network_client_grpc_received_bytes_total",
  "etcd_network_client_grpc_sent_bytes_total",
  "grpc_server_started_total",
  "grpc_server_handled_total",
  "grpc_server_handling_seconds_bucket",
  "process_resident_memory_bytes",
];

test("the series of etcd-mixin's alerts and dashboard exist", async () => {
  await using members = await Members.start(["a"], { timeCalls: true });
  const families = await scrape(await members.leader());
  const series = new Set(
    [...families.values()].flatMap((f) => [...f.samples.keys()].map((s) => s.replace(/\{.*/, ""))),
  );
  expect(mixin.filter((name) => !series.has(name))).toEqual([]);
});

// Leases across leader failures: none expires early, renewed leases never expire, and the others do.
import { afterEach, describe, expect, test } from "bun:test";
import { EtcdClient } from "../../src/client/etcd-grpc.ts";
import { allServing, leaderOf, serving } from "./support/checks.ts";
import { StoreCluster } from "./support/cluster.ts";
import { until } from "./support/commands.ts";
import { kind, others, timing } from "./support/scenario.ts";
import { bytes, Watcher } from "./support/watcher.ts";

const open: AsyncDisposable[] = [];
afterEach(async () => {
  for (const o of open.splice(0).reverse()) await o[Symbol.asyncDispose]();
});

describe(`leases of three members of ${kind}`, () => {
  test("survive leader failures, never expire early, and expire when not renewed", async () => {
    const cluster = await StoreCluster.create({ kind, flags: timing });
    open.push(cluster);
    await allServing(cluster);
    const client = new EtcdClient({ endpoints: cluster.endpoints });
    open.push({ [Symbol.asyncDispose]: () => client.close() });
    const put = (key: string, lease: bigint) => client.txn([], [{ type: "put", key: bytes(key), value: bytes("x"), lease }]);

    /** These leases are not renewed. */
    const abandoned: { key: string; granted: number; ttl: number; ended?: number }[] = [];
    for (const ttl of [2, 3, 5]) {
      const granted = performance.now();
      const lease = await client.leaseGrant(ttl);
      const key = `/lease/left-${ttl}`;
      await put(key, lease.id);
      abandoned.push({ key, granted, ttl: lease.ttl });
    }
    const renewed = await client.leaseGrant(10);
    await put("/lease/kept", renewed.id);
    const watcher = new Watcher(cluster.endpoints, "/lease/");
    open.push({ [Symbol.asyncDispose]: () => watcher.stop() });
    /** The watch gives an upper bound on when each key was deleted. */
    const ended = () => watcher.changes.filter((c) => c.value === null).map((c) => c.key);
    const recordExpiries = () => {
      for (const l of abandoned) if (l.ended === undefined && ended().includes(l.key)) l.ended = performance.now();
    };

    let renewing = true;
    let responses = 0;
    const renewer = (async () => {
      while (renewing) {
        // Renewals may fail during an election.
        await client.leaseKeepAlive(renewed.id).then(
          () => responses++,
          (error: Error) => expect(error.message).not.toContain("lease not found"),
        );
        recordExpiries();
        await Bun.sleep(20);
      }
    })();
    try {
      for (let round = 0; round < 3; round++) {
        const leader = await leaderOf(cluster);
        await leader.kill();
        await leaderOf(cluster, others(cluster, leader));
        const before = responses;
        await until("the lease to be kept by the next leader", () => responses > before);
        leader.start();
        await serving(leader);
      }
      await until("the leases that nobody keeps to end", () => {
        recordExpiries();
        return abandoned.every((l) => l.ended !== undefined);
      });
    } finally {
      renewing = false;
      await renewer;
    }
    for (const { key, granted, ttl, ended } of abandoned) expect([key, ended! - granted >= ttl * 1000]).toEqual([key, true]);
    expect(ended()).not.toContain("/lease/kept");
    expect((await client.range(bytes("/lease/kept"))).count).toBe(1);
    await client.leaseRevoke(renewed.id);
    expect((await client.range(bytes("/lease/kept"))).count).toBe(0);
  });
});

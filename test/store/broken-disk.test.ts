// Disks that fail underneath: EIO from the kernel, with real processes.
import { afterEach, describe, expect, test } from "bun:test";
import { createClient } from "../../src/rpc/client.ts";
import { KV, Maintenance } from "../../src/rpc/gen/etcd/rpc_pb.ts";
import type { RpcError } from "../../src/rpc/model/types.ts";
import { lacks } from "../../src/testing/needs.ts";
import { DEADLINE, until } from "../../src/testing/until.ts";
import {
  allServing,
  leaderOf,
  serving,
  statusOf,
  verifyHistory,
  withChannel,
} from "./support/checks.ts";
import { type Member, StoreCluster } from "./support/cluster.ts";
import { failingDisks } from "./support/failing-disk.ts";
import { elected, kind, others, scenarios, smallLog } from "./support/scenario.ts";
import { bytes, endOf, text } from "./support/watcher.ts";

const { scenario, end } = scenarios();
afterEach(end);

const put = (m: Member, key: string) =>
  withChannel(m.endpoint, (c) =>
    createClient(KV, c).put({ key: bytes(key), value: bytes(key) }, { timeout: DEADLINE }),
  );
const count = async (m: Member) => {
  const range = {
    key: bytes("/broken/"),
    rangeEnd: endOf("/broken/"),
    countOnly: true,
    serializable: true,
  };
  return Number(
    (await withChannel(m.endpoint, (c) => createClient(KV, c).range(range, { timeout: DEADLINE })))
      .count,
  );
};

describe.skipIf(lacks(...failingDisks, ["kubun's store", kind === "kubun"]))(
  "a disk that fails",
  () => {
    test("stops a follower, then the leader, and each catches up once its disk works", async () => {
      const { cluster, load, watchers } = await scenario({ failingDisks: true });
      for (const role of ["follower", "leader"]) {
        const leader = await leaderOf(cluster);
        const victim = role === "leader" ? leader : others(cluster, leader)[0]!;
        const rest = others(cluster, victim);
        const disk = cluster.disks[cluster.members.indexOf(victim)]!;
        // Without a journal, a directory whose first block is never written stays corrupt.
        disk.flush();
        disk.fail();
        expect([role, await victim.ended()]).not.toEqual([role, 0]);
        expect(victim.log).toMatch(/EIO|input\/output error/);
        await elected(cluster, rest);
        await load.progress(50);
        watchers[0]!.hop();
        // A restart fails too.
        victim.start();
        expect([role, await victim.ended()]).not.toEqual([role, 0]);
        await load.progress(50);

        disk.heal();
        victim.start();
        await until(
          "its start or its end",
          () => !victim.running || victim.log.includes("Ready to serve"),
        );
        if (!victim.running) {
          // The kernel may make the file unreadable for every program.
          expect(victim.log).toMatch(/\.wal can't be read \(EIO\).*remount its file system/);
          disk.remount();
          victim.start();
        }
        await serving(victim);
        await load.progress(20, victim.index);
        // At startup the member must have synced what was only in the page cache.
        await victim.kill();
        disk.remount();
        victim.start();
        await serving(victim);
        await load.progress(20, victim.index);
      }
      await verifyHistory(cluster, load, watchers);
    });

    test("leaves a single member serving reads and explaining why writes fail", async () => {
      await using cluster = await StoreCluster.create({ kind, members: 1, failingDisks: true });
      await allServing(cluster);
      const [member, disk] = [cluster.members[0]!, cluster.disks[0]!];
      let acknowledged = 0;
      while (acknowledged < 20) await put(member, `/broken/${acknowledged++}`);
      disk.flush();
      disk.fail();
      for (let n = 0; n < 3; n++) {
        const refused = (await put(member, `/refused/${n}`).catch((e: unknown) => e)) as RpcError;
        expect(refused.message).toBe("etcdserver: write-ahead log failed");
      }
      expect(await count(member)).toBe(acknowledged);
      expect((await statusOf(member)).errors.join()).toContain("EIO");
      const health = (await (await fetch(`${member.clientUrl}/health`)).json()) as {
        health: string;
      };
      expect(health.health).toBe("false");
      expect((await fetch(`${member.clientUrl}/readyz`)).status).toBe(503);

      await member.stop();
      disk.heal();
      disk.remount();
      member.start();
      await serving(member);
      expect(await count(member)).toBe(acknowledged);
      await put(member, `/broken/${acknowledged++}`);
      expect(
        (
          await withChannel(member.endpoint, (c) =>
            createClient(Maintenance, c).alarm({}, { timeout: DEADLINE }),
          )
        ).alarms,
      ).toEqual([]);
    });

    test("loses no acknowledged write in repeated power cuts", async () => {
      await using cluster = await StoreCluster.create({
        kind,
        members: 1,
        failingDisks: true,
        flags: smallLog,
      });
      const [member, disk] = [cluster.members[0]!, cluster.disks[0]!];
      const acknowledged = new Set<string>();
      for (let round = 0; round < 3; round++) {
        await serving(member);
        const before = acknowledged.size;
        let on = true;
        const clients = Array.from({ length: 8 }, async (_, client) => {
          for (let n = 0; on; n++) {
            const key = `/broken/${round}-${client}-${n}`;
            await put(member, key).then(
              () => on && acknowledged.add(key),
              () => (on = false),
            );
          }
        });
        // Enough writes to rotate the log and take snapshots.
        await until("writes", () => acknowledged.size >= before + 150 + round * 20);
        disk.cut();
        on = false;
        await member.kill();
        await Promise.all(clients);
        disk.restore();
        member.start();
        await serving(member);
        const range = { key: bytes("/broken/"), rangeEnd: endOf("/broken/"), keysOnly: true };
        const { kvs } = await withChannel(member.endpoint, (c) =>
          createClient(KV, c).range(range, { timeout: DEADLINE }),
        );
        const found = new Set(kvs.map((kv) => text(kv.key)));
        expect([...acknowledged].filter((key) => !found.has(key))).toEqual([]);
      }
    });
  },
);

// Members are killed, frozen and partitioned while clients read and write. The history must stay
// linearizable.
//
// @long
// @reads src/store/

import { afterEach, describe, expect, test } from "bun:test";
import { NO_FSYNC } from "../../src/testing/etcd.ts";
import { lacks } from "../../src/testing/needs.ts";
import { until } from "../../src/testing/until.ts";
import { allServing, leaderOf, serving, statusOf, verifyHistory } from "./support/checks.ts";
import type { Member, StoreCluster } from "./support/cluster.ts";
import { RETRY_ERRORS } from "./support/commands.ts";
import { elected, kind, others, scenarios, smallLog } from "./support/scenario.ts";

const { scenario, compactedScenario, end } = scenarios();
afterEach(end);

describe(`three members of ${kind}`, () => {
  test("stay linearizable while the leader is killed repeatedly", async () => {
    const { cluster, load, watchers } = await scenario();
    for (let round = 0; round < 4; round++) {
      const leader = await leaderOf(cluster);
      await leader.kill();
      await elected(cluster, others(cluster, leader));
      await load.progress(50);
      watchers[0]!.hop();
      leader.start();
      await serving(leader);
      await load.progress(20, leader.index);
    }
    await verifyHistory(cluster, load, watchers);
  });

  test("agree on compaction while the leader is killed or frozen repeatedly", async () => {
    const { cluster, load, watchers, compaction } = await compactedScenario({ flags: smallLog });
    for (const fault of ["SIGKILL", "SIGSTOP", "SIGKILL"] as const) {
      const leader = await leaderOf(cluster);
      leader.signal(fault);
      if (fault === "SIGKILL") await leader.ended();
      await elected(cluster, others(cluster, leader));
      await load.progress(50);
      await compaction.progress(2);
      watchers[0]!.hop();
      if (fault === "SIGKILL") leader.start();
      else leader.signal("SIGCONT");
      await serving(leader);
      await load.progress(20, leader.index);
    }
    await verifyHistory(cluster, load, watchers, compaction);
  });

  test("come back from being killed all at once", async () => {
    const { cluster, load, watchers } = await scenario();
    for (let round = 0; round < 2; round++) {
      await Promise.all(cluster.members.map((m) => m.kill()));
      for (const m of cluster.members) m.start();
      await allServing(cluster);
      await load.progress(50);
    }
    await verifyHistory(cluster, load, watchers);
  });

  test("replace a leader that is frozen past the election timeout, which rejoins as a follower", async () => {
    const { cluster, load, watchers } = await scenario();
    for (let round = 0; round < 2; round++) {
      const leader = await leaderOf(cluster);
      leader.signal("SIGSTOP");
      const next = await elected(cluster, others(cluster, leader));
      expect(next.name).not.toBe(leader.name);
      await load.progress(50);
      leader.signal("SIGCONT");
      await serving(leader);
      await load.progress(20, leader.index);
    }
    await verifyHistory(cluster, load, watchers);
  });
});

describe.skipIf(lacks("root", "ip", "nft"))(`three members of ${kind} on separate hosts`, () => {
  /** Ways to partition a member from both others. */
  const cuts: [what: string, cut: (c: StoreCluster, m: Member) => void][] = [
    [
      "is cut off",
      (c, m) =>
        c.hosts!.isolate(
          m.index,
          others(c, m).map((o) => o.index),
        ),
    ],
    ["cannot send", (c, m) => others(c, m).forEach((o) => c.hosts!.cutOneWay(m.index, o.index))],
    ["cannot receive", (c, m) => others(c, m).forEach((o) => c.hosts!.cutOneWay(o.index, m.index))],
  ];

  test("replace a partitioned leader, which rejoins as a follower", async () => {
    const { cluster, load, watchers } = await scenario({ hosts: true });
    for (const [what, cut] of cuts) {
      const leader = await leaderOf(cluster);
      cut(cluster, leader);
      const next = await elected(cluster, others(cluster, leader));
      expect([what, next.name]).not.toEqual([what, leader.name]);
      await load.progress(50, next.index);
      cluster.hosts!.heal();
      await serving(leader);
      await load.progress(20, leader.index);
      watchers[0]!.hop();
    }
    await verifyHistory(cluster, load, watchers);
  });

  test("report compaction to the watches of a partitioned member", async () => {
    const { cluster, load, watchers, compaction } = await compactedScenario({
      hosts: true,
      flags: smallLog,
    });
    // The member with the pinned watch.
    const isolated = cluster.members[0]!;
    const pinned = watchers[1]!;
    cuts[0]![1](cluster, isolated);
    const rest = others(cluster, isolated);
    const leader = await elected(cluster, rest);
    const seen = pinned.last;
    await load.progress(200, leader.index);
    await compaction.progress(2);
    await until("more to be compacted than it has seen", () => compaction.acknowledged > seen + 1);
    cluster.hosts!.heal();
    await serving(isolated);
    // etcd 3.4 catches it up from the log.
    if (kind === "kubun") {
      expect(isolated.log).toContain("Installed snapshot from leader");
      await until("the watch at it to be told", () => pinned.compactions.length > 0);
    }
    await load.progress(20, isolated.index);
    await verifyHistory(cluster, load, watchers, compaction);
  });

  test("keep their leader when a follower is cut off, and when it comes back", async () => {
    // A long timeout, so that a pause on a busy machine causes no election.
    const { cluster, load, watchers } = await scenario({
      hosts: true,
      flags: ["--election-timeout", "2000", NO_FSYNC],
    });
    const leader = await leaderOf(cluster);
    const follower = others(cluster, leader)[0]!;
    for (const [, cut] of cuts) {
      cut(cluster, follower);
      const missed = load.unanswered;
      await until("the follower's clients to go without answers", () => load.unanswered > missed);
      await until(
        "the follower to miss its leader",
        async () => (await statusOf(follower)).leader === 0n,
        RETRY_ERRORS,
      );
      await load.progress(50, leader.index);
      cluster.hosts!.heal();
      await serving(follower);
      await load.progress(20, follower.index);
    }
    expect((await leaderOf(cluster)).name).toBe(leader.name);
    await verifyHistory(cluster, load, watchers);
  });
});

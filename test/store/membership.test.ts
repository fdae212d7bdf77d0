// Members are added, removed and replaced while clients read and write.

import { afterEach, describe, expect, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { until } from "../../src/testing/until.ts";
import { leaderOf, readOnce, statusOf, verifyHistory } from "./support/checks.ts";
import type { Member } from "./support/cluster.ts";
import { RETRY_ERRORS } from "./support/commands.ts";
import { addMember, idOf, moveLeader, promote, removeMember } from "./support/members.ts";
import { kind, others, scenarios } from "./support/scenario.ts";
import { flipBit, frames } from "./support/wal-damage.ts";

const { scenario, end } = scenarios();
afterEach(end);

/** Waits until a removed member stops serving. */
const waitUntilRemoved = (m: Member) =>
  until(
    `${m.name} to stop serving`,
    async () =>
      !m.running ||
      (await readOnce(m).then(
        () => false,
        () => true,
      )),
    { ...RETRY_ERRORS, details: () => m.log.slice(-2000) },
  );

describe(`three members of ${kind} under load`, () => {
  test("add a learner, promote it, and survive the removal of the leader", async () => {
    const { cluster, load, watchers } = await scenario(
      { flags: ["--snapshot-count", "100"] },
      [1, 2],
    );
    const before = cluster.members.slice();
    const learner = await addMember(cluster, before[1]!, { learner: true });
    expect(
      await until("the learner to say so", async () => (await statusOf(learner)).isLearner, {
        ...RETRY_ERRORS,
        details: () => cluster.logs(),
      }),
    ).toBe(true);
    await load.progress(30);
    await promote(before[1]!, learner);
    expect((await statusOf(learner)).isLearner).toBe(false);
    await load.progress(30);

    const leader = await leaderOf(cluster);
    const rest = others(cluster, leader);
    await removeMember(rest[0]!, await idOf(leader));
    await waitUntilRemoved(leader);
    await leader.kill();
    cluster.members.splice(cluster.members.indexOf(leader), 1);
    await leaderOf(cluster);
    watchers[0]!.hop();
    if (leader.index === 1) watchers[1]!.hop();
    await load.progress(50);
    await verifyHistory(cluster, load, watchers);
  });

  test("transfer leadership without losing a write", async () => {
    const { cluster, load, watchers } = await scenario();
    for (let round = 0; round < 6; round++) {
      const leader = await leaderOf(cluster);
      const next = others(cluster, leader)[round % 2]!;
      await moveLeader(next);
      expect((await leaderOf(cluster)).name).toBe(next.name);
      await load.progress(20);
    }
    await verifyHistory(cluster, load, watchers);
  });

  test.skipIf(lacks(["kubun's log format", kind === "kubun"]))(
    "replace one whose log is damaged: it refuses to start, is removed and added, and catches up",
    async () => {
      const { cluster, load, watchers } = await scenario(
        { flags: ["--snapshot-count", "100"] },
        [0, 1],
      );
      const victim = cluster.members[2]!;
      const id = await idOf(victim);
      await load.progress(150);
      await victim.kill();
      const all = frames(victim);
      const corrupted = all[Math.floor(all.length / 2)]!;
      flipBit(corrupted);
      victim.start();
      expect(await victim.ended()).not.toBe(0);
      expect(victim.log).toContain(`${corrupted.file}: corrupt at offset ${corrupted.offset}`);
      await load.progress(50, 0);

      await removeMember(cluster.members[0]!, id);
      victim.wipe();
      await addMember(cluster, cluster.members[0]!, { member: victim });
      expect(await idOf(victim)).not.toBe(id);
      await load.progress(30, victim.index);
      await verifyHistory(cluster, load, watchers);
    },
  );
});

// Combines all kinds of faults in a seeded order. A seed reproduces the faults, but not the
// scheduling of processes.
import { afterEach, expect, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { until } from "../../src/testing/until.ts";
import { currentLeader, verifyHistory } from "./support/checks.ts";
import type { Load } from "./support/load.ts";
import { transferLeadership } from "./support/members.ts";
import { kind, others, type Scenario, scenarios, smallLog } from "./support/scenario.ts";

const { compactedScenario, end } = scenarios();
afterEach(end);

const rounds = Number(process.env.KUBUN_STORE_ROUNDS ?? 8);

type Pick = (n: number) => number;

const faults: Record<string, (s: Scenario, pick: Pick) => Promise<void> | void> = {
  async "kill one"({ cluster }, pick) {
    await cluster.members[pick(3)]!.kill();
  },
  async "kill two"({ cluster }, pick) {
    const spared = pick(3);
    await Promise.all(cluster.members.filter((_, i) => i !== spared).map((m) => m.kill()));
  },
  async "kill all"({ cluster }) {
    await Promise.all(cluster.members.map((m) => m.kill()));
  },
  "freeze one"({ cluster }, pick) {
    cluster.members[pick(3)]!.signal("SIGSTOP");
  },
  "freeze two"({ cluster }, pick) {
    const spared = pick(3);
    for (const [i, m] of cluster.members.entries()) if (i !== spared) m.signal("SIGSTOP");
  },
  "cut one off"({ cluster }, pick) {
    const m = cluster.members[pick(3)]!;
    cluster.hosts!.isolate(
      m.index,
      others(cluster, m).map((o) => o.index),
    );
  },
  "make one deaf to another"({ cluster }, pick) {
    const m = cluster.members[pick(3)]!;
    cluster.hosts!.cutOneWay(others(cluster, m)[pick(2)]!.index, m.index);
  },
  "turn the ring one way"({ cluster }) {
    for (let i = 0; i < 3; i++) cluster.hosts!.cutOneWay(i, (i + 1) % 3);
  },
  async "move the leadership"({ cluster }, pick) {
    const leader = await currentLeader(cluster.members);
    // The target may be down.
    if (leader)
      await transferLeadership(leader, others(cluster, leader)[pick(2)]!).catch(() => undefined);
  },
};

/** Waits until enough calls have either succeeded or failed. */
const waitForActivity = (load: Load, writes: number) => {
  const missed = () => load.unanswered + load.refused;
  const [acknowledged, before] = [load.total, missed()];
  return until(
    "clients to be told anything",
    () => load.total >= acknowledged + writes || missed() >= before + 4,
  );
};

/** Modes of linearizable reads. etcd has only ReadIndex. */
const reads: readonly (readonly [string, readonly string[]])[] = [
  ["ReadIndex", []],
  ...(kind === "kubun" ? ([["the leader's lease", ["--lease-reads"]]] as const) : []),
];

const title = `three members of ${kind} lose nothing and show one history whatever is done to them, reads standing on %s`;

test.skipIf(lacks("root", "ip", "nft")).each(reads)(title, async (_, flags) => {
  const seed = Number(process.env.KUBUN_STORE_SEED ?? 1);
  let state = seed >>> 0;
  const pick: Pick = (n) => {
    // Numerical Recipes' generator; its high bits are the random ones.
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * n);
  };
  const done: string[] = [];
  try {
    const s = await compactedScenario({ hosts: true, flags: [...smallLog, ...flags] });
    const { cluster, load, watchers, compaction } = s;
    for (let round = 0; round < rounds; round++) {
      const faultCount = 1 + pick(2);
      for (let i = 0; i < faultCount; i++) {
        const fault = Object.keys(faults)[pick(Object.keys(faults).length)]!;
        done.push(fault);
        await faults[fault]!(s, pick);
      }
      await waitForActivity(load, 20);
      watchers[0]!.hop();
      cluster.hosts!.heal();
      for (const m of cluster.members) {
        m.signal("SIGCONT");
        if (!m.running) m.start();
      }
      done.push("heal");
      if (pick(2) === 0) await load.progress(20);
    }
    await load.progress(50);
    await compaction.progress(2);
    expect(load.total).toBeGreaterThan(50);
    await verifyHistory(cluster, load, watchers, compaction);
  } catch (error) {
    throw new Error(`seed ${seed}: ${done.join(", ")}: ${(error as Error).message}`, {
      cause: error,
    });
  }
});

// Shrinks a cluster to one member.
import { expect, test } from "bun:test";
import { type Clock, SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { until } from "../../testing/until.ts";
import type { ConsensusHost } from "../model/consensus.ts";
import { bootstrap } from "../raft/configuration.ts";
import { EntryType } from "../raft/entry.ts";
import type { Message } from "../raft/messages.ts";
import { type Core, confChange, core, write } from "../testing/cores.ts";

/** Starts members 1 (the leader) and 2. Messages for which `lost` returns true are dropped. */
async function pair(
  clock: Clock,
  lost: (message: Message) => boolean,
  host: Partial<ConsensusHost> = {},
): Promise<[Core, Core]> {
  const cores = new Map<bigint, Core>();
  const send = (message: Message) => {
    if (!lost(message)) setImmediate(() => cores.get(message.to)!.consensus.step([message]));
  };
  const initial = bootstrap([1n, 2n]);
  const a = core(1n, initial, { send, timing: { clock } });
  const b = core(2n, initial, { send, host, timing: { clock } });
  cores.set(1n, a).set(2n, b);
  a.raft.campaign();
  a.consensus.step([]);
  await until("member 1 leads", () => b.consensus.leader === 1n);
  await write(a);
  return [a, b];
}

const removeFirst = ({ consensus }: Core) =>
  consensus.proposeConfChange(() => confChange("remove", 1n)).catch(() => {});

test("the last remaining voter becomes the leader even if the removed leader dies before the transfer", async () => {
  let dead = false;
  const clock = new SimulatedClock();
  const [a, b] = await pair(clock, (m) => {
    dead ||= m.type === "timeoutNow";
    return dead;
  });
  removeFirst(a);
  await until("the other one is the only voter", () => b.raft.configuration.voters.length === 1);
  expect(b.consensus.isSingleMember).toBe(false);
  // This is forwarded to the dead leader.
  const forwarded = write(b).catch((error: Error) => error.message);
  await nextTurn();
  clock.advance(100);
  await until("it leads", () => b.consensus.isLeader);
  expect(b.consensus.isSingleMember).toBe(true);
  await write(b);
  clock.advance(5100);
  expect(await forwarded).toStartWith("etcdserver: request timed out");
  await Promise.all([a, b].map((c) => c.consensus.stop()));
});

test("the last remaining voter serves no read before it has applied the writes that the removed leader acknowledged", async () => {
  let change = Number.POSITIVE_INFINITY;
  let barrier: Promise<void> | undefined;
  // Drop only the messages that commit entries after the conf change.
  const lost = (m: Message) => {
    if (m.type === "append")
      for (const e of m.entries) if (e.type === EntryType.confChange) change = e.index;
    return "commit" in m && m.commit > change;
  };
  let applied = 0;
  const clock = new SimulatedClock();
  const [a, b] = await pair(clock, lost, {
    onStatusChange({ role }) {
      if (role === "leader") barrier = b.consensus.readBarrier();
    },
    apply(entry) {
      applied = entry.index;
    },
  });
  removeFirst(a);
  const written = await write(a);
  await until("the other one leads", () => b.consensus.isLeader);
  expect(b.consensus.isSingleMember).toBe(true);
  expect(barrier).toBeDefined();
  await barrier;
  expect(applied).toBeGreaterThanOrEqual(written);
  expect(b.consensus.readBarrier()).toBeUndefined();
  await Promise.all([a, b].map((c) => c.consensus.stop()));
});

// Tests the driver with a real Raft core. The test plays the other members.
import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { until } from "../../testing/until.ts";
import type { ConsensusHost } from "../model/consensus.ts";
import { bootstrap } from "../raft/configuration.ts";
import { type Entry, EntryType } from "../raft/entry.ts";
import type { Message, Propose } from "../raft/messages.ts";
import { command, core, encodedCommand } from "../testing/cores.ts";

const clock = new SimulatedClock();
const TICK = 10;
const ELECTION = 60_000;
const leader = { from: 1n, to: 2n, term: 2 };
const heartbeat: Message = { type: "heartbeat", ...leader, commit: 1, round: 0, sentAt: 0 };

/** A follower of member 1, and what it sends. */
function follower(host: Partial<ConsensusHost> = {}) {
  const sent: Message[] = [];
  const send = (message: Message) => sent.push(message);
  const { raft, consensus } = core(2n, bootstrap([1n, 2n, 3n]), {
    host: { apply: () => "applied", ...host },
    timing: { electionMillis: ELECTION, clock },
    electionTicks: ELECTION,
    send,
  });
  consensus.step([heartbeat]);
  /** The next message of a type that goes to the leader. */
  const next = async <T extends Message["type"]>(type: T): Promise<Message & { type: T }> => {
    const message = await until(`a message of type ${type}`, () =>
      sent.find((m) => m.type === type),
    );
    sent.splice(sent.indexOf(message), 1);
    return message as Message & { type: T };
  };
  return { raft, consensus, next, proposal: () => next("propose") };
}

const entriesOf = (proposals: readonly Propose[]): Entry[] =>
  proposals
    .flatMap((p) => p.datas)
    .map((data, i) => ({ index: 2 + i, term: 2, type: EntryType.normal, data }));

test("a proposal that the leader rejects is retried, and resolves when it is applied", async () => {
  const { consensus, proposal } = follower();
  const answer = consensus.propose(command, encodedCommand());
  const first = await proposal();
  consensus.step([
    {
      type: "proposeRefused",
      ...leader,
      term: 0,
      context: first.context,
      refusal: "too-much-uncommitted",
    },
  ]);
  clock.advance(TICK);
  const second = await proposal();
  expect(second.context).not.toBe(first.context);
  expect(second.datas).toEqual(first.datas);
  // A duplicate rejection must not affect another proposal.
  consensus.step([
    {
      type: "proposeRefused",
      ...leader,
      term: 0,
      context: first.context,
      refusal: "too-much-uncommitted",
    },
  ]);
  const entries = entriesOf([second]);
  consensus.step([{ type: "append", ...leader, prevIndex: 1, prevTerm: 1, commit: 2, entries }]);
  expect((await answer) as unknown).toBe("applied");
  expect(consensus.pendingProposals).toBe(0);
  await consensus.stop();
});

test("only the proposals of the rejected message are retried", async () => {
  const applied: number[] = [];
  const { consensus, proposal } = follower({ apply: (entry) => applied.push(entry.index) });
  const one = consensus.propose(command, encodedCommand());
  const first = await proposal();
  const two = consensus.propose(command, encodedCommand());
  const second = await proposal();
  consensus.step([
    { type: "proposeRefused", ...leader, term: 0, context: second.context, refusal: "no-leader" },
  ]);
  clock.advance(TICK);
  const again = await proposal();
  expect(again.datas).toEqual(second.datas);
  const entries = entriesOf([first, again]);
  consensus.step([{ type: "append", ...leader, prevIndex: 1, prevTerm: 1, commit: 3, entries }]);
  await Promise.all([one, two]);
  expect(applied).toEqual([2, 3]);
  await consensus.stop();
});

test("a proposal that awaits a retry fails when the member stops", async () => {
  const { consensus, proposal } = follower();
  const answer = consensus
    .propose(command, encodedCommand())
    .catch((error: Error) => error.message);
  const { context } = await proposal();
  consensus.step([
    { type: "proposeRefused", ...leader, term: 0, context, refusal: "transferring" },
  ]);
  await consensus.stop();
  expect((await answer) as unknown).toBe("etcdserver: server stopped");
});

test("a follower does not propose conf changes", async () => {
  const { consensus } = follower();
  const change = {
    changes: [{ type: "addLearner", id: 4n }],
    transition: "auto",
    context: new Uint8Array(0),
  } as const;
  await expect(consensus.proposeConfChange(() => change)).rejects.toThrow("etcdserver: not leader");
  await consensus.stop();
});

test("a snapshot resolves a read that waits for its index", async () => {
  const { raft, consensus, next } = follower();
  const read = consensus.readBarrier();
  const { context } = await next("readIndex");
  consensus.step([{ type: "readIndexResponse", ...leader, term: 0, context, index: 150 }]);
  consensus.step([
    {
      type: "snapshot",
      ...leader,
      meta: { index: 150, term: 2, configuration: raft.configuration },
    },
  ]);
  await read;
  await consensus.stop();
});

// Tests which entries count as committed during WAL replay.
import { expect, test } from "bun:test";
import { noMembers } from "../membership/members.ts";
import { encodeCommand } from "../model/codec.ts";
import type { Command } from "../model/command.ts";
import { emptyConfiguration } from "../raft/configuration.ts";
import { EntryType } from "../raft/entry.ts";
import { SnapshotTrigger } from "../snapshot/trigger.ts";
import { StateMachine } from "../state/machine.ts";
import { Replay } from "./replay.ts";

test.each([
  [2n, "committed if it is the only member", 6],
  [1n, "not committed if it was removed", 5],
])("member %d's entries after a snapshot are %s", (memberId, _, applied) => {
  const state = new StateMachine();
  state.membership.restore({
    ...noMembers,
    removed: [1n],
    configuration: { ...emptyConfiguration, voters: [2n] },
  });
  state.advance(5, 2);
  const replay = new Replay(state, new SnapshotTrigger(10_000), 0, 5000);
  replay.identity({ clusterId: 9n, memberId });
  replay.entry({ index: 6, term: 2, type: EntryType.empty, data: new Uint8Array(0) });
  expect(replay.storedState().applied).toBe(applied);
  expect(replay.storedState().entries.length).toBe(6 - applied);
});

test("a replayed compaction frees its history before the next entry is read", () => {
  const state = new StateMachine();
  const replay = new Replay(state, new SnapshotTrigger(10_000), 0, 5000);
  const put = { type: "put", key: Buffer.from("k"), value: Buffer.from("v") } as const;
  const write: Command = { type: "txn", compare: [], success: [put], failure: [] };
  const commands: Command[] = [write, write, write, { type: "compact", revision: 4 }];
  for (const [i, command] of commands.entries()) {
    const data = encodeCommand(command, 0);
    replay.entry({ index: i + 1, term: 1, type: EntryType.normal, data });
  }
  expect(state.mvcc.counts.pruned).toBe(2);
});

// A leader's limits, and what it does when reports and answers come late or not at all.
import { expect, test } from "bun:test";
import { confChange } from "../testing/cores.ts";
import { bootstrap, encodeConfChange } from "./configuration.ts";
import { EntryType } from "./entry.ts";
import { changeEntry, LoneMember } from "./testing/lone-member.ts";
import { withLog } from "./testing/scenario.ts";
import type { RaftConfig, StoredState } from "./types.ts";

const three = [1n, 2n, 3n];
/** What an entry counts beyond its data. */
const OVERHEAD = 32;
const ELECTION_TICKS = 10;

/** A leader that has committed nothing in its term. */
function elected(stored: StoredState, options?: Partial<RaftConfig>): LoneMember {
  const member = new LoneMember(stored, options);
  member.campaign();
  member.win(2n);
  return member;
}

/** The leader of three members in term 2, which all have its entry 2. */
function leader(options?: Partial<RaftConfig>): LoneMember {
  const member = elected(bootstrap(three), options);
  member.acknowledge(2n);
  member.acknowledge(3n);
  return member;
}

function propose({ raft }: LoneMember, bytes = 1): string {
  const result = raft.propose([new Uint8Array(bytes)]);
  return "refused" in result ? result.refused : "accepted";
}

/** Commits entries with the help of member 2. */
function commit(member: LoneMember, count: number): void {
  for (let i = 0; i < count; i++) propose(member);
  member.settle();
  member.acknowledge(2n);
}

const answerHeartbeat = (member: LoneMember, from: bigint) =>
  member.receive({ type: "heartbeatResponse", from, round: 0, sentAt: member.now, promise: 1000 });

/** Ticks while member 2 answers. */
function keepLeading(member: LoneMember, ticks: number): void {
  for (let i = 0; i < ticks; i++) {
    member.tick();
    answerHeartbeat(member, 2n);
  }
}

const third = ({ raft }: LoneMember) => raft.followers.find(({ id }) => id === 3n)!;

/** The index up to which the log is compacted. */
const baseOf = ({ raft }: LoneMember): number =>
  Array.from({ length: raft.lastIndex + 1 }).findIndex((_, i) => raft.snapshotMetaAt(i));

/** Member 3 has entry 2, the log begins after 4, and a snapshot at 6 is on its way. */
function sendingSnapshot(options?: Partial<RaftConfig>): LoneMember {
  const member = leader(options);
  commit(member, 4);
  member.raft.compact(4);
  member.raft.reportUnreachable(3n);
  expect(member.settle()).toEqual(["3: snapshot t2 6/2 voters=(1,2,3)"]);
  return member;
}

test("heartbeats are sent at the configured interval", () => {
  const member = leader({ heartbeatTicks: 3 });
  expect(Array.from({ length: 6 }, () => member.tick().length)).toEqual([0, 0, 2, 0, 0, 2]);
});

test("a leader that hears only from strangers and of pre-votes steps down, and is then silent", () => {
  const member = leader();
  member.tick(2 * ELECTION_TICKS - 1);
  answerHeartbeat(member, 9n);
  member.acknowledge(9n);
  member.receive({ type: "preVoteResponse", from: 2n, term: 3, granted: true });
  expect(member.tick()).toEqual([]);
  expect(member.raft.status.role).toBe("follower");
});

test("the entries of earlier leaders count towards the limit of uncommitted bytes", () => {
  const inherited = 2 * (OVERHEAD + 2);
  const member = elected(withLog(three, [2, 2], 2), {
    maxUncommittedBytes: inherited + OVERHEAD + 10,
  });
  expect([propose(member, 11), propose(member, 10)]).toEqual(["too-much-uncommitted", "accepted"]);
});

test("a new leader changes no members and serves no lease read before it commits in its term", () => {
  const member = elected(bootstrap(three));
  answerHeartbeat(member, 2n);
  member.raft.readIndex(7, "lease");
  member.settle();
  expect(member.reads).toEqual([]);
  expect(member.raft.proposeConfChange(confChange("remove", 3n))).toEqual({
    refused: "change-pending",
  });
});

test("a forwarded proposal of two membership changes is refused", () => {
  const datas = [2n, 3n].map((id) => encodeConfChange(confChange("remove", id)));
  const kind = EntryType.confChange;
  expect(leader().receive({ type: "propose", from: 2n, term: 0, kind, datas, context: 1 })).toEqual(
    ["2: proposeRefused invalid-change"],
  );
});

test("leadership goes to no learner and no stranger", () => {
  const member = leader();
  member.raft.proposeConfChange(confChange("addLearner", 4n));
  commit(member, 0);
  expect([4n, 9n].map((id) => member.raft.transferLeader(id))).toEqual([false, false]);
  expect(propose(member)).toBe("accepted");
});

test("a transfer to the leader itself ends the one that is under way", () => {
  const member = leader();
  member.raft.transferLeader(3n);
  expect(propose(member)).toBe("transferring");
  expect(member.raft.transferLeader(1n)).toBe(true);
  expect(propose(member)).toBe("accepted");
});

test("a transfer gets one election timeout, which a repeated request does not extend", () => {
  const member = leader();
  keepLeading(member, ELECTION_TICKS / 2);
  member.raft.transferLeader(3n);
  keepLeading(member, ELECTION_TICKS - 1);
  expect(member.raft.transferLeader(3n)).toBe(true);
  expect(propose(member)).toBe("transferring");
  keepLeading(member, 1);
  expect(propose(member)).toBe("accepted");
});

test.each([
  [3n, "accepted"],
  [2n, "transferring"],
])("a transfer ends only if its target is removed: that of %p leaves writes %s", (id, outcome) => {
  const member = leader();
  member.raft.proposeConfChange(confChange("remove", id));
  member.raft.transferLeader(3n);
  commit(member, 0);
  expect(propose(member)).toBe(outcome);
});

test("a leader that has removed itself serves no lease read, and may stop once the others know", () => {
  const member = leader();
  member.raft.proposeConfChange(confChange("remove", 1n));
  commit(member, 0);
  for (const id of [2n, 3n]) answerHeartbeat(member, id);
  member.raft.readIndex(7, "lease");
  member.settle();
  expect([member.reads, member.raft.isRemovalComplete]).toEqual([[], false]);
  for (const id of [2n, 3n]) member.acknowledge(id);
  expect(member.raft.isRemovalComplete).toBe(true);
});

test("a leader without a vote stays if its log makes it a voter", () => {
  const entries = [changeEntry(2, 1, confChange("addVoter", 1n))];
  const member = new LoneMember({ ...bootstrap([2n, 3n]), entries });
  member.receive({
    type: "preVote",
    from: 2n,
    term: 2,
    lastIndex: 1,
    lastTerm: 1,
    transfer: false,
  });
  member.win(2n, 3n);
  for (const id of [2n, 3n]) member.acknowledge(id);
  expect([member.raft.status.role, member.raft.configuration.voters]).toEqual(["leader", three]);
});

test("a single member does not take back what is on its disk, even if that is not committed", () => {
  const { raft } = new LoneMember(withLog([1n], [2, 2], 2));
  expect([raft.commit, raft.retract(3), raft.lastIndex]).toEqual([1, false, 4]);
});

test("what a full disk has refused blocks neither later writes nor membership changes", () => {
  const member = new LoneMember(bootstrap([1n]), { maxUncommittedBytes: 100 });
  const { raft } = member;
  member.settle();
  const change = confChange("addLearner", 2n);
  raft.proposeConfChange(change);
  propose(member);
  raft.ready();
  expect(raft.retract(3)).toBe(true);
  member.settle();
  expect([raft.retract(3), raft.ready()]).toEqual([true, undefined]);
  expect(raft.proposeConfChange(change)).toEqual({ at: { index: 3, term: 2 } });
  member.settle();
  expect(propose(member, 1000)).toBe("accepted");
});

test("the log is kept for a slow follower, until that is silent for an election timeout", () => {
  const member = leader({ catchUpEntries: 0 });
  commit(member, 4);
  member.acknowledge(3n, 4);
  commit(member, 1);
  expect(baseOf(member)).toBe(4);
  keepLeading(member, ELECTION_TICKS);
  commit(member, 1);
  expect(baseOf(member)).toBe(8);
});

test("the log after a snapshot is kept while that is sent, however long it takes", () => {
  const member = sendingSnapshot({ catchUpEntries: 0 });
  keepLeading(member, ELECTION_TICKS);
  commit(member, 3);
  expect(baseOf(member)).toBe(6);
});

test("a follower continues after the snapshot that was sent, and needs no second one", () => {
  const member = sendingSnapshot();
  member.raft.reportUnreachable(3n);
  member.raft.reportSnapshot(3n, true);
  expect(answerHeartbeat(member, 3n)).toEqual(["3: append t2 after 6/2 [] commit 6"]);
});

test("a follower that reaches the log by other means does not wait for its snapshot", () => {
  const member = sendingSnapshot();
  expect(member.acknowledge(3n, 3)).toEqual([]);
  expect(member.acknowledge(3n, 4)).toEqual([expect.stringContaining("3: append t2 after 4/2")]);
  for (const id of [3n, 9n]) member.raft.reportSnapshot(id, false);
  expect(third(member).state).toBe("replicate");
});

// A follower that gets late or repeated messages.
import { expect, test } from "bun:test";
import { confChange } from "../testing/cores.ts";
import { bootstrap } from "./configuration.ts";
import { changeEntry, type Incoming, LoneMember } from "./testing/lone-member.ts";
import { withLog } from "./testing/scenario.ts";

/** Follows member 2 in term 2. Its log ends at 5/2, and is compacted up to its commit index. */
function follower(commit: number): LoneMember {
  const member = new LoneMember(withLog([1n, 2n, 3n], [2, 2, 2, 2], 2));
  member.receive({ type: "heartbeat", from: 2n, commit, round: 0, sentAt: 0 });
  member.raft.compact(commit);
  return member;
}

const snapshot = (index: number, voters = [1n, 2n, 3n]): Incoming => ({
  type: "snapshot",
  from: 2n,
  meta: { ...bootstrap(voters).base, index, term: 2 },
});

test.each<Incoming>([
  { type: "append", from: 2n, prevIndex: 2, prevTerm: 2, commit: 2, entries: [] },
  snapshot(2),
])("a late $type takes nothing back, and the leader learns where to continue", (message) => {
  const member = follower(4);
  expect(member.receive(message)).toEqual(["2: appendResponse t2 has 4"]);
  expect([member.raft.commit, member.raft.lastIndex]).toEqual([4, 5]);
});

test("a snapshot of entries that the follower has commits them, and keeps the later ones", () => {
  const member = follower(2);
  expect(member.receive(snapshot(4))).toEqual(["2: appendResponse t2 has 4"]);
  expect([member.raft.commit, member.raft.lastIndex]).toEqual([4, 5]);
});

test("a snapshot shows that the leader is alive", () => {
  const member = follower(2);
  member.now += 60_000;
  member.receive(snapshot(9));
  expect(member.campaign()).toEqual([]);
});

test("only the leader can make a follower campaign at once", () => {
  const member = follower(2);
  expect(member.receive({ type: "timeoutNow", from: 3n })).toEqual([]);
  expect(member.receive({ type: "timeoutNow", from: 2n })).toContain("3: vote t3 log 5/2 transfer");
});

const removal = changeEntry(6, 2, confChange("remove", 1n));

test.each<Incoming>([
  { type: "append", from: 2n, prevIndex: 5, prevTerm: 2, commit: 6, entries: [removal] },
  snapshot(6, [2n, 3n]),
])("a follower may stop once the leader's $type has committed its removal", (message) => {
  const member = follower(5);
  expect(member.raft.isRemovalComplete).toBe(false);
  member.receive(message);
  expect(member.raft.isRemovalComplete).toBe(true);
});

// Elections with late, repeated and competing messages.
import { expect, test } from "bun:test";
import { bootstrap } from "./configuration.ts";
import { type Incoming, LoneMember } from "./testing/lone-member.ts";
import { withLog } from "./testing/scenario.ts";
import type { StoredState } from "./types.ts";

/** In term 3, with a log that ends at 3/2. */
const stored = (voters = [1n, 2n, 3n]): StoredState => withLog(voters, [2, 2], 3);

const request = (
  type: "vote" | "preVote",
  from: bigint,
  term: number,
  lastIndex = 3,
  lastTerm = 2,
): Incoming => ({ type, from, term, lastIndex, lastTerm, transfer: false });

const heartbeat: Incoming = { type: "heartbeat", from: 2n, commit: 1, round: 0, sentAt: 0 };

/** A candidate in term 4. */
function candidate(): LoneMember {
  const member = new LoneMember(stored());
  member.campaign();
  member.receive({ type: "preVoteResponse", from: 2n, term: 4, granted: true });
  return member;
}

test("a learner is not asked for its vote", () => {
  const { base, ...rest } = bootstrap([1n, 2n]);
  const configuration = { ...base.configuration, learners: [3n] };
  const member = new LoneMember({ ...rest, base: { ...base, configuration } });
  expect(member.campaign()).toEqual(["2: preVote t2 log 1/1"]);
});

test.each<Incoming>([
  heartbeat,
  { type: "append", from: 2n, prevIndex: 3, prevTerm: 2, commit: 1, entries: [] },
  { type: "snapshot", from: 2n, meta: { ...stored().base, index: 9, term: 4 } },
])("a candidate follows the winner of its term from the first $type", (message) => {
  const member = candidate();
  expect(member.receive(message)).toEqual([expect.stringMatching(/^2: \w+Response t4/)]);
  expect(member.raft.status).toEqual({ role: "follower", term: 4, leader: 2n });
});

test("a candidate refuses a rival of its term, and can still win", () => {
  const member = candidate();
  expect(member.receive(request("vote", 3n, 4))).toEqual(["3: voteResponse t4 no"]);
  member.receive({ type: "voteResponse", from: 2n, granted: true });
  expect(member.raft.status.role).toBe("leader");
});

test("late answers to an earlier election do not decide a pre-vote", () => {
  const member = candidate();
  member.campaign();
  for (const from of [2n, 3n]) member.receive({ type: "voteResponse", from, granted: false });
  member.receive({ type: "preVoteResponse", from: 3n, term: 4, granted: true });
  expect(member.raft.status).toEqual({ role: "preCandidate", term: 4, leader: 0n });
});

test.each(["vote", "preVote"] as const)(
  "a %s of an earlier term learns the current one",
  (type) => {
    const member = new LoneMember(stored());
    expect(member.receive(request(type, 3n, 2))).toEqual([`3: ${type}Response t3 no`]);
    member.receive(heartbeat);
    expect(member.receive(request(type, 3n, 2))).toEqual([`3: ${type}Response t3 no`]);
  },
);

test("a member votes for one candidate in a term, as often as that one asks", () => {
  const member = new LoneMember(stored());
  const answers = [
    request("vote", 2n, 3),
    request("vote", 3n, 3),
    request("preVote", 3n, 3),
    request("vote", 2n, 3),
  ].flatMap((message) => member.receive(message));
  expect(answers).toEqual([
    "2: voteResponse t3 yes",
    "3: voteResponse t3 no",
    "3: preVoteResponse t3 no",
    "2: voteResponse t3 yes",
  ]);
});

test("a member does not vote in a term that has a leader, however long that is silent", () => {
  const member = new LoneMember(stored());
  member.receive(heartbeat);
  member.now += 60_000;
  expect(member.receive(request("vote", 3n, 3))).toEqual(["3: voteResponse t3 no"]);
});

test("a longer log gets no vote if it ends in an earlier term", () => {
  const member = new LoneMember(stored());
  expect(member.receive(request("vote", 2n, 4, 9, 1))).toEqual(["2: voteResponse t4 no"]);
});

test("a removed member campaigns only if a candidate's log is too old, and keeps its votes", () => {
  const member = new LoneMember(stored([2n, 3n]));
  member.receive(request("vote", 2n, 3));
  expect(member.receive(request("vote", 3n, 3))).toEqual(["3: voteResponse t3 no"]);
  const outdated = request("preVote", 3n, 4, 2);
  expect(member.receive(outdated)).toContain("2: preVote t4 log 3/2");
  member.receive({ type: "preVoteResponse", from: 2n, term: 4, granted: true });
  member.receive(outdated);
  member.receive({ type: "preVoteResponse", from: 3n, term: 4, granted: true });
  expect(member.raft.status.role).toBe("candidate");
});

// Tests leadership transfer at shutdown.
import { expect, test } from "bun:test";
import { until } from "../testing/until.ts";
import { Members } from "./testing/members.ts";

/** In milliseconds. A leadership transfer times out after twice this. */
const ELECTION = 2000;

test("a leader transfers leadership before it stops", async () => {
  await using members = await Members.start(["a", "b", "c"], { electionTimeout: ELECTION });
  const leader = await members.leader();
  const name = [...members.stores].find(([, s]) => s === leader)![0];
  await members.stop(name);
  expect([...members.stores.values()].some((s) => s.member.consensus.isLeader)).toBe(true);
});

test("members that stop together do not wait for one another to lead", async () => {
  await using members = await Members.start(["a", "b", "c"], { electionTimeout: ELECTION });
  await members.leader();
  // With the clock stopped, a member that waited for a timeout would never stop.
  members.clock[Symbol.dispose]();
  const stores = [...members.stores.values()];
  await members.stopAll();
  expect(stores.map((store) => store.member.running)).toEqual([false, false, false]);
});

test("a leader does not transfer leadership to a member that announced its shutdown", async () => {
  await using members = await Members.start(["a", "b", "c"], { electionTimeout: ELECTION });
  const leader = await members.leader();
  const [first, second] = [...members.stores.values()].filter((s) => s !== leader);
  for (const stays of [first!, second!]) {
    const stops = stays === first ? second! : first!;
    // The member has announced its shutdown, but is still running.
    leader.member.onPeerStopping(stops.member.identity.memberId);
    await leader.member.consensus.transferLeadershipBeforeStop();
    expect(stays.member.consensus.isLeader).toBe(true);
    await stays.member.consensus.transferLeadership(leader.member.identity.memberId);
    await until("it leads again", () => leader.member.consensus.isLeader);
    leader.member.transport.links.get(stops.member.identity.memberId)!.isPeerStopping = false;
  }
});

import { expect, test } from "bun:test";
import type { MemberStatus } from "../../processes/status-socket.ts";
import { memberProblems } from "./member-status.ts";

/** "a b! c?": b is down, and c is a learner. */
const membersOf = (text: string, etcd: MemberStatus["etcd"] = "follower"): MemberStatus[] =>
  text.split(" ").map((word) => ({
    name: word[0]!,
    server: "",
    etcd: word.includes("?") ? "learner" : etcd,
    etcdUrl: "",
    healthy: !word.includes("!"),
    message: word.includes("!") ? "timeout" : "",
  }));

test.each([
  ["a", true, []],
  ["a b?", true, ["JoinIncomplete"]],
  ["a b", true, ["TwoEtcdMembers"]],
  ["a b c", true, []],
  ["a b c!", true, ["ControlPlaneDown"]],
  ["a b! c!", false, ["QuorumLost"]],
  ["a b c", false, ["QuorumLost"]],
])("%s with quorum %p has the problems %j", (members, hasQuorum, codes) => {
  expect(memberProblems(membersOf(members), hasQuorum).map(({ code }): string => code)).toEqual(codes);
});

test("messages say how far the quorum is", () => {
  const messageOf = (members: string, hasQuorum: boolean) => memberProblems(membersOf(members), hasQuorum)[0]!.message;
  expect(messageOf("a b c!", true)).toEndWith("one more failure loses the quorum");
  expect(messageOf("a b c d e!", true)).toEndWith("does not respond: timeout");
  expect(messageOf("a b c! d! e!", false)).toEndWith("reaches 2 of 5 members, and 3 are needed; no response from c, d, e");
});

test("two machines on an external etcd are no problem", () => {
  expect(memberProblems(membersOf("a b", "external"), true)).toEqual([]);
  expect(memberProblems(membersOf("a b!", "external"), true).map(({ code }) => code)).toEqual(["ControlPlaneDown"]);
});

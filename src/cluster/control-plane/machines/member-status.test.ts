import { expect, test } from "bun:test";
import type { MemberStatus } from "../../processes/status-socket.ts";
import { memberProblems, versionProblems } from "./member-status.ts";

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
  expect(memberProblems(membersOf(members), hasQuorum).map(({ code }): string => code)).toEqual(
    codes,
  );
});

test("messages say how many members the quorum needs", () => {
  const messageOf = (members: string, hasQuorum: boolean) =>
    memberProblems(membersOf(members), hasQuorum)[0]!.message;
  expect(messageOf("a b c!", true)).toEndWith("one more failure loses the quorum");
  expect(messageOf("a b c d e!", true)).toEndWith("does not respond: timeout");
  expect(messageOf("a b c! d! e!", false)).toEndWith(
    "reaches 2 of 5 members, and 3 are needed; no response from c, d, e",
  );
});

test("two machines on an external etcd are not reported as a problem", () => {
  expect(memberProblems(membersOf("a b", "external"), true)).toEqual([]);
  expect(memberProblems(membersOf("a b!", "external"), true).map(({ code }) => code)).toEqual([
    "ControlPlaneDown",
  ]);
});

test("an unfinished upgrade names the machines that are behind", () => {
  const messagesOf = (versions: Record<string, string | undefined>) =>
    versionProblems(
      new Map(
        Object.entries(versions).map(([name, version]) => [
          name,
          { server: "", endpoint: "", version },
        ]),
      ),
    ).map(({ message }) => message);
  expect(messagesOf({ a: "1.35", b: "1.36", c: "1.35" })).toEqual([
    "the API server on a, c is not yet upgraded to Kubernetes 1.36",
  ]);
  expect(messagesOf({ a: "1.36", b: "1.36", c: undefined })).toEqual([]);
});

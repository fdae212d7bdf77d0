import { expect, test } from "bun:test";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import type { EtcdMember } from "./etcd-members.ts";
import { addLearner } from "./learner.ts";

const member = (ID: bigint, name: string, isLearner: boolean, host = name): EtcdMember => ({
  $typeName: "etcdserverpb.Member",
  ID,
  name,
  isLearner,
  peerURLs: [`https://${host}:2380`],
  clientURLs: name ? [`https://${host}:2379`] : [],
});

/**
 * Joins c to a cluster in which b is a learner; resolves to the outcome and the seconds that it
 * took.
 */
async function joinBeside(learnerProblem: string | undefined): Promise<[string, number]> {
  const clock = new SimulatedClock();
  const began = clock.elapsed();
  let members = [member(1n, "a", false), member(2n, "b", true)];
  const api = {
    list: async () => members,
    addLearner: async () => void members.push(member(3n, "", true, "c")),
    async remove(id: bigint) {
      members = members.filter(({ ID }) => ID !== id);
    },
    probeError: async ({ clientURLs }: Pick<EtcdMember, "clientURLs">) =>
      clientURLs[0] === "https://b:2379" ? learnerProblem : undefined,
  };
  let outcome: string | undefined;
  void addLearner(
    api,
    { name: "c", peerUrl: "https://c:2380" },
    new AbortController().signal,
    clock,
  )
    .then(
      (all) => all.map(({ ID }) => ID).join(),
      (error: Error) => error.message,
    )
    .then((text) => {
      outcome = text;
    });
  while (outcome === undefined) {
    clock.advance(clock.nextTimerDelay ?? 0);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return [outcome, (clock.elapsed() - began) / 1000];
}

test("the learner of an abandoned join is replaced after 20 s of silence", async () => {
  expect(await joinBeside("connection refused")).toEqual(["1,3", 20]);
});

test("a learner that responds is never replaced", async () => {
  expect(await joinBeside(undefined)).toEqual([
    expect.stringContaining("b is still joining the control plane"),
    300,
  ]);
});

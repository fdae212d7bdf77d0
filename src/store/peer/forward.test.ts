import { expect, test } from "bun:test";
import { Refused } from "../mvcc/errors.ts";
import { runOnLeader } from "./forward.ts";

/** Creates a member that becomes the leader while it waits for one. */
function successor() {
  const consensus = {
    isLeader: false,
    leader: 0n,
    async waitForLeader() {
      Object.assign(consensus, { isLeader: true, leader: 1n });
    },
  };
  return { consensus, transport: { peer: () => undefined } };
}

const unexpectedCall = () => Promise.reject(new Error("nobody is to be asked"));

test("a member that becomes the leader while it waits for one handles the request itself", async () => {
  expect(await runOnLeader(successor(), () => "done", unexpectedCall)).toBe("done");
});

test.each([
  ["no-space", 1],
  ["not-leader", 4],
] as const)(
  "a request that the leader rejects with %p is sent %d times",
  async (refusal, times) => {
    let tries = 0;
    const lead = () => {
      tries++;
      throw new Refused(refusal);
    };
    await expect(runOnLeader(successor(), lead, unexpectedCall)).rejects.toThrow(
      new Refused(refusal).message,
    );
    expect(tries).toBe(times);
  },
);

import { expect, test } from "bun:test";
import { Tracker } from "./tracker.ts";

test("a follower is reported as active for one more quorum check", () => {
  const configuration = {
    voters: [1n, 2n, 3n],
    outgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  const tracker = new Tracker({ id: 1n, maxInflight: 1, maxInflightBytes: 1 }, configuration, 1);
  const active = () => tracker.status().map((f) => f.active);
  expect(tracker.checkQuorum()).toBe(true);
  // Conf changes and transfers can happen right after a check, before any follower has responded
  // again.
  expect(active()).toEqual([true, true]);
  tracker.get(3n)!.active = true;
  expect(tracker.checkQuorum()).toBe(true);
  expect(active()).toEqual([false, true]);
  expect(tracker.checkQuorum()).toBe(false);
  expect(active()).toEqual([false, false]);
});

import { expect, test } from "bun:test";
import { JitPolicy } from "./jit.ts";

/** Returns the factor after each sample of CPU usage. */
const factorsAfter = (policy: JitPolicy, cpuShares: readonly number[]): number[] =>
  cpuShares.map((share) => {
    policy.recordCpuShare(share);
    return policy.factor;
  });

test("compilation is deferred after five idle samples, until the first busy one", () => {
  expect(factorsAfter(new JitPolicy(), [0, 0.01, 0, 0, 0, 0.08, 0.2, 0])).toEqual([
    1, 1, 1, 1, 30, 30, 1, 1,
  ]);
});

test("short pauses in the load do not defer compilation", () => {
  expect(factorsAfter(new JitPolicy(), [0, 0, 0, 0, 1, 0, 0, 0, 0])).toEqual([
    1, 1, 1, 1, 1, 1, 1, 1, 1,
  ]);
});

test("compilation stays deferred during a busy startup", () => {
  const policy = new JitPolicy();
  policy.isStarting = true;
  expect(factorsAfter(policy, [0, 1])).toEqual([30, 30]);
  policy.isStarting = false;
  expect(policy.factor).toBe(1);
});

test("a process that ignores bursts compiles after six busy seconds, until it is idle again", () => {
  const policy = new JitPolicy();
  policy.ignoresBursts = true;
  expect(factorsAfter(policy, [2, 2, 0, 1, 1])).toEqual([30, 30, 30, 30, 1]);
  expect(factorsAfter(policy, [0, 0, 0, 0, 0, 1])).toEqual([1, 1, 1, 1, 30, 30]);
});

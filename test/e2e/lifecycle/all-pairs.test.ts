// Pauses each command at each of its steps, and runs each other command beside it. The steps and the
// other commands take turns, from an offset that KUBUN_SEED selects. KUBUN_PAIRS=all runs every
// combination of the two, which takes most of a day.
//
// @long
// @needs time
// @reads src/cluster/lifecycle/ src/cluster/take-down.ts src/cluster/purge.ts src/cmd/table.ts
// @reads src/cmd/model/cluster-lock.ts src/cmd/model/lock-wait.ts src/cmd/cluster/down.ts
import { afterAll, beforeAll, describe, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { firstLines, PAIR_TIMEOUT, PairHost, pairNeeds, secondLinesFor } from "../support/pairs.ts";

describe.skipIf(lacks(...pairNeeds))(`every pair of commands (seed ${seed})`, () => {
  let host: PairHost;
  beforeAll(async () => {
    host = await PairHost.create();
  }, PAIR_TIMEOUT);
  afterAll(() => host?.[Symbol.asyncDispose]());

  for (const first of firstLines) {
    const seconds = secondLinesFor(first);
    for (const [index, second] of seconds.entries())
      test(
        `${first} and ${second}`,
        async () => {
          const random = seeded(seed + index);
          const steps = await host.stepsOf(first);
          const turns = Math.min(steps.length, seconds.length);
          const isOwn = (_: unknown, i: number): boolean => i % turns === (index + seed) % turns;
          for (const step of process.env.KUBUN_PAIRS === "all" ? steps : steps.filter(isOwn))
            await host.play({
              first,
              step,
              second,
              isKilled: random() < 0.2,
              hasPod: random() < 0.2,
            });
        },
        10 * PAIR_TIMEOUT,
      );
  }
});

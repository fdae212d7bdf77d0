// Applies a user's change in several orders and with several pauses, with kubun's controllers and
// scheduler and with upstream's, and compares how often each outcome occurs.
//
// @long
// @needs time
// @peers upstream
// @reads src/controllers/ src/scheduler/ src/client/workqueue.ts
import { afterAll, expect, test } from "bun:test";
import type { Cluster } from "../../../src/library/cluster.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { cases, upstreamProgram, versionsOf } from "../setup.ts";
import { changes } from "./changes.ts";
import { Pair } from "./pair.ts";
import { type Change, Trial } from "./trial.ts";

const programs = ["kube-controller-manager", "kube-scheduler"].map(upstreamProgram);
/** Milliseconds between two steps. */
const pauses = [0, 100, 200, 300, 400, 500];
const trials = pauses.length * cases(2, 5);
/** Milliseconds across which trials start, so that they do not keep the controllers busy. */
const DEFAULT_SPREAD = 4000;
/**
 * By how much an outcome's share may differ. Both sides race with the shortest pauses, the more so
 * on a busy machine. A controller that acts too soon changes nearly every trial.
 */
const TOLERANCE = 0.5;

let scopes = 0;
let sharedPair: Promise<Pair> | undefined;
afterAll(async () => (await sharedPair)?.[Symbol.asyncDispose]());

interface Comparison {
  summary: string;
  isAlike: boolean;
}

const shareOf = (outcome: string, outcomes: readonly string[]): number =>
  outcomes.filter((each) => each === outcome).length / outcomes.length;

const tally = (outcomes: readonly string[]): string =>
  Array.from(Map.groupBy(outcomes, String), ([name, all]) => `${name}: ${all.length}`).join(", ");

/** A trial that could not keep its pauses says nothing about them, so another takes its place. */
async function outcomeIn(
  cluster: Cluster,
  change: Change,
  order: string,
  pause: number,
): Promise<string> {
  for (;;) {
    const outcome = await new Trial(cluster, `trial${scopes++}`, pause).run(change, order);
    if (outcome !== undefined) return outcome;
  }
}

/** @param offset from 0 to 1, so that the trials of different orders do not start together */
async function compare(
  pair: Pair,
  change: Change,
  order: string,
  offset: number,
): Promise<Comparison> {
  const results = await Promise.all(
    Array.from({ length: trials }, async (_, i) => {
      const pause = pauses[i % pauses.length]!;
      await Bun.sleep(((change.spread ?? DEFAULT_SPREAD) * (i + offset)) / trials);
      return Promise.all(pair.clusters.map((cluster) => outcomeIn(cluster, change, order, pause)));
    }),
  );
  const ours = results.map((both) => both[0]!);
  const upstream = results.map((both) => both[1]!);
  return {
    summary: `${change.name} (${order}): kubun [${tally(ours)}], upstream [${tally(upstream)}]`,
    isAlike: [...ours, ...upstream].every(
      (outcome) => Math.abs(shareOf(outcome, ours) - shareOf(outcome, upstream)) <= TOLERANCE,
    ),
  };
}

test.skipIf(lacks(...programs)).each(changes.map((change) => [change.name, change] as const))(
  "a change of %s usually ends as upstream",
  async (_, change) => {
    sharedPair ??= Pair.start(versionsOf("kube-controller-manager"));
    const pair = await sharedPair;
    const comparisons = await Promise.all(
      change.orders.map((order, i) => compare(pair, change, order, i / change.orders.length)),
    );
    console.log(comparisons.map(({ summary }) => summary).join("\n"));
    expect(comparisons.filter(({ isAlike }) => !isAlike)).toEqual([]);
  },
  900_000,
);

// Plays scenarios in both clusters, and compares the two after every step.
import { minorOf } from "../../../src/api/version.ts";
import { seeded } from "../../../src/testing/seed.ts";
import { isAccepted } from "../accepted.ts";
import type { Versions } from "../setup.ts";
import { devices } from "./devices.ts";
import { Pair } from "./pair.ts";
import { placementScenarios } from "./placement.ts";
import { Dice, type Scenario } from "./scenario.ts";
import type { Side } from "./side.ts";
import { type Difference, differences } from "./snapshot.ts";
import { workloadScenarios } from "./workloads.ts";

/**
 * Milliseconds without a change after which equal clusters have settled. Upstream's Job controller batches for
 * a second, and a DaemonSet tells its pods apart by their creation times, which are in seconds.
 */
const settledAfter = ({ family }: Scenario): number => ({ Job: 1500, DaemonSet: 1000 })[family] ?? 400;
/** Milliseconds without a change after which a difference stays. Upstream's volume binder retries every 15 s. */
const DIFFERENT_AFTER = 20_000;
/** Upstream's result can depend on which of its controllers is first. A difference counts if it shows in every attempt. */
const ATTEMPTS = 3;
const SETTLES_WITHIN = 60_000;
const TURN = 100;
const SCENARIOS_AT_ONCE = 80;
/** Nothing is cleaned up, so clusters are replaced after this many. */
const SCENARIOS_PER_PAIR = 250;

export interface Failure {
  /** `generate` turns it into the scenario. */
  seed: number;
  /** The steps up to the difference. */
  scenario: Scenario;
  differences: Difference[];
}

export function generate(seed: number, version: string): Scenario {
  const families = [...workloadScenarios, ...placementScenarios, devices];
  return families[seed % families.length]!(new Dice(seeded(seed)), minorOf(version));
}

/** Waits until the clusters are equal and quiet, or else returns how they differ. */
async function settle(sides: readonly [Side, Side], scenario: Scenario, versions: Versions): Promise<Difference[]> {
  const isNew = ({ path }: Difference): boolean =>
    !(["Controllers", "Scheduler"] as const).some((area) => isAccepted(area, path, versions.upstream));
  let found: Difference[] | undefined;
  // Counted in turns, so that the time in which this process gets no CPU is not taken for quiet.
  for (let quiet = 0, waited = 0; waited < SETTLES_WITHIN; quiet += TURN, waited += TURN) {
    const before = sides[0].changes + sides[1].changes;
    await Bun.sleep(TURN);
    if (sides[0].changes + sides[1].changes !== before) [quiet, found] = [0, undefined];
    if (quiet < settledAfter(scenario)) continue;
    found ??= [...differences(sides[0].snapshot(), sides[1].snapshot())].filter(isNew);
    if (found.length === 0 || quiet > DIFFERENT_AFTER) return found;
  }
  return [{ path: "changes that do not end", ours: sides[0].changes, upstream: sides[1].changes }];
}

async function play(pair: Pair, seed: number, versions: Versions): Promise<Failure | undefined> {
  const scenario = generate(seed, versions.kubun);
  const sides = await pair.newScope();
  const onBoth = <T>(act: (side: Side) => Promise<T>): Promise<T[]> => Promise.all(sides.map(act));
  for (const step of scenario.setup) if (step.do !== "runKubelets") await onBoth((side) => side.take(step));
  let found = await settle(sides, scenario, versions);
  let taken = 0;
  while (found.length === 0 && taken < scenario.steps.length) {
    const step = scenario.steps[taken++]!;
    if (step.do !== "runKubelets") {
      await onBoth((side) => side.take(step));
      found = await settle(sides, scenario, versions);
      continue;
    }
    for (let left = step.times; left > 0 && found.length === 0 && (await onBoth((side) => side.runKubelets())).includes(true); left--)
      found = await settle(sides, scenario, versions);
  }
  return found.length > 0 ? { seed, scenario: { ...scenario, steps: scenario.steps.slice(0, taken) }, differences: found } : undefined;
}

export interface Outcome {
  failures: Failure[];
  /** Attempts that differed, of scenarios that were equal in a later attempt. */
  races: Failure[];
}

export async function playAll(seeds: readonly number[], versions: Versions, attempts = ATTEMPTS): Promise<Outcome> {
  const outcome: Outcome = { failures: [], races: [] };
  for (let first = 0; first < seeds.length; first += SCENARIOS_PER_PAIR) {
    await using pair = await Pair.start(versions);
    const queue = seeds.slice(first, first + SCENARIOS_PER_PAIR).values();
    const work = async (): Promise<void> => {
      for (const seed of queue) {
        const failed: Failure[] = [];
        while (failed.length < attempts) {
          const failure = await play(pair, seed, versions);
          if (!failure) break;
          console.log(`Scenario ${seed} (${failure.scenario.family}) differs in ${failure.differences[0]!.path}`);
          failed.push(failure);
        }
        if (failed.length === attempts) outcome.failures.push(failed[0]!);
        else outcome.races.push(...failed);
      }
    };
    await Promise.all(Array.from({ length: SCENARIOS_AT_ONCE }, work));
    console.log(`Played ${Math.min(seeds.length, first + SCENARIOS_PER_PAIR)} scenarios; ${outcome.failures.length} differ`);
  }
  return outcome;
}

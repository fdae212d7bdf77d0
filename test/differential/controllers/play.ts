import { minorOf } from "../../../src/api/version.ts";
import { seeded } from "../../../src/testing/seed.ts";
import { type Difference, Findings } from "../findings.ts";
import type { Versions } from "../setup.ts";
import { patternFor } from "./accepted.ts";
import { devices, hasDevices } from "./devices.ts";
import { Pair } from "./pair.ts";
import { placementScenarios } from "./placement.ts";
import { Dice, type Scenario } from "./scenario.ts";
import type { Side } from "./side.ts";
import { differences } from "./snapshot.ts";
import { workloadScenarios } from "./workloads.ts";

/**
 * Milliseconds without a change after which equal clusters have settled. Upstream's Job controller
 * batches for a second, and a DaemonSet orders its pods by their creation times, which are in
 * seconds.
 */
const settledAfter = ({ family }: Scenario): number =>
  ({ Job: 1500, DaemonSet: 1000 })[family] ?? 400;
/**
 * Milliseconds without a change after which a difference stays. Upstream's volume binder retries
 * every 15 s.
 */
const DIFFERENT_AFTER = 20_000;
/**
 * Upstream's result can depend on which of its controllers is first. So it is sampled up to this
 * often, but kubun's only once.
 */
const UPSTREAM_SAMPLES = 3;
const SETTLES_WITHIN = 120_000;
const TURN = 100;
const SCENARIOS_AT_ONCE = 80;
/** Little is cleaned up, so clusters are replaced after this many. */
const SCENARIOS_PER_PAIR = 250;

interface Failure {
  /** The steps up to the difference. */
  scenario: Scenario;
  differences: Difference[];
}

interface Played {
  failure: Failure | undefined;
  /** kubun's objects each time that the clusters had settled. */
  states: unknown[];
}

export function generate(seed: number, version: string): Scenario {
  const families = [
    ...workloadScenarios,
    ...placementScenarios,
    ...(hasDevices(version) ? [devices] : []),
  ];
  return families[seed % families.length]!(new Dice(seeded(seed)), minorOf(version));
}

/** Waits until the clusters are equal and quiet, or else returns how they differ. */
async function settle(
  sides: readonly [Side, Side],
  scenario: Scenario,
  versions: Versions,
): Promise<Difference[]> {
  const isNew = (difference: Difference): boolean => {
    const pattern = patternFor(difference, sides[1], versions.upstream);
    return !pattern || pattern.isFinal === true;
  };
  let found: Difference[] | undefined;
  let isResynced = false;
  // Counted in turns, so that the time in which this process gets no CPU is not taken for quiet.
  for (let quiet = 0, waited = 0; waited < SETTLES_WITHIN; quiet += TURN, waited += TURN) {
    const before = sides[0].changes + sides[1].changes;
    await Bun.sleep(TURN);
    if (sides[0].changes + sides[1].changes !== before) [quiet, found] = [0, undefined];
    if (quiet < settledAfter(scenario)) continue;
    found ??= [...differences(sides[0].snapshot(), sides[1].snapshot())].filter(isNew);
    // The clusters are also equal while neither scheduler has tried a pod.
    if (sides.some((side) => side.awaitsScheduler)) continue;
    if (found.length === 0 || quiet > DIFFERENT_AFTER) return found;
    // Upstream may leave the status stale after a change of a node. Its cache has the node by now.
    if (!isResynced && found.every(({ path }) => path.startsWith("DaemonSet.status."))) {
      isResynced = true;
      await sides[1].resync("apps/v1/DaemonSet");
    }
    // Nor does it recount a budget when a workload is scaled and none of its pods changes.
    if (
      !isResynced &&
      found.some(({ path }) => path === "PodDisruptionBudget.status.expectedPods")
    ) {
      isResynced = true;
      await sides[1].resync("policy/v1/PodDisruptionBudget");
    }
    // Nor does it resume a Recreate rollout while a finished pod is left.
    if (
      !isResynced &&
      found.some(({ path }) => path.startsWith("ReplicaSet")) &&
      sides[1].recreatesBesideFinishedPod
    ) {
      isResynced = true;
      await sides[1].resync("apps/v1/Deployment");
    }
    // Upstream leaves a pod in the endpoints if it ends without a change of its readiness.
    if (
      sides[1].hasUnreadyPodEnded &&
      found.every(({ path }) => /^Endpoint(s|Slice)\b/.test(path))
    ) {
      sides[1].hasUnreadyPodEnded = false;
      await sides[1].resync("v1/Service");
    }
  }
  return (
    found ?? [
      { path: "changes that do not end", ours: sides[0].changes, upstream: sides[1].changes },
    ]
  );
}

async function play(pair: Pair, seed: number, versions: Versions): Promise<Played> {
  const scenario = generate(seed, versions.kubun);
  const sides = await pair.newScope();
  const onBoth = <T>(act: (side: Side) => Promise<T>): Promise<T[]> => Promise.all(sides.map(act));
  const states: unknown[] = [];
  const compare = async (): Promise<Difference[]> => {
    const found = await settle(sides, scenario, versions);
    states.push(sides[0].snapshot());
    return found;
  };
  for (const step of scenario.setup)
    if (step.do !== "runKubelets") await onBoth((side) => side.take(step));
  let found = await compare();
  let taken = 0;
  while (found.length === 0 && taken < scenario.steps.length) {
    const step = scenario.steps[taken++]!;
    if (step.do !== "runKubelets") {
      await onBoth((side) => side.take(step));
      found = await compare();
      continue;
    }
    for (
      let left = step.times;
      left > 0 && found.length === 0 && (await onBoth((side) => side.runKubelets())).includes(true);
      left--
    )
      found = await compare();
  }
  // Another sync must change nothing.
  if (found.length === 0 && scenario.family === "Job") {
    await onBoth((side) => side.resync("batch/v1/Job"));
    found = await compare();
  }
  const patterns = found.map((difference) => patternFor(difference, sides[1], versions.upstream));
  found = found.filter(
    ({ path }, i) => !patterns[i] && !patterns.some((pattern) => pattern?.follows?.test(path)),
  );
  // The schedulers would try them again after every change in other scenarios.
  await onBoth((side) => side.take({ do: "deletePendingPods" }));
  const failure = {
    scenario: { ...scenario, steps: scenario.steps.slice(0, taken) },
    differences: found,
  };
  return { failure: found.length > 0 ? failure : undefined, states };
}

/**
 * Whether upstream, in another run, reaches the very state in which kubun differed from it. A kubun
 * that varies does not pass.
 */
async function upstreamVaries(
  pair: Pair,
  seed: number,
  versions: Versions,
  { states }: Played,
): Promise<boolean> {
  for (let sample = 1; sample < UPSTREAM_SAMPLES; sample++) {
    const again = await play(pair, seed, versions);
    if (!again.failure && Bun.deepEquals(again.states[states.length - 1], states.at(-1)))
      return true;
  }
  return false;
}

export interface Outcome {
  failures: Findings;
  /** The scenarios in which upstream gave kubun's result only in another run. */
  races: Findings;
}

export async function playAll(seeds: readonly number[], versions: Versions): Promise<Outcome> {
  const outcome: Outcome = { failures: new Findings(), races: new Findings() };
  for (let first = 0; first < seeds.length; first += SCENARIOS_PER_PAIR) {
    await using pair = await Pair.start(versions, ["ServiceAccount"]);
    const queue = seeds.slice(first, first + SCENARIOS_PER_PAIR).values();
    const work = async (): Promise<void> => {
      for (const seed of queue) {
        const played = await play(pair, seed, versions);
        const { failure } = played;
        const stays =
          failure !== undefined && !(await upstreamVaries(pair, seed, versions, played));
        outcome.failures.add(
          `scenario ${seed}`,
          failure?.scenario,
          stays ? failure!.differences : [],
        );
        if (failure && !stays)
          outcome.races.add(
            `upstream's first run of scenario ${seed}`,
            failure.scenario,
            failure.differences,
          );
      }
    };
    await Promise.all(Array.from({ length: SCENARIOS_AT_ONCE }, work));
  }
  return outcome;
}

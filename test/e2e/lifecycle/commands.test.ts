// Generated sequences of commands, with injected faults, against a model of what must stay true.
// See docs/internals/testing.md.
//
// @needs time
import { test } from "bun:test";
import * as fc from "fast-check";
import { containers, hosts, isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { seed as firstSeed } from "../../../src/testing/seed.ts";
import { clusterActions } from "../support/commands/cluster-actions.ts";
import { kindActions } from "../support/commands/kind-actions.ts";
import { joinActions, machineActions } from "../support/commands/machine-actions.ts";
import { Sequence } from "../support/commands/sequence.ts";
import type { Fault } from "../support/commands/step.ts";

const STEPS = 12;
/** Seeds that are multiples of this have several machines. */
const SEVERAL_MACHINES = 7;
/** Of the others, those that are multiples of this have kind clusters. */
const KIND_CLUSTERS = 3;
const TIMEOUT = 3_600_000;

const cases = Number(process.env.KUBUN_CASES ?? (isExhaustive ? 21 : 2));
const shrinkRuns = Number(process.env.KUBUN_SHRINK ?? (isExhaustive ? 30 : 0));

const faults: fc.Arbitrary<Fault> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("kill"),
      after: fc.integer({ min: 20, max: 500 }),
      withChildren: fc.boolean(),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("full disk"), free: fc.constantFrom(0, 16, 512) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("busy port") }) },
);

/** Shrinks to undefined first. */
const optional = <T>(
  arbitrary: fc.Arbitrary<T>,
  absent: number,
  present: number,
): fc.Arbitrary<T | undefined> =>
  fc.oneof(
    { withCrossShrink: true },
    { weight: absent, arbitrary: fc.constant(undefined) },
    { weight: present, arbitrary },
  );

const step = fc.record({ seed: fc.noShrink(fc.nat()), fault: optional(fc.noShrink(faults), 3, 2) });
const sequences = fc.tuple(...Array.from({ length: STEPS }, () => optional(step, 1, 1e9)));

for (let seed = firstSeed; seed < firstSeed + cases; seed++) {
  const isSingle = seed % SEVERAL_MACHINES !== 0;
  const names = isSingle
    ? ["one"]
    : ["one", "two", "three", "four"].slice(0, seed % 3 === 0 ? 4 : 3);
  const hasKind = isSingle && seed % KIND_CLUSTERS === 0;
  const actionsAt = (i: number) =>
    isSingle
      ? { ...clusterActions, ...(hasKind && kindActions) }
      : i === 1 || i === 2
        ? joinActions
        : { ...clusterActions, ...machineActions };

  test.skipIf(lacks(...containers, ...hosts, "kubectl", "nft", "etcd", "slirp4netns"))(
    `sequence ${seed}, on ${isSingle ? "one machine" : "several machines"}${hasKind ? " with kind" : ""}, loses nothing and leaves nothing`,
    async () => {
      let runs = 0;
      const property = fc.property(fc.noBias(sequences), async (steps) => {
        if (runs++ > shrinkRuns) return;
        const taken: string[] = [];
        await Sequence.play(String(seed), names, async (sequence) => {
          for (const [i, step] of steps.entries())
            if (step)
              taken.push(
                `${await sequence.choose(actionsAt(i), step.seed, step.fault)}${step.fault ? ` (${step.fault.kind})` : ""}`,
              );
        });
        console.log(`${seed}: ${taken.join("; ")}`);
      });
      // The first values of neighboring seeds are alike.
      await fc.assert(property, {
        seed: Bun.hash.crc32(String(seed)),
        numRuns: 1,
      });
    },
    TIMEOUT,
  );
}

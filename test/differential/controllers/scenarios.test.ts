// Generated scenarios, played with kubun's controller manager and scheduler and with upstream's.
//
// @needs time
// @peers upstream
import { expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { cases, upstreamProgram, versionsOf } from "../setup.ts";
import { playAll } from "./play.ts";

const programs = ["kube-controller-manager", "kube-scheduler"].map(upstreamProgram);
const count = cases(20, 1000);

test.skipIf(lacks(...programs))(
  `${count} scenarios lead to the same objects after every step`,
  async () => {
    // `KUBUN_SEED=N KUBUN_CASES=1` repeats the scenario of a failure.
    const seeds = Array.from({ length: count }, (_, i) => seed + i);
    const { failures, races } = await playAll(seeds, versionsOf("kube-controller-manager"));
    console.log(
      [`Upstream's result varied in ${races.differing} scenarios`, ...races.summary()].join("\n"),
    );
    expect(failures.summary()).toEqual([]);
    // More than a few would be a difference that depends on timing.
    expect(races.differing).toBeLessThanOrEqual(3 + count / 20);
  },
  600_000 + 3000 * count,
);

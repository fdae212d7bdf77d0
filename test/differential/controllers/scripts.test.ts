// Scripts for each controller, with writes that fail, played with kubun's controller manager and
// with upstream's.
//
// @long
// @needs time
// @peers upstream
// @reads src/controllers/
import { expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram, versionsOf } from "../setup.ts";
import { playSuite, type SuiteResult } from "./scripted/suite.ts";
import { suites, withoutWrites } from "./scripted/suites.ts";

/** Each suite takes two processes, and mostly waits for upstream's timers. */
const lanes: Promise<unknown>[] = Array.from({ length: 4 }, () => Promise.resolve());

function inLane(index: number, play: () => Promise<SuiteResult>): Promise<SuiteResult> {
  const lane = index % lanes.length;
  const result = lanes[lane]!.then(play);
  lanes[lane] = result.catch(() => {});
  return result;
}

for (const [i, suite] of suites.entries())
  test.concurrent.skipIf(lacks(upstreamProgram("kube-controller-manager")))(
    `${suite.name}: the scripts lead to upstream's objects and Events`,
    async () => {
      const versions = versionsOf("kube-controller-manager");
      const { findings, failed } = await inLane(i, () => playSuite(suite, versions));
      expect(findings.summary()).toEqual([]);
      const writers = suite.controllers.filter((name) => !withoutWrites[name]);
      expect(failed.toSorted()).toEqual(writers.toSorted());
    },
    1_200_000,
  );

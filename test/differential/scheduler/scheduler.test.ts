// The scheduler's error paths, with the same expectations of kubun's and of upstream's.
//
// @peers upstream
// @integration
import { afterAll, beforeAll, describe, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram } from "../setup.ts";
import { preemptionCases } from "./preemption-cases.ts";
import { type Stages, startStages } from "./stage.ts";
import { volumeCases } from "./volume-cases.ts";

for (const implementation of ["kubun", "upstream"] as const) {
  const needs = implementation === "upstream" ? [upstreamProgram("kube-scheduler")] : [];
  describe.skipIf(lacks(...needs))(implementation, () => {
    let stages: Stages;
    beforeAll(async () => {
      stages = await startStages(implementation);
    });
    afterAll(() => stages?.[Symbol.asyncDispose]());

    for (const [title, play] of Object.entries({ ...volumeCases, ...preemptionCases }))
      test(title, async () => play(await stages.next()));
  });
}

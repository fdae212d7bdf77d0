// Declares the tests of one configuration.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram } from "../setup.ts";
import { type Configuration, type Programs, startPrograms } from "./programs.ts";
import { compareScenario, type Scenario } from "./trial.ts";

/** Milliseconds. */
export const TIMEOUT = 300_000;

export const lacksPrograms: boolean = lacks("etcd", upstreamProgram("kube-apiserver"));

/** Starts both servers once, and runs each scenario as a test. */
export function describeScenarios(
  title: string,
  configuration: Configuration,
  scenarios: Readonly<Record<string, Scenario>>,
): void {
  describe.skipIf(lacksPrograms)(title, () => {
    let programs: Programs;
    beforeAll(async () => {
      programs = await startPrograms(configuration);
    }, TIMEOUT);
    afterAll(() => programs?.[Symbol.asyncDispose](), TIMEOUT);
    for (const [name, scenario] of Object.entries(scenarios))
      test(
        `${name} is as upstream`,
        async () => {
          const differences = await compareScenario(programs, name, scenario);
          if (differences.length > 0) console.log(differences.join("\n"));
          expect(differences.length).toBe(0);
        },
        TIMEOUT,
      );
  });
}

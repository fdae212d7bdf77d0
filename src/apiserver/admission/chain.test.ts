import { expect, spyOn, test } from "bun:test";
import { AdmissionMetrics } from "../model/admission-metrics.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import { Chain } from "./chain.ts";
import type { AdmissionPlugin } from "./model/admission.ts";

const request = { operation: "create" } as AdmissionRequest;

const run = (
  plugins: Record<string, AdmissionPlugin>,
  metrics = new AdmissionMetrics(),
): Promise<void> => new Chain("admit", Object.entries(plugins), metrics).run(request);

test("each plugin of the phase runs once, after the one before it has finished", async () => {
  const calls: string[] = [];
  await run({
    slow: { admit: () => Promise.resolve().then(() => void calls.push("slow")) },
    other: { validate: () => void calls.push("other") },
    quick: { admit: () => void calls.push("quick") },
  });
  expect(calls).toEqual(["slow", "quick"]);
});

test("all plugins run a second time if one asks for it, but never a third", async () => {
  const calls: string[] = [];
  await run({
    first: { admit: () => void calls.push("first") },
    asking: {
      async admit() {
        calls.push("asking");
        return "again" as const;
      },
    },
  });
  expect(calls).toEqual(["first", "asking", "first", "asking"]);
});

test("a refusal ends the phase", async () => {
  const calls: string[] = [];
  const running = run({
    refusing: { admit: () => Promise.reject(new Error("refused")) },
    later: { admit: () => void calls.push("later") },
  });
  await expect(running).rejects.toThrow("refused");
  expect(calls).toEqual([]);
});

test.each([false, true])("each plugin and the phase are timed (refused: %p)", async (isRefused) => {
  let now = 10_000;
  using _ = spyOn(performance, "now").mockImplementation(() => now);
  const taking = (milliseconds: number, refuses = false): AdmissionPlugin => ({
    admit() {
      now += milliseconds;
      if (refuses) throw new Error("refused");
    },
  });
  const metrics = new AdmissionMetrics();
  await Promise.allSettled([run({ a: taking(1000), b: taking(2000, isRefused) }, metrics)]);
  expect(metrics.text().match(/(?<=^apiserver_admission_)\w+_sum.*/gm)).toEqual([
    `step_admission_duration_seconds_sum{operation="CREATE",rejected="${isRefused}",type="admit"} 3`,
    'controller_admission_duration_seconds_sum{name="a",operation="CREATE",rejected="false",type="admit"} 1',
    `controller_admission_duration_seconds_sum{name="b",operation="CREATE",rejected="${isRefused}",type="admit"} 2`,
  ]);
});

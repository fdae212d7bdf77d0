import { expect, test } from "bun:test";
import { makePod } from "../../pod/testing.ts";
import {
  perPodMetricReplicas,
  requestsOf,
  resourceUtilizationRatio,
} from "./replica-calculator.ts";

const tolerances = { down: 0.1, up: 0.1 };

test("a pod-level request excludes the overhead (kubernetes#142154)", () => {
  const pod = makePod({ resources: { requests: { cpu: "1" } }, overhead: { cpu: "250m" } });
  expect(requestsOf([pod], "cpu").get("p")).toBe(1000);
});

test("a huge utilization fits into the status (kubernetes#142192)", () => {
  const ratio = resourceUtilizationRatio(50, new Map([["p", 1]]));
  expect(ratio(new Map([["p", 1e15]])).utilization).toBe(2 ** 31 - 1);
});

test("a huge metric scales up (kubernetes#126979, #141397)", () => {
  expect(perPodMetricReplicas(1, 1e18, 1, tolerances).replicas).toBe(2 ** 31 - 1);
});

test("an average over no replicas is finite (kubernetes#140958)", () => {
  expect(perPodMetricReplicas(0, 30, 10, tolerances)).toEqual({ replicas: 3, average: 30 });
});

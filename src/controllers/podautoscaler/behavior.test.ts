import { expect, test } from "bun:test";
import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";
import { ScaleHistory } from "./behavior.ts";

const FIVE_MINUTES = 300_000;
const SECOND = 1000;

/**
 * Starts with `current` pods at second 0. Each step proposes a replica count at a given second, and
 * applies the result.
 */
function run(
  current: number,
  behavior: autoscaling.HorizontalPodAutoscalerBehavior | undefined,
  steps: [at: number, wanted: number][],
  max = 100,
) {
  const history = new ScaleHistory();
  history.recordInitialRecommendation(0, current);
  let now = current;
  return steps.map(([at, desired]) => {
    const verdict = history.normalizeDesiredReplicas(
      at * SECOND,
      { current: now, desired, min: 1, max },
      FIVE_MINUTES,
      behavior,
    );
    if (verdict.replicas !== now)
      history.storeScaleEvent(at * SECOND, now, verdict.replicas, behavior);
    now = verdict.replicas;
    return now;
  });
}

test("by default, replicas at most double, and scale down after five minutes without a higher recommendation", () => {
  expect(
    run(3, undefined, [
      [15, 50],
      [30, 50],
      [45, 50],
      [60, 50],
    ]),
  ).toEqual([6, 12, 24, 48]);
  expect(run(1, undefined, [[15, 9]])).toEqual([4]);
  expect(
    run(8, undefined, [
      [15, 2],
      [200, 3],
      [299, 2],
      [301, 2],
      [501, 2],
    ]),
  ).toEqual([8, 8, 8, 3, 2]);
  expect(run(8, undefined, [[15, 50]], 10)).toEqual([10]);
});

const rules = (more: autoscaling.HPAScalingRules): autoscaling.HPAScalingRules => ({
  stabilizationWindowSeconds: 0,
  ...more,
});

test("policies limit the scale-up per period", () => {
  const four = rules({ policies: [{ type: "Pods", value: 4, periodSeconds: 60 }] });
  expect(
    run(2, { scaleUp: four }, [
      [0, 50],
      [30, 50],
      [61, 50],
    ]),
  ).toEqual([6, 6, 10]);
  const either: autoscaling.HPAScalingPolicy[] = [
    { type: "Pods", value: 2, periodSeconds: 15 },
    { type: "Percent", value: 100, periodSeconds: 15 },
  ];
  expect(run(5, { scaleUp: rules({ policies: either }) }, [[0, 50]])).toEqual([10]);
  expect(run(5, { scaleUp: rules({ policies: either, selectPolicy: "Min" }) }, [[0, 50]])).toEqual([
    7,
  ]);
  expect(
    run(5, { scaleUp: rules({ policies: either, selectPolicy: "Disabled" }) }, [[0, 50]]),
  ).toEqual([5]);
});

test("policies limit the scale-down per period", () => {
  const policies: autoscaling.HPAScalingPolicy[] = [
    { type: "Pods", value: 2, periodSeconds: 60 },
    { type: "Percent", value: 50, periodSeconds: 60 },
  ];
  const down = (more: autoscaling.HPAScalingRules) => ({ scaleDown: rules({ policies, ...more }) });
  expect(
    run(10, down({}), [
      [0, 1],
      [30, 1],
      [61, 1],
    ]),
  ).toEqual([5, 5, 2]);
  expect(
    run(10, down({ selectPolicy: "Min" }), [
      [0, 1],
      [61, 1],
    ]),
  ).toEqual([8, 6]);
  expect(run(10, down({ selectPolicy: "Disabled" }), [[0, 1]])).toEqual([10]);
});

test("a stabilization window uses the highest recommendation to scale down, and the lowest to scale up", () => {
  const all: autoscaling.HPAScalingPolicy[] = [{ type: "Percent", value: 1000, periodSeconds: 1 }];
  const behavior = {
    scaleUp: { stabilizationWindowSeconds: 60, policies: all },
    scaleDown: {
      stabilizationWindowSeconds: 60,
      policies: [{ type: "Percent", value: 100, periodSeconds: 1 }],
    },
  };
  expect(
    run(5, behavior, [
      [30, 9],
      [61, 9],
      [92, 9],
    ]),
  ).toEqual([5, 9, 9]);
  expect(
    run(5, behavior, [
      [30, 2],
      [61, 2],
      [92, 2],
    ]),
  ).toEqual([5, 2, 2]);
});

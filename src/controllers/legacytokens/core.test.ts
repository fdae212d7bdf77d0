import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { evaluateToken, isTrackedForFullPeriod } from "./core.ts";

const DAY = 86_400_000;
const now = Date.UTC(2026, 5, 1);
const PERIOD = 365 * DAY;

function decide(
  labels: Record<string, string>,
  overrides: { listed?: boolean; mounted?: boolean; age?: number } = {},
) {
  const { listed = true, mounted = false, age = 2 * 365 } = overrides;
  const secret: core.Secret = {
    metadata: {
      name: "robot-token",
      namespace: "n",
      creationTimestamp: new Date(now - age * DAY).toISOString(),
      annotations: { "kubernetes.io/service-account.name": "robot" },
      labels,
    },
  };
  const account: core.ServiceAccount = {
    metadata: { name: "robot", uid: "R" },
    secrets: listed ? [{ name: "robot-token" }] : [],
  };
  return evaluateToken({
    secret,
    account: (name) => (name === "robot" ? account : undefined),
    isMounted: () => mounted,
    now,
    cleanUpPeriod: PERIOD,
  });
}

test("a token that is unused for a year is invalidated, and deleted after another year", () => {
  const used = (day: string) => ({ "kubernetes.io/legacy-token-last-used": day });
  const marked = (day: string) => ({ "kubernetes.io/legacy-token-invalid-since": day });
  expect([
    decide({}),
    decide(used("2025-05-01")),
    decide(marked("2025-05-01")),
    decide(marked("?")),
  ]).toEqual(["mark", "mark", "delete", "mark"]);
  const kept = [decide(used("2026-05-01")), decide(used("?")), decide(marked("2026-05-01"))];
  expect([
    ...kept,
    decide({}, { age: 10 }),
    decide({}, { mounted: true }),
    decide({}, { listed: false }),
  ]).toEqual(Array(6).fill("keep"));
});

test("no token is cleaned up before usage has been tracked for a whole period", () => {
  const since = [undefined, "x", "2025-06-01", "2025-05-31"];
  expect(since.map((day) => isTrackedForFullPeriod(day, now, PERIOD))).toEqual([
    false,
    false,
    false,
    true,
  ]);
});

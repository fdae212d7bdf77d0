import { expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { persistentVolume } from "./persistent-volume.ts";

const LONG_AGO = "2026-01-01T00:00:00Z";

test("status updates maintain lastPhaseTransitionTime", () => {
  const of = (status: core.PersistentVolumeStatus) =>
    ({ metadata: { name: "v" }, spec: {}, status }) as core.PersistentVolume;
  const old = of({ phase: "Available", lastPhaseTransitionTime: LONG_AGO });
  const after = (status: core.PersistentVolumeStatus) => {
    const next = of(status);
    persistentVolume.prepareStatus!(next, old, defaultGates, undefined);
    return next.status!.lastPhaseTransitionTime;
  };
  expect(after({ phase: "Available", message: "as before" })).toBe(LONG_AGO);
  for (const given of [{}, { lastPhaseTransitionTime: LONG_AGO }])
    expect(Date.parse(after({ phase: "Bound", ...given })!)).toBeGreaterThan(Date.parse(LONG_AGO));
  expect(after({ phase: "Bound", lastPhaseTransitionTime: "2026-02-02T00:00:00Z" })).toBe(
    "2026-02-02T00:00:00Z",
  );
});

import { expect, test } from "bun:test";
import { UsageError } from "../../../api/options/usage-error.ts";
import { gateWarnings } from "./gate-warnings.ts";

test("a gate that can't be so ends the command, in upstream's words", async () => {
  await expect(gateWarnings(["proxy"], { featureGates: { Nope: true } })).rejects.toThrow(
    new UsageError("--feature-gates: unrecognized feature gate: Nope"),
  );
});

test("one that nobody in the component asks is told of, unless it says what holds anyway", async () => {
  const ignored = (gate: string) => `Ignoring feature gate ${gate}: it has no effect on this component`;
  const given = { ContainerStopSignals: true, ImageVolume: false, HPAScaleToZero: false, ContainerCheckpoint: false };
  expect(await gateWarnings(["apiserver"], { featureGates: given })).toEqual([ignored("ContainerCheckpoint")]);
  // Its fields are kept, and nothing acts on them.
  expect(await gateWarnings(["apiserver"], { featureGates: { GenericWorkload: true } })).toEqual([ignored("GenericWorkload")]);
  expect(await gateWarnings(["kubelet"], { featureGates: given })).toEqual([ignored("ImageVolume"), ignored("ContainerCheckpoint")]);
});

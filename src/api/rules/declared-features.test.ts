import { expect, test } from "bun:test";
import { FeatureGates } from "../features/gates.ts";
import { declaredFeatures, supportedFeatures } from "./declared-features.ts";

test("a node declares WebSockets from 1.36 on, in sorted order, if its runtime has them", () => {
  expect(declaredFeatures(new FeatureGates({}, "1.35"), true)).toEqual([]);
  const of136 = supportedFeatures.filter(
    (name) =>
      name !== "DRAOptionalNodeOperations" &&
      name !== "InPlacePodVerticalScalingMemoryBackedVolumes",
  );
  expect(declaredFeatures(new FeatureGates({}, "1.36"), false)).toEqual(of136);
  expect(declaredFeatures(new FeatureGates({}, "1.36"), true)).toEqual(
    [...of136, "ExtendWebSocketsToKubelet"].sort(),
  );
  expect(declaredFeatures(new FeatureGates({}, "1.38"), true)).toEqual(
    [...supportedFeatures, "ExtendWebSocketsToKubelet"].sort(),
  );
});

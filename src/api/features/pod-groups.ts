import type { FeatureGates } from "./gates.ts";

/** Before 1.37, the gate is that of an alpha API, which kubun lacks. */
export const hasPodGroups = (gates: FeatureGates): boolean =>
  gates.enabled("GenericWorkload") && gates.has("PodGroupV1beta1");

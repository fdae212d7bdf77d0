import type { FeatureGates } from "./gates.ts";

/** DeviceTaintRule is served as v1 only, which came with 1.37. */
export const hasTaintRules = (gates: FeatureGates): boolean => gates.enabled("DRADeviceTaintRules") && gates.has("DeviceTaintRuleV1");

import type { FeatureGates } from "../features/gates.ts";
import { dns1035Label, dns1123Label } from "../names.ts";

/** Validates the name of a Service. With the feature gate, it may start with a digit. */
export const serviceNameErrors = (name: string, gates: FeatureGates): string[] =>
  gates.enabled("RelaxedServiceNameValidation") ? dns1123Label(name) : dns1035Label(name);

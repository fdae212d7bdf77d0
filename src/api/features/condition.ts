// When a row of a table, such as an RBAC rule, applies to a cluster.
import { existsIn, type VersionRange } from "../version.ts";
import type { FeatureGates } from "./gates.ts";
import type { Feature } from "./table.ts";

/** The Kubernetes versions and the feature gate that a row needs. */
export type FeatureCondition = VersionRange & { readonly gate?: Feature };

export const appliesTo = (gates: FeatureGates, when: FeatureCondition): boolean =>
  existsIn(gates.version, when) && (!when.gate || gates.allEnabled(when.gate));

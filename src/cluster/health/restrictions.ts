// Restrictions that a cluster's flags or feature gates ask for, and that kubun does not enforce.
import type { Features } from "../../api/features/gates.ts";
import { isNotEnforced } from "../components/model/unused-flags.ts";
import { type Problem, problem } from "../model/problems.ts";
import { hasComponentArguments, type SpecSettings } from "../model/spec.ts";

export async function restrictionProblems(
  spec: SpecSettings & Features,
  dataDir: string,
): Promise<Problem[]> {
  if (!hasComponentArguments(spec) && Object.keys(spec.featureGates ?? {}).length === 0) return [];
  const { flagWarnings } = await import("../components/warnings.ts");
  return (await flagWarnings(spec, dataDir))
    .filter(isNotEnforced)
    .map((warning) => problem("RestrictionNotEnforced", warning));
}

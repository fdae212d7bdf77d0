import { isNotEnforced } from "../components/model/unused-flags.ts";
import { type Problem, problem } from "../model/problems.ts";
import { hasComponentArguments, type SpecSettings } from "../model/spec.ts";
import type { FeatureSpec } from "../model/upgrade.ts";

export async function restrictionProblems(
  spec: SpecSettings & FeatureSpec,
  dataDir: string,
): Promise<Problem[]> {
  if (!hasComponentArguments(spec) && Object.keys(spec.featureGates ?? {}).length === 0) return [];
  const { flagWarnings } = await import("../components/warnings.ts");
  return (await flagWarnings(spec, dataDir))
    .filter(isNotEnforced)
    .map((warning) => problem("RestrictionNotEnforced", warning));
}

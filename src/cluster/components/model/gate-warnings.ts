// What --feature-gates comes to.
import { type FeatureGates, type Features, gatesOf } from "../../../api/features/gates.ts";
import { UsageError } from "../../../api/options/usage-error.ts";

/** What to say of the gates that components were given. Throws a UsageError for one that can't be so. */
export async function gateWarnings(components: readonly string[], features: Features): Promise<string[]> {
  if (Object.keys(features.featureGates ?? {}).length === 0) return [];
  let gates: FeatureGates;
  try {
    gates = gatesOf(features);
  } catch (error) {
    throw new UsageError(`--feature-gates: ${(error as Error).message}`);
  }
  // It reads every type of the API.
  const { unasked } = await import("../../../api/features/asked.ts");
  const without = unasked(components, gates.changed).map((name) => `Ignoring feature gate ${name}: it has no effect on this component`);
  return [...gates.warnings, ...without];
}

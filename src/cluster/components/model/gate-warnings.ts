// What --feature-gates comes to.
import { FeatureGates } from "../../../api/features/gates.ts";
import type { GivenGates } from "../../../api/features/option.ts";
import { UsageError } from "../../../api/options/usage-error.ts";

/** What to say of the gates that components were given. Throws a UsageError for one that can't be so. */
export async function gateWarnings(components: readonly string[], given: GivenGates): Promise<string[]> {
  if (Object.keys(given).length === 0) return [];
  let gates: FeatureGates;
  try {
    gates = new FeatureGates(given);
  } catch (error) {
    throw new UsageError(`--feature-gates: ${(error as Error).message}`);
  }
  // It reads every type of the API.
  const { unasked } = await import("../../../api/features/asked.ts");
  const without = unasked(components, gates.changed).map((name) => `Ignoring feature gate ${name}: it has no effect on this component`);
  return [...gates.warnings, ...without];
}

// Validates --feature-gates and warns about gates that have no effect.
import { type Features, gatesOf } from "../../api/features/gates.ts";
import { refusalOfGate, unenforcedGates, unscheduledGates } from "../../api/features/refused.ts";
import { checkFlags, withUsageError } from "./flag-errors.ts";

/** The others may get the same gates as an upstream component that enforces them. */
const enforcingComponents = ["apiserver", "controller-manager", "kubelet"];

/**
 * Returns the warnings for these components' gates.
 * @throws UsageError for an invalid gate, or one whose restriction or scheduling is not implemented
 */
export async function gateWarnings(
  components: readonly string[],
  features: Features,
): Promise<string[]> {
  if (Object.keys(features.featureGates ?? {}).length === 0) return [];
  const gates = withUsageError("--feature-gates", () => gatesOf(features));
  // Imported lazily because it loads every API type.
  const { unusedGates } = await import("../../api/features/unused.ts");
  const unused = unusedGates(components, gates.nonDefaultGates);
  const has = (names: readonly string[]): boolean =>
    components.some((name) => names.includes(name));
  checkFlags(
    [
      ...(has(enforcingComponents) ? unusedGates(components, unenforcedGates(features)) : []),
      ...(has(["scheduler"]) ? unscheduledGates(features) : []),
    ].map((name) => `--feature-gates: ${refusalOfGate(name, features)}`),
  );
  return [
    ...gates.warnings,
    ...unused.map((name) => `Ignoring feature gate ${name}: it has no effect on this component`),
  ];
}

// Validates --feature-gates and warns about gates that have no effect.
import { type Features, gatesOf } from "../../api/features/gates.ts";
import type { Feature } from "../../api/features/table.ts";
import { withUsageError } from "./flag-errors.ts";
import { notEnforced } from "./unused-flags.ts";

/**
 * Security-related feature gates that kubun does not implement. Each value describes the actual
 * behavior when the gate is enabled.
 */
const unenforced: Readonly<Record<string, string>> = {
  APIServerWebhookAuthenticationToken: "the API server presents no token to admission webhooks",
  CertificateSigningRequestMLDSA: "CertificateSigningRequests cannot use ML-DSA",
  CgroupNamespacesSupport: "a pod's choice of cgroup namespace does not reach the runtime",
  ConditionalAuthorization: "the conditions of an authorizer's decision are not evaluated",
  NetworkIsolatedPods: "a pod that asks for isolation is connected to the pod network",
  PerPodPIDLimit: "only --pod-max-pids limits a pod's processes",
  PodCertificateMLDSA: "pod certificates cannot use ML-DSA",
  SecurityProfileOCI: "security profiles are not pulled from registries",
  ServiceAccountTokenMLDSA: "service account tokens cannot use ML-DSA",
  VolumeBindMountOptions: "a volume mount's options, such as noexec, are not applied",
} satisfies Partial<Record<Feature, string>>;

/** Returns the warnings for these components' gates. Throws UsageError for an invalid gate. */
export async function gateWarnings(
  components: readonly string[],
  features: Features,
): Promise<string[]> {
  if (Object.keys(features.featureGates ?? {}).length === 0) return [];
  const gates = withUsageError("--feature-gates", () => gatesOf(features));
  // Imported lazily because it loads every API type.
  const { unusedGates } = await import("../../api/features/unused.ts");
  const unusedWarnings = unusedGates(components, gates.nonDefaultGates).map((name) =>
    unenforced[name] && gates.allEnabled(name)
      ? notEnforced(`feature gate ${name}`, unenforced[name])
      : `Ignoring feature gate ${name}: it has no effect on this component`,
  );
  return [...gates.warnings, ...unusedWarnings];
}

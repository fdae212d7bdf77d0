// The Kubernetes version that the environment chooses for new clusters.
import { UsageError } from "../../api/options/usage-error.ts";
import { type KubernetesVersion, parseKubernetesVersion } from "../../api/version.ts";
import { environmentVariable } from "../../platform/process-info.ts";

export const VERSION_VARIABLE = "KUBUN_KUBERNETES_VERSION";

/**
 * Undefined if the variable is unset or empty. Throws UsageError for a version that is not
 * supported.
 */
export function environmentVersion(): KubernetesVersion | undefined {
  const text = environmentVariable(VERSION_VARIABLE);
  try {
    return text ? parseKubernetesVersion(text) : undefined;
  } catch (error) {
    throw new UsageError(`${VERSION_VARIABLE}=${text}: ${(error as Error).message}`);
  }
}

// The Kubernetes version that the environment chooses for new clusters.
import { UsageError } from "../../api/options/usage-error.ts";
import { type KubernetesVersion, parseKubernetesVersion } from "../../api/version.ts";
import { environmentVariable } from "../../platform/process-info.ts";

export const VERSION_VARIABLE = "KUBUN_KUBERNETES_VERSION";

/** Undefined if it is unset or empty. Throws UsageError for a version that is not supported. */
export function parseVersionVariable(text: string | undefined): KubernetesVersion | undefined {
  try {
    return text ? parseKubernetesVersion(text) : undefined;
  } catch (error) {
    throw new UsageError(`${VERSION_VARIABLE}=${text}: ${(error as Error).message}`);
  }
}

export const environmentVersion = (): KubernetesVersion | undefined =>
  parseVersionVariable(environmentVariable(VERSION_VARIABLE));

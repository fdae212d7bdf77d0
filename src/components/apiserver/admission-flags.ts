// --enable-admission-plugins and --disable-admission-plugins.

import type { FeatureGates } from "../../api/features/gates.ts";
import { list, type Option, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { PluginConfigurations } from "../../apiserver/admission/model/configuration.ts";

/** The plugins of all supported versions. */
export const pluginNames: ReadonlySet<string> = new Set(
  (
    "AlwaysAdmit AlwaysDeny AlwaysPullImages CertificateApproval CertificateSigning CertificateSubjectRestriction ClusterTrustBundleAttest " +
    "DefaultIngressClass DefaultStorageClass DefaultTolerationSeconds DenyServiceExternalIPs EventRateLimit ExtendedResourceToleration " +
    "ImagePolicyWebhook LimitPodHardAntiAffinityTopology LimitRanger MutatingAdmissionPolicy MutatingAdmissionWebhook " +
    "NamespaceAutoProvision NamespaceExists NamespaceLifecycle NodeDeclaredFeatureValidator NodeRestriction " +
    "OwnerReferencesPermissionEnforcement PersistentVolumeClaimResize PodGroupProtection PodGroupWorkloadExists PodNodeSelector " +
    "PodResizeValidator PodSecurity PodTolerationRestriction " +
    "PodTopologyLabels Priority ResourceQuota RuntimeClass ServiceAccount StorageObjectInUseProtection TaintNodesByCondition " +
    "ValidatingAdmissionPolicy ValidatingAdmissionWebhook"
  ).split(" "),
);

const plugins = (flag: string, help: string): Option<readonly string[]> => ({
  ...list("NAMES", [], help),
  parse: (s) => {
    const names = s.split(",").filter((name) => name !== "");
    for (const name of names)
      if (!pluginNames.has(name))
        throw new Error(`${flag} plugin ${JSON.stringify(name)} is unknown`);
    return names;
  },
});

export const admissionFlags = {
  "enable-admission-plugins": plugins(
    "enable-admission-plugins",
    "admission plugins to enable in addition to the default ones",
  ),
  "disable-admission-plugins": plugins(
    "disable-admission-plugins",
    "admission plugins to disable, such as ServiceAccount",
  ),
  "admission-control": plugins(
    "admission-control",
    "the only admission plugins to enable; deprecated for the two flags that enable and disable them",
  ),
  "admission-control-config-file": optionalText(
    "FILE",
    "AdmissionConfiguration file that configures admission plugins",
  ),
};

/** @throws UsageError if --admission-control is combined with its replacements */
export function selectedPlugins(
  values: Settings<typeof admissionFlags>,
): Record<"enabled" | "disabled", readonly string[]> {
  const enabled = values["enable-admission-plugins"];
  const disabled = values["disable-admission-plugins"];
  const only = values["admission-control"];
  if (only.length === 0) return { enabled, disabled };
  if (enabled.length + disabled.length > 0)
    throw new UsageError(
      "admission-control and enable-admission-plugins/disable-admission-plugins flags are mutually exclusive",
    );
  return { enabled: only, disabled: [...pluginNames].filter((name) => !only.includes(name)) };
}

/** Plugins that require a configuration. */
const requireConfig = ["EventRateLimit", "ImagePolicyWebhook"] as const;

/**
 * Returns the admission settings. Throws a UsageError if a name is in both lists, or a plugin lacks
 * its configuration.
 */
export async function openAdmission(
  enabled: readonly string[],
  disabled: readonly string[],
  path: string | undefined,
  read: (flag: string, path: string) => string,
  gates: FeatureGates,
): Promise<PluginConfigurations> {
  const both = enabled.filter((name) => disabled.includes(name));
  if (both.length > 0)
    throw new UsageError(
      `[${both.join(" ")}] in enable-admission-plugins and disable-admission-plugins overlapped`,
    );
  const flag = "admission-control-config-file";
  let found: PluginConfigurations = {};
  if (path) {
    const { readAdmissionConfig } = await import("../../apiserver/admission/configuration.ts");
    found = await readAdmissionConfig(path, (file) => read(flag, file), gates).catch(
      (error: Error) => {
        throw error instanceof UsageError ? error : new UsageError(`--${flag}: ${error.message}`);
      },
    );
  }
  for (const name of requireConfig)
    if (enabled.includes(name) && !found[name])
      throw new UsageError(
        `--enable-admission-plugins=${name}: the plugin needs a configuration in --${flag}`,
      );
  return found;
}

// Handles a kind or k3d configuration file that is passed to `--config`.
import { existsSync } from "node:fs";
import { isObject } from "../../../api/equal.ts";
import { parseKubernetesVersion } from "../../../api/version.ts";
import { parseClusterName } from "../../../cluster/model/cluster-name.ts";
import { environmentVersion } from "../../../cluster/model/default-version.ts";
import { type SettingKey, type SpecValues, specSettings } from "../../../cluster/model/spec.ts";
import { DEFAULT_NAME } from "../../../kind/clusters/clusters.ts";
import { createHostPaths } from "../../../kind/clusters/host-paths.ts";
import { withFieldPath } from "../../../kind/config/field-error.ts";
import { parseKindConfig } from "../../../kind/config/parse.ts";
import { translate } from "../../../kind/config/translate.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { UsageError } from "../../model/flags.ts";

/** A dry run creates no directory, and its checks would refuse a mount without one. */
function withoutMissingMounts({ nodeMounts }: SpecValues): SpecValues {
  const { present = [], missing = [] } = Object.groupBy(nodeMounts ?? [], ({ hostPath }) =>
    existsSync(hostPath) ? "present" : "missing",
  );
  for (const { hostPath } of missing)
    process.stdout.write(`This would create and mount ${hostPath}.\n`);
  return missing.length > 0 ? { nodeMounts: present } : {};
}

/**
 * As in kind, paths are relative to the working directory, and missing sources of mounts are
 * created.
 */
export async function readKindFile(
  path: string,
  flags: SpecValues,
  isDryRun: boolean,
): Promise<{ values: SpecValues; sourceLocations: Map<SettingKey, string> }> {
  try {
    const config = parseKindConfig(readTextFile(path));
    const name =
      flags.name ?? (config.name && withFieldPath("name", () => parseClusterName(config.name!)));
    const fallbackVersion = flags.kubernetesVersion
      ? parseKubernetesVersion(flags.kubernetesVersion)
      : environmentVersion();
    const { values, fieldPaths, warnings } = await translate(config, {
      name: name || DEFAULT_NAME,
      fallbackVersion,
      cwd: process.cwd(),
    });
    for (const warning of warnings) process.stderr.write(`kubun: warning: ${path}: ${warning}\n`);
    if (!isDryRun) createHostPaths(values);
    // Without an image, an existing cluster keeps its version.
    const { kubernetesVersion, ...others } = values;
    return {
      values: {
        ...others,
        ...(isDryRun && withoutMissingMounts(values)),
        ...(name && { name }),
        ...(config.nodes?.some(({ image }) => image) && { kubernetesVersion }),
      },
      sourceLocations: new Map(
        fieldPaths.entries().map(([key, location]) => [key, `${path}: ${location}`]),
      ),
    };
  } catch (error) {
    throw new UsageError(`${path}: ${(error as Error).message}`);
  }
}

const k3dFields: Readonly<Record<string, readonly SettingKey[]>> = {
  "metadata.name": ["name"],
  servers: ["controlPlanes"],
  agents: ["nodes"],
  image: ["kubernetesVersion"],
  "kubeAPI.host": ["tlsSans"],
  "kubeAPI.hostIP": ["bindAddress"],
  "kubeAPI.hostPort": ["port"],
  volumes: ["isolateNodes", "nodeMounts"],
  ports: ["isolateNodes", "portMappings"],
  files: ["isolateNodes", "nodeFiles"],
  "registries.create": ["registry", "registryPort"],
  "options.k3s.nodeLabels": ["perNode"],
  "options.k3s.extraArgs": ["apiServerArgs", "kubeletArgs", "disable"],
};

/** A line for each field of a k3d file, with the fields of a ClusterSpec that replace it. */
export function k3dEquivalents(section: Record<string, unknown>, prefix = ""): string[] {
  return Object.entries(section).flatMap(([name, value]) => {
    const path = prefix + name;
    if (isObject(value) && Object.keys(k3dFields).some((field) => field.startsWith(`${path}.`)))
      return k3dEquivalents(value, `${path}.`);
    return `  ${path}: ${k3dFields[path]?.map((key) => specSettings[key].field).join(", ") ?? "no equivalent"}`;
  });
}

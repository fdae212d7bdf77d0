import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import {
  type ComponentFlags,
  expandConfig,
  resolveArguments,
} from "../../components/model/arguments.ts";
import { clusterFeatures, type FeatureSpec } from "../../components/model/features.ts";
import { gateWarnings } from "../../components/model/gate-warnings.ts";
import { locatePaths, type SpecDir } from "../../components/model/paths.ts";
import { proxyFlags } from "../../components/proxy/flags.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import type { SpecSettings } from "../model/spec.ts";

/**
 * Returns the warnings about a running cluster's flags and feature gates. It only reads component
 * configuration files.
 */
export async function flagWarnings(
  spec: SpecSettings & FeatureSpec,
  dir: SpecDir,
): Promise<string[]> {
  const components: [
    ComponentFlags,
    args: readonly string[] | undefined,
    config?: object | undefined,
  ][] = [
    [apiServerFlags, spec.apiServerArgs],
    [controllerManagerFlags, spec.controllerManagerArgs],
    [schedulerFlags, spec.schedulerArgs, spec.schedulerConfig],
    [kubeletFlags, spec.kubeletArgs, spec.kubeletConfig],
    [proxyFlags, spec.proxyArgs, spec.proxyConfig],
  ];
  const warnings = await gateWarnings(
    components.map(([{ name }]) => name),
    clusterFeatures(spec),
  );
  for (const [flags, args = [], config] of components) {
    if (args.length === 0 && !config) continue;
    const warn = (warning: string): void => void warnings.push(`${flags.name}: ${warning}`);
    try {
      await resolveArguments(
        flags,
        await expandConfig(flags, locatePaths(flags, args, dir), config, warn),
        spec,
        warn,
      );
    } catch (error) {
      // A file may have been edited since the start.
      warn((error as Error).message);
    }
  }
  return warnings;
}

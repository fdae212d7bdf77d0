// The scheduler's flags that work both in its own command and inside a cluster.

import { emulatedVersion } from "../../api/features/option.ts";
import { flagsOf } from "../../api/options/settings.ts";
import type { SchedulerOptions } from "../../scheduler/mod.ts";
import { schedulerOptions } from "../../scheduler/settings.ts";
import {
  type ComponentFlags,
  clusterManagedFlag,
  expandConfig,
  resolveArguments,
  splitArgument,
  withFieldInErrors,
} from "../model/arguments.ts";
import { parseConfig } from "../model/component-config.ts";
import { type UserArguments, warnAs } from "../model/in-cluster.ts";
import { locatePaths } from "../model/paths.ts";
import { portOptions } from "../model/port-settings.ts";
import { standaloneOnlyFlags } from "../model/shared-process.ts";
import { loadPlugins, pluginFlag } from "./scheduler-plugins.ts";
import { schedulerConfig, unusedSchedulerFlags } from "./upstream.ts";

export const schedulerFlags = {
  name: "scheduler",
  flags: { plugin: pluginFlag, ...flagsOf(portOptions), "emulated-version": emulatedVersion },
  settings: schedulerOptions,
  unused: unusedSchedulerFlags,
  managed: {
    ...standaloneOnlyFlags,
    "write-config-to": clusterManagedFlag("run the component's own command"),
  },
  config: schedulerConfig,
} satisfies ComponentFlags;

/** @param config the path of a KubeSchedulerConfiguration file, or the configuration itself */
export async function readProfiles(
  config: string | object | undefined,
  modules: readonly string[],
): Promise<Partial<SchedulerOptions> & { source: string }> {
  const fields =
    config && typeof config === "string"
      ? await parseConfig(config, schedulerConfig)
      : config || {};
  const configuration = Object.fromEntries(
    Object.entries(fields).filter(([name]) => schedulerConfig.fieldsWithoutFlag!.includes(name)),
  );
  const file = typeof config === "string" ? `--config ${config}` : "scheduler.config";
  return { configuration, plugins: await loadPlugins(modules), source: config ? file : "--plugin" };
}

/**
 * Converts --scheduler-arg and the spec's `scheduler.config` to options. Throws a UsageError
 * that names the argument.
 */
export function configureScheduler(
  inline: object | undefined,
  {
    args: given = [],
    cluster = {},
    dir = { path: "." },
    warn = warnAs("kube-scheduler"),
  }: UserArguments,
): ReturnType<typeof readProfiles> {
  const args = locatePaths(schedulerFlags, given, dir);
  return withFieldInErrors(schedulerFlags, async () => {
    const expanded = await expandConfig(schedulerFlags, args, inline, warn);
    const { values, settings } = await resolveArguments(schedulerFlags, expanded, cluster, warn);
    const file = args.map(splitArgument).findLast(([name]) => name === "config")?.[1];
    return { ...settings, ...(await readProfiles(inline ?? file, values.plugin)) };
  });
}

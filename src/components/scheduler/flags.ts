// The scheduler's flags that work both in its own command and inside a cluster.

import { emulatedVersion } from "../../api/features/option.ts";
import { flagsOf } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { FeatureSpec } from "../../cluster/model/upgrade.ts";
import type { Scheduler, SchedulerOptions } from "../../scheduler/mod.ts";
import { schedulerOptions } from "../../scheduler/settings.ts";
import {
  type ComponentFlags,
  expandConfig,
  resolveArguments,
  splitArgument,
  type Warn,
  withFieldInErrors,
} from "../model/arguments.ts";
import { parseConfig } from "../model/component-config.ts";
import { portOptions } from "../model/port-settings.ts";
import { standaloneOnlyFlags } from "../model/shared-process.ts";
import { loadPlugins, pluginFlag } from "./scheduler-plugins.ts";
import { schedulerConfig, unusedSchedulerFlags } from "./upstream.ts";

export const schedulerFlags = {
  name: "scheduler",
  flags: { plugin: pluginFlag, ...flagsOf(portOptions), "emulated-version": emulatedVersion },
  settings: schedulerOptions,
  unused: unusedSchedulerFlags,
  managed: standaloneOnlyFlags,
  config: schedulerConfig,
} satisfies ComponentFlags;

/** Throws a UsageError for an invalid configuration. */
export type SchedulerFactory = (options: SchedulerOptions) => Scheduler;

/**
 * @param config the path of a KubeSchedulerConfiguration file, or the configuration as an object
 */
export async function schedulerFactory(
  config: string | object | undefined,
  modules: readonly string[],
): Promise<SchedulerFactory> {
  const fields =
    config && typeof config === "string"
      ? await parseConfig(config, schedulerConfig)
      : config || {};
  const configuration = Object.fromEntries(
    Object.entries(fields).filter(([name]) => schedulerConfig.fieldsWithoutFlag!.includes(name)),
  );
  const plugins = await loadPlugins(modules);
  const { Scheduler } = await import("../../scheduler/mod.ts");
  const source = !config
    ? "--plugin"
    : typeof config === "string"
      ? `--config ${config}`
      : "scheduler.config";
  return (options) => {
    try {
      return new Scheduler({ ...options, configuration, plugins });
    } catch (error) {
      throw new UsageError(`${source}: ${(error as Error).message}`);
    }
  };
}

/**
 * Creates schedulers from --scheduler-arg and the spec's `scheduler.config`. Throws a UsageError
 * that names the argument.
 */
export function configureScheduler(
  args: readonly string[],
  inline: object | undefined,
  cluster: FeatureSpec,
  warn: Warn,
): Promise<SchedulerFactory> {
  return withFieldInErrors(schedulerFlags, async () => {
    const expanded = await expandConfig(schedulerFlags, args, inline, warn);
    const { values, settings } = await resolveArguments(schedulerFlags, expanded, cluster, warn);
    const file = args.map(splitArgument).findLast(([name]) => name === "config")?.[1];
    const create = await schedulerFactory(inline ?? file, values.plugin);
    return (options) => create({ ...options, ...settings });
  });
}

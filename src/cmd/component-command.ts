// Defines the command for a drop-in replacement of a Kubernetes component. It accepts all of
// upstream's flags, and warns about those that it does not implement.

import type { Features } from "../api/features/gates.ts";
import type { GateOverrides } from "../api/features/option.ts";
import { type FlagValues, flagsByField, flagValues } from "../api/options/settings.ts";
import type { KubernetesVersion } from "../api/version.ts";
import {
  type ConfigKind,
  configDirFlag,
  configFlag,
  readConfig,
} from "../cluster/components/model/component-config.ts";
import { gateWarnings } from "../cluster/components/model/gate-warnings.ts";
import {
  checkUnused,
  type UnusedFlags,
  unusedFlags,
} from "../cluster/components/model/unused-flags.ts";
import { logger } from "../platform/log.ts";
import { mergeFlagSources } from "./model/flag-file.ts";
import {
  type AnyCommand,
  type Command,
  command,
  type FlagTable,
  parseFlags,
  UsageError,
  withSettings,
} from "./model/flags.ts";
import { printKubernetesVersion, versionFlag } from "./version-flag.ts";

export interface ComponentCommand<F extends FlagTable> extends Omit<Command<F>, "run"> {
  /** Upstream's flags that this component does not implement. */
  unused: UnusedFlags;
  /** The kind of configuration file that --config accepts. */
  config?: ConfigKind;
  /** @param texts the values of the implemented flags, for /flagz */
  run(...args: [...Parameters<Command<F>["run"]>, texts: FlagValues]): Promise<number | void>;
}

export function componentCommand<F extends FlagTable>({
  config: kind,
  settings,
  unused,
  ...c
}: ComponentCommand<F>): AnyCommand {
  const { run } = c as unknown as ComponentCommand<FlagTable>;
  const implementedFlags = withSettings(c.name, c.flags, settings);
  const config = kind && { ...kind, flags: { ...kind.flags, ...flagsByField(settings ?? {}) } };
  const flags: FlagTable = {
    ...unusedFlags(unused),
    ...implementedFlags,
    ...(config ? { config: configFlag(config.kind) } : {}),
    ...(config?.dropIns ? { "config-dir": configDirFlag } : {}),
    version: versionFlag,
  };
  return command<FlagTable>({
    ...(c as unknown as AnyCommand),
    flags,
    async run(commandLine, args, given) {
      const values = { ...commandLine };
      const emulated = commandLine["emulated-version"];
      if (
        emulated &&
        given.has("kubernetes-version") &&
        emulated !== commandLine["kubernetes-version"]
      )
        throw new UsageError(
          "--emulated-version and --kubernetes-version differ: give only one of them",
        );
      if (emulated) values["kubernetes-version"] = emulated;
      if (commandLine.version !== "false")
        return printKubernetesVersion(
          commandLine.version as string,
          featuresIn(values).kubernetesVersion,
        );
      const warnings: string[] = [];
      if (config && (commandLine.config || commandLine["config-dir"])) {
        const configFile = await readConfig(
          commandLine.config as string | undefined,
          config,
          flags,
          commandLine["config-dir"] as string | undefined,
        );
        warnings.push(...configFile.warnings);
        const fromFile = [...configFile.values]
          .filter(([name]) => !given.has(name) || flags[name]!.mergesWithConfig)
          .map(([name, text]) => `--${name}=${text}`);
        Object.assign(
          values,
          mergeFlagSources(
            flags,
            { values: commandLine, given },
            parseFlags({ name: c.name, flags }, fromFile),
          ).values,
        );
      }
      if ("feature-gates" in implementedFlags)
        warnings.push(...(await gateWarnings([c.name], featuresIn(values))));
      warnings.push(...checkUnused(unused, (name) => values[name]));
      const name = c.name === "kubelet" ? c.name : `kube-${c.name}`;
      for (const warning of warnings) logger(name).warn(warning);
      return run(values, args, given, flagValues(implementedFlags, values));
    },
  });
}

const featuresIn = (values: Record<string, unknown>): Features => ({
  kubernetesVersion: values["kubernetes-version"] as KubernetesVersion,
  featureGates: values["feature-gates"] as GateOverrides | undefined,
});

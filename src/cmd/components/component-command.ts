// Defines the command for a drop-in replacement of a Kubernetes component. It accepts all of
// upstream's flags, and warns about those that it does not implement.

import type { FlagValues, Settings } from "../../api/options/settings.ts";
import type { ConfigKind } from "../../components/model/component-config.ts";
import { configOf, featuresIn, resolveFlags, syntaxOf } from "../../components/model/definition.ts";
import {
  applyLogFlags,
  applyMetricFlags,
  processFlags,
} from "../../components/model/process-flags.ts";
import type { UnusedFlags } from "../../components/model/unused-flags.ts";
import {
  type AnyCommand,
  type Command,
  command,
  type FlagTable,
  optionalText,
  withSettings,
} from "../model/flags.ts";
import { printKubernetesVersion, versionFlag } from "../model/version-flag.ts";

export interface ComponentCommand<F extends FlagTable> extends Omit<Command<F>, "run"> {
  /** Upstream's flags that this component does not implement. */
  unused: UnusedFlags;
  /** The kind of configuration file that --config accepts. */
  config?: ConfigKind;
  /** @param texts the values of the implemented flags, for /flagz */
  run(...args: [...Parameters<Command<F>["run"]>, texts: FlagValues]): Promise<number | void>;
}

const writeFlags = {
  "write-config-to": optionalText("FILE", "write these flags as a configuration file, and exit"),
};

export function componentCommand<F extends FlagTable>({
  config,
  settings,
  unused,
  ...c
}: ComponentCommand<F>): AnyCommand {
  const { run } = c as unknown as ComponentCommand<FlagTable>;
  const definition = {
    name: c.name,
    flags: withSettings(c.name, { ...c.flags, ...processFlags }, settings),
    settings,
    unused,
    config,
  };
  const syntax = syntaxOf(definition);
  return command<FlagTable>({
    ...(c as unknown as AnyCommand),
    ...syntax,
    flags: { ...syntax.flags, ...(config?.writtenFields && writeFlags), version: versionFlag },
    flagsInConfig: async (parsed) => (await configOf(definition, parsed))?.values,
    async run(values, args, given) {
      const { kubernetesVersion } = featuresIn({ values, given });
      if (values.version !== "false")
        return printKubernetesVersion(values.version as string, kubernetesVersion);
      const resolved = await resolveFlags(definition, { values, given }, applyLogFlags);
      const target = values["write-config-to"] as string | undefined;
      if (target && config) {
        const { writeConfig } = await import("../../components/model/write-config.ts");
        return writeConfig(target, config, syntax.flags, resolved.values);
      }
      await applyMetricFlags(resolved.values as Settings<typeof processFlags>);
      return run(resolved.values, args, given, resolved.texts);
    },
  });
}

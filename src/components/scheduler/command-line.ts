// Opens kube-scheduler from its flags, for its command and for its manifest.

import { settingsOf } from "../../api/options/settings.ts";
import { schedulerOptions } from "../../scheduler/settings.ts";
import { clientFlags } from "../model/client-flags.ts";
import { configFlag } from "../model/component-config.ts";
import { type ComponentDefinition, type ResolvedFlags, unpaired } from "../model/definition.ts";
import { checkFlags } from "../model/flag-errors.ts";
import { verbosity } from "../model/parse-flags.ts";
import {
  connect,
  type ElectedComponent,
  type ElectedHost,
  leaderFlags,
  openElected,
} from "../serving/elected.ts";
import { secureFlags } from "../serving/secure-port.ts";
import { readProfiles, schedulerFlags } from "./flags.ts";
import { openScheduler } from "./open.ts";
import { schedulerConfig, unusedSchedulerFlags } from "./upstream.ts";

export const schedulerDefinition = {
  name: "scheduler",
  flags: {
    ...clientFlags,
    ...leaderFlags("kube-scheduler"),
    ...secureFlags("kube-scheduler"),
    config: configFlag(schedulerConfig.kind),
    ...schedulerFlags.flags,
    v: verbosity,
  },
  settings: schedulerOptions,
  unused: unusedSchedulerFlags,
  config: schedulerConfig,
} satisfies ComponentDefinition;

export interface SchedulerHost extends ElectedHost {
  /** The KubeSchedulerConfiguration without --config. */
  defaultConfiguration?: object | undefined;
}

/** @throws UsageError for an invalid flag or file */
export async function schedulerFromFlags(
  flags: ResolvedFlags<typeof schedulerDefinition.flags>,
  host: SchedulerHost,
): Promise<ElectedComponent> {
  const { values } = flags;
  checkFlags([
    values["secure-port"] > 0 && unpaired(values, "tls-cert-file", "tls-private-key-file"),
  ]);
  const settings = settingsOf(schedulerOptions, values);
  const { transport } = await connect("kube-scheduler", values, settings.kubernetesVersion, host);
  const profiles = await readProfiles(values.config || host.defaultConfiguration, values.plugin);
  const create = await openScheduler({ transport, ...settings, ...profiles });
  return openElected(flags, host, transport, create);
}

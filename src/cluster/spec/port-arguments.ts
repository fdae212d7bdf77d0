// Reads the settings of the metrics ports from a ClusterSpec's component arguments.

import { settingsOf } from "../../api/options/settings.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { type ComponentFlags, resolveArguments } from "../../components/model/arguments.ts";
import type { Files } from "../../components/model/in-cluster.ts";
import { locatePaths } from "../../components/model/paths.ts";
import { type PortSettings, portOptions } from "../../components/model/port-settings.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import type { ClusterSpec } from "../model/spec.ts";

export async function portSettingsOf(
  spec: ClusterSpec,
  { dir = { path: "." } }: Files,
): Promise<Record<"kube-controller-manager" | "kube-scheduler", PortSettings>> {
  // Discard warnings here, because they are already logged when each component is configured.
  const resolvePortSettings = async (
    flags: ComponentFlags,
    args: readonly string[] = [],
  ): Promise<PortSettings> =>
    settingsOf(
      portOptions,
      (await resolveArguments(flags, locatePaths(flags, args, dir), spec, () => {})).values,
    );
  return {
    "kube-controller-manager": await resolvePortSettings(
      controllerManagerFlags,
      spec.controllerManagerArgs,
    ),
    "kube-scheduler": await resolvePortSettings(schedulerFlags, spec.schedulerArgs),
  };
}

// Converts a ClusterSpec's component arguments to options for the API server, the controller
// manager and the scheduler.
import { settingsOf } from "../../api/options/settings.ts";
import type { ApiServerOptions } from "../../apiserver/mod.ts";
import { type ApiServerBase, configureApiServer } from "../../components/apiserver/configure.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import {
  configureControllers,
  controllerManagerFlags,
} from "../../components/controller-manager/flags.ts";
import {
  type ComponentFlags,
  resolveArguments,
  type Warn,
} from "../../components/model/arguments.ts";
import { locatePath, mapPaths, withSuffix } from "../../components/model/paths.ts";
import { type PortSettings, portOptions } from "../../components/model/port-settings.ts";
import {
  configureScheduler,
  type SchedulerFactory,
  schedulerFlags,
} from "../../components/scheduler/flags.ts";
import { type ClusterSpec, ENCRYPTION_FILE } from "../model/spec.ts";

export interface Files {
  /** The base of relative paths. Defaults to the working directory. */
  dataDir?: string | undefined;
  /** Added to the name of the audit log, which replicas on one machine can't share. */
  logSuffix?: string | undefined;
}

const locate = (c: ComponentFlags, args: readonly string[], files: Files): string[] =>
  mapPaths(c, args, (path, use) => locatePath(path, use, files.dataDir ?? "."));

export function apiServerOptionsOf(
  spec: ClusterSpec,
  base: ApiServerBase,
  files: Files,
  warn: Warn,
): Promise<Partial<ApiServerOptions>> {
  const { logSuffix = "" } = files;
  const args = [
    ...(spec.apiServerArgs ?? []),
    ...(spec.encryptionKey ? [`encryption-provider-config=${ENCRYPTION_FILE}`] : []),
  ];
  const located = locate(apiServerFlags, args, files);
  return configureApiServer(
    base,
    mapPaths(apiServerFlags, located, (path, use) =>
      use === "output" ? withSuffix(path, logSuffix) : path,
    ),
    warn,
  );
}

export const controllerOptionsOf = (spec: ClusterSpec, warn: Warn) =>
  configureControllers(spec.controllerManagerArgs ?? [], spec, warn);

export function schedulerFactoryOf(
  spec: ClusterSpec,
  files: Files,
  warn: Warn,
): Promise<SchedulerFactory> {
  return configureScheduler(
    locate(schedulerFlags, spec.schedulerArgs ?? [], files),
    spec.schedulerConfig,
    spec,
    warn,
  );
}

export async function portSettingsOf(
  spec: ClusterSpec,
  files: Files,
): Promise<Record<"kube-controller-manager" | "kube-scheduler", PortSettings>> {
  // Discard warnings here, because they are already logged when each component is configured.
  const resolvePortSettings = async (
    flags: ComponentFlags,
    args: readonly string[] = [],
  ): Promise<PortSettings> =>
    settingsOf(
      portOptions,
      (await resolveArguments(flags, locate(flags, args, files), spec, () => {})).values,
    );
  return {
    "kube-controller-manager": await resolvePortSettings(
      controllerManagerFlags,
      spec.controllerManagerArgs,
    ),
    "kube-scheduler": await resolvePortSettings(schedulerFlags, spec.schedulerArgs),
  };
}

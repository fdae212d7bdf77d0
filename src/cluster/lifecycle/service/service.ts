// The names and paths of installed services. `underRoot` resolves a path under another root.

import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { lockTemporaryFile } from "../../../platform/file-lock.ts";
import { INSTALLER_FILE } from "../../model/service-start.ts";
import { SYSTEM_STATE_DIR } from "../../model/state-dir.ts";

/** A command that can run as a service. */
export interface Service {
  readonly name: string;
  /** The description of its unit. */
  readonly service: string;
  /** The data directory of an `up` or `join` service, as the booted machine sees it. */
  readonly dataDir?: string | undefined;
  /** Whether the installation starts or restarts the service. */
  readonly shouldStart?: boolean;
}

/** Marks the files that `install` generates. Files without it belong to the user. */
export const GENERATED_MARKER =
  "# Made by 'kubun install', which writes it anew; 'kubun uninstall' removes it."; // wording-ignore: installed files have it

export const INSTALLED_EXECUTABLE = "/usr/local/lib/kubun/kubun";
/** The symlink on PATH, created unless the name is taken. */
export const PATH_SYMLINK = "/usr/local/bin/kubun";
export const SETTINGS_DIR = "/etc/kubun";

/** Whether containers and namespaces outlive the command, for its next start to adopt. */
export const leavesContainersRunning = (command: string): boolean =>
  ["up", "join", "kubelet", "cri"].includes(command);

/** Commands that run a cluster, or a node of one, from a data directory. */
export const commandsWithDataDir: readonly string[] = ["up", "join"];

const dashed = (command: string): string => command.replaceAll(" ", "-");

export const unitNameOf = (command: string): string =>
  command === "up" ? "kubun" : `kubun-${dashed(command)}`;
export const settingsFileOf = (command: string): string =>
  `${SETTINGS_DIR}/${dashed(command)}.yaml`;
/** The copies of a flag file, and of the configuration file that it names, that last worked. */
export const workingCopiesOf = (settingsFile: string): Record<"flags" | "config", string> => ({
  flags: `${settingsFile}.working`,
  config: `${settingsFile}.working-config`,
});

export function removeSettings(settingsFile: string): void {
  for (const file of [settingsFile, ...Object.values(workingCopiesOf(settingsFile))])
    rmSync(file, { force: true });
}

/** The service's working directory, against which relative default paths resolve. */
export const workingDirOf = (command: string): string =>
  `${SYSTEM_STATE_DIR}/${command === "up" ? "cluster" : dashed(command)}`;

export const underRoot = (root: string, path: string): string =>
  root === "" ? path : join(root, path);

/** The services that have a generated unit file. */
export const findInstalledServices = <S extends Pick<Service, "name">>(
  services: readonly S[],
  root: string,
  file: (unit: string) => string,
): S[] =>
  services.filter(({ name }) => {
    const path = underRoot(root, file(unitNameOf(name)));
    return existsSync(path) && readFileSync(path, "utf8").includes(GENERATED_MARKER);
  });

/** Waits for any other `install` or `uninstall` of the machine's own services. */
export const lockInstallation = (root: string): Disposable | undefined =>
  root === "" ? lockTemporaryFile(`${INSTALLER_FILE}.lock`) : undefined;

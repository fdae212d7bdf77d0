// What a process that an init system has started knows about that start. See
// ../lifecycle/service/start.ts.
import { isProcessAlive, type ProcessId } from "../../platform/process.ts";
import { type Problem, problem } from "./problems.ts";
import { tryReadJson } from "./state-dir.ts";

/** Names the process of `kubun install` while that starts services. */
export const INSTALLER_FILE = "/run/kubun-installer.json";

export function isInstallerRunning(): boolean {
  const installer = tryReadJson<ProcessId>(INSTALLER_FILE);
  return installer !== undefined && isProcessAlive(installer);
}

export interface ServiceStart {
  /** Whether `kubun install` waits for the result, and rolls a failure back. */
  readonly isInstalling: boolean;
  /** Why the start with the edited settings has failed, if this one has the last working ones. */
  readonly rejection: string | undefined;
  /** Whether a file differs from that of the last start that worked. */
  hasEdits: boolean;
  /** The variables that this process needs to execute itself again. Its children get none. */
  readonly environment: Readonly<Record<string, string>>;
}

/** `start` is undefined unless this process is a service. */
export const service: { start?: ServiceStart | undefined } = {};

export function noteServiceEdit(): void {
  if (service.start) service.start.hasEdits = true;
}

export const rejectionWarning = (rejection: string): string =>
  `the service uses its last working settings, because the edited ones failed: ${rejection}`;

export function serviceProblems(): Problem[] {
  const rejection = service.start?.rejection;
  if (rejection === undefined) return [];
  const found = problem("EditIgnored", "", rejectionWarning(rejection));
  return [{ ...found, remedy: `${found.remedy}; then restart the service` }];
}

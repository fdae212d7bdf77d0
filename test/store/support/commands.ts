// Helpers for running commands and polling.
import type { WaitOptions } from "../../../src/testing/until.ts";

export interface CommandResult {
  code: number;
  out: string;
  err: string;
}

export function run(...command: string[]): CommandResult {
  const p = Bun.spawnSync(command, { stdout: "pipe", stderr: "pipe" });
  return { code: p.exitCode!, out: p.stdout.toString(), err: p.stderr.toString() };
}

/** Returns the command's stdout. Throws if it fails. */
export function must(...command: string[]): string {
  const { code, out, err } = run(...command);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}: ${err}${out}`);
  return out;
}

/**
 * For waits on a member that may be starting, stopping or without a leader, so that any call can
 * fail.
 */
export const RETRY_ERRORS: WaitOptions = { isRetriable: () => true };

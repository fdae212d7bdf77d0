import { logger } from "../../platform/log.ts";
import {
  identifyProcess,
  isProcessAlive,
  type ProcessId,
  signalProcess,
} from "../../platform/process.ts";
import {
  allPids,
  commandLineOf,
  envVarOf,
  ifReadable,
  parentPidOf,
} from "../../platform/process-table.ts";
import { pollUntil } from "../../platform/time/wait.ts";

const log = logger("kubun");

/**
 * Milliseconds that a process has to exit after SIGKILL. A process that is blocked on a hung file
 * system never exits.
 */
const KILL_TIMEOUT = 30_000;

/** Finds every process for whose arguments `match` returns a value. */
export function findProcesses<T extends object>(
  match: (args: readonly string[]) => T | undefined,
): (T & { process: ProcessId })[] {
  return allPids().flatMap((pid) => {
    const args = ifReadable(() => commandLineOf(pid));
    const found = args && match(args);
    const process = found && identifyProcess(pid);
    return found && process ? [{ ...found, process }] : [];
  });
}

/** Finds every process that was started with this value of an environment variable. */
export function findByEnvironment(name: string, value: string): ProcessId[] {
  return allPids()
    .filter((pid) => ifReadable(() => envVarOf(pid, name)) === value)
    .flatMap((pid) => identifyProcess(pid) ?? []);
}

/**
 * Leaves out the processes whose parent is in the list, and those that are gone. A child has its
 * parent's command line until it executes its own program.
 */
export function withoutChildren(list: readonly ProcessId[]): ProcessId[] {
  return list.filter((process) => {
    const parent = parentPidOf(process.pid);
    return parent !== undefined && !list.some(({ pid }) => pid === parent);
  });
}

async function waitForExit(list: readonly ProcessId[], timeout: number): Promise<void> {
  await pollUntil(() => !list.some(isProcessAlive), { interval: 10, timeout });
}

/**
 * Sends SIGTERM, and later SIGKILL. Logs the processes that survive both.
 *
 * @param grace milliseconds between the two signals
 */
export async function terminateProcesses(list: readonly ProcessId[], grace: number): Promise<void> {
  for (const process of list) {
    signalProcess(process, "SIGTERM");
    // A process suspended by SIGSTOP cannot handle SIGTERM until it is resumed.
    signalProcess(process, "SIGCONT");
  }
  await waitForExit(list, grace);
  for (const process of list) signalProcess(process, "SIGKILL");
  await waitForExit(list, KILL_TIMEOUT);
  for (const { pid } of list.filter(isProcessAlive))
    log.error("A process is blocked in the kernel and can't be killed", undefined, { pid });
}

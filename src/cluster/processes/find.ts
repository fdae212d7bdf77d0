import { logger } from "../../platform/log.ts";
import { alive, identify, type ProcessId, signal } from "../../platform/process.ts";
import { allPids, argumentsOf } from "../../platform/process-table.ts";
import { pollUntil } from "../../platform/time/wait.ts";

const log = logger("kubun");

/** Milliseconds that a process has to exit after SIGKILL. A process that is blocked on a hung file system never exits. */
const KILL_TIMEOUT = 30_000;

/** Finds every process for whose arguments `match` returns a value. */
export function findProcesses<T extends object>(match: (args: readonly string[]) => T | undefined): (T & { process: ProcessId })[] {
  return allPids().flatMap((pid) => {
    const args = argumentsOf(pid);
    const found = args && match(args);
    const process = found && identify(pid);
    return found && process ? [{ ...found, process }] : [];
  });
}

async function exited(list: readonly ProcessId[], timeout: number): Promise<void> {
  await pollUntil(() => !list.some(alive), { interval: 10, timeout });
}

/**
 * Sends SIGTERM, and later SIGKILL. Logs the processes that survive both.
 *
 * @param grace milliseconds between the two signals
 */
export async function terminateProcesses(list: readonly ProcessId[], grace: number): Promise<void> {
  for (const process of list) {
    signal(process, "SIGTERM");
    // A process suspended by SIGSTOP cannot handle SIGTERM until it is resumed.
    signal(process, "SIGCONT");
  }
  await exited(list, grace);
  for (const process of list) signal(process, "SIGKILL");
  await exited(list, KILL_TIMEOUT);
  for (const { pid } of list.filter(alive)) log.error("A process is blocked in the kernel and can't be killed", undefined, { pid });
}

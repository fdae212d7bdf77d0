// Spawns the processes that run parts of a cluster.

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync } from "node:fs";
import { basename } from "node:path";
import { selfCommand } from "../../platform/program.ts";
import { withoutOomProtection } from "../../platform/runtime/oom-score.ts";
import type { DataDir } from "../model/data-dir.ts";

export const DATA_DIR_FLAG_PREFIX = "--data-dir=";
/** The log of the main process, the first node and the add-ons. */
export const MAIN_LOG = "log/kubun.log";

/**
 * $0 of a shell that waits for a command. A process can enter a PID namespace only by forking, so a
 * command prefix that does so stays as the parent. Its command line includes that of its child.
 */
export const WAITING_SHELL = "kubun-wait";

/** The commands that run such processes: `kubun node --data-dir=… --index=…`. */
export type GroupCommand = "node" | "control-plane" | "balancer" | "addon" | `addon ${string}`;

export interface LaunchOptions {
  dir: DataDir;
  command: GroupCommand;
  index: number;
  verbosity: number;
  /** A command prefix, for example to enter a network namespace. */
  commandPrefix: readonly string[];
  /** The log's path, relative to the data directory. */
  logFile: string;
}

/**
 * Spawns a child process. Its standard output is a pipe, and its standard error goes to the log.
 */
export function launch({
  dir,
  command,
  index,
  verbosity,
  commandPrefix,
  logFile,
}: LaunchOptions): ChildProcess {
  const [program, ...args] = [
    ...commandPrefix,
    ...selfCommand(
      ...command.split(" "),
      `${DATA_DIR_FLAG_PREFIX}${dir.path}`,
      `--index=${index}`,
      `--v=${verbosity}`,
    ),
  ];
  const output = dir.openLog(basename(logFile));
  try {
    return withoutOomProtection(() =>
      spawn(program!, args, { cwd: "/", stdio: ["ignore", "pipe", output], detached: true }),
    );
  } finally {
    closeSync(output);
  }
}

// Spawns the processes that run parts of a cluster.
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync } from "node:fs";
import { basename } from "node:path";
import { selfCommand } from "../../platform/program.ts";
import type { DataDir } from "../model/data-dir.ts";

export const DATA_DIR_FLAG_PREFIX = "--data-dir=";
/** The log of the main process, the first node and the add-ons. */
export const MAIN_LOG = "log/kubun.log";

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

/** The preloaded processes that are waiting for `launch`, by command line. */
const preloaded = new Map<string, ChildProcess>();

const commandLineFor = ({ dir, command, index, verbosity, commandPrefix }: LaunchOptions): string[] => [
  ...commandPrefix,
  ...selfCommand(...command.split(" "), `${DATA_DIR_FLAG_PREFIX}${dir.path}`, `--index=${index}`, `--v=${verbosity}`),
];

/** Starts a child process, or resumes a preloaded one. Its standard output is a pipe, and its standard error goes to the log. */
export function launch(options: LaunchOptions): ChildProcess {
  const commandLine = commandLineFor(options);
  const key = commandLine.join("\0");
  const child = preloaded.get(key);
  if (!child) return spawnWithLog(commandLine, "ignore", options);
  preloaded.delete(key);
  child.stdin?.end("\n");
  return child;
}

/**
 * Spawns a child process that loads its code and then waits for a `launch` with the same options. If the result is disposed first, or
 * this process exits, the child exits without having changed anything.
 */
export function preload(options: LaunchOptions): Disposable {
  const commandLine = commandLineFor(options);
  const key = commandLine.join("\0");
  const child = spawnWithLog([...commandLine, "--preload"], "pipe", options);
  const discard = () => {
    if (preloaded.get(key) !== child) return;
    preloaded.delete(key);
    child.kill("SIGKILL");
  };
  preloaded.set(key, child);
  // If the child fails while it waits, `launch` spawns another one.
  child.on("error", discard).on("exit", discard);
  child.stdin?.on("error", discard);
  return { [Symbol.dispose]: discard };
}

/** Whether this PID belongs to a preloaded child that is still waiting for `launch`. */
export const isWaitingForLaunch = (pid: number): boolean => preloaded.values().some((child) => child.pid === pid);

function spawnWithLog([program, ...args]: readonly string[], stdin: "ignore" | "pipe", { dir, logFile }: LaunchOptions): ChildProcess {
  const output = dir.openLog(basename(logFile));
  try {
    return spawn(program!, args, { cwd: "/", stdio: [stdin, "pipe", output], detached: true });
  } finally {
    closeSync(output);
  }
}

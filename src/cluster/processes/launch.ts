// Spawns the processes that run parts of a cluster.

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, readSync } from "node:fs";
import { basename } from "node:path";
import type { ComponentStatus } from "../../platform/component.ts";
import { isExecutable, selfCommand } from "../../platform/program.ts";
import { engineOptionsFor } from "../../platform/runtime/engine-options.ts";
import { withoutOomProtection } from "../../platform/runtime/oom-score.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { DetachedProgress } from "./progress.ts";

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

/** Set for a process that loads its code, and then waits for a line on its standard input. */
const PRELOAD_VARIABLE = "KUBUN_PRELOAD";

function spawnProcess(options: LaunchOptions, waits: boolean): ChildProcess {
  const { dir, command, index, verbosity, commandPrefix, logFile } = options;
  const flags = [`${DATA_DIR_FLAG_PREFIX}${dir.path}`, `--index=${index}`, `--v=${verbosity}`];
  const [program, ...args] = [...commandPrefix, ...selfCommand(...command.split(" "), ...flags)];
  const env = {
    // This saves the child a restart.
    ...(isExecutable && engineOptionsFor("kubun", command.split(" "), {})),
    ...process.env,
    ...(waits && { [PRELOAD_VARIABLE]: "1" }),
  };
  const output = dir.openLog(basename(logFile));
  const input = waits ? "pipe" : "ignore";
  try {
    return withoutOomProtection(() =>
      spawn(program!, args, { cwd: "/", env, stdio: [input, "pipe", output], detached: true }),
    );
  } finally {
    closeSync(output);
  }
}

export const processKey = (dir: DataDir, command: string, index: number): string =>
  `${dir.path} ${command} ${index}`;

/** The processes that wait for their `launch`, by `processKey`. */
export const preloaded = new Map<string, ChildProcess>();

/**
 * Spawns a process early, so that it loads its code on another CPU. No such process may be running.
 * Returns a function that ends it, unless it has been launched.
 */
export function preload(options: LaunchOptions): () => void {
  const key = processKey(options.dir, options.command, options.index);
  const child = spawnProcess(options, true);
  // After a failure, `launch` spawns another process and reports that one's error.
  const forget = (): boolean => preloaded.delete(key);
  child.on("error", forget).on("exit", forget).stdin?.on("error", forget);
  preloaded.set(key, child);
  return () => void (forget() && child.stdin?.end());
}

/** Starts a child process. Its standard output is a pipe, and its standard error goes to the log. */
export function launch(options: LaunchOptions): ChildProcess {
  const key = processKey(options.dir, options.command, options.index);
  const waiting = preloaded.get(key);
  preloaded.delete(key);
  waiting?.stdin?.end("\n");
  return waiting ?? spawnProcess(options, false);
}

/** The child's side of `preload`. Resolves with false if the parent has given up. */
export async function waitForLaunch(loadCode: () => Promise<unknown>[]): Promise<boolean> {
  if (!process.env[PRELOAD_VARIABLE]) return true;
  delete process.env[PRELOAD_VARIABLE];
  // A failed import is reported later, where the code is used.
  await Promise.allSettled(loadCode());
  return readSync(0, Buffer.alloc(1)) > 0;
}

/** The inputs of a subprocess's `start` function. */
export interface SubprocessContext {
  dir: DataDir;
  cluster: ClusterFile;
  /** The index among the processes of this command. */
  index: number;
  args: readonly string[];
  progress: DetachedProgress;
  /** Resolves on SIGINT or SIGTERM. */
  shutdownRequested: Promise<void>;
}

/** A subprocess whose components have started. */
export interface RunningSubprocess {
  /** The API server URL, reported to `up` with the kubeconfig path. */
  server: string;
  kubeconfig?: string;
  /** The directory of its status socket. */
  runDir: string;
  statuses(): ComponentStatus[] | Promise<ComponentStatus[]>;
  /** Whether `status` lists its components also while it does not respond. */
  announcesComponents?: true;
  /** Resolves on a fatal error. The subprocess then stops and exits with code 1. */
  fatalError?: Promise<unknown>;
  stop(): Promise<void>;
}

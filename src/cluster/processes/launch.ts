// Spawns the processes that run parts of a cluster. One can be preloaded: it then loads its code on
// another CPU while the control plane starts, and does nothing else until it is launched.
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, readSync } from "node:fs";
import { basename } from "node:path";
import { selfCommand } from "../../platform/program.ts";
import type { DataDir } from "../model/data-dir.ts";

export const DATA_DIR = "--data-dir=";
/** The log of the main process, the first node and the add-ons. */
export const MAIN_LOG = "log/kubun.log";

/** The commands that run such processes: `kubun node --data-dir=… --index=…`. */
export type GroupCommand = "node" | "control-plane" | "balancer" | "addon" | `addon ${string}`;

export interface Launch {
  dir: DataDir;
  command: GroupCommand;
  index: number;
  verbosity: number;
  /** What stands in front of the command. */
  inside: readonly string[];
  /** Below the data directory. */
  logFile: string;
}

/** By their command lines. They exit when this process does, which closes their input. */
const preloaded = new Map<string, ChildProcess>();

const commandLine = ({ dir, command, index, verbosity, inside }: Launch): string[] => [
  ...inside,
  ...selfCommand(...command.split(" "), `${DATA_DIR}${dir.path}`, `--index=${index}`, `--v=${verbosity}`),
];

function spawnWith(what: Launch, input: "pipe" | "ignore", ...flags: string[]): ChildProcess {
  const [program, ...args] = [...commandLine(what), ...flags];
  const output = what.dir.openLog(basename(what.logFile));
  try {
    return spawn(program!, args, { cwd: "/", stdio: [input, "pipe", output], detached: true });
  } finally {
    closeSync(output);
  }
}

export function preload(what: Launch): void {
  const key = commandLine(what).join("\0");
  const child = spawnWith(what, "pipe", "--preload");
  const forget = () => preloaded.delete(key);
  preloaded.set(key, child.once("error", forget).once("exit", forget));
  child.stdin?.on("error", forget);
}

/** In a preloaded process: blocks until its parent writes a line; false if the pipe is closed instead. */
export const isReleased = (): boolean => readSync(0, Buffer.alloc(1)) === 1;

export const isPreloaded = (pid: number): boolean => [...preloaded.values()].some((child) => child.pid === pid);

/** Releases the preloaded process, or spawns one. Its standard output is a pipe. */
export function launch(what: Launch): ChildProcess {
  const key = commandLine(what).join("\0");
  const child = preloaded.get(key);
  preloaded.delete(key);
  child?.stdin?.end("\n");
  return child ?? spawnWith(what, "ignore");
}

// How `up` and `join` run the main process of a data directory: in the foreground, or detached.
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, readSync, writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../api/options/usage-error.ts";
import { check, libc } from "../platform/ffi.ts";
import { notify } from "../platform/linux/systemd.ts";
import { logger, setLogWriter } from "../platform/log.ts";
import { selfCommand } from "../platform/program.ts";
import { interpretUntilReady, markReady } from "../platform/runtime/jit.ts";
import type { RunningCluster } from "./cluster.ts";
import { QUORUM_STEP } from "./control-plane/machines/membership.ts";
import { keepRotatingLogs } from "./log-rotation.ts";
import { leaveSession } from "./machine/systemd.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import { type DataDir, isRunning } from "./model/data-dir.ts";
import { remedy } from "./model/remedy.ts";
import { impatient } from "./node/end-programs.ts";
import { fetchStatus } from "./processes/status-socket.ts";
import { supervise } from "./processes/supervisor.ts";
import { Checklist } from "./progress/checklist.ts";
import { type DetachedMessage, DetachedProgress, type Progress } from "./progress/progress.ts";
import { takeDown } from "./take-down.ts";

export interface MainProcess {
  dir: DataDir;
  /** What it runs, for messages. */
  what: "cluster" | "node";
  /** Imports the function that starts it, which the process in front of a detached one does not need. */
  load(): Promise<(progress: Progress, interrupt: AbortSignal) => Promise<RunningCluster>>;
  /** What to print once it is ready. */
  hint(): Promise<string>;
  /** The command and flags that start it again from its data directory alone, if those of this process do not. */
  restart?: readonly string[];
}

/** Milliseconds that a process may take to answer, or to end after it was killed. */
const ANSWER_TIMEOUT = 10_000;

/** Whether the running cluster answers; false once its process, which may be dying, has ended. */
export async function answers(cluster: ClusterFile): Promise<boolean> {
  const deadline = performance.now() + ANSWER_TIMEOUT;
  while (isRunning(cluster)) {
    const status = await fetchStatus(cluster.runDir, 1000).catch(() => undefined);
    if (status && !status.starting) return true;
    if (status && performance.now() > deadline)
      throw new Error(`process ${cluster.pid} is still starting the cluster: ${remedy("status")} shows what it is waiting for`);
    if (performance.now() > deadline)
      throw new Error(`process ${cluster.pid} holds ${cluster.runDir} and does not respond: ${remedy("down")} stops it`);
    await delay(20);
  }
  return false;
}

function spawnDetached(argv: readonly string[], input: "pipe" | "ignore", errors: number | "ignore"): ChildProcess {
  const [program, ...args] = selfCommand(...argv, "--detached-child");
  return spawn(program!, args, { detached: true, stdio: [input, "pipe", errors] });
}

/**
 * Spawns the detached process before its data directory exists, so that it loads its code while this
 * one checks the machine. It does nothing else until `detach` releases it, and exits if this process does.
 */
export function preloadDetached(argv: readonly string[]): ChildProcess {
  const child = spawnDetached([...argv, "--preload"], "pipe", "ignore");
  // `detach` reports a process that has exited.
  child.stdin!.on("error", () => undefined);
  return child;
}

/** In a preloaded process: blocks until its parent writes a line; false if the pipe is closed instead. */
export const isReleased = (): boolean => readSync(0, Buffer.alloc(1)) === 1;

/** The other end of `preloadDetached`: standard error goes to the log, as that of any detached process. */
export function redirectErrorsToLog(dir: DataDir): void {
  const log = dir.openLog("kubun.log");
  check(libc().dup2(log, 2), "dup2");
  closeSync(log);
  // Bun's process.stderr has its own copy of the descriptor, which is still /dev/null.
  process.stderr.write = (text: string | Uint8Array, ...rest: unknown[]): boolean => {
    append(2, text);
    const done = rest.at(-1);
    if (typeof done === "function") process.nextTick(done);
    return true;
  };
}

function append(log: number, text: string | Uint8Array): void {
  try {
    writeSync(log, Buffer.from(text));
  } catch {
    // As on stderr: a full disk loses log lines, and nothing else.
  }
}

/** Starts a second process that stays, and shows what it reports until it is ready. */
export async function detach({ dir, hint }: MainProcess, argv: readonly string[], preloaded?: ChildProcess): Promise<number> {
  const logFile = dir.file("log/kubun.log");
  const log = dir.openLog("kubun.log");
  const child = preloaded?.exitCode === null && preloaded.signalCode === null ? preloaded : spawnDetached(argv, "ignore", log);
  child.stdin?.end("\n");
  closeSync(log);
  const checklist = new Checklist();
  let buffered = "";
  const outcome = await new Promise<DetachedMessage | undefined>((done) => {
    child.stdout!.on("data", (chunk: Buffer) => {
      const lines = (buffered + chunk).split("\n");
      buffered = lines.pop()!;
      for (const line of lines) {
        const message = JSON.parse(line) as DetachedMessage;
        if (message.type === "step") checklist.step(message.step);
        else if (message.type !== "problem") done(message);
        // The machines of a control plane may be started one after the other, from one script.
        if (message.type === "step" && message.step.name === QUORUM_STEP && message.step.state === "waiting") done(message);
      }
    });
    child.on("exit", () => done(undefined));
  });
  checklist.close();
  child.unref();
  child.stdout!.destroy();
  if (outcome?.type === "ready") {
    process.stdout.write(await hint());
    return 0;
  }
  if (outcome?.type === "step") {
    process.stdout.write(
      `\nNot ready yet: etcd has no quorum. The start continues in the background once enough other control plane machines are up; ${remedy("status")} shows when.\n`,
    );
    return 0;
  }
  if (outcome?.type === "failed" && outcome.usage) throw new UsageError(outcome.message);
  throw new Error(
    `${outcome?.type === "failed" ? outcome.message : "kubun exited or was stopped during the start"} (log: ${logFile}; ${remedy("doctor")} checks the machine)`,
  );
}

/** Resolves with the first signal that asks this process to end. */
function ended(): Promise<NodeJS.Signals> {
  return new Promise((done) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => done(signal));
  });
}

/** A full disk is found by whatever writes first, which can't tell what to do. */
function inWords(error: Error, dataDir: string): Error {
  if (!/\b(ENOSPC|EDQUOT|no space left on device|database space exceeded)\b/.test(error.message)) return error;
  return new UsageError(`the disk of ${dataDir} is full: free some space, or choose another --data-dir (${error.message})`);
}

async function announce(server: string, { what, hint }: MainProcess, progress: Progress): Promise<void> {
  if (progress instanceof DetachedProgress) return progress.send({ type: "ready", server, kubeconfig: "" });
  notify("READY=1");
  process.stdout.write(`${await hint()}\nCtrl-C stops the ${what} and its containers.\n`);
}

async function runUntilSignal(main: MainProcess, progress: Progress): Promise<number> {
  interpretUntilReady();
  const stop = ended();
  const interrupt = new AbortController();
  void stop.then((signal) => {
    logger("kubun").info("Received a signal; stopping", { signal });
    interrupt.abort(new Error("interrupted"));
  });
  const { dir } = main;
  const left = progress instanceof DetachedProgress ? leaveSession(dir.read()!) : Promise.resolve();
  // A process that is spawned earlier would stay in the login session.
  const [, start] = await Promise.all([left, main.load()]);
  const running = await start(progress, interrupt.signal).catch((error: Error) => {
    if (interrupt.signal.aborted) return undefined;
    throw inWords(error, dir.path);
  });
  markReady();
  if (progress instanceof Checklist) progress.close();
  const command = selfCommand(...(main.restart ? [...main.restart, "--detached-child"] : process.argv.slice(2)));
  const supervised = running && progress instanceof DetachedProgress ? supervise({ dir, runDir: dir.read()!.runDir, command }) : undefined;
  if (running) {
    keepRotatingLogs(dir);
    await announce(running.server, main, progress);
  }
  const signal = await stop;
  supervised?.[Symbol.dispose]();
  await running?.stop();
  // Ctrl-C is a person who is done; SIGTERM may be an upgrade, and containers outlive that.
  if (signal === "SIGINT" && !(progress instanceof DetachedProgress)) {
    process.stdout.write(`\nstopping the ${main.what} in ${dir.path} ...\n`);
    await takeDown(dir, impatient());
  }
  return 0;
}

/** Runs it in this process until a signal, with the log in the data directory. */
export function runInForeground(main: MainProcess, verbosity: number): Promise<number> {
  const log = main.dir.openLog("kubun.log");
  setLogWriter((line) => {
    append(log, line);
    if (verbosity > 0) process.stderr.write(line);
  });
  return runUntilSignal(main, new Checklist());
}

/** The other end of `detach`. */
export async function runAsDetachedChild(main: MainProcess): Promise<never> {
  const progress = new DetachedProgress();
  try {
    await runUntilSignal(main, progress);
    // Its output went to a process that is long gone, so there is nothing to flush.
    process.exit(0);
  } catch (e) {
    progress.send({ type: "failed", message: e instanceof Error ? e.message : String(e), usage: e instanceof UsageError });
    throw e;
  }
}

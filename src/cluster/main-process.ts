// How `up` and `join` run the main process of a data directory: in the foreground, or detached.

// biome-ignore lint/style/noRestrictedImports: the process outlives this one
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, readSync, rmSync, writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../api/options/usage-error.ts";
import { SpecError } from "../components/model/spec-error.ts";
import { errorMessage } from "../platform/errors.ts";
import { checkSyscall, libc } from "../platform/ffi.ts";
import { sdNotify } from "../platform/linux/systemd.ts";
import { logInSystemTimeZone } from "../platform/linux/time-zone.ts";
import { logger, setLogWriter } from "../platform/log.ts";
import { isBusy } from "../platform/process.ts";
import { isExecutable, selfCommand } from "../platform/program.ts";
import { heapOptions } from "../platform/runtime/engine-options.ts";
import { deferJitUntilReady, markReady } from "../platform/runtime/jit.ts";
import { lowerOomScore, oomScores } from "../platform/runtime/oom-score.ts";
import { runtime } from "../platform/runtime/runtime.ts";
import { QUORUM_STEP, readMembership } from "./control-plane/machines/membership.ts";
import { explainFullEtcd, FullEtcdError } from "./health/repairs.ts";
import { startLogRotation } from "./logs/rotation.ts";
import { moveToSystemdScope } from "./machine/systemd.ts";
import { type Change, handOverDir, UnhealthyChange } from "./model/change.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "./model/data-dir.ts";
import { explainFullDisk } from "./model/full-disk.ts";
import { envWithinLock } from "./model/held-locks.ts";
import { nodeName } from "./model/node-layout.ts";
import { remedy } from "./model/remedy.ts";
import { service } from "./model/service-start.ts";
import { expireWayBack } from "./model/way-back.ts";
import { Checklist } from "./processes/checklist.ts";
import {
  type DetachedMessage,
  DetachedProgress,
  type Failure,
  type Progress,
  type StepEvent,
} from "./processes/progress.ts";
import { restartRequested } from "./processes/restart.ts";
import { fetchStatus } from "./processes/status-socket.ts";
import { type SupervisorHandle, supervise } from "./processes/supervisor.ts";
import type { StartPlan } from "./steps/start.ts";

export interface MainProcess {
  dir: DataDir;
  /** The command of the detached process. */
  command: "up" | "join";
  plan: StartPlan;
  /** Called once the cluster or node is ready. */
  onReady(): Promise<void>;
  /** Called if `plan.change` has failed, and the process goes back to the earlier settings. */
  onUndo?(cause: Error): void;
}

/** The detached process ended without a result. */
export class StartAborted extends Error {
  /** Whether it was told to stop, as by `down`, and did not crash. */
  wasStopped = false;
}

/**
 * The environment variable that preserves the start plan when a detached process re-executes itself
 * during startup.
 */
const PLAN_VARIABLE = "KUBUN_START_PLAN";

/** Milliseconds that a process may take to answer, or to end after it was killed. */
const RESPONSE_TIMEOUT = 10_000;
/**
 * The same for a process that is waiting for a CPU or a disk. On a busy machine, one fsync can take
 * longer than RESPONSE_TIMEOUT.
 */
const BUSY_TIMEOUT = 60_000;

/** Whether the running cluster answers; false once its process, which may be dying, has ended. */
export async function isResponding(cluster: ClusterFile): Promise<boolean> {
  const began = performance.now();
  let deadline = began + RESPONSE_TIMEOUT;
  let readySteps = 0;
  // A process that has re-executed itself finds its own PID in cluster.json.
  while (isRunning(cluster) && cluster.pid !== process.pid) {
    const status = await fetchStatus(cluster.runDir).catch(() => undefined);
    if (status && !status.starting) return true;
    // A start that gets on is waited for, as the command that began it would.
    const ready = status?.components.filter(({ healthy }) => healthy).length ?? 0;
    if (ready > readySteps) deadline = performance.now() + RESPONSE_TIMEOUT;
    readySteps = Math.max(readySteps, ready);
    const blocked = status?.components.find(({ absence }) => absence === "failed");
    if (blocked && performance.now() > deadline)
      throw new Error(`${blocked.name} waits for a repair in its node: ${blocked.message}`);
    if (status && performance.now() > deadline)
      throw new Error(
        `process ${cluster.pid} is still starting the cluster: ${remedy("status")} shows what it is waiting for`,
      );
    if (!status && isBusy({ pid: cluster.pid, start: cluster.startTime }))
      deadline = Math.min(performance.now() + RESPONSE_TIMEOUT, began + BUSY_TIMEOUT);
    if (performance.now() > deadline)
      throw new Error(
        `process ${cluster.pid} holds ${cluster.runDir} and does not respond: ${remedy("down")} stops it`,
      );
    await delay(20);
  }
  return false;
}

/**
 * The command line of the detached process. It has no settings: the plan follows on standard input,
 * and a restart by the supervisor uses the saved spec.
 */
const detachedCommand = (command: string, dir: DataDir, verbosity: number): string[] =>
  selfCommand(command, `--data-dir=${dir.path}`, `--v=${verbosity}`, "--detached-child");

function spawnDetached(
  [program, ...args]: readonly string[],
  errors: number | "ignore",
): ChildProcess {
  // The child would otherwise restart to set these options.
  const env = { ...(isExecutable && heapOptions), ...process.env };
  const child = spawn(program!, args, { env, detached: true, stdio: ["pipe", "pipe", errors] });
  // Ignore write errors: they mean that the child has exited, which `detach` reports.
  child.stdin!.on("error", () => undefined);
  return child;
}

export interface PreloadedProcess extends Disposable {
  child: ChildProcess;
}

/**
 * Spawns the detached process before its data directory exists, so that it loads its code while
 * this one checks the machine. It does nothing else until `detach` releases it, and exits if this
 * process does.
 */
export function preloadDetached(dir: DataDir, verbosity: number): PreloadedProcess {
  const child = spawnDetached([...detachedCommand("up", dir, verbosity), "--preload"], "ignore");
  return { child, [Symbol.dispose]: () => void child.stdin?.end() };
}

/**
 * In a detached process: blocks until its parent closes standard input. Returns undefined if the
 * parent sent no plan.
 */
export function receivePlan(): StartPlan | undefined {
  const inherited = process.env[PLAN_VARIABLE];
  delete process.env[PLAN_VARIABLE];
  if (inherited) return JSON.parse(inherited) as StartPlan;
  const chunks: Buffer[] = [];
  const buffer = Buffer.alloc(65_536);
  for (let length = readSync(0, buffer); length > 0; length = readSync(0, buffer))
    chunks.push(Buffer.from(buffer.subarray(0, length)));
  return chunks.length > 0
    ? (JSON.parse(Buffer.concat(chunks).toString()) as StartPlan)
    : undefined;
}

/**
 * The child's side of `preloadDetached`: sends standard error to the log, as in any detached
 * process.
 */
export function redirectErrorsToLog(dir: DataDir): void {
  const log = dir.openLog("kubun.log");
  checkSyscall(libc().dup2(log, 2), "dup2");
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
    // Drop the log line, so that a full disk does not crash the process.
  }
}

const failureOf = (error: unknown): Failure => ({
  message: errorMessage(error),
  usage: error instanceof UsageError,
  again: error instanceof ConcurrentStartError,
  isFullEtcd: error instanceof FullEtcdError,
  template: error instanceof SpecError ? error.template : undefined,
  problems: error instanceof UnhealthyChange ? error.problems : undefined,
});

function withLogHint(message: string, dir: DataDir): string {
  const log = `log: ${dir.file("log/kubun.log")}`;
  // The failure of a child process may name the same log.
  return `${message.replace(` (${log})`, "")} (${log}; ${remedy("doctor")} checks the machine)`;
}

function errorOf(failure: Failure, dir: DataDir): Error {
  const { message, usage, again, isFullEtcd, template, problems } = failure;
  if (isFullEtcd) return new FullEtcdError(message);
  if (again) return new ConcurrentStartError(message);
  if (problems) return new UnhealthyChange(problems);
  if (template) return new SpecError(template);
  return usage ? new UsageError(message) : new Error(withLogHint(message, dir));
}

/** Starts the detached main process, and shows its progress until it is ready. */
export async function detach(
  { dir, command, plan, onReady, onUndo }: MainProcess,
  preloaded?: ChildProcess,
): Promise<number> {
  const log = dir.openLog("kubun.log");
  const child =
    preloaded?.exitCode === null && preloaded.signalCode === null
      ? preloaded
      : spawnDetached(detachedCommand(command, dir, plan.verbosity), log);
  child.stdin?.end(JSON.stringify(plan));
  const exited = new Promise<undefined>((done) => child.once("exit", () => done(undefined)));
  closeSync(log);
  let checklist = new Checklist();
  let buffered = "";
  const outcome = await new Promise<DetachedMessage | undefined>((done) => {
    child.stdout!.on("data", (chunk: Buffer) => {
      const lines = (buffered + chunk).split("\n");
      buffered = lines.pop()!;
      for (const line of lines) {
        const message = JSON.parse(line) as DetachedMessage;
        if (message.type === "step") checklist.step(message.step);
        else if (message.type === "undoing") {
          checklist.close();
          onUndo?.(errorOf(message, dir));
          checklist = new Checklist();
        } else if (message.type !== "problem") done(message);
        if (message.type === "step" && message.step.state === "blocked") done(message);
        // Do not block while etcd waits for a quorum: a script may start the other machines only
        // after this command returns.
        if (
          message.type === "step" &&
          message.step.name === QUORUM_STEP &&
          message.step.state === "waiting"
        )
          done(message);
      }
    });
    void exited.then(done);
  });
  checklist.close();
  // Wait for a failed child to exit, or the next start would mistake it for a running cluster.
  if (outcome?.type === "failed") await exited;
  child.unref();
  child.stdout!.destroy();
  if (outcome?.type === "ready") {
    await onReady();
    return 0;
  }
  if (outcome?.type === "step" && outcome.step.state === "blocked") {
    const shell = remedy(`hosts exec ${nodeName(dir.read()!, 0)} -- sh`);
    process.stderr.write(
      `\nNot ready: ${outcome.step.note}\nThe node is running: repair the file in ${shell}. The start then continues by itself; ${remedy("status")} shows when.\n`,
    );
    return 1;
  }
  if (outcome?.type === "step") {
    process.stdout.write(
      `\nNot ready yet: etcd has no quorum. The start continues in the background once enough other control plane machines are up; ${remedy("status")} shows when.\n`,
    );
    return 0;
  }
  if (outcome?.type === "failed") throw errorOf(outcome, dir);
  const aborted = new StartAborted(
    withLogHint("kubun exited or was stopped during the start", dir),
  );
  aborted.wasStopped = child.exitCode === 0;
  throw aborted;
}

/** Resolves with the first signal that asks this process to end. */
function untilStopSignal(): Promise<NodeJS.Signals> {
  return new Promise((done) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => done(signal));
  });
}

const nouns = { up: "cluster", join: "node" } as const;

async function reportReady(
  server: string,
  { command, onReady }: MainProcess,
  progress: Progress,
): Promise<void> {
  if (progress instanceof DetachedProgress)
    return progress.send({ type: "ready", server, kubeconfig: "" });
  sdNotify("READY=1");
  await onReady();
  process.stdout.write(`\nCtrl-C stops the ${nouns[command]} and its containers.\n`);
}

/** Re-executes with the same PID, which a terminal or service manager is waiting for. */
function replaceProcess({ command, dir, plan }: MainProcess, isDetached: boolean): never {
  const argv = isDetached
    ? detachedCommand(command, dir, plan.verbosity)
    : selfCommand(...process.argv.slice(2));
  return runtime.execve(argv[0]!, argv, {
    // A rotation that has the lock may be waiting for this restart.
    ...envWithinLock(dir.path),
    ...service.start?.environment,
    ...(isDetached && { [PLAN_VARIABLE]: JSON.stringify(plan) }),
  });
}

/** Milliseconds after which a start that still waits counts against the new settings. */
const CHANGE_TIMEOUT = 120_000;

function withDeadline(interrupt: AbortSignal, { dir, plan: { change } }: MainProcess): AbortSignal {
  const canGoBack = change
    ? change.wasWorking && !change.isUndo
    : service.start?.hasEdits && !service.start.isInstalling;
  // A control plane machine may wait for the others, whatever its settings.
  if (!canGoBack || readMembership(dir)) return interrupt;
  const deadline = new AbortController();
  const reason = new Error(`the components did not start within ${CHANGE_TIMEOUT / 1000} s`);
  setTimeout(() => deadline.abort(reason), CHANGE_TIMEOUT).unref();
  return AbortSignal.any([interrupt, deadline.signal]);
}

async function runUntilSignal(main: MainProcess, progress: Progress): Promise<number> {
  deferJitUntilReady();
  lowerOomScore(oomScores.controlPlane);
  logInSystemTimeZone();
  const stop = untilStopSignal();
  const interrupt = new AbortController();
  void stop.then((signal) => {
    logger("kubun").info("Received a signal; stopping", { signal });
    interrupt.abort(new Error("interrupted"));
  });
  const { dir, plan } = main;
  const stored = dir.read()!;
  let supervised: SupervisorHandle | undefined;
  void restartRequested.then((failure) => {
    if (interrupt.signal.aborted) return;
    if (supervised) supervised.restart(failure);
    else replaceProcess(main, progress instanceof DetachedProgress);
  });
  const leftSession =
    progress instanceof DetachedProgress ? moveToSystemdScope(stored) : Promise.resolve();
  // Wait until this process has left the login session, because child processes spawned before then
  // would stay in the session.
  const [, { startMachine }] = await Promise.all([leftSession, import("./start.ts")]);
  const running = await startMachine(
    dir,
    plan,
    progress,
    withDeadline(interrupt.signal, main),
  ).catch((error: Error) => {
    if (interrupt.signal.aborted) return undefined;
    throw (
      explainFullEtcd(error, dir.path, stored.etcd) ??
      explainFullDisk(
        error,
        dir.path,
        stored.server === undefined ? "choose another --data-dir" : "",
      )
    );
  });
  markReady();
  if (progress instanceof Checklist) progress.close();
  const command = detachedCommand(main.command, dir, plan.verbosity);
  supervised =
    running && progress instanceof DetachedProgress
      ? supervise({ dir, runDir: stored.runDir, command })
      : undefined;
  if (running) {
    // Commands that wait for a change must find the supervisor.
    rmSync(handOverDir(stored), { recursive: true, force: true });
    startLogRotation(dir);
    expireWayBack(dir);
    await reportReady(running.server, main, progress);
  }
  const signal = await stop;
  supervised?.[Symbol.dispose]();
  let stopping: Promise<void> | undefined;
  const stopComponents = async (): Promise<void> => (stopping ??= running?.stop());
  // Ctrl-C stops the containers too. SIGTERM may be part of an upgrade, so they keep running.
  if (signal === "SIGINT" && !(progress instanceof DetachedProgress)) {
    process.stdout.write(`\nstopping the ${nouns[main.command]} in ${dir.path} ...\n`);
    const [{ takeDown }, { interactiveStopOptions }] = await Promise.all([
      import("./take-down.ts"),
      import("./node/stop-pods.ts"),
    ]);
    await takeDown(dir, { ...interactiveStopOptions(), stopMainProcess: stopComponents });
  }
  await stopComponents();
  return 0;
}

/** Runs the cluster in this process until a signal arrives, and logs to the data directory. */
export function runInForeground(main: MainProcess): Promise<number> {
  const log = main.dir.openLog("kubun.log");
  setLogWriter((line) => {
    append(log, line);
    if (main.plan.verbosity > 0) process.stderr.write(line);
  });
  const unlock = (): void => main.dir.lock?.release();
  // A start that waits may need another command, such as `machines recover`.
  const checklist = new (class extends Checklist {
    override step(event: StepEvent): void {
      if (event.state === "waiting" || event.state === "blocked") unlock();
      super.step(event);
    }
  })();
  const onReady = (): Promise<void> => {
    unlock();
    return main.onReady();
  };
  return runUntilSignal({ ...main, onReady }, checklist);
}

/**
 * The child's side of `detach`.
 * @param undoPlanOf returns the plan that goes back after a failed change
 */
export async function runAsDetachedChild(
  main: MainProcess,
  undoPlanOf: (change: Change) => Promise<StartPlan>,
): Promise<never> {
  const progress = new DetachedProgress();
  try {
    await runUntilSignal(main, progress);
    // The parent that read this process's output has exited, so there is nothing to flush.
    process.exit(0);
  } catch (error) {
    const { change } = main.plan;
    if (!change || change.isUndo || error instanceof ConcurrentStartError) {
      progress.send({ type: "failed", ...failureOf(error) });
      throw error;
    }
    logger("kubun").error("The new settings have failed; going back to the earlier ones", error);
    await progress.sendAndFlush({ type: "undoing", ...failureOf(error) });
    // A new program image has nothing left of the failed components.
    replaceProcess({ ...main, plan: await undoPlanOf(change) }, true);
  }
}

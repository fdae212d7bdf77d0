// Runs commands in containers. The OCI runtime stays a child of this process, so exec sessions,
// unlike containers, do not survive a restart.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { killSessions } from "../../platform/linux/sessions.ts";
import { logger } from "../../platform/log.ts";
import {
  identifyProcess,
  isProcessAlive,
  isReaped,
  type ProcessId,
  signalProcess,
} from "../../platform/process.ts";
import { type Child, spawnPiped } from "../../platform/runtime/spawn.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { newId } from "../model/ids.ts";
import { lastMessage, type OciRuntime } from "../oci/runtime.ts";
import type { OciProcess, OciSpec } from "../oci/types.ts";

const log = logger("cri-runtime");

export interface ExecTarget {
  id: string;
  /** The directory for the session's temporary files. */
  bundle: string;
  spec: OciSpec;
  runtime: OciRuntime;
}

export interface Session {
  /** The command line of the OCI runtime. */
  argv: string[];
  /** Where the OCI runtime writes the PID of the command, once that has started. */
  pidFile: string;
  /** Returns the error if the command could not be started. */
  startError(code: number): string | undefined;
  cleanup(): void;
}

/** Prepares an exec session. Its process spec is the container's, with `cmd` as the arguments. */
export function prepareExec(target: ExecTarget, cmd: readonly string[], tty: boolean): Session {
  if (cmd.length === 0) throw new RpcError(Code.InvalidArgument, "exec needs a command");
  const dir = join(target.bundle, `exec-${newId().slice(0, 16)}`);
  mkdirSync(dir, { mode: 0o700 });
  const env =
    tty && !target.spec.process.env.some((e) => e.startsWith("TERM="))
      ? [...target.spec.process.env, "TERM=xterm"]
      : undefined;
  const process: OciProcess = {
    ...target.spec.process,
    args: [...cmd],
    terminal: tty,
    ...(env === undefined ? {} : { env }),
  };
  const pidFile = join(dir, "pid");
  const runtimeLog = join(dir, "log");
  writeFileSync(join(dir, "process.json"), JSON.stringify(process), { mode: 0o600 });
  const { runtime } = target;
  return {
    argv: [
      runtime.path,
      ...[...runtime.globalFlags, ...runtime.logFlags(runtimeLog)],
      ...["exec", "--process", join(dir, "process.json"), "--pid-file", pidFile, target.id],
    ],
    pidFile,
    startError(code) {
      // A PID file shows that the command started. Otherwise, the runtime's log has the error.
      if (code === 0 || readOr(pidFile, "") !== "") return undefined;
      return lastMessage(readOr(runtimeLog, "")) || `exec failed with exit code ${code}`;
    },
    cleanup: () => rmSync(dir, { recursive: true, force: true }),
  };
}

function readOr(path: string, fallback: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return fallback;
    throw error;
  }
}

/** Milliseconds between checks of whether the OCI runtime has started or reaped a command. */
const POLL_INTERVAL = 20;

/**
 * The command of an exec session. Nothing here rejects, because timers and abort handlers call it.
 */
export class ExecProcess {
  /** Resolves once the command has started, or the OCI runtime has exited. */
  readonly started: Promise<void>;
  readonly #runtime: Child;
  readonly #runtimeExit = new AbortController();
  #pid: number | undefined;
  /** Absent if the command had exited when its PID was read. */
  #id: ProcessId | undefined;

  /** @param runtime the process that runs the session's `argv` */
  constructor({ pidFile }: Session, runtime: Child) {
    this.#runtime = runtime;
    void runtime.exited.then(() => this.#runtimeExit.abort());
    // Identify the command early: its children can keep the session open until its PID has been
    // reused.
    this.started = this.#identify(pidFile).catch((error: unknown) =>
      log.error("Failed to find exec process", error, { pidFile }),
    );
  }

  /** Kills the command, as soon as it has started. Resolves with whether it was still running. */
  async kill(): Promise<boolean> {
    await this.started;
    try {
      return this.#id !== undefined && signalProcess(this.#id, "SIGKILL");
    } catch (error) {
      log.error("Failed to kill exec process", error, { pid: this.#id?.pid });
      return false;
    }
  }

  /**
   * Kills what the command has started, except daemons that have left both its session and its
   * process tree. Resolves with whether the command itself was still running.
   *
   * @param runtimePid the OCI runtime, which must lead a session. runc gives the command a session
   *   of its own, and crun leaves it in this one.
   */
  async killWithChildren(runtimePid: number): Promise<boolean> {
    await this.started;
    if (this.#pid === undefined) return false;
    const wasRunning = this.#id !== undefined && isProcessAlive(this.#id);
    // The kernel does not reuse a PID while a session has it as its ID.
    const isReused = !wasRunning && identifyProcess(this.#pid) !== undefined;
    try {
      killSessions(isReused ? [runtimePid] : [runtimePid, this.#pid], runtimePid);
    } catch (error) {
      log.error("Failed to kill the processes of an exec session", error, { pid: this.#pid });
    }
    return wasRunning;
  }

  /**
   * Kills the command, and then the OCI runtime, which would otherwise wait for the output of the
   * command's children.
   */
  async abandon(): Promise<void> {
    // A command that is not reaped keeps its container from exiting.
    await this.kill();
    await this.#poll(() => this.#id === undefined || isReaped(this.#id));
    this.#runtime.kill("SIGKILL");
  }

  async #identify(pidFile: string): Promise<void> {
    const readPid = (): number | undefined => Number(readOr(pidFile, "")) || undefined;
    this.#pid = (await this.#poll(readPid)) ?? readPid();
    if (this.#pid !== undefined && !this.#runtimeExit.signal.aborted)
      this.#id = identifyProcess(this.#pid);
  }

  #poll<T>(condition: () => T | false | undefined): Promise<T | undefined> {
    return pollUntil(condition, { interval: POLL_INTERVAL, signal: this.#runtimeExit.signal });
  }
}

export interface ExecResult {
  stdout: Uint8Array;
  stderr: Uint8Array;
  exitCode: number;
}

/** The byte limit per output stream, the same as the kubelet's. */
const MAX_OUTPUT = 16 << 20;

/** Reads a stream until it ends, or `signal` aborts. */
async function collect(
  stream: ReadableStream<Uint8Array>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const reader = stream.getReader();
  signal.addEventListener("abort", () => void reader.cancel());
  const chunks: Uint8Array[] = [];
  let size = 0;
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    if (size < MAX_OUTPUT) chunks.push(next.value.subarray(0, MAX_OUTPUT - size));
    size += next.value.length;
  }
  return Buffer.concat(chunks);
}

export interface ExecOptions {
  /** Milliseconds from the start of the command until it and its children are killed; 0 for no limit. */
  timeout: number;
  /** Kills the command, and ends the wait for its output. */
  signal: AbortSignal;
  clock?: Clock;
}

/**
 * Milliseconds that the OCI runtime has to report the exit code of a command that exited in time,
 * once its children are killed.
 */
const DRAIN_TIMEOUT = 2000;

/**
 * Runs a command until it has exited and its output is closed. Unlike containerd, it does not wait
 * for the command's children after the timeout: a probe of a deadlocked server must fail in time.
 *
 * @throws RpcError DeadlineExceeded if the command was killed at its timeout
 */
export async function execSync(
  target: ExecTarget,
  cmd: readonly string[],
  options: ExecOptions,
): Promise<ExecResult> {
  const { timeout, signal, clock = realClock } = options;
  signal.throwIfAborted();
  const session = prepareExec(target, cmd, false);
  const finished = new AbortController();
  const abandoned = new AbortController();
  let timer: Timer | undefined;
  let timedOut = false;
  try {
    const child = spawnPiped(session.argv, { detached: true });
    const command = new ExecProcess(session, child);
    const abandon = async (): Promise<void> => {
      await command.abandon();
      abandoned.abort();
    };
    const giveUp = (): void => {
      timedOut = true;
      void abandon();
    };
    const expire = async (): Promise<void> => {
      if (await command.killWithChildren(child.pid)) giveUp();
      else if (!finished.signal.aborted) timer = clock.after(DRAIN_TIMEOUT, giveUp);
    };
    const cancel = async (): Promise<void> => {
      // Hooks have no timeout, and may start processes that are meant to stay.
      if (timeout > 0) await command.killWithChildren(child.pid);
      await abandon();
    };
    signal.addEventListener("abort", () => void cancel(), { signal: finished.signal });
    const armed = command.started.then(() => {
      if (timeout > 0) timer = clock.after(timeout, () => void expire());
    });
    const [stdout, stderr, exitCode] = await Promise.all([
      collect(child.stdout, abandoned.signal),
      collect(child.stderr, abandoned.signal),
      child.exited,
      armed,
    ]);
    signal.throwIfAborted();
    if (timedOut) {
      throw new RpcError(
        Code.DeadlineExceeded,
        `failed to exec in container: timeout ${timeout / 1000}s exceeded: context deadline exceeded`,
      );
    }
    const failure = session.startError(exitCode);
    if (failure !== undefined)
      throw new RpcError(
        Code.Unknown,
        `failed to exec in container: OCI runtime exec failed: ${failure}: unknown`,
      );
    return { stdout, stderr, exitCode };
  } finally {
    timer?.cancel();
    finished.abort();
    session.cleanup();
  }
}

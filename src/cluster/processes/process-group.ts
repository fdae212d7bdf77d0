// Supervises a cluster's child processes: restarts them when they exit, and finds them by command
// line after a crash.

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { identifyProcess, isProcessAlive, type ProcessId } from "../../platform/process.ts";
import { ownPidOf } from "../../platform/process-table.ts";
import { programFingerprint } from "../../platform/program-files.ts";
import { isSamePath } from "../../platform/real-path.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { caFingerprint } from "../credentials/pki.ts";
import type { DataDir } from "../model/data-dir.ts";
import { BACKOFF_RESET_UPTIME, CRASH_LOOP_THRESHOLD, restartDelay } from "./back-off.ts";
import { findProcesses, terminateProcesses, withoutChildren } from "./find.ts";
import {
  DATA_DIR_FLAG_PREFIX,
  type GroupCommand,
  launch,
  preloaded,
  processKey,
  WAITING_SHELL,
} from "./launch.ts";
import type { DetachedMessage, Progress } from "./progress.ts";
import {
  type ComponentStatus,
  electionRoles,
  fetchComponents,
  reconnectComponents,
} from "./status-socket.ts";

const log = logger("kubun");
/** Milliseconds that a process has to exit before it is killed. */
const GRACE_PERIOD = 10_000;
/** Consecutive retries of a start that failed because etcd did not respond. */
const MAX_START_RETRIES = 5;
/** Milliseconds to wait for remaining output after a process exits. */
const DRAIN_TIMEOUT = 200;
/**
 * Milliseconds to wait for an orphaned process to respond before replacing it. Generous, because a
 * restart interrupts its clients.
 */
const ADOPT_TIMEOUT = 10_000;
/** Milliseconds between liveness checks of an adopted process. */
const POLL_INTERVAL = 100;

/** Keys of the processes that this process supervises. */
const supervised = new Set<string>();

/** A process's settings and the file that it reads them from. */
export interface ProcessSettings {
  file: string;
  content: object;
}

/** Thrown by `commandPrefix` while the user keeps a host off. That is no crash, and has no back-off. */
export class HostStoppedError extends Error {
  readonly node: string;

  constructor(message: string, node: string) {
    super(message);
    this.node = node;
  }
}

export interface ProcessGroupOptions {
  dir: DataDir;
  command: GroupCommand;
  indexes: readonly number[];
  /** The display name. */
  name(index: number): string;
  /**
   * A command prefix, for example to enter a network namespace. If it throws, a restart is tried
   * again later.
   */
  commandPrefix(index: number): string[];
  /** The directory of the status socket. */
  runDir(index: number): string;
  /** The log's path, relative to the data directory. */
  logFile(index: number): string;
  verbosity: number;
  /** Written before the start. A running process with equal settings can be adopted. */
  settings(index: number): ProcessSettings;
  /** Called before each start and restart. */
  prepare?(index: number): void;
  /** Identifies the code that a new process would run. Defaults to `programFingerprint`. */
  code?(): string;
}

/** Receives a process's startup steps and problems. */
export type StepReceiver = Pick<Progress, "step" | "recordProblem">;

interface Child {
  /** Undefined if spawning failed. */
  process: ProcessId | undefined;
  /** Whether `process` is the WAITING_SHELL, because its child has not been looked up yet. */
  isBehindShell?: boolean;
  since: number;
  /** Resolves when the process is ready, and rejects if it exits first. */
  serving: PromiseWithResolvers<void>;
  isReady?: boolean;
  /** The startup error that the process reported. */
  failure?: Extract<DetachedMessage, { type: "failed" }>;
  progress?: StepReceiver | undefined;
}

/** The exits of one process since it was last stable. */
interface Exits {
  count: number;
  why: string;
}

export class ProcessGroup {
  readonly #options: ProcessGroupOptions;
  readonly #children = new Map<number, Child>();
  readonly #exits = new Map<number, Exits>();
  readonly #lastStatuses = new Map<number, ComponentStatus[]>();
  /** Readiness promises that carry over to a retried start. */
  readonly #pendingReadiness = new Map<number, PromiseWithResolvers<void>>();
  readonly #restarts = new Map<number, ReturnType<typeof setTimeout>>();
  readonly #stoppedHosts = new Map<number, HostStoppedError>();
  #stopping = false;

  constructor(options: ProcessGroupOptions) {
    this.#options = options;
    for (const index of options.indexes)
      supervised.add(processKey(options.dir, options.command, index));
  }

  /**
   * Starts a process that was not adopted. Resolves once it is serving, and rejects if it fails.
   */
  async start(index: number, progress?: StepReceiver): Promise<void> {
    const child = this.#children.get(index) ?? this.#spawnFirst(index);
    child.progress = progress;
    await child.serving.promise;
  }

  /** The caller may go on without this process, so a failure is retried like an exit. */
  #spawnFirst(index: number): Child {
    try {
      return this.#spawn(index);
    } catch (error) {
      this.#scheduleRestart(index, performance.now(), (error as Error).message);
      throw error;
    }
  }

  /** The components of a process as it last reported them. */
  lastStatuses(index: number): readonly ComponentStatus[] {
    return this.#lastStatuses.get(index) ?? [];
  }

  #findProcesses(index: number): ProcessId[] {
    const { dir, command, runDir } = this.#options;
    if (!existsSync(runDir(index))) return [];
    return processesOf(dir, command).flatMap((p) => (p.index === index ? [p.process] : []));
  }

  /** Returns the process that runs the command, or else the shell that is about to start it. */
  #processOf(index: number, child: Child): ProcessId | undefined {
    const [found] = child.isBehindShell ? this.#findProcesses(index) : [];
    if (found) [child.process, child.isBehindShell] = [found, false];
    return child.process;
  }

  /** The current settings of a process, with fingerprints of its code and CA. */
  #settings(index: number): { file: string; text: string } {
    const { dir, settings, code = programFingerprint } = this.#options;
    const { file, content } = settings(index);
    return {
      file,
      text: JSON.stringify({ ...content, code: code(), keys: caFingerprint(dir.file("pki")) }),
    };
  }

  /**
   * Adopts a process left by an earlier main process if it responds and its code and settings are
   * current. Otherwise terminates it.
   */
  async adopt(index: number): Promise<boolean> {
    const { dir, command } = this.#options;
    if (this.#children.has(index) || preloaded.has(processKey(dir, command, index))) return false;
    const found = this.#findProcesses(index);
    const [first, ...others] = withoutChildren(found);
    if (!first) return false;
    const { file, text } = this.#settings(index);
    const hasSameSettings = existsSync(file) && readFileSync(file, "utf8") === text;
    const statuses =
      hasSameSettings && others.length === 0
        ? await reconnectComponents(this.#options.runDir(index), ADOPT_TIMEOUT).catch(() => [])
        : [];
    if (!statuses.some((row) => row.pid === ownPidOf(first.pid))) {
      await terminateProcesses(found, GRACE_PERIOD);
      return false;
    }
    const child: Child = {
      process: first,
      since: performance.now(),
      serving: Promise.withResolvers(),
      isReady: true,
    };
    child.serving.resolve();
    this.#children.set(index, child);
    this.#lastStatuses.set(index, statuses);
    void this.#watchAdopted(index, child, first);
    return true;
  }

  /**
   * Waits for an adopted process to exit. It polls, because the kernel reports only the exit of a
   * child.
   */
  async #watchAdopted(index: number, child: Child, process: ProcessId): Promise<void> {
    while (isRunning(process)) await delay(POLL_INTERVAL);
    this.#onExit(index, child, "ended");
  }

  get stoppedNodes(): string[] {
    return Array.from(this.#stoppedHosts.values(), ({ node }) => node);
  }

  notReady(): string | undefined {
    const { indexes, name } = this.#options;
    const stopped = Array.from(this.#stoppedHosts.values(), ({ message }) => message);
    if (stopped.length > 0) return stopped.join("; ");
    const missing = indexes.filter((index) => !this.#children.has(index)).map(name);
    return missing.length > 0 ? `exited, restarting: ${missing.join(", ")}` : undefined;
  }

  /** The component statuses of each process, marked unhealthy if it does not respond. */
  async components(indexes = this.#options.indexes): Promise<ComponentStatus[]> {
    const statuses = await Promise.all(
      indexes.map(async (index) => {
        const node = this.#options.name(index);
        const [first, ...rest] = (await this.#fetchStatuses(index)).map((row) => ({
          ...row,
          node,
        }));
        const crashLoop = this.#crashLoop(index);
        return first ? [{ ...first, ...(crashLoop ? { crashLoop } : {}) }, ...rest] : [];
      }),
    );
    return statuses.flat();
  }

  async #fetchStatuses(index: number): Promise<ComponentStatus[]> {
    const { command, runDir } = this.#options;
    try {
      const reported = await fetchComponents(runDir(index));
      const child = this.#children.get(index);
      // A process in an isolated node knows only its PID there.
      const pid = child && this.#processOf(index, child)?.pid;
      const statuses = reported.map((row) => ({ ...row, pid: row.pid && (pid ?? 0) }));
      this.#lastStatuses.set(index, statuses);
      return statuses;
    } catch (e) {
      const child = this.#children.get(index);
      const state = child?.isReady
        ? { message: `does not answer: ${(e as Error).message}` }
        : this.#whyNotRunning(index);
      const known = this.#lastStatuses.get(index) ?? [
        { name: command, node: "", version: "", address: "" },
      ];
      return known.map((row) => ({
        ...row,
        healthy: false,
        cause: undefined,
        ...state,
        // The last known role may have passed to another candidate.
        address: electionRoles.includes(row.address) ? "" : row.address,
        // A successor that is still starting runs none of these components yet.
        pid: child?.isReady ? (child.process?.pid ?? 0) : 0,
        memory: 0,
        proportionalMemory: 0,
      }));
    }
  }

  #whyNotRunning(index: number): Pick<ComponentStatus, "message" | "cause" | "stoppedNodes"> {
    const stopped = this.#stoppedHosts.get(index);
    if (stopped) return { message: stopped.message, stoppedNodes: [stopped.node] };
    // A process that has been ready has not failed to start.
    const why = this.#lastStatuses.has(index) ? undefined : this.#exits.get(index)?.why;
    return why
      ? { message: `could not start: ${why}`, cause: "StartFailed" }
      : { message: "restarting" };
  }

  #title(index: number): string {
    return `${this.#options.command} ${this.#options.name(index)}`.trim();
  }

  #crashLoop(index: number): string | undefined {
    const { count = 0, why } = this.#exits.get(index) ?? {};
    const child = this.#children.get(index);
    if (
      count < CRASH_LOOP_THRESHOLD ||
      (child && performance.now() - child.since > BACKOFF_RESET_UPTIME)
    )
      return undefined;
    return `${this.#title(index)} exited ${count} times in a row; the last time: ${why}`;
  }

  /** Stops supervising, and leaves the processes for the next main process to adopt. */
  release(): void {
    this.#stopping = true;
    for (const timer of this.#restarts.values()) clearTimeout(timer);
    for (const { reject } of this.#pendingReadiness.values())
      reject(new Error("stopped before it was ready"));
  }

  async stop(): Promise<void> {
    this.release();
    const processes = [...this.#children].flatMap(
      ([index, child]) => this.#processOf(index, child) ?? [],
    );
    await terminateProcesses(processes, GRACE_PERIOD);
  }

  #spawn(index: number): Child {
    const { dir, command, commandPrefix, runDir, logFile, verbosity, prepare } = this.#options;
    mkdirSync(runDir(index), { recursive: true, mode: 0o711 });
    const settings = this.#settings(index);
    writeAtomic(settings.file, settings.text, 0o600);
    prepare?.(index);
    const prefix = commandPrefix(index);
    const file = dir.file(logFile(index));
    const process = launch({
      dir,
      command,
      index,
      verbosity,
      commandPrefix: prefix,
      logFile: logFile(index),
    });
    const child: Child = {
      process: process.pid === undefined ? undefined : identifyProcess(process.pid),
      isBehindShell: prefix.includes(WAITING_SHELL),
      since: performance.now(),
      serving: this.#pendingReadiness.get(index) ?? Promise.withResolvers(),
    };
    this.#pendingReadiness.delete(index);
    // `start` reports the failure to its caller. A failed restart has no caller and is logged
    // below.
    child.serving.promise.catch(() => {});
    this.#children.set(index, child);
    const handleExit = (why: string) => {
      const { again, usage } = child.failure ?? {};
      if (again && !this.#stopping && (this.#exits.get(index)?.count ?? 0) < MAX_START_RETRIES)
        this.#pendingReadiness.set(index, child.serving);
      else
        child.serving.reject(
          new (usage ? UsageError : Error)(
            `${this.#title(index)} could not start: ${why} (log: ${file})`,
          ),
        );
      this.#onExit(index, child, why);
    };
    // A process that failed to spawn has no stdout.
    process.on("error", (error) => handleExit(error.message));
    const drained = process.stdout
      ? readMessages(process.stdout, (message) => this.#onMessage(index, child, message))
      : undefined;
    process.on("exit", async (code, signal) => {
      // Output may arrive after the exit, but another process may hold the pipe open.
      await waitAtMost(drained, DRAIN_TIMEOUT);
      handleExit(child.failure?.message ?? `exited with ${signal ?? `exit code ${code}`}`);
    });
    return child;
  }

  #onMessage(index: number, child: Child, message: DetachedMessage): void {
    if (message.type === "step") child.progress?.step(message.step);
    else if (message.type === "problem") child.progress?.recordProblem(message.text);
    else if (message.type === "failed") child.failure = message;
    else if (message.type === "ready") {
      if (message.rows) this.#lastStatuses.set(index, message.rows);
      this.#processOf(index, child);
      child.isReady = true;
      child.progress = undefined;
      child.serving.resolve();
    }
  }

  #onExit(index: number, child: Child, why: string): void {
    if (this.#children.get(index) !== child) return;
    this.#children.delete(index);
    this.#scheduleRestart(index, child.since, why);
  }

  #scheduleRestart(index: number, since: number, why: string): void {
    if (this.#stopping) return;
    const failures =
      performance.now() - since > BACKOFF_RESET_UPTIME ? 0 : (this.#exits.get(index)?.count ?? 0);
    this.#exits.set(index, { count: failures + 1, why });
    const delay = restartDelay(failures);
    const { command, name } = this.#options;
    log.warn("A cluster process exited; restarting it", {
      command,
      name: name(index),
      why,
      milliseconds: delay,
    });
    this.#restartAfter(index, delay);
  }

  #restartAfter(index: number, delay: number): void {
    const restart = (): void => {
      try {
        // While the host is off, this throws before any file is written.
        if (this.#stoppedHosts.delete(index)) this.#options.commandPrefix(index);
        this.#spawn(index);
      } catch (error) {
        // For example, the disk is full or file descriptors ran out.
        if (!(error instanceof HostStoppedError))
          return this.#scheduleRestart(index, performance.now(), (error as Error).message);
        this.#stoppedHosts.set(index, error);
        this.#exits.delete(index);
        this.#restartAfter(index, POLL_INTERVAL);
      }
    };
    this.#restarts.set(index, setTimeout(restart, delay));
  }
}

/** Assumes that the process runs if its state cannot be read, as when file descriptors run out. */
function isRunning(process: ProcessId): boolean {
  try {
    return isProcessAlive(process);
  } catch (error) {
    log.info("Failed to read the state of a process", { pid: process.pid, err: error }, 2);
    return true;
  }
}

/** Parses a line of output. Returns undefined if it is not JSON. */
function parseMessage(line: string): DetachedMessage | undefined {
  try {
    return JSON.parse(line) as DetachedMessage;
  } catch {
    log.info("Ignoring unexpected output of a cluster process", { line }, 2);
    return undefined;
  }
}

/** Reads a process's startup messages until its output closes. */
function readMessages(
  output: Readable,
  onMessage: (message: DetachedMessage) => void,
): Promise<void> {
  let buffered = "";
  output.on("data", (chunk: Buffer) => {
    const lines = (buffered + chunk).split("\n");
    buffered = lines.pop()!;
    for (const line of lines) {
      const message = parseMessage(line);
      if (message) onMessage(message);
    }
  });
  return new Promise((resolve) => output.once("close", resolve));
}

interface ClusterProcess {
  process: ProcessId;
  command: string;
  index: number;
}

function allProcessesOf(dir: DataDir): ClusterProcess[] {
  return findProcesses((args) => {
    const at = args.findIndex((arg) => arg.startsWith(DATA_DIR_FLAG_PREFIX));
    const index = /^--index=(\d+)$/.exec(args[at + 1] ?? "")?.[1];
    if (
      at < 1 ||
      !index ||
      args.includes(WAITING_SHELL) ||
      !isSamePath(args[at]!.slice(DATA_DIR_FLAG_PREFIX.length), dir.path)
    )
      return undefined;
    return {
      command: args[at - 2] === "addon" ? `addon ${args[at - 1]}` : args[at - 1]!,
      index: Number(index),
    };
  });
}

const matchesCommand = (found: ClusterProcess, command: GroupCommand): boolean =>
  found.command === command || found.command.startsWith(`${command} `);

/** A cluster's processes, including orphans. The command "addon" matches every add-on. */
export const processesOf = (dir: DataDir, command: GroupCommand): ClusterProcess[] =>
  allProcessesOf(dir).filter((found) => matchesCommand(found, command));

/** Ends the nodes and add-ons that an earlier main process left, and that this one does not run. */
export function terminateLeftovers(dir: DataDir): Promise<void> {
  const isLeftover = (found: ClusterProcess) =>
    (matchesCommand(found, "node") || matchesCommand(found, "addon")) &&
    !supervised.has(processKey(dir, found.command, found.index));
  const processes = allProcessesOf(dir).flatMap((found) =>
    isLeftover(found) ? [found.process] : [],
  );
  return terminateProcesses(processes, GRACE_PERIOD);
}

/**
 * Terminates this command's processes when the main process is gone: all, or those from index
 * `from` on.
 */
export function terminateGroup(dir: DataDir, command: GroupCommand, from = 0): Promise<void> {
  const processes = processesOf(dir, command).flatMap(({ process, index }) =>
    index >= from ? [process] : [],
  );
  return terminateProcesses(processes, GRACE_PERIOD);
}

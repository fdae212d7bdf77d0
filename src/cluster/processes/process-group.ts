// Processes of a cluster beside the main one: each is started again when it
// ends, and found after a crash by its command line.

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { alive, identify, type ProcessId } from "../../platform/process.ts";
import { codeOnDisk } from "../../platform/program-files.ts";
import { isSamePath } from "../../platform/real-path.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { caFingerprint } from "../certificates/pki.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { DetachedMessage, Progress } from "../progress/progress.ts";
import { CRASH_LOOP, restartDelay, SETTLED } from "./back-off.ts";
import { endProcesses, findProcesses } from "./find.ts";
import { DATA_DIR, type GroupCommand, launch } from "./launch.ts";
import { type ComponentStatus, fetchComponents, reconnectComponents } from "./status-socket.ts";

const log = logger("kubun");
/** Milliseconds that a process has to end by itself. */
const GRACE = 10_000;
/** How often in a row one is started that a silent store had end. */
const TRIES = 5;
/** Milliseconds that the output of a process may take to come after its end. */
const LAST_WORDS = 200;
/** Milliseconds that a process has to answer before it is replaced. Replacing one that is only slow interrupts its clients. */
const ADOPT_TIMEOUT = 10_000;
/** Milliseconds between two looks at a process that is not a child. */
const FOLLOW = 100;

/** The processes that a group of this process stands for. */
const kept = new Set<string>();
const keyOf = (dir: DataDir, command: string, index: number): string => `${dir.path} ${command} ${index}`;

/** What a process is told, and where it reads that. */
export interface Settings {
  file: string;
  content: object;
}

/** What the last process was told, or undefined where there was none. */
export function readSettings<T>(file: string): T | undefined {
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as T) : undefined;
}

export interface ProcessGroupOptions {
  dir: DataDir;
  command: GroupCommand;
  indexes: readonly number[];
  /** What people call one of them. */
  name(index: number): string;
  /** What stands in front of its command, such as what puts it into a network. */
  inside(index: number): string[];
  /** Folder of its socket. */
  runDir(index: number): string;
  /** Below the data directory. */
  logFile(index: number): string;
  verbosity: number;
  /** Written before it starts. A process that was told the same may be gone on with. */
  settings(index: number): Settings;
  /** Called before it starts, also before it starts again. */
  prepare(index: number): void;
  /** Names the code that a process runs which starts now; by default `codeOnDisk`. */
  code?(): string;
}

interface Child {
  /** Undefined where it could not even be started. */
  process: ProcessId | undefined;
  since: number;
  /** Settles once it serves, or ended before. */
  serving: PromiseWithResolvers<void>;
  isReady?: boolean;
  /** Why it could not start, as it says itself. */
  failure?: Extract<DetachedMessage, { type: "failed" }>;
  /** Gets the steps of its start. */
  progress?: Progress | undefined;
}

/** The exits of one process since it last ran for long. */
interface Exits {
  count: number;
  why: string;
}

export class ProcessGroup {
  readonly #options: ProcessGroupOptions;
  readonly #children = new Map<number, Child>();
  readonly #exits = new Map<number, Exits>();
  readonly #lastRows = new Map<number, ComponentStatus[]>();
  /** What those wait for whose process is started again. */
  readonly #awaited = new Map<number, PromiseWithResolvers<void>>();
  readonly #restarts = new Map<number, ReturnType<typeof setTimeout>>();
  #stopping = false;

  constructor(options: ProcessGroupOptions) {
    this.#options = options;
    for (const index of options.indexes) kept.add(keyOf(options.dir, options.command, index));
  }

  /** Starts one that was not adopted; resolves once it serves, rejects when it can't. */
  async start(index: number, progress?: Progress): Promise<void> {
    const child = this.#children.get(index) ?? this.#spawn(index);
    child.progress = progress;
    await child.serving.promise;
  }

  /** The components of a process as it last reported them. */
  lastRows(index: number): readonly ComponentStatus[] {
    return this.#lastRows.get(index) ?? [];
  }

  #found(index: number): ProcessId[] {
    const { dir, command, runDir } = this.#options;
    if (!existsSync(runDir(index))) return [];
    return processesOf(dir, command).flatMap((p) => (p.index === index ? [p.process] : []));
  }

  /** What the process of an index is told now, and the code and keys that it would run with. */
  #settings(index: number): { file: string; text: string } {
    const { dir, settings, code = codeOnDisk } = this.#options;
    const { file, content } = settings(index);
    return { file, text: JSON.stringify({ ...content, code: code(), keys: caFingerprint(dir.file("pki")) }) };
  }

  /**
   * Goes on with a process that an earlier main process left, if it runs the
   * code that lies here, was told the same and answers; ends it otherwise.
   */
  async adopt(index: number): Promise<boolean> {
    if (this.#children.has(index)) return false;
    const found = this.#found(index);
    const [first] = found;
    if (!first) return false;
    const { file, text } = this.#settings(index);
    const same = existsSync(file) && readFileSync(file, "utf8") === text;
    const rows = same && found.length === 1 ? await reconnectComponents(this.#options.runDir(index), ADOPT_TIMEOUT).catch(() => []) : [];
    if (!rows.some((row) => row.pid === first.pid)) {
      await endProcesses(found, GRACE);
      return false;
    }
    const child: Child = { process: first, since: performance.now(), serving: Promise.withResolvers(), isReady: true };
    child.serving.resolve();
    this.#children.set(index, child);
    this.#lastRows.set(index, rows);
    void this.#follow(index, child, first);
    return true;
  }

  /** It is not our child, so the kernel does not tell us of its end. */
  async #follow(index: number, child: Child, process: ProcessId): Promise<void> {
    while (runs(process)) await delay(FOLLOW);
    this.#ended(index, child, "ended");
  }

  notReady(): string | undefined {
    const { indexes, name } = this.#options;
    const missing = indexes.filter((index) => !this.#children.has(index)).map(name);
    return missing.length > 0 ? `exited, restarting: ${missing.join(", ")}` : undefined;
  }

  /** Components of every process, or what keeps one from telling. */
  async components(of = this.#options.indexes): Promise<ComponentStatus[]> {
    const rows = await Promise.all(
      of.map(async (index) => {
        const node = this.#options.name(index);
        const [first, ...rest] = (await this.#rows(index)).map((row) => ({ ...row, node }));
        const crashLoop = this.#crashLoop(index);
        return first ? [{ ...first, ...(crashLoop ? { crashLoop } : {}) }, ...rest] : [];
      }),
    );
    return rows.flat();
  }

  async #rows(index: number): Promise<ComponentStatus[]> {
    const { command, runDir } = this.#options;
    try {
      const rows = await fetchComponents(runDir(index));
      this.#lastRows.set(index, rows);
      return rows;
    } catch (e) {
      const child = this.#children.get(index);
      const message = child?.isReady ? `does not answer: ${(e as Error).message}` : "restarting";
      const known = this.#lastRows.get(index) ?? [{ name: command, node: "", version: "", address: "" }];
      return known.map((row) => ({ ...row, healthy: false, message, pid: child?.process?.pid ?? 0, memory: 0, proportionalMemory: 0 }));
    }
  }

  #title(index: number): string {
    return `${this.#options.command} ${this.#options.name(index)}`.trim();
  }

  #crashLoop(index: number): string | undefined {
    const { count = 0, why } = this.#exits.get(index) ?? {};
    const child = this.#children.get(index);
    if (count < CRASH_LOOP || (child && performance.now() - child.since > SETTLED)) return undefined;
    return `${this.#title(index)} exited ${count} times in a row; the last time: ${why}`;
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    for (const timer of this.#restarts.values()) clearTimeout(timer);
    for (const { reject } of this.#awaited.values()) reject(new Error("stopped before it was ready"));
    const processes = [...this.#children.values()].flatMap((c) => c.process ?? []);
    await endProcesses(processes, GRACE);
  }

  #spawn(index: number): Child {
    const { dir, command, inside, runDir, logFile, verbosity, prepare } = this.#options;
    mkdirSync(runDir(index), { recursive: true, mode: 0o711 });
    const settings = this.#settings(index);
    writeAtomic(settings.file, settings.text, 0o600);
    prepare(index);
    const file = dir.file(logFile(index));
    const process = launch({ dir, command, index, verbosity, inside: inside(index), logFile: logFile(index) });
    const child: Child = {
      process: process.pid === undefined ? undefined : identify(process.pid),
      since: performance.now(),
      serving: this.#awaited.get(index) ?? Promise.withResolvers(),
    };
    this.#awaited.delete(index);
    // Whoever waits for it hears of a failure; a restart, for which nobody waits, is logged below.
    child.serving.promise.catch(() => {});
    this.#children.set(index, child);
    const ended = (why: string) => {
      const { again, usage } = child.failure ?? {};
      if (again && !this.#stopping && (this.#exits.get(index)?.count ?? 0) < TRIES) this.#awaited.set(index, child.serving);
      else child.serving.reject(new (usage ? UsageError : Error)(`${this.#title(index)} could not start: ${why} (log: ${file})`));
      this.#ended(index, child, why);
    };
    // It has no output where it could not even be started.
    process.on("error", (error) => ended(error.message));
    const told = process.stdout ? readMessages(process.stdout, (message) => this.#heard(index, child, message)) : undefined;
    process.on("exit", async (code, signal) => {
      // Its last words may come after its end, and somebody else may hold its output open.
      await waitAtMost(told, LAST_WORDS);
      ended(child.failure?.message ?? `exited with ${signal ?? `exit code ${code}`}`);
    });
    return child;
  }

  #heard(index: number, child: Child, message: DetachedMessage): void {
    if (message.type === "step") child.progress?.step(message.step);
    else if (message.type === "problem") child.progress?.problem(message.text);
    else if (message.type === "failed") child.failure = message;
    else if (message.type === "ready") {
      if (message.rows) this.#lastRows.set(index, message.rows);
      child.isReady = true;
      child.progress = undefined;
      child.serving.resolve();
    }
  }

  #ended(index: number, child: Child, why: string): void {
    if (this.#children.get(index) !== child) return;
    this.#children.delete(index);
    this.#startAgain(index, child.since, why);
  }

  #startAgain(index: number, since: number, why: string): void {
    if (this.#stopping) return;
    const failures = performance.now() - since > SETTLED ? 0 : (this.#exits.get(index)?.count ?? 0);
    this.#exits.set(index, { count: failures + 1, why });
    const delay = restartDelay(failures);
    const { command, name } = this.#options;
    log.warn("A cluster process exited; restarting it", { command, name: name(index), why, milliseconds: delay });
    this.#restarts.set(
      index,
      setTimeout(() => {
        try {
          this.#spawn(index);
        } catch (error) {
          // Such as a disk that is full, or no more files to be opened.
          this.#startAgain(index, performance.now(), (error as Error).message);
        }
      }, delay),
    );
  }
}

/** Whether it still runs. One that can't be looked at, for want of files to be opened, is looked at again. */
function runs(process: ProcessId): boolean {
  try {
    return alive(process);
  } catch (error) {
    log.info("Failed to read the state of a process", { pid: process.pid, err: error }, 2);
    return true;
  }
}

/** What a line of a process's output tells; undefined for what is none of its messages. */
function messageIn(line: string): DetachedMessage | undefined {
  try {
    return JSON.parse(line) as DetachedMessage;
  } catch {
    log.info("Ignoring unexpected output of a cluster process", { line }, 2);
    return undefined;
  }
}

/** Follows what a process tells while it starts; resolves with the end of its output. */
function readMessages(output: Readable, heard: (message: DetachedMessage) => void): Promise<void> {
  let buffered = "";
  output.on("data", (chunk: Buffer) => {
    const lines = (buffered + chunk).split("\n");
    buffered = lines.pop()!;
    for (const line of lines) {
      const message = messageIn(line);
      if (message) heard(message);
    }
  });
  return new Promise((resolve) => output.once("close", resolve));
}

interface Found {
  process: ProcessId;
  command: string;
  index: number;
}

function allProcessesOf(dir: DataDir): Found[] {
  return findProcesses((args) => {
    const at = args.findIndex((arg) => arg.startsWith(DATA_DIR));
    const index = /^--index=(\d+)$/.exec(args[at + 1] ?? "")?.[1];
    if (at < 1 || !index || !isSamePath(args[at]!.slice(DATA_DIR.length), dir.path)) return undefined;
    return { command: args[at - 2] === "addon" ? `addon ${args[at - 1]}` : args[at - 1]!, index: Number(index) };
  });
}

const isOf = (found: Found, command: GroupCommand): boolean => found.command === command || found.command.startsWith(`${command} `);

/** Processes of a cluster, whoever started them. The command "addon" finds every add-on. */
export const processesOf = (dir: DataDir, command: GroupCommand): Found[] => allProcessesOf(dir).filter((found) => isOf(found, command));

/** Ends the nodes and add-ons that an earlier main process left, and that this one does not run. */
export function endLeftovers(dir: DataDir): Promise<void> {
  const isLeft = (found: Found) => (isOf(found, "node") || isOf(found, "addon")) && !kept.has(keyOf(dir, found.command, found.index));
  const processes = allProcessesOf(dir).flatMap((found) => (isLeft(found) ? [found.process] : []));
  return endProcesses(processes, GRACE);
}

/** Ends such processes of a cluster whose main process is gone: all, or those from index `from` on. */
export function endGroup(dir: DataDir, command: GroupCommand, from = 0): Promise<void> {
  const processes = processesOf(dir, command).flatMap(({ process, index }) => (index >= from ? [process] : []));
  return endProcesses(processes, GRACE);
}

// Processes of a cluster beside the main one: each is started again when it
// ends, and found after a crash by its command line.
import { spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import type { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { alive, identify, type ProcessId, signal } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { codeOnDisk } from "../../platform/program-files.ts";
import { isSamePath } from "../../platform/real-path.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { DetachedMessage } from "../progress/progress.ts";
import { type ComponentStatus, fetchComponents } from "./status-socket.ts";

const log = logger("kubun");
/** Milliseconds that a process has to end by itself. */
const GRACE = 10_000;
/** Milliseconds after which a process that ended counts as one that had worked. */
export const SETTLED = 30_000;
/** How often in a row one is started that a silent store had end. */
const TRIES = 5;
/** Milliseconds that the output of a process may take to come after its end. */
const LAST_WORDS = 200;
/** Milliseconds that a process has to answer before it is replaced. Replacing one that is only slow interrupts its clients. */
const ADOPT_TIMEOUT = 10_000;
/** Milliseconds between two looks at a process that is not a child. */
const FOLLOW = 100;

/** Milliseconds before a process is started again, the n-th time in a row. */
export const restartDelay = (failures: number): number => Math.min(100 * 2 ** failures, 30_000);

const DATA_DIR = "--data-dir=";

/** The commands that run such processes: `kubun node --data-dir=… --index=…`. */
export type GroupCommand = "node" | "control-plane" | "balancer";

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
  /** Why it could not start, as it says itself. */
  failure?: string;
  /** Another start may do, and whoever waits for it waits on. */
  again?: boolean;
}

export class ProcessGroup {
  readonly #options: ProcessGroupOptions;
  readonly #children = new Map<number, Child>();
  readonly #failures = new Map<number, number>();
  /** What those wait for whose process is started again. */
  readonly #awaited = new Map<number, PromiseWithResolvers<void>>();
  readonly #restarts = new Map<number, ReturnType<typeof setTimeout>>();
  #stopping = false;

  constructor(options: ProcessGroupOptions) {
    this.#options = options;
  }

  /** Starts one that was not adopted; resolves once it serves, rejects when it can't. */
  start(index: number): Promise<void> {
    return (this.#children.get(index) ?? this.#spawn(index)).serving.promise;
  }

  /** What the process of an index is told now, and the code that it would run. */
  #settings(index: number): { file: string; text: string } {
    const { settings, code = codeOnDisk } = this.#options;
    const { file, content } = settings(index);
    return { file, text: JSON.stringify({ ...content, code: code() }) };
  }

  /**
   * Goes on with a process that an earlier main process left, if it runs the
   * code that lies here, was told the same and answers; ends it otherwise.
   */
  async adopt(index: number): Promise<boolean> {
    const { dir, command, runDir } = this.#options;
    const found = processesOf(dir, command).filter((p) => p.index === index);
    const [first] = found;
    if (!first) return false;
    const { file, text } = this.#settings(index);
    const same = existsSync(file) && readFileSync(file, "utf8") === text;
    const rows = same && found.length === 1 ? await fetchComponents(runDir(index), ADOPT_TIMEOUT).catch(() => []) : [];
    if (!rows.some((row) => row.pid === first.process.pid)) {
      await endProcesses(found.map((p) => p.process));
      return false;
    }
    const child: Child = { process: first.process, since: performance.now(), serving: Promise.withResolvers() };
    child.serving.resolve();
    this.#children.set(index, child);
    void this.#follow(index, child, first.process);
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
    const { command, name, runDir } = this.#options;
    const rows = await Promise.all(
      of.map(async (index) => {
        const node = name(index);
        try {
          return (await fetchComponents(runDir(index))).map((row) => ({ ...row, node }));
        } catch (e) {
          const pid = this.#children.get(index)?.process?.pid;
          const message = pid ? `does not answer: ${(e as Error).message}` : "restarting";
          return [{ name: command, node, healthy: false, message, version: "", address: "", pid: pid ?? 0, memory: 0 }];
        }
      }),
    );
    return rows.flat();
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    for (const timer of this.#restarts.values()) clearTimeout(timer);
    for (const { reject } of this.#awaited.values()) reject(new Error("stopped before it was ready"));
    await endProcesses([...this.#children.values()].flatMap((c) => c.process ?? []));
  }

  #spawn(index: number): Child {
    const { dir, command, name, inside, runDir, logFile, verbosity, prepare } = this.#options;
    mkdirSync(runDir(index), { recursive: true, mode: 0o711 });
    const settings = this.#settings(index);
    writeAtomic(settings.file, settings.text, 0o600);
    prepare(index);
    const file = dir.file(logFile(index));
    const output = dir.openLog(basename(file));
    const [program, ...args] = [
      ...inside(index),
      ...selfCommand(command, `${DATA_DIR}${dir.path}`, `--index=${index}`, `--v=${verbosity}`),
    ];
    const process = spawn(program!, args, { stdio: ["ignore", "pipe", output], detached: true });
    const child: Child = {
      process: process.pid === undefined ? undefined : identify(process.pid),
      since: performance.now(),
      serving: this.#awaited.get(index) ?? Promise.withResolvers(),
    };
    this.#awaited.delete(index);
    closeSync(output);
    // Whoever waits for it hears of a failure; a restart, for which nobody waits, is logged below.
    child.serving.promise.catch(() => {});
    this.#children.set(index, child);
    const ended = (why: string) => {
      if (child.again && !this.#stopping && (this.#failures.get(index) ?? 0) < TRIES) this.#awaited.set(index, child.serving);
      else child.serving.reject(new Error(`${[command, name(index)].join(" ").trim()} could not start: ${why} (log: ${file})`));
      this.#ended(index, child, why);
    };
    // It has no output where it could not even be started.
    process.on("error", (error) => ended(error.message));
    const told = process.stdout ? readMessages(process.stdout, child) : undefined;
    process.on("exit", async (code, signal) => {
      // Its last words may come after its end, and somebody else may hold its output open.
      await Promise.race([told, delay(LAST_WORDS)]);
      ended(child.failure ?? `exited with ${signal ?? `exit code ${code}`}`);
    });
    return child;
  }

  #ended(index: number, child: Child, why: string): void {
    if (this.#children.get(index) !== child) return;
    this.#children.delete(index);
    this.#startAgain(index, child.since, why);
  }

  #startAgain(index: number, since: number, why: string): void {
    if (this.#stopping) return;
    const failures = performance.now() - since > SETTLED ? 0 : (this.#failures.get(index) ?? 0);
    this.#failures.set(index, failures + 1);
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
function readMessages(output: Readable, child: Child): Promise<void> {
  let buffered = "";
  output.on("data", (chunk: Buffer) => {
    const lines = (buffered + chunk).split("\n");
    buffered = lines.pop()!;
    for (const line of lines) {
      const message = messageIn(line);
      if (message?.type === "ready") child.serving.resolve();
      else if (message?.type === "failed") Object.assign(child, { failure: message.message, again: message.again });
    }
  });
  return new Promise((resolve) => output.once("close", resolve));
}

/** Processes of a cluster, whoever started them, by their command lines. */
export function processesOf(dir: DataDir, command: GroupCommand): { process: ProcessId; index: number }[] {
  return readdirSync("/proc").flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    try {
      const args = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
      const at = args.findIndex((arg) => arg.startsWith(DATA_DIR));
      if (at < 1 || args[at - 1] !== command || !isSamePath(args[at]!.slice(DATA_DIR.length), dir.path)) return [];
      const index = /^--index=(\d+)$/.exec(args[at + 1] ?? "")?.[1];
      const process = identify(Number(pid));
      return index && process ? [{ process, index: Number(index) }] : [];
    } catch (e) {
      // It ended meanwhile.
      if (["ENOENT", "ESRCH"].includes((e as NodeJS.ErrnoException).code ?? "")) return [];
      throw e;
    }
  });
}

async function endProcesses(list: readonly ProcessId[]): Promise<void> {
  for (const process of list) {
    signal(process, "SIGTERM");
    // One that was stopped hears of its end only when it goes on.
    signal(process, "SIGCONT");
  }
  const deadline = performance.now() + GRACE;
  while (list.some(alive) && performance.now() < deadline) await delay(10);
  for (const process of list) signal(process, "SIGKILL");
  while (list.some(alive)) await delay(10);
}

/** Ends such processes of a cluster whose main process is gone: all, or those from index `from` on. */
export const endGroup = (dir: DataDir, command: GroupCommand, from = 0): Promise<void> =>
  endProcesses(processesOf(dir, command).flatMap(({ process, index }) => (index >= from ? [process] : [])));

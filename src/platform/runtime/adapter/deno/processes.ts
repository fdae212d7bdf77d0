// Child processes on node:child_process, with libc for what Deno's lacks.
import type { ChildProcess, SpawnOptions as NodeSpawnOptions } from "node:child_process";
import { closeSync, constants, openSync, statSync } from "node:fs";
import { resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import type { Child, Input, Processes } from "../../model/processes.ts";
import { libcExecve } from "../libc-execve.ts";
import { childProcess, os, stream } from "./modules.ts";
import { addressOf, check, checkAccess, libc, systemError } from "./native.ts";

function isProgram(path: string): boolean {
  try {
    checkAccess(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function which(name: string, path: string): string | undefined {
  const directories = name.includes("/") ? ["."] : path.split(":").filter(Boolean);
  return directories.map((directory) => resolve(directory, name)).find(isProgram);
}

const exitCode = (code: number | null, signal: NodeJS.Signals | null): number =>
  code ?? 128 + os().constants.signals[signal!];

function notFound(program: string): Error {
  const error = new Error(`Executable not found in $PATH: "${program}"`);
  return Object.assign(error, { code: "ENOENT", path: program });
}

/** node:child_process reports why a program did not start only later. */
function start([program = "", ...args]: readonly string[], options: NodeSpawnOptions) {
  const child = childProcess().spawn(program, args, options);
  child.on("error", () => undefined);
  if (child.pid !== undefined) return child;
  if (options.cwd) checkAccess(String(options.cwd), constants.X_OK);
  if (program.includes("/")) checkAccess(program, constants.X_OK);
  throw notFound(program);
}

/**
 * Sends a signal to a child of node:child_process, unless it has exited. Deno's `child.kill` works
 * only once, closes the child's pipes, and replaces its exit code with the signal.
 */
export function signalChild(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(child.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

const childOf = (child: ChildProcess): Child => ({
  exited: new Promise((done) => child.once("exit", (code, signal) => done(exitCode(code, signal)))),
  kill: (signal) => signalChild(child, signal),
});

function inputOf(to: Writable): Input {
  // Each write reports its own error.
  to.on("error", () => undefined);
  const closed = () => systemError("write", os().constants.errno.EPIPE);
  return {
    write: (chunk) =>
      new Promise((done, fail) => to.write(chunk, (error) => (error ? fail(closed()) : done()))),
    end: () => new Promise((done) => (to.destroyed ? done() : to.end(() => done()))),
  };
}

const outputOf = (from: Readable | null) =>
  from ? (stream().Readable.toWeb(from) as object as ReadableStream<Uint8Array>) : undefined;

/** The ioctl requests of pty(7) on Linux. */
const TIOCSWINSZ = 0x5414;
const TIOCGPTN = 0x80045430;
const TIOCSPTLCK = 0x40045431;
const O_CLOEXEC = 0o2000000;
const DEFAULT_SIZE = { width: 80, height: 24 } as const;

function resizeTerminal(master: number, width: number, height: number): void {
  const size = Uint16Array.of(height, width, 0, 0);
  libc().ioctl(master, TIOCSWINSZ, addressOf(size));
}

/** Returns the master's descriptor, and the path of the other side. */
function openTerminal(): { master: number; path: string } {
  // node:tty closes a descriptor without telling node:fs, which would later close its number again.
  const flags = constants.O_RDWR | constants.O_NOCTTY | O_CLOEXEC;
  const master = check(libc().posix_openpt(flags), "posix_openpt");
  const number = new Int32Array(1);
  check(libc().ioctl(master, TIOCSPTLCK, addressOf(number)), "TIOCSPTLCK");
  check(libc().ioctl(master, TIOCGPTN, addressOf(number)), "TIOCGPTN");
  resizeTerminal(master, DEFAULT_SIZE.width, DEFAULT_SIZE.height);
  return { master, path: `/dev/pts/${number[0]}` };
}

/** The first terminal that the leader of a session opens becomes its controlling terminal. */
const IN_TERMINAL = 'exec "$@" <>"$0"';

const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_CLOEXEC = 0o2000000;

const children = new Set<ChildProcess>();

/** Records each child of node:child_process from now on, whoever starts it. */
export function trackChildren(): void {
  process.getBuiltinModule("node:diagnostics_channel").subscribe("child_process", (message) => {
    const { process: child } = message as { process: ChildProcess };
    children.add(child);
    child.once("exit", () => children.delete(child));
    child.once("close", () => children.delete(child));
  });
}

export const denoProcesses: Processes = {
  spawn(argv, { stdin, stdout, stderr, ...options }) {
    const child = start(argv, { ...options, stdio: [stdin, stdout, stderr] });
    return {
      ...childOf(child),
      pid: child.pid!,
      stdin: child.stdin ? inputOf(child.stdin) : undefined,
      stdout: outputOf(child.stdout),
      stderr: outputOf(child.stderr),
      unref: () => child.unref(),
    };
  },

  spawnSync([program = "", ...args], env) {
    const { error, status, signal, stdout, stderr } = childProcess().spawnSync(program, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env,
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    if (error) throw (error as NodeJS.ErrnoException).code === "ENOENT" ? notFound(program) : error;
    return { code: exitCode(status, signal), stdout: String(stdout), stderr: String(stderr) };
  },

  spawnInTerminal(argv, data) {
    if (!which(argv[0]!, process.env.PATH ?? "")) throw notFound(argv[0]!);
    const { master, path } = openTerminal();
    const slave = openSync(path, constants.O_RDWR | constants.O_NOCTTY);
    const terminal = new (process.getBuiltinModule("node:tty").ReadStream)(master);
    // A read fails with EIO when the last process has closed the terminal.
    terminal.on("error", () => undefined);
    terminal.on("data", data);
    try {
      const child = start(["/bin/sh", "-c", IN_TERMINAL, path, ...argv], {
        stdio: [slave, slave, slave],
        detached: true,
      });
      return {
        ...childOf(child),
        drained: new Promise((done) => terminal.once("close", () => done())),
        write: (chunk) => void (terminal.destroyed || terminal.write(Buffer.from(chunk))),
        resize: (width, height) =>
          void (terminal.destroyed || resizeTerminal(master, width, height)),
        close: () => void terminal.destroy(),
      };
    } catch (error) {
      terminal.destroy();
      throw error;
    } finally {
      closeSync(slave);
    }
  },

  spawnWithChannel(argv, { cwd, env, stderr }) {
    const pair = new Int32Array(2);
    check(libc().socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, addressOf(pair)), "socketpair");
    const [ours = -1, theirs = -1] = pair;
    try {
      start(argv, { stdio: ["ignore", "ignore", stderr, theirs], cwd, env }).unref();
      return ours;
    } catch (error) {
      libc().close(ours);
      throw error;
    } finally {
      libc().close(theirs);
    }
  },

  awaitsChild: (pid) => [...children].some((child) => child.pid === pid),

  execve(program, argv, env, kept) {
    libcExecve(libc(), addressOf, program, argv, env, kept);
    throw systemError(`execve ${program}`, libc().errno());
  },

  which,

  onOutputError(stream, listener) {
    stream.on("error", listener);
    // Deno throws the error of a file, and then never finishes that write or starts another.
    const write = stream._write.bind(stream);
    stream._write = (chunk, encoding, done) => {
      try {
        write(chunk, encoding, done);
      } catch (error) {
        done(error as Error);
      }
    };
  },

  startThread(file, { name }) {
    const url = process.getBuiltinModule("node:url").pathToFileURL(file);
    const worker = new Worker(url, { name, type: "module" });
    // Deno would throw the error again in this thread.
    worker.addEventListener("error", (event) => event.preventDefault());
    return worker;
  },
};

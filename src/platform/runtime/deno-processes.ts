// Emulates Bun.spawn with node:child_process.
import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";

// Loaded lazily, to keep startup fast on Bun.
const processes = () => process.getBuiltinModule("node:child_process");
const streams = () => process.getBuiltinModule("node:stream");

interface Options {
  stdin?: "pipe" | "ignore";
  stdout?: "pipe" | "ignore" | number;
  stderr?: "pipe" | "ignore" | number;
  stdio?: readonly ("pipe" | "ignore" | number)[];
  env?: Record<string, string | undefined>;
  cwd?: string;
  timeout?: number;
  killSignal?: NodeJS.Signals;
  detached?: boolean;
}

const stdioOf = ({
  stdin = "ignore",
  stdout = "pipe",
  stderr = "ignore",
  stdio = [stdin, stdout, stderr],
}: Options) => [...stdio];

/** Emulates Bun's FileSink. */
const sinkOf = (to: Writable) => ({
  write: (bytes: string | Uint8Array) =>
    new Promise<void>((done, fail) => to.write(bytes, (error) => (error ? fail(error) : done()))),
  flush: async () => {},
  end: () => new Promise<void>((done) => to.end(done)),
});

const streamOf = (from: Readable | null) =>
  from && (streams().Readable.toWeb(from) as unknown as ReadableStream<Uint8Array>);

const exitOf = (child: ChildProcess): Promise<number> =>
  new Promise((done) =>
    child.once("exit", (code, signal) => done(code ?? 128 + constants.signals[signal!])),
  );

export function spawn([program, ...args]: [string, ...string[]], options: Options = {}) {
  if (
    "terminal" in options ||
    (options.stdio as readonly unknown[] | undefined)?.includes("socket-fd")
  )
    throw new Error("programs in a terminal or with a socket of their own need Bun");
  const { stdin: _stdin, stdout: _stdout, stderr: _stderr, ...rest } = options;
  const child = processes().spawn(program, args, { ...rest, stdio: stdioOf(options) });
  // Bun throws where there is no such program.
  if (child.pid === undefined) {
    child.once("error", () => undefined);
    throw Object.assign(new Error(`Executable not found in $PATH: "${program}"`), {
      code: "ENOENT",
      path: program,
    });
  }
  return {
    pid: child.pid,
    exited: exitOf(child),
    stdin: child.stdin ? sinkOf(child.stdin) : undefined,
    stdout: streamOf(child.stdout),
    stderr: streamOf(child.stderr),
    kill: (signal: NodeJS.Signals) => child.kill(signal),
    unref: () => child.unref(),
  };
}

export function spawnSync([program, ...args]: [string, ...string[]], options: Options = {}) {
  const { error, status, signal, stdout, stderr } = processes().spawnSync(program, args, {
    stdio: stdioOf(options),
    env: options.env,
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  if (error) throw error;
  return { exitCode: status ?? 128 + constants.signals[signal!], stdout, stderr };
}

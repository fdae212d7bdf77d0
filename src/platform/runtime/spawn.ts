// Starts interactive or long-lived child processes. To just collect a program's output, use `run`
// in process.ts.
import { withoutOomProtection } from "./oom-score.ts";
import { runtime } from "./runtime.ts";

export interface Child {
  /** The exit code, or 128 plus the number of the terminating signal. */
  readonly exited: Promise<number>;
  kill(signal: NodeJS.Signals): void;
}

/** A program's stdin. Writes reject with EPIPE once it is closed. */
export interface Input {
  write(chunk: Uint8Array): Promise<void>;
  end(): Promise<void>;
}

export interface PipedChild extends Child {
  readonly pid: number;
  /** Absent unless requested. */
  readonly stdin?: Input;
  readonly stdout: ReadableStream<Uint8Array>;
  readonly stderr: ReadableStream<Uint8Array>;
}

export interface PipeOptions {
  stdin?: boolean;
  /** Starts a new session. */
  detached?: boolean;
}

/** Starts a program with piped output. Throws ENOENT if it does not exist. */
export function spawnPiped(argv: readonly string[], options: PipeOptions = {}): PipedChild {
  const child = withoutOomProtection(() =>
    runtime.spawn([...argv], {
      stdin: options.stdin ? "pipe" : "ignore",
      stdout: "pipe",
      stderr: "pipe",
      detached: options.detached ?? false,
    }),
  );
  const { pid, stdin: sink, stdout, stderr, exited } = child;
  const piped = {
    pid,
    exited,
    stdout,
    stderr,
    kill: (signal: NodeJS.Signals) => child.kill(signal),
  };
  if (sink === undefined) return piped;
  const stdin: Input = {
    async write(chunk) {
      // A large write returns its own promise.
      await sink.write(chunk);
      await sink.flush();
    },
    async end() {
      await sink.end();
    },
  };
  return { ...piped, stdin };
}

export interface TerminalChild extends Child {
  /** Resolves when all output has been delivered. */
  readonly drained: Promise<void>;
  /** `write`, `resize` and `close` do nothing after the terminal is closed. */
  write(chunk: Uint8Array): void;
  /** Sets the terminal's size in characters. */
  resize(width: number, height: number): void;
  close(): void;
}

/** Starts a program in a new pseudoterminal. `data` may retain its chunks. */
export function spawnInTerminal(
  argv: readonly string[],
  data: (chunk: Uint8Array) => void,
): TerminalChild {
  const { promise: drained, resolve } = Promise.withResolvers<void>();
  const child = withoutOomProtection(() =>
    runtime.spawn([...argv], {
      // Copy the chunk, because the terminal may reuse its buffer.
      terminal: { data: (_, chunk) => data(chunk.slice()), exit: () => resolve() },
    }),
  );
  const terminal = child.terminal!;
  return {
    exited: child.exited,
    drained,
    kill: (signal) => child.kill(signal),
    write: (chunk) => void (terminal.closed || terminal.write(chunk)),
    resize: (width, height) => void (terminal.closed || terminal.resize(width, height)),
    close: () => terminal.close(),
  };
}

export interface FileOptions {
  /** Output descriptors, which the caller still owns. Without one, that output is discarded. */
  stdout?: number;
  stderr?: number;
  cwd?: string;
  /**
   * Starts a new session, out of reach of our terminal's signals. The child does not keep this
   * process alive.
   */
  detached?: boolean;
}

/** Starts a program that writes to files, which its own children may keep open. */
export function spawnToFiles(
  argv: readonly string[],
  options: FileOptions,
): Child & { readonly pid: number } {
  const { stdout = "ignore", stderr = "ignore", cwd, detached = false } = options;
  const child = withoutOomProtection(() =>
    runtime.spawn([...argv], {
      stdio: ["ignore", stdout, stderr],
      detached,
      ...(cwd === undefined ? {} : { cwd }),
    }),
  );
  if (detached) child.unref();
  return { pid: child.pid, exited: child.exited, kill: (signal) => child.kill(signal) };
}

export interface ChannelOptions {
  cwd: string;
  env: Record<string, string>;
  /** A descriptor for stderr, which the caller still owns. */
  stderr: number;
}

/**
 * Starts a program with a socket as descriptor 3, and returns our end, which the caller owns. The
 * child does not keep this process alive.
 */
export function spawnWithChannel(
  argv: readonly string[],
  { cwd, env, stderr }: ChannelOptions,
): number {
  const child = withoutOomProtection(() =>
    runtime.spawn([...argv], {
      stdio: ["ignore", "ignore", stderr, "socket-fd"],
      cwd,
      env,
    }),
  );
  child.unref();
  return child.stdio[3] as number;
}

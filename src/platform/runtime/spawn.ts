// Programs that are spoken with while they run, or that outlive us. Where only
// what they say in the end counts, `run` of process.ts is simpler.
import { runtime } from "./runtime.ts";

/** A program that runs. */
export interface Child {
  /** Its exit code, or 128 and the number of the signal that ended it. */
  readonly exited: Promise<number>;
  kill(signal: NodeJS.Signals): void;
}

/** What a program reads. Rejects with EPIPE once it reads no more. */
export interface Input {
  write(chunk: Uint8Array): Promise<void>;
  end(): Promise<void>;
}

export interface PipedChild extends Child {
  /** Absent unless asked for: it reads nothing then. */
  readonly stdin?: Input;
  readonly stdout: ReadableStream<Uint8Array>;
  readonly stderr: ReadableStream<Uint8Array>;
}

/** Starts a program between pipes. Throws ENOENT where there is none. */
export function spawnPiped(argv: readonly string[], options: { stdin?: boolean } = {}): PipedChild {
  const child = runtime.spawn([...argv], { stdin: options.stdin ? "pipe" : "ignore", stdout: "pipe", stderr: "pipe" });
  const { stdin: sink, stdout, stderr, exited } = child;
  const piped = { exited, stdout, stderr, kill: (signal: NodeJS.Signals) => child.kill(signal) };
  if (sink === undefined) return piped;
  const stdin: Input = {
    async write(chunk) {
      // A promise of its own where much is still to be written.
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
  /** Resolves when all that it has written was handed on. */
  readonly drained: Promise<void>;
  /** These three do nothing once it is closed. */
  write(chunk: Uint8Array): void;
  /** In characters. */
  resize(width: number, height: number): void;
  close(): void;
}

/** Starts a program in a terminal of its own. `data` may keep what it is given. */
export function spawnInTerminal(argv: readonly string[], data: (chunk: Uint8Array) => void): TerminalChild {
  const { promise: drained, resolve } = Promise.withResolvers<void>();
  const child = runtime.spawn([...argv], {
    // The buffer belongs to the terminal.
    terminal: { data: (_, chunk) => data(chunk.slice()), exit: () => resolve() },
  });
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
  /** Descriptors that it writes to, which stay the caller's; without one that output is lost. */
  stdout?: number;
  stderr?: number;
  cwd?: string;
  /** It gets a session of its own, which signals from our terminal don't reach, and does not keep us from ending. */
  detached?: boolean;
}

/** Starts a program that writes to files, and may hand them on to others that outlive it. */
export function spawnToFiles(argv: readonly string[], options: FileOptions): Child & { readonly pid: number } {
  const { stdout = "ignore", stderr = "ignore", cwd, detached = false } = options;
  const child = runtime.spawn([...argv], { stdio: ["ignore", stdout, stderr], detached, ...(cwd === undefined ? {} : { cwd }) });
  if (detached) child.unref();
  return { pid: child.pid, exited: child.exited, kill: (signal) => child.kill(signal) };
}

export interface ChannelOptions {
  cwd: string;
  env: Record<string, string>;
  /** A descriptor for its standard error; it stays the caller's. */
  stderr: number;
}

/**
 * Starts a program that has a socket to us as descriptor 3, and does not keep us
 * from ending. Returns our end of it, a descriptor that is the caller's.
 */
export function spawnWithChannel(argv: readonly string[], { cwd, env, stderr }: ChannelOptions): number {
  const child = runtime.spawn([...argv], { stdio: ["ignore", "ignore", stderr, "socket-fd"], cwd, env });
  child.unref();
  return child.stdio[3] as number;
}

// Child processes and worker threads.

export type Environment = Record<string, string | undefined>;

export interface Child {
  /** The exit code, or 128 plus the number of the terminating signal. */
  readonly exited: Promise<number>;
  kill(signal: NodeJS.Signals): void;
}

/** A program's stdin. Writes reject with EPIPE once it is closed. */
export interface Input {
  write(chunk: string | Uint8Array): Promise<void>;
  end(): Promise<void>;
}

/** A pipe, nothing, or a descriptor from node:fs, which the caller still owns. */
export type Output = "pipe" | "ignore" | number;

export interface SpawnOptions {
  stdin: "pipe" | "ignore";
  stdout: Output;
  stderr: Output;
  env?: Environment;
  cwd?: string;
  /** Starts a new session. */
  detached?: boolean;
  /** Milliseconds after which the program gets SIGTERM. */
  timeout?: number;
}

/** Each stream is present if it is a pipe. */
export interface Subprocess extends Child {
  readonly pid: number;
  readonly stdin: Input | undefined;
  readonly stdout: ReadableStream<Uint8Array> | undefined;
  readonly stderr: ReadableStream<Uint8Array> | undefined;
  /** Lets this process exit while the child runs. */
  unref(): void;
}

export interface RunResult {
  code: number;
  stdout: string;
  stderr: string;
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

export interface ChannelOptions {
  cwd: string;
  env: Record<string, string>;
  /** A descriptor for stderr, which the caller still owns. */
  stderr: number;
}

export interface ThreadOptions {
  name: string;
  /** Collects garbage more often, where the runtime can. */
  savesMemory?: boolean;
}

/** An error in the thread goes to `onerror`, and never ends the process. */
export interface Thread
  extends Pick<Worker, "postMessage" | "terminate" | "onmessage" | "onerror"> {
  /** Absent where a thread always keeps the process alive. */
  ref?(): void;
  unref?(): void;
}

/** The functions that start a program throw ENOENT if it does not exist. */
export interface Processes {
  spawn(argv: readonly string[], options: SpawnOptions): Subprocess;
  spawnSync(argv: readonly string[], env: Environment): RunResult;
  /** Starts a program in a new pseudoterminal. `data` may retain its chunks. */
  spawnInTerminal(argv: readonly string[], data: (chunk: Uint8Array) => void): TerminalChild;
  /**
   * Starts a program with a socket as descriptor 3, and returns our end, which the caller owns. The
   * child does not keep this process alive.
   */
  spawnWithChannel(argv: readonly string[], options: ChannelOptions): number;
  /** Whether the runtime has yet to reap this child, after some turns of the event loop. */
  awaitsChild(pid: number): boolean;
  /**
   * Replaces this process, as execve(2) does.
   * @param kept descriptors above 2 that stay open; only on Linux
   */
  execve(
    program: string,
    argv: readonly string[],
    env: Environment,
    kept?: readonly number[],
  ): never;
  /** Finds an executable in `path`, a list of directories with colons between them. */
  which(name: string, path: string): string | undefined;
  /** Calls `listener` when a write to stdout or stderr fails. The write then never throws. */
  onOutputError(stream: NodeJS.WriteStream, listener: (error: Error) => void): void;
  startThread(file: string, options: ThreadOptions): Thread;
}

// Starts interactive or long-lived child processes. To just collect a program's output, use `run`
// in process.ts.
import type { ChannelOptions, Child, Input, TerminalChild } from "./model/processes.ts";
import { withoutOomProtection } from "./oom-score.ts";
import { runtime } from "./runtime.ts";

export { signalChild } from "./adapter/deno/processes.ts";
export type { Child, Input, TerminalChild };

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
    runtime.spawn(argv, {
      stdin: options.stdin ? "pipe" : "ignore",
      stdout: "pipe",
      stderr: "pipe",
      detached: options.detached ?? false,
    }),
  );
  return { ...child, stdout: child.stdout!, stderr: child.stderr! };
}

/** Starts a program in a new pseudoterminal. `data` may retain its chunks. */
export const spawnInTerminal = (
  argv: readonly string[],
  data: (chunk: Uint8Array) => void,
): TerminalChild => withoutOomProtection(() => runtime.spawnInTerminal(argv, data));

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
    runtime.spawn(argv, {
      stdin: "ignore",
      stdout,
      stderr,
      detached,
      ...(cwd === undefined ? {} : { cwd }),
    }),
  );
  if (detached) child.unref();
  return child;
}

/**
 * Starts a program with a socket as descriptor 3, and returns our end, which the caller owns. The
 * child does not keep this process alive.
 */
export const spawnWithChannel = (argv: readonly string[], options: ChannelOptions): number =>
  withoutOomProtection(() => runtime.spawnWithChannel(argv, options));

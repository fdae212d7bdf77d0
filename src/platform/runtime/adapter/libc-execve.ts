import type { Functions, Native } from "../model/native.ts";
import type { Processes } from "../model/processes.ts";

export const execveSignatures = {
  execve: { args: ["ptr", "ptr", "ptr"], returns: "i32" },
  // This is variadic, so the binding works only on Linux.
  fcntl: { args: ["i32", "i32", "i32"], returns: "i32" },
  signal: { args: ["i32", "ptr"], returns: "ptr" },
} as const;

const SIGPIPE = 13;
const F_SETFD = 2;

/** Keeps the arguments of execve from being collected. */
const retained: unknown[] = [];

/** `Processes.execve` by the C library. It returns if it fails, with `errno` set. */
export function libcExecve(
  libc: Functions<typeof execveSignatures>,
  addressOf: Native["addressOf"],
  ...[program, argv, env, kept = []]: Parameters<Processes["execve"]>
): void {
  const cString = (text: string): number => {
    const bytes = Buffer.from(`${text}\0`);
    retained.push(bytes);
    return addressOf(bytes);
  };
  const cArray = (texts: readonly string[]): number => {
    const pointers = BigUint64Array.from([...texts.map(cString), 0], BigInt);
    retained.push(pointers);
    return addressOf(pointers);
  };
  const variables = Object.entries(env).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${value}`,
  );
  for (const fd of kept) libc.fcntl(fd, F_SETFD, 0);
  // The runtimes ignore SIGPIPE, and the new program would inherit that.
  const before = libc.signal(SIGPIPE, null);
  libc.execve(cString(program), cArray(argv), cArray(variables));
  libc.signal(SIGPIPE, before);
}

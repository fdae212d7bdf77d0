import { libc, ptr } from "../../platform/ffi.ts";
import { isLinux } from "../../platform/system.ts";

/** Milliseconds. */
const INTERVAL = 250;

/**
 * Makes a read-only command that follows a stream exit when the reader of its output closes the
 * pipe, as `tail -f` does, rather than at its next write, which may never come.
 */
export function exitWhenStdoutCloses(): void {
  if (!isLinux || process.stdout.isTTY) return;
  // A struct pollfd for descriptor 1. It asks for no event, so only an error or a hangup counts.
  const pollFd = Int32Array.of(1, 0);
  setInterval(() => libc().poll(ptr(pollFd), 1n, 0) > 0 && process.exit(0), INTERVAL).unref();
}

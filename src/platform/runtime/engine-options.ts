// Options that a runtime reads from the environment when it starts.
import { readFileSync } from "node:fs";
import { isDeno, runtime } from "./runtime.ts";

/** JavaScriptCore's options for a process that serves one test suite. */
export const shortLivedEngineOptions: Readonly<Record<string, string>> = {
  // The top JIT tier takes more CPU time to compile than it saves in the first 25,000 writes.
  BUN_JSC_useFTLJIT: "0",
  // The heap may double between full collections. By default it may triple on a machine with 16 GiB
  // or more.
  BUN_JSC_heapGrowthMaxIncrease: "1",
};

export const checkEngineOptions: Readonly<Record<string, string>> = {
  ...shortLivedEngineOptions,
  // Each cluster's scheduler has a WebAssembly memory. The engine has only a few fast ones, and
  // collects the whole heap to free one.
  BUN_JSC_useWasmFastMemory: "0",
};

export const denoOptions: Readonly<Record<string, string>> = {
  // By default, Deno polls sockets only in every 61st turn of a busy event loop. Work that yields
  // between slices, such as a long list, would then hold up every other request.
  DENO_TOKIO_EVENT_INTERVAL: "1",
};

/** Deno's own flags, such as its permissions, are not in `process.argv`. */
const commandLine = (): string[] =>
  isDeno
    ? readFileSync("/proc/self/cmdline", "utf8").split("\0").slice(0, -1)
    : [process.argv0, ...process.argv.slice(2)];

/**
 * Re-executes the kubun executable, or Deno, with these options, unless the environment already
 * sets them. Bun's are not set by a wrapper script, because Bun exits on an option that it does not
 * know, and a script can outlive this version of Bun.
 */
export function restartWithEngineOptions(options: Readonly<Record<string, string>>): void {
  if (process.platform !== "linux" || Object.keys(options).every((name) => name in process.env))
    return;
  runtime.execve(process.execPath, commandLine(), {
    ...options,
    ...process.env,
  });
}

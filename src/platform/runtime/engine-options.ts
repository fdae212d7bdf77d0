// JavaScriptCore's options for a process that serves one test suite. The engine reads them from the
// environment when it starts.
import { runtime } from "./runtime.ts";

export const shortLivedEngineOptions: Readonly<Record<string, string>> = {
  // The top JIT tier takes more CPU time to compile than it saves in the first 25,000 writes.
  BUN_JSC_useFTLJIT: "0",
  // The heap may double between full collections. By default it may triple on a machine with 16 GiB
  // or more.
  BUN_JSC_heapGrowthMaxIncrease: "1",
};

/**
 * Re-executes the kubun executable with these options, unless the environment already sets them.
 * They are not set by a wrapper script, because Bun exits on an option that it does not know, and a
 * script can outlive this version of Bun.
 */
export function restartWithEngineOptions(options: Readonly<Record<string, string>>): void {
  if (process.platform !== "linux" || Object.keys(options).every((name) => name in process.env))
    return;
  runtime.execve(process.execPath, [process.argv0, ...process.argv.slice(2)], {
    ...options,
    ...process.env,
  });
}

// Spawns a process before it is needed, so that it loads its code on another CPU. It then waits for a byte on its standard input.

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcess, spawn } from "node:child_process";
import { readSync } from "node:fs";
import { identifyProcess } from "./process.ts";

const PRELOADED_VARIABLE = "KUBUN_PRELOADED";

/** The processes that wait for their release, by command line. */
const waiting = new Map<string, ChildProcess>();

const keyOf = (argv: readonly string[]): string => argv.join("\0");

const spawnDetached = ([program, ...args]: readonly string[], stderr: number, stdin: "ignore" | "pipe", env = process.env): ChildProcess =>
  spawn(program!, args, { cwd: "/", env, stdio: [stdin, "pipe", stderr], detached: true });

/** Spawns a program that calls `waitForRelease`. It exits if this process does. Its standard output is a pipe. */
export function spawnPreloaded(argv: readonly string[], stderr: number): ChildProcess {
  const child = spawnDetached(argv, stderr, "pipe", { ...process.env, [PRELOADED_VARIABLE]: "1" });
  // After a failure, `releaseOrSpawn` spawns another process, whose errors its caller reports.
  child.on("error", () => undefined).stdin?.on("error", () => undefined);
  waiting.set(keyOf(argv), child);
  return child;
}

/** Releases the preloaded process with this command line. If there is none, or it has exited, spawns one that does not wait. */
export function releaseOrSpawn(argv: readonly string[], stderr: number): ChildProcess {
  const child = waiting.get(keyOf(argv));
  waiting.delete(keyOf(argv));
  if (child?.pid === undefined || !identifyProcess(child.pid)) return spawnDetached(argv, stderr, "ignore");
  child.stdin!.end("\n");
  return child;
}

/** Kills a preloaded process, unless it has been released. */
export function discardPreloaded(child: ChildProcess): void {
  if (waiting.delete(keyOf(child.spawnargs))) child.kill("SIGKILL");
}

/** In a preloaded process: loads the code, and blocks until the release. Returns false if the parent has exited instead. */
export async function waitForRelease(loadCode: () => Promise<unknown>): Promise<boolean> {
  if (!process.env[PRELOADED_VARIABLE]) return true;
  delete process.env[PRELOADED_VARIABLE];
  // A failed import is reported later, where the code is used.
  await loadCode().catch(() => undefined);
  return readSync(0, Buffer.alloc(1)) > 0;
}

// Reads the process table on Linux and on macOS.
import { readdirSync, readFileSync } from "node:fs";
import * as darwin from "./darwin/processes.ts";
import { isLinux } from "./system.ts";

/** A file of /proc/PID; undefined for a process that is gone. */
export function procFile(pid: number | "self", name: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") return undefined;
    throw error;
  }
}

/** Returns undefined if the process has exited, or belongs to a user whom we may not inspect. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes(code)) return undefined;
    throw error;
  }
}

/**
 * Anyone may read this file, unless /proc is mounted with hidepid=1. That gives EPERM for another
 * user's process, which then counts as absent, as it does with hidepid=2.
 */
function statFile(pid: number | "self"): string | undefined {
  try {
    return procFile(pid, "stat");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EPERM") return undefined;
    throw error;
  }
}

/** The fields of /proc/PID/stat from the state on (proc_pid_stat(5)). */
export function procStat(pid: number | "self"): string[] | undefined {
  const text = statFile(pid);
  // The command is in parentheses and may contain anything, so parse from the last ")".
  return text?.slice(text.lastIndexOf(")") + 2).split(" ");
}

export const allPids = (): number[] =>
  isLinux ? readdirSync("/proc").map(Number).filter(Number.isInteger) : darwin.allPids();

/**
 * A process's parent PID. Undefined if the process is gone, and 0 if its parent is outside this PID
 * namespace.
 */
export function parentPidOf(pid: number): number | undefined {
  const parent = isLinux ? procStat(pid)?.[1] : darwin.processInfo(pid)?.parent;
  return parent === undefined ? undefined : Number(parent);
}

/**
 * The PID by which a process knows itself. It differs from `pid` if the process is in a PID
 * namespace below this one.
 */
export function ownPidOf(pid: number): number {
  const innermost = isLinux
    ? /^NSpid:.*\s(\d+)$/m.exec(procFile(pid, "status") ?? "")?.[1]
    : undefined;
  return Number(innermost ?? pid);
}

/** A process's command line. Undefined if the process is gone. */
export const commandLineOf = (pid: number): string[] | undefined =>
  isLinux ? procFile(pid, "cmdline")?.split("\0") : darwin.argsAndEnvOf(pid)?.args;

/**
 * Reads a variable from a process's initial environment. On Linux, throws EACCES if the process
 * belongs to another user.
 */
export function envVarOf(pid: number, name: string): string | undefined {
  const env = isLinux ? procFile(pid, "environ")?.split("\0") : darwin.argsAndEnvOf(pid)?.env;
  return env?.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
}

const SIGHUP = 1;

/** Whether this process ignores SIGHUP, as under nohup. */
export function ignoresHangup(): boolean {
  if (!isLinux) return darwin.ignoresSignal(SIGHUP);
  const mask = /^SigIgn:\s*(\S+)/m.exec(procFile("self", "status") ?? "")?.[1] ?? "0";
  return (BigInt(`0x${mask}`) & 1n) === 1n;
}

/** Whether this process is in its terminal's foreground process group. */
export function isForeground(): boolean {
  if (isLinux) {
    const [, , group, , , foreground] = procStat("self")!;
    return group === foreground;
  }
  const { group, foregroundGroup } = darwin.processInfo(process.pid)!;
  return group === foregroundGroup;
}

// Other projects' programs that benchmarks run beside kubun.
import { runSync } from "../src/platform/process.ts";

export interface Peer {
  path: string;
  /** With its version: "kube-scheduler 1.35.3". */
  title: string;
}

/** Appends the version that a command prints to a program's name. */
export function titleWithVersion(name: string, versionCommand: string[]): string {
  const { stdout, stderr } = runSync(versionCommand);
  return `${name} ${/\d+(\.\d+)+/.exec(stdout + stderr)?.[0] ?? "of an unknown version"}`;
}

/**
 * Finds kube-scheduler, for example, at the path in KUBUN_KUBE_SCHEDULER or else on PATH. Says so
 * if it is missing.
 */
export function findPeer(name: string, versionFlag = "--version"): Peer | undefined {
  const variable = `KUBUN_${name.toUpperCase().replaceAll("-", "_")}`;
  const path = process.env[variable] ?? Bun.which(name);
  if (!path)
    return void console.error(`without ${name}, which is neither on PATH nor in ${variable}`);
  return { path, title: titleWithVersion(name, [path, versionFlag]) };
}

/**
 * Upstream's controller manager sends 20 requests a second, and its scheduler 50, unless they get
 * these flags.
 */
export const withoutRateLimit: readonly string[] = [
  "--kube-api-qps=100000",
  "--kube-api-burst=100000",
];

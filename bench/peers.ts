// Other projects' programs that benchmarks run beside kubun.
import { runSync } from "../src/platform/process.ts";

export interface Peer {
  path: string;
  /** With its version: "kube-scheduler 1.35.3". */
  title: string;
}

/** Finds kube-scheduler, for example, at the path in KUBUN_KUBE_SCHEDULER or else on PATH. Says so if it is missing. */
export function findPeer(name: string, versionFlag = "--version"): Peer | undefined {
  const variable = `KUBUN_${name.toUpperCase().replaceAll("-", "_")}`;
  const path = process.env[variable] ?? Bun.which(name);
  if (!path) return void console.error(`without ${name}, which is neither on PATH nor in ${variable}`);
  const { stdout, stderr } = runSync([path, versionFlag]);
  return { path, title: `${name} ${/\d+(\.\d+)+/.exec(stdout + stderr)?.[0] ?? "of an unknown version"}` };
}

/** Upstream's controller manager sends 20 requests a second, and its scheduler 50, unless they get these flags. */
export const withoutRateLimit: readonly string[] = ["--kube-api-qps=100000", "--kube-api-burst=100000"];

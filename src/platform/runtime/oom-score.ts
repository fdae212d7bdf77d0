// Protects kubun's own processes from the OOM killer (proc_pid_oom_score_adj(5)).
import { readFileSync, writeFileSync } from "node:fs";

/** Upstream's scores. Guaranteed pods have -997, and all others more. */
export const oomScores = {
  /** The kubelet, kube-proxy and the container runtime. */
  node: -999,
  /** As kubeadm's static pods, which are node-critical. */
  controlPlane: -997,
} as const;

/** The kernel refuses a lower score without CAP_SYS_RESOURCE, and macOS has no such file. */
const REFUSALS = ["EACCES", "EPERM", "EROFS", "ENOENT", "ESRCH"];

/** Set once this process is protected. */
let scores: { own: number; children: number } | undefined;

/** Returns undefined if the kernel refuses. */
function unlessRefused<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch (error) {
    if (REFUSALS.includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

const fileOf = (pid: number | "self"): string => `/proc/${pid}/oom_score_adj`;

const scoreOf = (pid: number | "self"): number | undefined =>
  unlessRefused(() => Number(readFileSync(fileOf(pid), "utf8")));

const setScore = (pid: number | "self", score: number): void =>
  unlessRefused(() => writeFileSync(fileOf(pid), String(score)));

/** Lowers the score of another process, if the kernel allows it. Its children inherit the score. */
export function lowerOomScoreOf(pid: number, score: number): void {
  if (score < (scoreOf(pid) ?? score)) setScore(pid, score);
}

/**
 * Lowers this process's score, if the kernel allows it. Children that are started in
 * `withoutOomProtection` keep the former score, or get 0 if that was lower: a process that restarts
 * itself has inherited its own protection.
 */
export function lowerOomScore(score: number): void {
  const inherited = scoreOf("self");
  if (inherited === undefined) return;
  lowerOomScoreOf(process.pid, score);
  const own = scoreOf("self")!;
  const children = Math.max(inherited, 0);
  if (own < children) scores = { own, children };
}

/** Gives this process the score of a flag, which may also be higher than the inherited one. */
export function setOomScore(score: number): void {
  if (score > (scoreOf("self") ?? score)) setScore("self", score);
  else lowerOomScore(score);
}

/**
 * Calls `spawn`, which must start its child before it returns. The score is raised before the fork,
 * because the child could start children of its own before it was raised afterwards.
 */
export function withoutOomProtection<T>(spawn: () => T): T {
  if (scores === undefined) return spawn();
  setScore("self", scores.children);
  try {
    return spawn();
  } finally {
    setScore("self", scores.own);
  }
}

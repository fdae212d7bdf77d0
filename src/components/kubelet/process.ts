// The flags of a kubelet that has its process and its machine to itself.
import { fstatSync, writeFileSync } from "node:fs";
import { bool, integer, type Option, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { libc, ptr } from "../../platform/ffi.ts";
import { type FileLock, lockExistingFile, tryLockFile } from "../../platform/file-lock.ts";
import { readText } from "../../platform/files.ts";
import { cgroupDir, cgroups, createCgroup } from "../../platform/linux/cgroup.ts";
import { sysctlFile } from "../../platform/linux/sysctl.ts";
import { logger } from "../../platform/log.ts";
import { oomScores, setOomScore } from "../../platform/runtime/oom-score.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import {
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  type UnusedFlags,
} from "../model/unused-flags.ts";

const log = logger("kubelet");

const protectKernelDefaults: Option<boolean | undefined> = {
  ...bool(
    false,
    "refuse to start unless the kernel has the settings that upstream's kubelet would make; this kubelet never changes them",
  ),
  fallback: undefined,
};

export const kubeletProcessFlags = {
  "oom-score-adj": integer("N", oomScores.node, "oom_score_adj of the kubelet", [-1000, 1000]),
  "max-open-files": integer("N", 0, "limit of the kubelet's open files; 0 keeps the inherited one"),
  "kubelet-cgroups": text(
    "PATH",
    "",
    "cgroup to run the kubelet in, which is created if necessary",
  ),
  "lock-file": text(
    "FILE",
    "",
    "file to lock; the kubelet waits while another process has the lock",
  ),
  "exit-on-lock-contention": bool(false, "exit when another process waits for --lock-file"),
  "make-iptables-util-chains": bool(
    false,
    "create the chain KUBE-IPTABLES-HINT, which tells other programs to use nftables",
  ),
  "protect-kernel-defaults": protectKernelDefaults,
  "fail-cgroupv1": bool(false, "refuse to start on a machine with cgroup v1"),
};

type ProcessSettings = Settings<typeof kubeletProcessFlags>;

const SHARED_PROCESS = "the kubelet shares its process with the node's other components";
const OWN_CHECKS = "the cluster checks the machine itself";

/** The same flags for a kubelet inside a cluster. */
export const managedProcessFlags: UnusedFlags = {
  "oom-score-adj": ignoredFlag(SHARED_PROCESS, String(oomScores.node)),
  "max-open-files": ignoredFlag(SHARED_PROCESS),
  "kubelet-cgroups": ignoredFlag(SHARED_PROCESS),
  "lock-file": rejectedFlag(SHARED_PROCESS),
  "exit-on-lock-contention": ignoredBoolean(SHARED_PROCESS, "false"),
  "make-iptables-util-chains": ignoredBoolean("a node always has KUBE-IPTABLES-HINT", "true"),
  "protect-kernel-defaults": ignoredBoolean(OWN_CHECKS, "false"),
  "fail-cgroupv1": ignoredBoolean(OWN_CHECKS, "false"),
};

/** What upstream's kubelet sets, or with --protect-kernel-defaults requires. */
const kernelDefaults: Readonly<Record<string, string>> = {
  "vm.overcommit_memory": "1",
  "vm.panic_on_oom": "0",
  "kernel.panic": "10",
  "kernel.panic_on_oops": "1",
  "kernel.keys.root_maxkeys": "1000000",
  "kernel.keys.root_maxbytes": "25000000",
};

/** Throws a UsageError for a machine that the flags rule out. */
export function checkMachine(flags: ProcessSettings, sysctlRoot?: string): void {
  if (flags["fail-cgroupv1"] && cgroups().version === 1)
    throw new UsageError(
      "this machine uses cgroup v1: boot it with cgroup v2, or set --fail-cgroupv1 (failCgroupV1) to false",
    );
  if (flags["protect-kernel-defaults"] === undefined) return;
  const missing = Object.entries(kernelDefaults)
    .filter(([name, value]) => (readText(sysctlFile(name, sysctlRoot))?.trim() ?? value) !== value)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
  if (missing === "") return;
  if (flags["protect-kernel-defaults"])
    throw new UsageError(
      `--protect-kernel-defaults: invalid kernel flags; run 'sysctl -w ${missing}'`,
    );
  log.warn(`The kubelet changes no kernel settings; for upstream's, run 'sysctl -w ${missing}'`);
}

const RLIMIT_NOFILE = 7;

function limitOpenFiles(count: number): void {
  const softAndHard = new BigUint64Array(2).fill(BigInt(count));
  if (libc().setrlimit(RLIMIT_NOFILE, ptr(softAndHard)) !== 0)
    log.warn("The kernel refuses --max-open-files; keeping the inherited limit", { count });
}

function enterCgroup(path: string): void {
  try {
    createCgroup(path);
    const dirs = ["cpu", "cpuacct", "memory", "pids"].flatMap(
      (name) => cgroupDir(name, path) ?? [],
    );
    for (const dir of new Set(dirs)) writeFileSync(`${dir}/cgroup.procs`, String(process.pid));
  } catch (err) {
    log.warn("Failed to enter the cgroup of --kubelet-cgroups", { cgroup: path, err });
  }
}

/** As upstream, a setting that the kernel refuses does not stop the kubelet. */
export function configureProcess(flags: ProcessSettings): void {
  setOomScore(flags["oom-score-adj"]);
  if (flags["max-open-files"] > 0) limitOpenFiles(flags["max-open-files"]);
  if (flags["kubelet-cgroups"]) enterCgroup(flags["kubelet-cgroups"]);
}

/** Blocks until this process has --lock-file, if that is set. */
export function takeLock(flags: ProcessSettings): FileLock | undefined {
  const path = flags["lock-file"];
  if (!path && flags["exit-on-lock-contention"])
    throw new UsageError("--exit-on-lock-contention requires --lock-file");
  if (!path) return undefined;
  for (;;) {
    const lock = tryLockFile(path);
    if (lock) return lock;
    log.info("Waiting for the lock of --lock-file", { path });
    const awaited = lockExistingFile(path);
    if (awaited) return awaited;
  }
}

const CONTENTION_CHECK_INTERVAL = 500;

/** Resolves when another process waits for the lock, which proc_locks(5) marks with an arrow. */
export async function lockContention(lock: FileLock, signal: AbortSignal): Promise<void> {
  const waiter = new RegExp(`-> FLOCK .*:${fstatSync(lock.fd, { bigint: true }).ino} `);
  const isContended = (): boolean => waiter.test(readText("/proc/locks") ?? "");
  if (await pollUntil(isContended, { interval: CONTENTION_CHECK_INTERVAL, signal }))
    log.info("Another process waits for --lock-file; exiting");
}

// Restarts the main process of a detached cluster. The supervisor is a shell that blocks on a pipe
// from that process, so it uses no CPU and almost no memory. The main process in turn restarts the
// supervisor.

// biome-ignore lint/style/noRestrictedImports: the processes are long-lived
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, rmSync } from "node:fs";
import { join } from "node:path";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { identifyProcess, type ProcessId, signalProcess } from "../../platform/process.ts";
import { allPids, ownPidOf, parentPidOf } from "../../platform/process-table.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { type Problem, problem } from "../model/problems.ts";
import { BACKOFF_RESET_UPTIME, CRASH_LOOP_THRESHOLD, restartDelay } from "./back-off.ts";
import { findProcesses, terminateProcesses } from "./find.ts";
import { armWatchdog } from "./watchdog.ts";

const log = logger("kubun");

/** Milliseconds that the main process has to stop. */
const GRACE = 15_000;
/** The shell's $0. */
const NAME = "kubun-supervisor";

/**
 * The supervisor's script. Its delays match `restartDelay`. It does not restart a cluster whose
 * directories were deleted.
 */
const script = [
  "run=$1 record=$2 n=0; shift 2",
  'wanted() { [ -d "$run" ] && [ -e "$record" ]; }',
  "read -r _",
  '{ read -r n <"$run/restarts"; } 2>/dev/null',
  "while wanted",
  "do tenths=$((n > 8 ? 300 : 1 << n)) n=$((n + 1))",
  'echo $n >"$run/restarts"',
  "sleep $((tenths / 10)).$((tenths % 10))",
  'wanted && "$@" && exit',
  "done",
].join("; ");

type Cluster = Pick<ClusterFile, "runDir">;

const restartsFile = ({ runDir }: Cluster): string => join(runDir, "restarts");

/** How often in a row the supervisor has restarted the main process. */
export const restartsOf = (cluster: Cluster): number =>
  Number(readText(restartsFile(cluster)) ?? 0);

/** Reports a crash loop of the main process. */
export function restartProblems(cluster: Cluster): Problem[] {
  const restarts = restartsOf(cluster);
  return restarts < CRASH_LOOP_THRESHOLD
    ? []
    : [problem("CrashLoop", `the main process exited ${restarts} times in a row`)];
}

const supervisorsOf = ({ runDir }: Cluster): ProcessId[] =>
  findProcesses((args) => (args[3] === NAME && args[4] === runDir ? {} : undefined)).map(
    ({ process }) => process,
  );

/** Whether the cluster was started with --detach. */
export const isSupervised = (cluster: Cluster): boolean => supervisorsOf(cluster).length > 0;

/**
 * Whether the main process has exited, and the supervisor is starting another that is not ready
 * yet.
 */
export function isRestarting(cluster: ClusterFile): boolean {
  if (cluster.pid === undefined) return false;
  const supervisors = supervisorsOf(cluster);
  if (!isRunning(cluster)) return supervisors.length > 0;
  const parent = parentPidOf(cluster.pid);
  return supervisors.some(({ pid }) => pid === parent);
}

export interface SuperviseOptions extends Cluster {
  dir: DataDir;
  /**
   * The command that restarts the main process. It must stay in the foreground. Its working
   * directory is /.
   */
  command: readonly string[];
}

export interface SupervisorHandle extends Disposable {
  /** Exits so that the supervisor restarts the process. Only a failure counts toward a crash loop. */
  restart(failure?: Error): never;
}

/**
 * Arranges for this process to be restarted if it exits or hangs, until the result is disposed.
 * Call it once the process is ready.
 */
export function supervise(options: SuperviseOptions): SupervisorHandle {
  const { dir, runDir, command } = options;
  let shell: ChildProcess | undefined;
  let retry: ReturnType<typeof setTimeout> | undefined;
  const start = (failures: number): void => {
    const scheduleRetry = (error?: unknown) => {
      retry = setTimeout(() => {
        // Wait first, because `down` stops the supervisor a moment before this process.
        log.warn("The supervisor is not running; restarting it", { err: error });
        start(error ? failures + 1 : 0);
      }, restartDelay(failures));
    };
    try {
      const output = dir.openLog("kubun.log");
      using _ = { [Symbol.dispose]: () => closeSync(output) };
      const args = ["-c", script, NAME, runDir, dir.file("cluster.json"), ...command];
      shell = spawn("/bin/sh", args, {
        cwd: "/",
        detached: true,
        stdio: ["pipe", "ignore", output],
      });
      shell.once("error", scheduleRetry).once("exit", () => scheduleRetry());
    } catch (error) {
      scheduleRetry(error);
    }
  };
  const restarts = restartsOf(options);
  // The supervisor that started this process is its parent, and still waits for it.
  const oldSupervisors = restarts > 0 ? supervisorsOf(options) : [];
  start(0);
  for (const supervisor of oldSupervisors) signalProcess(supervisor, "SIGKILL");
  if (restarts > 0) log.warn("The main process was restarted by its supervisor", { restarts });
  const resetRestartCount = () => rmSync(restartsFile(options), { force: true });
  const stableTimer = setTimeout(resetRestartCount, BACKOFF_RESET_UPTIME).unref();
  armWatchdog();
  return {
    restart(failure) {
      if (!failure) resetRestartCount();
      process.exit(0);
    },
    [Symbol.dispose]() {
      clearTimeout(retry);
      clearTimeout(stableTimer);
      shell?.removeAllListeners("exit").kill("SIGKILL");
      resetRestartCount();
    },
  };
}

const childrenOf = (parent: ProcessId): ProcessId[] =>
  allPids().flatMap((pid) => (parentPidOf(pid) === parent.pid && identifyProcess(pid)) || []);

/** Leaves out this process, one that it has preloaded, and those of containers. */
const detachedProcessesOf = ({ path }: DataDir): ProcessId[] =>
  findProcesses((args) =>
    args.includes("--detached-child") && args.includes(`--data-dir=${path}`) ? {} : undefined,
  )
    .map((found) => found.process)
    .filter(({ pid }) => ![pid, parentPidOf(pid)].includes(process.pid) && ownPidOf(pid) === pid);

/** Kills the supervisors together with what they are starting. Returns whether there were any. */
async function killSupervisors(cluster: Cluster): Promise<boolean> {
  const supervisors = supervisorsOf(cluster);
  // A main process holds the start lock before it records its PID, and until the kernel has
  // finished killing it.
  const starting = supervisors.flatMap(childrenOf);
  for (const { pid } of supervisors) {
    try {
      process.kill(-pid, "SIGKILL");
    } catch (error) {
      // The supervisor has exited, or is a subshell that leads no process group.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
  await terminateProcesses([...supervisors, ...starting], 0);
  return supervisors.length > 0;
}

/**
 * Kills the supervisors to prevent a restart, then stops the main process unless it is the calling
 * process.
 */
export async function terminateMainProcess(dir: DataDir, cluster: Cluster): Promise<void> {
  // Repeat, because the supervisor and the main process can each restart the other just before
  // exiting.
  for (let again = true; again;) {
    again = await killSupervisors(cluster);
    const current = dir.read();
    const main =
      isRunning(current) && current.pid !== process.pid ? identifyProcess(current.pid) : undefined;
    // A detached process records itself only once it has taken over, or moved the objects.
    const others = detachedProcessesOf(dir).filter(({ pid }) => pid !== main?.pid);
    await terminateProcesses(main ? [main, ...others] : others, GRACE);
    again ||= supervisorsOf(cluster).length > 0;
  }
  rmSync(restartsFile(cluster), { force: true });
}

/** Cancels the supervisor's restart when a user runs `up` after a crash. */
export async function cancelRestart(dir: DataDir, cluster: ClusterFile): Promise<void> {
  if (cluster.pid === undefined) return;
  if (supervisorsOf(cluster).length > 0) await terminateMainProcess(dir, cluster);
}

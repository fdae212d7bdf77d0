// Starts a cluster under a lock, so that only one process starts it at a time, and cleans up after
// a failed start.

import { constants, existsSync, mkdirSync } from "node:fs";
import { UsageError } from "../api/options/usage-error.ts";
import { FORMAT } from "../migrations/format.ts";
import { bridgeName } from "../network/bridge.ts";
import { type FileLock, tryLockDirectory } from "../platform/file-lock.ts";
import { logger, onWarningOrError } from "../platform/log.ts";
import { realPath } from "../platform/real-path.ts";
import { checkAccess } from "../platform/runtime/access.ts";
import { realClock } from "../platform/time/clock.ts";
import { VERSION } from "../platform/version.ts";
import { beginChange, commitChange, undoChange } from "./change/transaction.ts";
import { type RunningCluster, startComponents } from "./cluster.ts";
import { componentProblem } from "./health/report.ts";
import type { WorkerFile } from "./join/worker-dir.ts";
import { procFile } from "./machine/sysctls.ts";
import { stopAtShutdown } from "./machine/systemd.ts";
import { changingProcessOf, UnhealthyChange } from "./model/change.ts";
import { type ClusterFile, roleOf } from "./model/cluster-file.ts";
import { alreadyStartingError, type DataDir, isRunning } from "./model/data-dir.ts";
import { Access, grantAccess } from "./model/owner.ts";
import { remedy } from "./model/remedy.ts";
import { withSpec } from "./model/spec-values.ts";
import { needsWayBack, wayBackFile } from "./model/way-back.ts";
import type { Progress, StepEvent } from "./processes/progress.ts";
import { StartMonitor } from "./processes/start-monitor.ts";
import {
  type ClusterStatus,
  serveStatusSocket,
  statusSocketPath,
} from "./processes/status-socket.ts";
import { restartProblems, restartsOf } from "./processes/supervisor.ts";
import type { StartPlan } from "./steps/start.ts";

const log = logger("kubun");

/**
 * Whether containers or processes of an earlier start may still run, as after a crash or during an
 * upgrade.
 */
const mayHaveRunningProcesses = ({
  id,
  pid,
  firstNodeIp,
  controlPlanes = 1,
}: ClusterFile): boolean =>
  // A first node with an address of its own gets its pod bridge only with its first pod.
  pid !== undefined &&
  (controlPlanes > 1 ||
    firstNodeIp !== undefined ||
    existsSync(procFile(`net/ipv4/conf/${bridgeName(id)}`)));

function tryLockRunDir(dir: DataDir, cluster: ClusterFile): FileLock | undefined {
  try {
    checkAccess(dir.path, constants.W_OK);
    mkdirSync(cluster.runDir, { recursive: true, mode: 0o700 });
    dir.shareWith(cluster);
    return tryLockDirectory(cluster.runDir);
  } catch (e) {
    throw new UsageError(`--data-dir ${dir.path} can't be used: ${(e as Error).message}`);
  }
}

/** Throws UsageError if another process is starting the cluster, or has started it meanwhile. */
function lockStart(dir: DataDir, cluster: ClusterFile, { change }: StartPlan): Disposable {
  const lock = tryLockRunDir(dir, cluster);
  const current = dir.read();
  const runsElsewhere =
    isRunning(current) && ![process.pid, change?.earlier.pid].includes(current.pid);
  if (lock && !runsElsewhere && !changingProcessOf(cluster)) return lock;
  lock?.[Symbol.dispose]();
  throw alreadyStartingError(dir);
}

/** What `status` shows during the start. */
function startingStatus(
  { id, runDir, server = "" }: ClusterFile,
  steps: readonly StepEvent[],
): ClusterStatus {
  const components = steps.map(({ name, state, note }) => ({
    name,
    node: "",
    healthy: state === "ready",
    message: state === "ready" ? "" : note || "starting",
    absence: state === "blocked" ? ("failed" as const) : undefined,
    version: VERSION,
    address: "",
    pid: process.pid,
    memory: process.memoryUsage.rss(),
  }));
  return {
    id,
    ready: false,
    starting: true,
    server,
    components,
    nodes: [],
    problems: [
      ...components.filter(({ absence }) => absence).map(componentProblem),
      ...restartProblems({ runDir }),
    ],
  };
}

/** Serves `status` from the beginning, and reports slow steps. */
async function startMonitored(
  cluster: ClusterFile,
  progress: Progress,
  interrupt: AbortSignal,
  start: (progress: Progress) => Promise<RunningCluster>,
): Promise<RunningCluster> {
  const monitor = new StartMonitor(progress, realClock, interrupt);
  let running: RunningCluster | undefined;
  const statusServer = serveStatusSocket(
    cluster.runDir,
    async () => running?.status() ?? startingStatus(cluster, monitor.steps),
  );
  const unwatch = onWarningOrError((text) => monitor.recordProblem(text));
  const timer = setInterval(() => monitor.check(), 1000);
  try {
    grantAccess(realPath(statusSocketPath(cluster.runDir)), cluster.owner, Access.connect);
    running = await start(monitor);
  } catch (error) {
    statusServer.stop();
    throw error;
  } finally {
    clearInterval(timer);
    unwatch();
  }
  const { stop } = running;
  return {
    ...running,
    stop() {
      statusServer.stop();
      return stop();
    },
  };
}

/** Whether this start converts the cluster, and `up` will report it as failed although it runs. */
async function isFailedConversion(cluster: ClusterFile): Promise<boolean> {
  if (cluster.format === FORMAT || roleOf(cluster) === "worker") return false;
  const { failsStart, waitUntilHealthy } = await import("./health/wait.ts");
  return failsStart(await waitUntilHealthy(cluster));
}

/** Commits the settings of a start, or stops the components and throws if they broke the cluster. */
async function confirm(
  dir: DataDir,
  { change, mustStartPods }: StartPlan,
  running: RunningCluster,
): Promise<void> {
  try {
    if (mustStartPods) {
      const { podStartFailures } = await import("./change/hand-over.ts");
      const failures = await podStartFailures(dir.read()!);
      if (failures.length > 0) throw new UnhealthyChange(failures);
    }
    if (change?.wasWorking && !change.isUndo) {
      const { failuresAfterChange } = await import("./change/hand-over.ts");
      const failures = await failuresAfterChange(dir.read()!);
      if (failures.length > 0) throw new UnhealthyChange(failures);
    }
    const keepsFormat = await isFailedConversion(dir.read()!);
    await commitChange(dir, running.surplusNodes?.indexes ?? [], keepsFormat);
    await running.surplusNodes?.remove();
  } catch (error) {
    await running.stop();
    throw error;
  }
}

/**
 * Starts this machine's part of a cluster. A failure restores the earlier settings, and cleans up
 * as `kubun down` does, unless pods of an earlier start are still running.
 *
 * @param interrupt fails the start once a step is reported as waiting; a start that makes progress
 *   runs to its end
 */
export async function startMachine(
  dir: DataDir,
  plan: StartPlan,
  progress: Progress,
  interrupt: AbortSignal,
): Promise<RunningCluster> {
  using _ = lockStart(dir, dir.read()!, plan);
  // A process that has executed itself again may have taken the step already.
  if (plan.savesWayBack && needsWayBack(dir.read()!, plan.spec)) {
    const { saveWayBack } = await import("../migrations/cluster/way-back.ts");
    await saveWayBack(dir, dir.read()!);
    log.info("Saved the cluster before its upgrade", { file: wayBackFile(dir) });
  }
  if (plan.change) await (await import("./change/hand-over.ts")).takeOver(dir, plan.change);
  const before = dir.read()!;
  const start = async (monitor: Progress) =>
    roleOf(before) === "worker"
      ? (await import("./join/worker.ts")).startWorker(
          dir,
          withSpec(before as WorkerFile, plan.spec),
          monitor,
        )
      : startComponents(dir, before, plan, monitor);
  const keepsPods =
    mayHaveRunningProcesses(before) ||
    restartsOf(before) > 0 ||
    plan.change?.earlier.runtime === plan.spec.runtime;
  const shutdownUnitCreated =
    plan.spec.runtime !== "none" ? stopAtShutdown(before, dir.path) : undefined;
  try {
    await beginChange(dir, plan);
    const running = await startMonitored(before, progress, interrupt, (monitor) =>
      start(monitor).finally(() => shutdownUnitCreated),
    );
    await confirm(dir, plan, running);
    return running;
  } catch (error) {
    await undoChange(dir).catch((e: unknown) =>
      log.error("Failed to restore the earlier settings; the next start tries again", e),
    );
    if (keepsPods) throw error;
    await import("./take-down.ts")
      .then(({ takeDown }) => takeDown(dir))
      .catch((e: unknown) =>
        log.error(`Failed to clean up after a failed start; run ${remedy("down")}`, e),
      );
    throw error;
  }
}

// The command's part in a change of a running cluster. The new main process does the change, and
// this reports how it has ended.

import { failuresAfterChange, hasBrokenComponent, preventsPods } from "../change/hand-over.ts";
import { storedPeers } from "../control-plane/machines/admin.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { fetchVerdict } from "../health/wait.ts";
import { detach, type MainProcess, type PreloadedProcess, StartAborted } from "../main-process.ts";
import { type Change, UnhealthyChange } from "../model/change.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "../model/data-dir.ts";
import type { Problem } from "../model/problems.ts";
import { remedy } from "../model/remedy.ts";
import { specSettings } from "../model/spec.ts";
import { clusterTitle } from "../model/title.ts";
import type { Start } from "../plan/intent.ts";
import { cancelRestart } from "../processes/supervisor.ts";
import { changedKeys } from "../spec/changes.ts";
import { copyWarnings, differsFromCopy, editedInputs, rejectEdits } from "../spec/copies.ts";
import {
  appendToError,
  describeSettings,
  describeState,
  reportUndoFailure,
  startWithSavedSpec,
} from "./launch.ts";
import { isRunningAndResponsive } from "./running.ts";
import { settle } from "./settle.ts";

/** Milliseconds within which the terminal and a parent process deliver the same Ctrl-C. */
const SAME_SIGNAL = 1000;

/** The change cannot be cancelled, so the command stays to report its result. */
function finishDespiteInterrupt(): Disposable {
  let first: number | undefined;
  const onInterrupt = (): void => {
    if (first === undefined)
      process.stderr.write(
        `\nFinishing the restart. Another Ctrl-C exits while the cluster goes on; ${remedy("config")} shows the result.\n`,
      );
    first ??= performance.now();
    if (performance.now() - first > SAME_SIGNAL) process.exit(130);
  };
  process.on("SIGINT", onInterrupt);
  return { [Symbol.dispose]: () => void process.off("SIGINT", onInterrupt) };
}

/** Brings the cluster back after the process that did the change has ended. */
async function recover(dir: DataDir, change: Change, error: unknown): Promise<void> {
  const cluster = dir.read()!;
  if (await isRunningAndResponsive(cluster)) return;
  await cancelRestart(dir, cluster);
  await settle(dir, { kind: "restart" }, () => {});
  // The process may have ended before it took over.
  rejectEdits(dir, change.edited);
  if (error instanceof StartAborted && !error.wasStopped)
    await startWithSavedSpec("up", dir, change.earlierVerbosity);
}

function summaryOf(failure: Error): string {
  if (!(failure instanceof UnhealthyChange)) return "the start failed";
  return failure.problems.every(preventsPods) ? "no pod can start" : "a component did not start";
}

/** What the user has after a failed change. "Undone" needs a cluster that was seen to work. */
async function describeOutcome(dir: DataDir, { earlier }: Change, cause: Error): Promise<string> {
  const cluster = dir.read()!;
  if (!isRunning(cluster)) return describeState(dir, earlier, cluster);
  const settings = describeSettings(earlier, cluster);
  const [failure] = await failuresAfterChange(cluster);
  if (failure)
    return `The cluster in ${dir.path} has ${settings}, but does not work: ${failure.message}; see ${remedy("status")}`;
  return cause instanceof UnhealthyChange
    ? `The change was undone: ${clusterTitle(dir)} has ${settings}.`
    : describeState(dir, earlier, cluster);
}

/**
 * Resolves with the exit code. Calls `main.onReady` only if the new settings are in force.
 *
 * @param onUnhealthy receives the errors of components that have started with them, and failed
 * @throws an error that also describes the cluster's state, if the start has failed
 */
async function restartWithChange(
  main: MainProcess,
  change: Change,
  onUnhealthy: (errors: readonly Problem[]) => void,
  preloaded?: PreloadedProcess,
): Promise<number> {
  const { dir, plan } = main;
  let cause: Error | undefined;
  let isReady = false;
  const onReady = async (): Promise<void> => {
    isReady = true;
  };
  const onUndo = (error: Error): void => {
    cause = error;
    if (error instanceof UnhealthyChange) onUnhealthy(error.problems);
    process.stdout.write(`${summaryOf(error)}; going back to the earlier settings\n`);
  };
  try {
    const code = await detach(
      { ...main, plan: { ...plan, change }, onReady, onUndo },
      preloaded?.child,
    );
    if (!isReady && !cause) return code;
  } catch (error) {
    if (error instanceof ConcurrentStartError || !dir.read()) throw error;
    if (cause) reportUndoFailure(error as Error);
    await recover(dir, change, error).catch(reportUndoFailure);
    // The process may have been killed between its commit and its report.
    const wasCommitted =
      changedKeys(plan.spec, dir.read()!).length === 0 &&
      !change.edited.some((path) => differsFromCopy(path, dir.path)) &&
      plan.verbosity === change.earlierVerbosity;
    if (!wasCommitted) cause ??= error as Error;
  }
  if (!cause) {
    await main.onReady();
    return 0;
  }
  const lines = [
    ...(await copyWarnings(dir.read()!, dir)),
    await describeOutcome(dir, change, cause),
  ];
  if (!(cause instanceof UnhealthyChange)) throw appendToError(cause, lines.join("\n"));
  process.stderr.write(`${lines.join("\n")}\n`);
  return 1;
}

/** The control plane machines that the change does not reach. Workers follow by themselves. */
function unreachedMachines({ dir, plan }: MainProcess, { earlier, edited }: Change): string[] {
  const isShared =
    edited.length > 0 ||
    changedKeys(earlier, plan.spec).some((key) => specSettings[key].scope === "cluster");
  return isShared && readMembership(dir) ? Object.keys(storedPeers(dir)) : [];
}

/** Carries out the action "replace". Resolves with the exit code. */
export async function replaceMainProcess(
  main: MainProcess,
  { stored, edits, differences, runningVerbosity = 0 }: Start,
  report: { warn(text: string): void; notReady(dir: DataDir, errors: readonly Problem[]): void },
  preloaded: PreloadedProcess | undefined,
): Promise<number> {
  const { dir, plan } = main;
  const earlier = stored!;
  // What worked before has to work afterwards. An upgrade, which has no differences, is not undone.
  const health = differences.length > 0 ? await fetchVerdict(earlier) : undefined;
  if (health) plan.mustStartPods = !health.errors.some(preventsPods);
  const change = {
    earlier,
    earlierVerbosity: runningVerbosity,
    edited: await editedInputs(plan.spec, dir.withEdits({ ignoredEdits: edits.ignored })),
    wasWorking: health !== undefined && !hasBrokenComponent(health),
  };
  const unreached = unreachedMachines(main, change);
  using _ = finishDespiteInterrupt();
  const what = `to apply ${differences.join(", ")}`;
  if (health)
    process.stdout.write(
      earlier.runtime === "none"
        ? `restarting the control plane ${what}\n`
        : `restarting the control plane, kubelets and add-ons ${what}; pods keep running\n`,
    );
  const onUnhealthy = (errors: readonly Problem[]): void => report.notReady(dir, errors);
  const code = await restartWithChange(main, change, onUnhealthy, preloaded);
  if (code === 0 && unreached.length > 0)
    report.warn(
      `The change does not reach the other control plane machines (${unreached.join(", ")}): give the same flags to 'kubun up' on each, one at a time.`,
    );
  return code;
}

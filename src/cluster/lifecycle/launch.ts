// Runs the main process with a plan, and goes back to the saved spec if that fails.

import { UsageError } from "../../api/options/usage-error.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { deferJitUntilReady } from "../../platform/runtime/jit.ts";
import { undoChange } from "../change/transaction.ts";
import { loadControlPlane } from "../control-plane/load.ts";
import { lastKubeconfig, resolveContextOf } from "../facts/context.ts";
import { FullEtcdError } from "../health/repairs.ts";
import type { MainProcess, PreloadedProcess } from "../main-process.ts";
import {
  detach,
  receivePlan,
  redirectErrorsToLog,
  runAsDetachedChild,
  runInForeground,
} from "../main-process.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { ConcurrentStartError, DataDir, isRunning } from "../model/data-dir.ts";
import { hasOtherEtcd } from "../model/manifest-edits.ts";
import { setTargetCluster, startRemedy } from "../model/remedy.ts";
import { specSettings } from "../model/spec.ts";
import { specToValues } from "../model/spec-values.ts";
import { withoutOperation } from "../model/transitions.ts";
import { cancelRestart, isSupervised } from "../processes/supervisor.ts";
import { changedKeys } from "../spec/changes.ts";
import { editsToIgnore } from "../spec/copies.ts";
import { checkEncryption } from "../spec/encryption.ts";
import { resolveSpec } from "../spec/resolve.ts";
import type { StartPlan } from "../steps/start.ts";
import { settle } from "./settle.ts";

async function savedPlan(dir: DataDir, verbosity: number): Promise<StartPlan> {
  await settle(dir, { kind: "restart" }, () => {});
  const stored = dir.read();
  if (!stored) throw new UsageError(`no cluster in ${dir.path}`);
  checkEncryption(stored, stored, dir);
  return {
    spec: resolveSpec(stored, {}, resolveContextOf(dir, stored)),
    kubeconfig: lastKubeconfig(dir, stored),
    verbosity,
    savesWayBack: !hasOtherEtcd(dir.path),
    ignoredEdits: await editsToIgnore(stored, dir, "crash"),
  };
}

const noop = async (): Promise<void> => {};

/** Starts a detached main process with the saved spec. */
export const startWithSavedSpec = async (
  command: MainProcess["command"],
  dir: DataDir,
  verbosity = 0,
): Promise<number> =>
  detach({ dir, command, plan: await savedPlan(dir, verbosity), onReady: noop });

/**
 * The detached process. Without a plan from its parent, as after a crash, it starts the saved spec.
 */
export async function runDetached(
  command: MainProcess["command"],
  dataDir: string,
  verbosity: number,
  isPreloaded = false,
): Promise<number> {
  if (isPreloaded) {
    deferJitUntilReady();
    // A failed import is reported later, where the code is used.
    await Promise.allSettled([import("../start.ts"), ...loadControlPlane()]);
  }
  const plan = receivePlan();
  if (isPreloaded && !plan) return 0;
  const dir = new DataDir(dataDir);
  setTargetCluster(dir);
  if (isPreloaded) redirectErrorsToLog(dir);
  const main = { dir, command, plan: plan ?? (await savedPlan(dir, verbosity)), onReady: noop };
  return runAsDetachedChild(main, async (change) => {
    // The failed start has tried this too. The plan must not have the new settings.
    await undoChange(dir);
    const saved = await savedPlan(dir, change.earlierVerbosity);
    return { ...saved, savesWayBack: false, change: { ...change, isUndo: true } };
  });
}

export const reportUndoFailure = (error: Error): void =>
  void process.stderr.write(`kubun: failed to start with the earlier settings: ${error.message}\n`);

/** Appends a line to the error's message. */
export function appendToError(error: unknown, line: string): unknown {
  if (error instanceof SpecError) return new SpecError(`${error.template}\n${line}`);
  if (error instanceof Error) error.message += `\n${line}`;
  return error;
}

/** Such as "its earlier settings". */
export function describeSettings(before: ClusterFile, after: ClusterFile): string {
  const current = specToValues(after);
  const changed = changedKeys(before, after).map(
    (key) => `${specSettings[key].field} ${JSON.stringify(current[key])}`,
  );
  return `its earlier settings${changed.length > 0 ? `, except ${changed.join(", ")}, which cannot be undone` : ""}`;
}

export function describeState(dir: DataDir, before: ClusterFile, after: ClusterFile): string {
  const settings = describeSettings(before, after);
  const subject = `The ${roleOf(after) === "worker" ? "node" : "cluster"} in ${dir.path}`;
  if (after.pid !== process.pid && isRunning(after))
    return `${subject} is running with ${settings}.`;
  return `${subject} is stopped, and keeps ${settings}. ${startRemedy()} starts it.`;
}

/** Keeps the settings with which a first start has failed from failing the next. */
function forgetFirstRequest(dir: DataDir): void {
  try {
    dir.update((record) => withoutOperation(record, "create"));
  } catch {
    // The start's own error says more, as for a full disk.
  }
}

/**
 * Starts the main process, in place of one that keeps crashing. Resolves with the exit code.
 *
 * @throws an error that also describes the cluster's state. A cluster that was running is first
 *   restarted with its saved spec
 */
export async function launch(
  main: MainProcess,
  stored: ClusterFile | undefined,
  detaches: boolean,
  preloaded?: PreloadedProcess,
): Promise<number> {
  const { dir, plan } = main;
  const wasRunning = stored?.pid !== undefined && isSupervised(stored);
  if (stored) await cancelRestart(dir, stored);
  try {
    return await (detaches ? detach(main, preloaded?.child) : runInForeground(main));
  } catch (error) {
    if (error instanceof ConcurrentStartError) throw error;
    if (!stored?.server) {
      forgetFirstRequest(dir);
      throw error;
    }
    if (wasRunning) {
      const isChanged = changedKeys(stored, plan.spec).length > 0;
      process.stdout.write(
        `the start failed; ${isChanged ? "going back to the earlier settings" : "trying again"}\n`,
      );
      await startWithSavedSpec(main.command, dir, plan.verbosity).catch(reportUndoFailure);
    }
    if (!wasRunning && error instanceof FullEtcdError) throw error;
    const after = dir.read();
    throw after ? appendToError(error, describeState(dir, stored, after)) : error;
  }
}

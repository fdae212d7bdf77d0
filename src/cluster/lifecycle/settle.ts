// Carries out what `nextStep` decides, before a command does its own work.

import { tryLockDirectory } from "../../platform/file-lock.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { stepFor } from "../model/change.ts";
import type { Operation } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { Intent } from "../model/next-step.ts";
import { ignoreSystemError } from "../model/state-dir.ts";
import { checkMayChange } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { withoutOperation } from "../model/transitions.ts";
import { isInClusterNamespaces } from "../model/user.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/**
 * Waits for, finishes or undoes what earlier commands have left.
 *
 * @param say receives a line about each step
 * @returns an interrupted creation or clone, which the caller goes on with
 * @throws UsageError if the command must not run
 */
export async function settle(
  dir: DataDir,
  intent: Intent,
  say: (line: string) => void = print,
): Promise<Operation | undefined> {
  const step = stepFor(dir, intent);
  if (step.action === "proceed") return undefined;
  checkMayChange(dir.read());
  if (step.action === "undo") {
    const { undoAbandonedChange } = await import("../change/transaction.ts");
    if (await undoAbandonedChange(dir))
      say("a change of the settings was interrupted; going back to the earlier ones");
    return settle(dir, intent, say);
  }
  const { operation } = step;
  if (operation.kind !== "stop" && operation.kind !== "delete") return operation;
  const work = `${operation.kind === "stop" ? "stop" : "deletion"} of ${clusterTitle(dir)}`;
  if (step.action === "wait") {
    say(`waiting for the ${work} that is in progress`);
    await pollUntil(() => stepFor(dir, intent).action !== "wait", { interval: 20 });
  } else {
    say(`finishing the interrupted ${work}`);
    if (operation.kind === "delete")
      await (await import("../purge.ts")).deleteData(dir, operation.keepsVolumes);
    else await (await import("../take-down.ts")).takeDown(dir);
    // The stop ignores a full disk, on which this throws instead of repeating it forever.
    if (operation.kind === "stop") dir.update((record) => withoutOperation(record, "stop"));
  }
  return settle(dir, intent, say);
}

/** Seconds that a stop may take besides the grace period of its pods. */
const STOP_TIMEOUT = 30;

/** Returns false while another process has the lock, and nothing to dispose of without a cluster. */
function tryLockCluster(dir: DataDir): { lock?: Disposable } | false {
  try {
    if (!dir.read()) return {};
    const lock = tryLockDirectory(dir.path);
    return lock ? { lock } : false;
  } catch (error) {
    // The other command has deleted the directory.
    ignoreSystemError(error);
    return {};
  }
}

/**
 * Waits for another command that stops the cluster. One that hangs, or gives its pods more time than
 * this one would, is not waited for to its end: a stop works from whatever it finds.
 *
 * @param gracePeriod in seconds
 */
export async function takeTurn(dir: DataDir, gracePeriod = 30): Promise<Disposable | undefined> {
  // The command outside the namespaces has the lock.
  if (isInClusterNamespaces()) return undefined;
  const first = tryLockCluster(dir);
  if (first) return first.lock;
  print(`waiting for another command on ${clusterTitle(dir)}`);
  const timeout = (gracePeriod + STOP_TIMEOUT) * 1000;
  return (await pollUntil(() => tryLockCluster(dir), { interval: 20, timeout }))?.lock;
}

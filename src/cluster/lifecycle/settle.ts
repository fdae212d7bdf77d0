// Carries out what `nextStep` decides, before a command does its own work.

import { versionOf } from "../../components/model/features.ts";
import { migrateFiles } from "../../migrations/cluster/files.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { checkOpenable } from "../facts/openable.ts";
import { stepFor } from "../model/change.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import type { AnyOperation, Intent } from "../model/next-step.ts";
import { checkMayChange } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { asWorking, withoutOperation } from "../model/transitions.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);

const titles: Partial<Record<AnyOperation["kind"], string>> = {
  stop: "stop",
  delete: "deletion",
  rotate: "key rotation",
  "move-store": "etcd move",
  "grow-store": "etcd growth",
};

/** Returns false for an operation that the command finishes as part of its own work. */
async function finish(dir: DataDir, operation: AnyOperation): Promise<boolean> {
  if (operation.kind === "delete")
    await (await import("../purge.ts")).deleteCluster(dir, {}, operation.keepsVolumes);
  else if (operation.kind === "move-store") (await import("../store-move/move.ts")).finishMove(dir);
  else if (operation.kind === "stop") {
    await (await import("../take-down.ts")).takeDown(dir);
    // The stop ignores a full disk, on which this throws instead of repeating it forever.
    dir.update((record) => withoutOperation(record, "stop"));
  } else return false;
  return true;
}

/**
 * Waits for, finishes or undoes what earlier commands have left.
 *
 * @param say receives a line about each step
 * @returns an interrupted operation, such as a creation, which the caller goes on with
 * @throws UsageError if the command must not run
 */
export async function settle(
  dir: DataDir,
  intent: Intent,
  say: (line: string) => void = print,
): Promise<AnyOperation | undefined> {
  if (intent.kind === "start") await checkOpenable(dir);
  if (stepFor(dir, intent).action === "proceed") {
    const record = intent.kind === "start" ? dir.read() : undefined;
    // So that the probes of the start see today's format.
    if (record && !isRunning(record)) await migrateFiles(record, dir);
    return undefined;
  }
  checkMayChange(dir.read());
  // A command that shares the lock needs it alone for this.
  await dir.lock?.renew();
  const step = stepFor(dir, intent);
  if (step.action === "proceed") return undefined;
  if (step.action === "undo") {
    const { undoAbandonedChange } = await import("../change/transaction.ts");
    const earlier = versionOf(asWorking(dir.read()!));
    if (await undoAbandonedChange(dir)) {
      const version = versionOf(dir.read()!);
      const kept = version === earlier ? "" : `, but staying at Kubernetes ${version}`;
      say(`a change of the settings was interrupted; going back to the earlier ones${kept}`);
    }
    return settle(dir, intent, say);
  }
  const title = titles[step.operation.kind];
  if (step.action === "wait") {
    // Its process has no lock: it is the cluster's own, or a killed command's.
    say(`waiting for the ${title} of ${clusterTitle(dir)} that is in progress`);
    await pollUntil(() => stepFor(dir, intent).action !== "wait", { interval: 20 });
  } else {
    if (title) say(`finishing the interrupted ${title} of ${clusterTitle(dir)}`);
    if (!(await finish(dir, step.operation))) return step.operation;
  }
  return settle(dir, intent, say);
}

// What commands and the processes of a cluster share about unfinished work. See ../change/.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import type { IgnoredEdits } from "../../components/model/paths.ts";
import { isProcessAlive, type ProcessId } from "../../platform/process.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { type DataDir, isRunning } from "./data-dir.ts";
import { GROWTH_MARKER, RESTORE_MARKER } from "./layout.ts";
import { type Intent, nextStep, type Refusal, type Step } from "./next-step.ts";
import type { Problem } from "./problems.ts";
import { remedy, startRemedy, storedCluster } from "./remedy.ts";
import type { ResolvedSpec } from "./spec.ts";
import { tryReadJson } from "./state-dir.ts";
import { clusterTitle } from "./title.ts";

/** The order to a new main process to replace the one that runs. */
export interface Change {
  /** cluster.json as the command found it. */
  earlier: ClusterFile;
  earlierVerbosity: number;
  /** The files whose edits are part of the change. */
  edited: readonly string[];
  /** If the cluster was broken already, its health says nothing about the new settings. */
  wasWorking: boolean;
  /** Set for the start that goes back to the earlier settings. */
  isUndo?: boolean;
}

/** The settings of a start, and the reason for it. */
export interface SettingsPlan {
  spec: ResolvedSpec;
  /** Set if this start replaces a running main process, to change the settings. */
  change?: Change | undefined;
  /** Whether the settings are undone if a node can start no pod with them. */
  mustStartPods?: boolean;
  /** The edits that this start leaves out. It puts all others on trial. */
  ignoredEdits?: IgnoredEdits | undefined;
}

type Cluster = Pick<ClusterFile, "runDir">;

/** Has what one main process hands to the next, until the cluster runs again. */
export const handOverDir = ({ runDir }: Cluster): string => join(runDir, "hand-over");

export const changingProcessFile = (cluster: Cluster): string =>
  join(handOverDir(cluster), "process.json");

const isOtherProcess = (found: ProcessId): boolean =>
  found.pid !== process.pid && isProcessAlive(found);

/** The other process that is changing the settings, if there is one. */
export function changingProcessOf(cluster: Cluster): ProcessId | undefined {
  const found = tryReadJson<ProcessId>(changingProcessFile(cluster));
  return found && isOtherProcess(found) ? found : undefined;
}

/** Whether the settings are on trial, so that nothing may be deleted because of them. */
export const hasUnfinishedChange = (dir: DataDir): boolean =>
  storedCluster(dir)?.working !== undefined;

export const halfDeletedMessage = (dir: DataDir): string =>
  `${clusterTitle(dir)} is partly deleted: ${remedy("down --purge", dir)} deletes the rest`;

const refusals: Readonly<Record<Refusal, (dir: DataDir) => string>> = {
  exists: (dir) =>
    `${dir.path} already holds a cluster: choose another name or directory, or delete that one first with ${remedy("down --purge", dir)}; ${startRemedy(dir)} starts it`,
  "half-deleted": halfDeletedMessage,
  "half-restored": (dir) =>
    `a restore or clone into ${dir.path} has not finished: run it again, or delete its files with ${remedy("down --purge", dir)}`,
  "half-removed-nodes": (dir) =>
    `the removal of a node from ${clusterTitle(dir)} has not finished: before you add nodes, run ${remedy("up --detach", dir)}`,
};

/**
 * Asks `nextStep` about a data directory.
 * @throws UsageError if the command is refused
 */
export function stepFor(dir: DataDir, intent: Intent): Exclude<Step, { action: "refuse" }> {
  const record = dir.read();
  const { operation } = record ?? {};
  const situation = {
    record,
    isRestoring: !record && existsSync(dir.file(RESTORE_MARKER)),
    isGrowing: !record?.etcd && existsSync(dir.file(GROWTH_MARKER)),
    hasMainProcess: isRunning(record) || Boolean(record && changingProcessOf(record)),
    isOperationActive: Boolean(
      operation && "process" in operation && isOtherProcess(operation.process),
    ),
  };
  const step = nextStep(situation, intent);
  if (step.action === "refuse") throw new UsageError(refusals[step.refusal](dir));
  return step;
}

/** For a command that uses a cluster as it finds it. */
export const checkNotHalfDeleted = (dir: DataDir): void => void stepFor(dir, { kind: "use" });

/** The components have started with the new settings, but do not work. */
export class UnhealthyChange extends Error {
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    super(problems.map(({ message }) => message).join("; "));
    this.problems = problems;
  }
}

// Decides what a command does about the work that an earlier one has left unfinished. No I/O.

import type { ClusterFile, Operation } from "./cluster-file.ts";

/** What a command is about to do with a data directory. */
export type Intent =
  /** `up` or `join`. `nodes` is the number that it asks for. */
  | { kind: "start"; nodes?: number | undefined }
  /** A start that no user has asked for, as after a crash. */
  | { kind: "restart" }
  /** `restore` or `clone` into the directory. `command` is that of a clone. */
  | { kind: "copy-into"; command?: string }
  /** `backup`, or `clone` from the directory. */
  | { kind: "copy-from" }
  | { kind: "rotate" }
  | { kind: "delete" }
  | { kind: "use" };

/**
 * A restore has no record yet. A rotation and etcd's growth outlast stops and other operations, so
 * they cannot take the record's one place for those.
 */
export type AnyOperation = Operation | { kind: "restore" | "rotate" | "grow-store" };

export interface Situation {
  record: ClusterFile | undefined;
  /** Whether the directory has the marker of a restore or clone, and that of etcd's growth. */
  isRestoring?: boolean;
  isGrowing?: boolean;
  /** Whether a main process runs, or is taking over from another. */
  hasMainProcess: boolean;
  /** Whether another process is still carrying out the record's operation. */
  isOperationActive: boolean;
}

export type Refusal = "exists" | "half-deleted" | "half-removed-nodes" | "half-restored";

export type Step =
  | { action: "proceed" }
  | { action: "wait"; operation: Operation }
  | { action: "finish"; operation: AnyOperation }
  /** Restores the working settings and files. */
  | { action: "undo" }
  | { action: "refuse"; refusal: Refusal };

function afterRestore({ kind }: Intent): Step {
  if (kind === "start") return { action: "refuse", refusal: "half-restored" };
  const discardsFiles = kind === "copy-into" || kind === "delete";
  return discardsFiles
    ? { action: "finish", operation: { kind: "restore" } }
    : { action: "proceed" };
}

/** The command asks again after a wait, an undo, or a finished stop, move or deletion. */
export function nextStep(situation: Situation, intent: Intent): Step {
  const { record, hasMainProcess, isOperationActive } = situation;
  if (!record) return situation.isRestoring ? afterRestore(intent) : { action: "proceed" };
  const { operation } = record;
  if (operation?.kind === "delete") {
    const needsEmptyDirectory = ["start", "copy-into", "delete"].includes(intent.kind);
    if (!needsEmptyDirectory) return { action: "refuse", refusal: "half-deleted" };
    return { action: isOperationActive ? "wait" : "finish", operation };
  }
  if (intent.kind === "use" || intent.kind === "delete") return { action: "proceed" };
  if (intent.kind === "copy-into") {
    const isRepeat = operation?.kind === "clone" && operation.command === intent.command;
    if (isRepeat && !isOperationActive) return { action: "finish", operation };
    return { action: "refuse", refusal: "exists" };
  }
  if (intent.kind === "rotate")
    return record.rotating ? { action: "finish", operation: intent } : { action: "proceed" };
  if (operation?.kind === "move-store" || (intent.kind === "start" && operation?.kind === "stop"))
    return { action: isOperationActive ? "wait" : "finish", operation };
  if (record.working && !hasMainProcess) return { action: "undo" };
  if (intent.kind !== "start") return { action: "proceed" };
  if (operation?.kind === "create" && !hasMainProcess) return { action: "finish", operation };
  // A start finishes the removal only after its nodes have started.
  const { nodes = 0 } = intent;
  if (operation?.kind === "remove-nodes" && operation.indexes.some((index) => index < nodes))
    return { action: "refuse", refusal: "half-removed-nodes" };
  // A restored cluster grows at its first start, which nothing has interrupted.
  if (situation.isGrowing && record.server !== undefined && !hasMainProcess)
    return { action: "finish", operation: { kind: "grow-store" } };
  return { action: "proceed" };
}

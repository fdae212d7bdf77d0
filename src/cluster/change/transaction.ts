// Makes a start with other settings or edited files a transaction. The record keeps the working
// settings until the new ones are committed, and whoever finds them after a failure restores them.

import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { versionOf } from "../../components/model/features.ts";
import { copyOf, digestOf, locatePath, SPEC_FILES_DIR } from "../../components/model/paths.ts";
import { migrateFiles } from "../../migrations/cluster/files.ts";
import { finishMigration } from "../../migrations/cluster/mod.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { syncDirectory } from "../../platform/files.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { type SettingsPlan, stepFor } from "../model/change.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { alreadyStartingError, DataDir } from "../model/data-dir.ts";
import { HISTORY_DIR, historyBytes } from "../model/history-settings.ts";
import { WORKING_FILES_DIR } from "../model/layout.ts";
import { controlPlaneDirs } from "../model/members.ts";
import { nodeHomes } from "../model/node-layout.ts";
import { type ClusterSpec, ENCRYPTION_ARGUMENT, userEncryptionConfig } from "../model/spec.ts";
import { tryReadDir } from "../model/state-dir.ts";
import {
  asAttempted,
  asWorking,
  beginTrial,
  commitTrial,
  undoTrial,
} from "../model/transitions.ts";
import { terminateGroup } from "../processes/process-group.ts";
import { undoneSpec } from "../spec/changes.ts";
import {
  copyDurably,
  copyInputs,
  editedInputs,
  editsToIgnore,
  isEdited,
  pruneCopies,
} from "../spec/copies.ts";
import { pathsOf } from "../spec/files.ts";

/** The keys with which the new API server may have encrypted objects. */
const attemptedKeysFile = (dir: DataDir): string => dir.file(WORKING_FILES_DIR, "attempted-keys");

function changesKeys(dir: DataDir, stored: ClusterFile, spec: ClusterSpec): boolean {
  const path = userEncryptionConfig(spec) ?? "";
  if (path !== (userEncryptionConfig(stored) ?? "")) return true;
  return path !== "" && isEdited(path, dir);
}

/** @throws UsageError if `spec` has other encryption keys, which cannot read the stored objects */
export async function checkKeyChange(
  dir: DataDir,
  stored: ClusterFile,
  spec: ClusterSpec,
): Promise<void> {
  if (changesKeys(dir, stored, spec))
    await (await import("./keys.ts")).checkKeys(dir, stored, spec);
}

/** A control plane in a process of its own outlives a killed main process, with the files it has read. */
const stopControlPlanes = (dir: DataDir): Promise<void> => terminateGroup(dir, "control-plane");

const removeWorkingFiles = (dir: DataDir): void =>
  rmSync(dir.file(WORKING_FILES_DIR), { recursive: true, force: true });

function saveWorkingFiles(dir: DataDir): void {
  removeWorkingFiles(dir);
  mkdirSync(dir.file(WORKING_FILES_DIR), { mode: 0o700 });
  copyDurably(dir.file(SPEC_FILES_DIR), dir.file(WORKING_FILES_DIR, SPEC_FILES_DIR));
  syncDirectory(dir.file(WORKING_FILES_DIR));
}

async function needsTrial(
  { path }: DataDir,
  stored: ClusterFile,
  { spec, change, mustStartPods, ignoredEdits }: SettingsPlan,
): Promise<boolean> {
  const dir = new DataDir(path, { ignoredEdits });
  if (mustStartPods || (change && !change.isUndo)) return true;
  if ((await editedInputs(stored, dir)).length > 0) return true;
  if (stored.server === undefined) return false;
  return changesKeys(dir, stored, spec) || historyBytes(spec) < historyBytes(stored);
}

/**
 * Keeps the working state if this start changes it, and copies the input files. The caller holds
 * the start lock, and no component has started.
 */
export async function beginChange(dir: DataDir, plan: SettingsPlan): Promise<void> {
  const { spec, change, ignoredEdits } = plan;
  // Stores the migrated record, before any file that it was made from changes.
  const stored = dir.update((record) => record);
  await migrateFiles(stored, dir);
  // Another process's trial must be undone first, and the request resolved again.
  if (stored.working && ![stored.pid, stored.attempted?.startedBy].includes(process.pid))
    throw alreadyStartingError(dir);
  // In its own, this process has executed itself again in the middle of the change.
  if (roleOf(stored) === "worker" || stored.working) return;
  if (!(await needsTrial(dir, stored, plan))) {
    dir.set({ ignoredEdits });
    // Without a trial, not even an edit of this very moment may replace a copy that is in use.
    const inUse = (await pathsOf(stored, "input")).filter((path) =>
      existsSync(copyOf(path, dir.path)),
    );
    return copyInputs(spec, dir, inUse);
  }
  saveWorkingFiles(dir);
  const earlier = change?.earlier ?? stored;
  dir.update((record) => ({ ...beginTrial(record, earlier, spec, process.pid), ignoredEdits }));
  await stopControlPlanes(dir);
  const keys = userEncryptionConfig(spec);
  const checked = keys && digestOf(locatePath(keys, "input", dir));
  // The command has checked too, but clients could write until now.
  await checkKeyChange(dir, stored, spec);
  await copyInputs(spec, dir);
  if (!keys) return;
  if (digestOf(copyOf(keys, dir.path)) !== checked)
    throw new UsageError(`${keys} was edited while it was being checked: try again`);
  copyDurably(copyOf(keys, dir.path), attemptedKeysFile(dir));
}

/**
 * Ends every start that has succeeded.
 * @param surplus the indexes of the nodes that the caller removes next
 * @param keepsFormat leaves the cluster open to the kubun that has started it before
 */
export async function commitChange(
  dir: DataDir,
  surplus: readonly number[],
  keepsFormat = false,
): Promise<void> {
  const cluster = dir.update((record) => {
    const committed = commitTrial(record, surplus);
    return keepsFormat ? committed : finishMigration(committed, dir.path);
  });
  removeWorkingFiles(dir);
  if (existsSync(dir.file(SPEC_FILES_DIR))) await pruneCopies(cluster, dir.path);
  if (historyBytes(cluster) === 0)
    for (const home of controlPlaneDirs(dir.path))
      rmSync(join(home, HISTORY_DIR), { recursive: true, force: true });
}

/**
 * Adds the keys of the failed start to the earlier ones, if it has written an object with them.
 * Returns the spec that names the result.
 */
async function keepNeededKeys(
  dir: DataDir,
  spec: ClusterSpec,
  earlier: ClusterFile,
  attempted: ClusterSpec,
): Promise<ClusterSpec> {
  const path = userEncryptionConfig(spec) || userEncryptionConfig(attempted);
  const newKeys = userEncryptionConfig(attempted) ? attemptedKeysFile(dir) : undefined;
  // Without that file, the start ended before its API server began.
  if (!path || (newKeys && !existsSync(newKeys))) return spec;
  const { findLostObject, savedKeysOf, writeMergedKeys } = await import("./keys.ts");
  const oldKeys = savedKeysOf(earlier, dir.file(WORKING_FILES_DIR));
  // If the store cannot be read, any key may be needed.
  const lost = await findLostObject(dir, earlier, newKeys, oldKeys).catch(String);
  if (!lost) return spec;
  await writeMergedKeys(copyOf(path, dir.path), oldKeys, newKeys);
  if (userEncryptionConfig(spec)) return spec;
  return {
    ...spec,
    apiServerArgs: [...(spec.apiServerArgs ?? []), `${ENCRYPTION_ARGUMENT}=${path}`],
  };
}

const hasVolumesBeyond = (dir: DataDir, cluster: ClusterFile, nodes = 1): boolean =>
  nodeHomes(dir, cluster).some(
    (home) => home.index >= nodes && tryReadDir(join(home.dir, "volumes")).length > 0,
  );

/**
 * Restores the working settings and files, if others are on trial. The components must have
 * stopped. It can be repeated after a crash.
 */
export async function undoChange(dir: DataDir): Promise<void> {
  const current = dir.read();
  if (!current?.working) return;
  await stopControlPlanes(dir);
  const earlier = asWorking(current);
  let spec = undoneSpec(earlier, current, hasVolumesBeyond(dir, current, earlier.nodes));
  // An upgrade keeps the API server's arguments, and so its files.
  const isUpgraded = versionOf(current) !== versionOf(earlier);
  for (const path of await pathsOf(isUpgraded ? { ...spec, apiServerArgs: [] } : spec, "input"))
    copyDurably(copyOf(path, dir.file(WORKING_FILES_DIR)), copyOf(path, dir.path));
  if (!isUpgraded) spec = await keepNeededKeys(dir, spec, earlier, asAttempted(current));
  const ignoredEdits = await editsToIgnore(spec, dir, "fallback");
  dir.update((record) => (record.working ? { ...undoTrial(record, spec), ignoredEdits } : record));
  removeWorkingFiles(dir);
}

/** Milliseconds that another command may take to undo a change, or to begin its start. */
const UNDO_TIMEOUT = 60_000;

/** Undoes a change whose process was killed. Returns false if another command has seen to it. */
export async function undoAbandonedChange(dir: DataDir): Promise<boolean> {
  const isAbandoned = (): boolean => stepFor(dir, { kind: "restart" }).action === "undo";
  const { runDir } = dir.read()!;
  // A start holds the lock of the run directory before it records its PID.
  const tryLock = () => (existsSync(runDir) ? tryLockDirectory(runDir) : new DisposableStack());
  using lock = await pollUntil(() => (isAbandoned() ? tryLock() : null), {
    interval: 20,
    timeout: UNDO_TIMEOUT,
  });
  if (!isAbandoned()) return false;
  if (!lock) throw alreadyStartingError(dir);
  await undoChange(dir);
  return true;
}

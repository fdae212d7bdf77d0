// Moves a cluster's objects between the built-in etcd and an external one, while no API server runs.
// Keys, volumes and nodes stay where they are. One write of cluster.json commits the move: until
// then the old store counts, and the next attempt replaces what this one has copied.

import { renameSync, rmSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { createStore, REVISION_BUMP, singleMemberCluster } from "../../store/backup/create.ts";
import { isLocalUrl, probeEtcd } from "../control-plane/external-etcd.ts";
import { replicaDir } from "../control-plane/high-availability.ts";
import { storedPeers } from "../control-plane/machines/admin.ts";
import { readMembership, writeMembership } from "../control-plane/machines/membership.ts";
import { startGeneration } from "../control-plane/machines/recover.ts";
import { isControlPlaneKey } from "../control-plane/own-keys.ts";
import { markEtcdScalingUp } from "../control-plane/store-growth.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, ownProcess } from "../model/data-dir.ts";
import { memberDirs } from "../model/members.ts";
import { remedy } from "../model/remedy.ts";
import type { ClusterSpec, EtcdSettings } from "../model/spec.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "../model/stored-object.ts";
import { withOperation, withoutOperation } from "../model/transitions.ts";
import { describeEtcd } from "../processes/external-store.ts";
import { terminateGroup } from "../processes/process-group.ts";
import type { Progress } from "../processes/progress.ts";
import { readObjects } from "../processes/read-objects.ts";
import { stateOfObjects } from "../processes/store-pages.ts";
import { ExternalPrefix } from "./external.ts";
import { checkOthersAreStopped, removeOtherMembers } from "./other-machines.ts";

const log = logger("kubun");

interface Contents {
  objects: StoredObject[];
  /** Above every resourceVersion that clients have seen, so that they list again. */
  revision: number;
}

/** A restored cluster has objects before its first start. */
const hasObjects = (dir: DataDir, stored: ClusterFile): boolean =>
  stored.server !== undefined || (!stored.etcd && memberDirs(dir).length > 0);

const describeStore = ({ etcd }: ClusterSpec): string =>
  etcd ? describeEtcd(etcd) : "the built-in etcd";

/** Finds what would fail a move, while the cluster may still run. Returns notes for the user. */
export async function checkMove(
  dir: DataDir,
  stored: ClusterFile,
  spec: ClusterSpec,
): Promise<string[]> {
  if (readMembership(dir)?.joining)
    throw new SpecError("{etcd.servers}: this machine has not finished joining its cluster");
  if (!hasObjects(dir, stored)) return [];
  const peers = Object.keys(storedPeers(dir));
  if (spec.etcd) {
    const local = spec.etcd.servers.find(isLocalUrl);
    // Replicas have network namespaces of their own, but share the file system.
    if (local && (peers.length > 0 || ((spec.controlPlanes ?? 1) > 1 && local.startsWith("http"))))
      throw new SpecError(
        `{etcd.servers}: not every control plane can reach ${local}: use an address of the network`,
      );
    await using target = new ExternalPrefix(spec.etcd, stored.id);
    await target.checkIsFree();
  } else {
    await probeEtcd(stored.etcd!);
    await using source = new ExternalPrefix(stored.etcd!, stored.id);
    await source.checkIsNotWiped();
    await checkOthersAreStopped(dir);
  }
  const notes = [`moving the objects from ${describeStore(stored)} to ${describeStore(spec)}`];
  if (peers.length > 0)
    notes.push(
      `afterwards, run the line from ${remedy("token create --control-plane")} on ${peers.join(", ")}: they keep their volumes, and do not serve until then`,
    );
  return notes;
}

async function readContents(dir: DataDir, stored: ClusterFile): Promise<Contents> {
  const prefix = storePrefixOf(stored);
  const batches = await Array.fromAsync(readObjects(dir, stored, (line) => log.info(line)));
  const objects = batches
    .flatMap((batch) => batch.objects)
    .filter((object) => !isControlPlaneKey(relativeKeyOf(object, prefix)));
  if (objects.length === 0 && stored.server !== undefined)
    throw new UsageError(
      `${describeStore(stored)} has no objects, so nothing was moved: restore a backup`,
    );
  return { objects, revision: batches[0]!.revision + REVISION_BUMP };
}

/** Makes the other control plane machines stop, and the tokens that name the old store invalid. */
function supersedeOtherMachines(dir: DataDir): void {
  startGeneration(dir);
  writeMembership(dir, { ...readMembership(dir)!, hasOutdatedTokens: true });
}

async function copyToExternal(
  dir: DataDir,
  stored: ClusterFile,
  etcd: EtcdSettings,
  progress: Progress,
): Promise<void> {
  await using target = new ExternalPrefix(etcd, stored.id);
  await target.claim();
  if (readMembership(dir)) {
    await progress.run("etcd members", () => removeOtherMembers(dir, stored));
    supersedeOtherMachines(dir);
  }
  const { objects, revision } = await readContents(dir, stored);
  await progress.run(
    "etcd move",
    () => target.fill(objects, revision),
    () => `${objects.length} objects`,
  );
}

async function copyToBuiltIn(dir: DataDir, stored: ClusterFile, progress: Progress): Promise<void> {
  await checkOthersAreStopped(dir);
  await using source = new ExternalPrefix(stored.etcd!, stored.id);
  // A cluster must be able to leave an etcd that is full.
  await source.release().catch((err: unknown) => log.warn("Failed to record the move", { err }));
  const { objects, revision } = await progress.run(
    "etcd move",
    () => readContents(dir, stored),
    (contents) => `${contents.objects.length} objects`,
  );
  retireBuiltInStore(dir);
  const hasReplicas = (stored.controlPlanes ?? 1) > 1;
  const storeDir = hasReplicas ? dir.file(replicaDir(0), "etcd") : dir.file("etcd");
  await createStore(storeDir, stateOfObjects(objects, revision), singleMemberCluster("kubun"));
  if (hasReplicas) markEtcdScalingUp(dir, replicaDir(0));
  if (readMembership(dir)) supersedeOtherMachines(dir);
}

/** Keeps the files of the last move, where nothing takes them for the cluster's store. */
function retireBuiltInStore(dir: DataDir): void {
  for (const member of memberDirs(dir)) {
    const retired = `${member}.replaced-by-move`;
    rmSync(retired, { recursive: true, force: true });
    renameSync(member, retired);
  }
}

/** Leaves only the store that the record names, whether the move was committed or not. */
export function finishMove(dir: DataDir): void {
  if (dir.read()!.etcd) retireBuiltInStore(dir);
  dir.update((record) => withoutOperation(record, "move-store"));
}

/**
 * Brings the objects into the store that `spec` names, and returns the cluster's new record. The
 * caller holds the start lock.
 */
export async function moveStore(
  dir: DataDir,
  stored: ClusterFile,
  { etcd, storePrefix }: ClusterSpec,
  progress: Progress,
): Promise<ClusterFile> {
  if (!etcd !== !stored.etcd) {
    // Replicas outlive the main process.
    await terminateGroup(dir, "control-plane");
    dir.update((record) => withOperation(record, { kind: "move-store", process: ownProcess() }));
    using _ = { [Symbol.dispose]: () => finishMove(dir) };
    if (hasObjects(dir, stored))
      await (etcd
        ? copyToExternal(dir, stored, etcd, progress)
        : copyToBuiltIn(dir, stored, progress));
    dir.set({ etcd, storePrefix });
  } else if (etcd && stored.server && etcd.servers.join() !== stored.etcd?.servers.join()) {
    await using other = new ExternalPrefix(etcd, stored.id);
    await other.checkHasObjects();
    await other.checkIsSameCluster(readText(dir.file("pki/ca.crt")) ?? "");
    await other.checkIsCurrent();
  } else if (etcd && stored.server) {
    await using same = new ExternalPrefix(etcd, stored.id);
    await same.checkIsNotWiped();
  }
  const membership = readMembership(dir);
  if (etcd && membership?.ports) writeMembership(dir, { ...membership, ports: undefined });
  const saved = dir.read()!;
  return {
    ...stored,
    etcd: saved.etcd,
    storePrefix: saved.storePrefix,
    generation: saved.generation,
  };
}

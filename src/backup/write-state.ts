// Creates a stopped cluster in an empty directory, from the stream of parts that state.ts defines.

import { existsSync, mkdirSync, rmdirSync } from "node:fs";
import { dirname } from "node:path";
import { UsageError } from "../api/options/usage-error.ts";
import { replicaDir } from "../cluster/control-plane/high-availability.ts";
import { markEtcdScalingUp } from "../cluster/control-plane/store-growth.ts";
import { settle } from "../cluster/lifecycle/settle.ts";
import { type ClusterAllocation, lockNetworkAllocation } from "../cluster/machine/neighbours.ts";
import { unmountRuntimeFs } from "../cluster/machine/runtime-fs.ts";
import { type ClusterFile, roleOf } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { cidrsOf, nodeSubnetV6 } from "../cluster/model/dual-stack.ts";
import { explainFullDisk } from "../cluster/model/full-disk.ts";
import { isClusterFile, RESTORE_MARKER } from "../cluster/model/layout.ts";
import { nodeName, podCidrOf } from "../cluster/model/node-layout.ts";
import { makeDirectories } from "../cluster/model/owner.ts";
import { type StoredObject, storePrefixOf } from "../cluster/model/stored-object.ts";
import { stateOfObjects } from "../cluster/processes/store-pages.ts";
import { linkCopies } from "../cluster/spec/named-files.ts";
import { migrateRecord } from "../migrations/cluster/mod.ts";
import { removeDefaultAcl } from "../platform/linux/acl.ts";
import { removeDirIfEmpty, removeTree } from "../platform/remove-tree.ts";
import { isLinux } from "../platform/system.ts";
import { createStore, singleMemberCluster } from "../store/backup/create.ts";
import { cidrsForCopy, hostCidrForCopy } from "./adapt.ts";
import { imagesInUse, noteWaitingVolumes, recordImages } from "./missing.ts";
import { type CidrChange, RenumberError, renumber, swapPodCidrs } from "./renumber.ts";
import {
  besideOriginal,
  caOf,
  findOriginal,
  restoredCluster,
  restoredObjects,
  restoredRevision,
} from "./restored.ts";
import { type BackupHeader, type BackupPart, isIndexPart, volumeDirectoryOf } from "./state.ts";
import { syncFileSystem, TreeWriter } from "./write-tree.ts";

export interface WriteOptions {
  name?: string | undefined;
  /**
   * In the syntax of `up`'s flags. Defaults to the original's CIDRs, unless this machine uses them.
   */
  podCidr?: string | undefined;
  serviceCidr?: string | undefined;
  /** Lets the volumes that the backup lacks start empty. Otherwise their pods wait for the data. */
  emptyVolumes?: boolean;
  /** The value of `shareFlag`. */
  share?: readonly string[];
  /**
   * Called with the header before the rest of the backup is read. It can throw to abort the
   * restore.
   */
  checkHeader?(header: BackupHeader): void;
  /** Receives progress messages for the user. */
  note(line: string): void;
}

function checkEmpty(dir: DataDir, hasLeftovers: boolean): void {
  const others = dir.contents().filter((name) => !hasLeftovers || !isClusterFile(name));
  if (others.length > 0)
    throw new UsageError(
      `${dir.path} is not empty (${others.slice(0, 3).join(", ")}): choose another directory`,
    );
}

/** The data that a cluster is created from, besides the files already in its directory. */
export interface PreparedCluster extends Pick<WriteOptions, "podCidr" | "serviceCidr" | "note"> {
  cluster: ClusterFile;
  objects: StoredObject[];
  revision: number;
  /** Whether files that were written to the directory still need to be synced to disk. */
  hasUnsyncedFiles: boolean;
  /** Clusters whose CIDRs are avoided even if they are stopped. */
  reservedClusters?(): ClusterAllocation[];
  /** Encrypts the objects, as the last step. */
  encrypt?(objects: StoredObject[]): Promise<StoredObject[]>;
}

/** Moves the cluster and its objects to the CIDRs that it gets on this machine. */
function moveNetworks({
  cluster,
  objects,
  ...options
}: PreparedCluster): [ClusterFile, StoredObject[]] {
  const moved = { ...cluster, ...cidrsForCopy(cluster, options, options.reservedClusters?.()) };
  moved.hostCidr = hostCidrForCopy(moved);
  const networksOf = (each: ClusterFile): string[] => [
    ...cidrsOf(each, "podCidr"),
    ...cidrsOf(each, "serviceCidr"),
    ...(each.hostCidr ? [each.hostCidr] : []),
  ];
  const moves = networksOf(cluster)
    .map((from, i): CidrChange => [from, networksOf(moved)[i]!])
    .filter(([from, to]) => from !== to);
  try {
    const renumbered = renumber(objects, storePrefixOf(cluster), moves);
    const why =
      options.podCidr || options.serviceCidr
        ? ""
        : ", because this machine already uses that network";
    for (const [from, to] of moves) options.note(`Addresses in ${from} were moved to ${to}${why}.`);
    return [moved, renumbered];
  } catch (error) {
    if (!(error instanceof RenumberError)) throw error;
    if (options.podCidr || options.serviceCidr)
      throw new UsageError(`the cluster's networks can't be changed: ${error.message}`);
    options.note(
      `The cluster starts only while nothing else uses ${moves.map(([from]) => from).join(" and ")}: its networks can't be changed, because ${error.message}.`,
    );
    return [cluster, objects];
  }
}

/**
 * If the source was a joined machine, gives its node the first pod CIDR, because it becomes the
 * copy's first machine.
 */
export function asFirstMachine(cluster: ClusterFile, objects: StoredObject[]): StoredObject[] {
  if (roleOf(cluster) === "first") return objects;
  const first = [
    podCidrOf(cluster.podCidr, 0),
    ...(cluster.ipv6?.podCidr ? [nodeSubnetV6(cluster.ipv6.podCidr, 0).podCidr] : []),
  ];
  return swapPodCidrs(objects, storePrefixOf(cluster), nodeName(cluster, 0), first);
}

/** Writes the store, and then cluster.json, which makes the directory a cluster. */
async function commitCluster(dir: DataDir, draft: PreparedCluster): Promise<ClusterFile> {
  // Until the cluster's record is saved, another cluster could choose the same CIDRs.
  using _lock = draft.cluster.runtime === "none" ? undefined : lockNetworkAllocation();
  const [cluster, moved] = moveNetworks(draft);
  const objects = (await draft.encrypt?.(moved)) ?? moved;
  await createStore(
    dir.file("etcd"),
    stateOfObjects(objects, draft.revision),
    singleMemberCluster("kubun"),
  );
  // The first control plane takes the store over, and adds the others as new members.
  if ((cluster.controlPlanes ?? 1) > 1) markEtcdScalingUp(dir, replicaDir(0));
  dir.initialize(cluster);
  return cluster;
}

async function removeUnfinished(dir: DataDir): Promise<void> {
  if (!existsSync(dir.file(RESTORE_MARKER))) return;
  unmountRuntimeFs(dir);
  const leftovers = dir.contents().filter((name) => name !== RESTORE_MARKER && isClusterFile(name));
  for (const name of [...leftovers, RESTORE_MARKER]) await removeTree(dir.file(name));
}

/** Deletes what a killed restore or clone left. Returns whether there was anything. */
export async function purgeUnfinished(dir: DataDir): Promise<boolean> {
  if (!(await settle(dir, { kind: "delete" }))) return false;
  await removeUnfinished(dir);
  removeDirIfEmpty(dir.path);
  return true;
}

/**
 * Creates a cluster in `dir`, whose lock the command has. A failure leaves the directory as it was.
 * If the process is killed, the next attempt removes the leftovers.
 *
 * @param prepare writes the cluster's files into the directory
 * @throws UsageError if the directory holds anything
 */
export async function createCluster(
  dir: DataDir,
  prepare: () => Promise<PreparedCluster>,
): Promise<ClusterFile> {
  const unfinished = await settle(dir, { kind: "copy-into" });
  checkEmpty(dir, unfinished !== undefined);
  makeDirectories(dirname(dir.path));
  const isNew = mkdirSync(dir.path, { recursive: true, mode: 0o700 }) !== undefined;
  await removeUnfinished(dir);
  if (isLinux) removeDefaultAcl(dir.path);
  mkdirSync(dir.file(RESTORE_MARKER));
  try {
    const draft = await prepare();
    const lacked = (await linkCopies(draft.cluster, dir.path)).join(", ");
    if (lacked) draft.note(`warning: its settings name paths that this machine lacks: ${lacked}.`);
    if (draft.hasUnsyncedFiles) syncFileSystem(dir.path);
    const cluster = await commitCluster(dir, draft);
    rmdirSync(dir.file(RESTORE_MARKER));
    return cluster;
  } catch (error) {
    await removeUnfinished(dir);
    if (isNew) removeDirIfEmpty(dir.path);
    throw explainFullDisk(error, dir.path);
  }
}

async function unpack(
  parts: AsyncIterable<BackupPart>,
  dir: DataDir,
  options: WriteOptions,
): Promise<PreparedCluster> {
  using tree = new TreeWriter(dir.path);
  const all: StoredObject[] = [];
  let header: BackupHeader | undefined;
  let revision = 0;
  for await (const part of parts) {
    if (part.type === "objects") {
      for (const object of part.objects) all.push(object);
      revision = part.revision;
    } else if (part.type === "header") {
      header = { ...part, cluster: migrateRecord(part.cluster) };
      options.checkHeader?.(header);
    } else if (isIndexPart(part)) continue;
    else if (header?.hasVolumes || options.emptyVolumes || !volumeDirectoryOf(part)) tree.add(part);
  }
  await tree.finish();
  if (!header || all.length === 0) throw new Error("the backup has no Kubernetes objects");
  for (const line of tree.losses.notes()) options.note(line);
  // Some steps read the files that have just been unpacked.
  const original = migrateRecord(header.cluster, dir.path);
  const source = findOriginal(original.id, caOf(dir.path));
  const cluster = restoredCluster(original, source, options.name, options.note);
  if (cluster.runtime !== "none")
    recordImages(imagesInUse(all, storePrefixOf(cluster)), header, dir, options.note);
  const restored = await restoredObjects(all, cluster, dir, { ...options, hasOriginal: !!source });
  noteWaitingVolumes(dir, options.note);
  const objects = source
    ? await besideOriginal(restored, original, { source, copy: dir.path }, options)
    : restored;
  return {
    ...options,
    cluster,
    objects: asFirstMachine(header.cluster, objects),
    revision: restoredRevision(revision, header),
    hasUnsyncedFiles: true,
  };
}

/**
 * Restores a stream of parts into `dir`. cluster.json is written only after the last part has been
 * read.
 */
export const writeState = (
  parts: AsyncIterable<BackupPart>,
  dir: DataDir,
  options: WriteOptions,
): Promise<ClusterFile> => createCluster(dir, () => unpack(parts, dir, options));

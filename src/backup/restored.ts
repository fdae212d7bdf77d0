// Adjusts a restored cluster: it gets a new generation, and is kept from interfering with the
// original.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { nextGeneration } from "../api/rules/generation.ts";
import { knownClusters } from "../cluster/catalog/catalog.ts";
import {
  MACHINE_RECORDS_CONFIGMAP,
  parseMachineRecords,
} from "../cluster/control-plane/machines/records.ts";
import { isControlPlaneKey } from "../cluster/control-plane/own-keys.ts";
import { isOwnAddress } from "../cluster/machine/address.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { nodeName } from "../cluster/model/node-layout.ts";
import {
  isEncrypted,
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../cluster/model/stored-object.ts";
import { nameOrDirectory } from "../cluster/model/title.ts";
import { isRoot } from "../cluster/model/user.ts";
import { readText } from "../platform/files.ts";
import { REVISION_BUMP } from "../store/backup/create.ts";
import { clusterFileForCopy, ownProvisioners } from "./adapt.ts";
import { notePoliciesWithApiPort } from "./api-port.ts";
import { editAll } from "./encryption.ts";
import { markingMissingData, relocatingVolumes } from "./missing.ts";
import { jsonOf } from "./renumber.ts";
import { sameMachineSettings } from "./same-machine.ts";
import { detached, refersToStorage } from "./separate.ts";
import { keepApart } from "./separation.ts";
import type { BackupHeader } from "./state.ts";

type Note = (line: string) => void;

/** An upper bound on the write rate that a cluster can sustain. */
const WRITES_PER_MILLISECOND = 10;

/**
 * Returns a revision above any that clients have seen, including those of an earlier restore of the
 * same backup.
 */
export const restoredRevision = (revision: number, { takenAt }: BackupHeader): number =>
  revision +
  REVISION_BUMP +
  Math.max(0, Date.now() - Date.parse(takenAt) || 0) * WRITES_PER_MILLISECOND;

export const caOf = (dataDir: string): string | undefined => readText(join(dataDir, "pki/ca.crt"));

/** The data directory of a cluster on this machine that has a backup's ID or CA. */
export function findOriginal(id: string, ca: string | undefined): string | undefined {
  const readable = knownClusters().filter(
    ({ state, cluster }) => cluster && state !== "orphaned" && (isRoot() || !cluster.owner),
  );
  return readable.find((known) => known.id === id || (ca !== undefined && caOf(known.path) === ca))
    ?.path;
}

/** Returns the cluster.json of a restored cluster. */
export function restoredCluster(
  original: ClusterFile,
  originalPath: string | undefined,
  name: string | undefined,
  note: Note,
): ClusterFile {
  if (originalPath)
    note(
      `The cluster ${nameOrDirectory({ path: originalPath })} is still on this machine and keeps its ports, clients and machines; this copy gets free ports.`,
    );
  const settings = originalPath ? sameMachineSettings(original, note) : original;
  return {
    ...clusterFileForCopy(settings, name, note),
    generation: nextGeneration(original.generation ?? 0, Date.now()),
  };
}

/** The original's control plane machines other than this one, each with its URL. */
function otherControlPlanes(objects: readonly StoredObject[], prefix: string): string[] {
  const list = objects.find(
    (object) =>
      relativeKeyOf(object, prefix) === `configmaps/kube-system/${MACHINE_RECORDS_CONFIGMAP}` &&
      !isEncrypted(object),
  );
  const records = [
    ...parseMachineRecords(list && JSON.parse(jsonOf(MACHINE_RECORDS_CONFIGMAP, list.value))),
  ];
  return records
    .filter(([, { server }]) => !isOwnAddress(new URL(server).hostname))
    .map(([name, { server }]) => `${name} (${server})`);
}

function noteChanges(paths: readonly string[], planes: readonly string[], note: Note): void {
  const { storage, nodes } = Object.groupBy(paths, (path) =>
    refersToStorage(path) ? "storage" : "nodes",
  );
  const names = (objectPaths: readonly string[]): string =>
    objectPaths.map((path) => path.split("/").at(-1)).join(", ");
  if (storage)
    note(
      `These volumes and snapshots now have the policy Retain, since the original may still use their data: ${names(storage)}.`,
    );
  if (planes.length > 0)
    note(
      `If this cluster replaces the original, first stop the control plane machines ${planes.join(", ")}, and any that joined later.`,
    );
  if (nodes)
    note(
      `These nodes are on other machines: ${names(nodes)}. Workers reconnect if the cluster has its earlier address. To move any other here with its volumes, run a new 'kubun join' line on it.`,
    );
}

export async function restoredObjects(
  all: readonly StoredObject[],
  cluster: ClusterFile,
  dir: DataDir,
  { note, emptyVolumes, hasOriginal }: { note: Note; emptyVolumes?: boolean; hasOriginal: boolean },
): Promise<StoredObject[]> {
  const prefix = storePrefixOf(cluster);
  const provisioners = await ownProvisioners(cluster);
  const detach = (object: StoredObject): StoredObject =>
    detached(object, prefix, nodeName(cluster, 0), provisioners);
  const kept = all.filter((object) => !isControlPlaneKey(relativeKeyOf(object, prefix)));
  const isAffected = (path: string): boolean =>
    refersToStorage(path) || path.startsWith("minions/");
  const objects = await editAll(kept, cluster, dir.path, isAffected, detach, ({ message }) =>
    note(
      `Encrypted PersistentVolumes keep their reclaim policy, so this cluster can delete the original's data: ${message}.`,
    ),
  );
  const changed = objects
    .filter((object, i) => object !== kept[i])
    .map((object) => relativeKeyOf(object, prefix));
  noteChanges(changed, otherControlPlanes(all, prefix), note);
  const relocate = relocatingVolumes(dir, cluster, hasOriginal);
  const mark = emptyVolumes ? undefined : markingMissingData(dir, cluster);
  const edit = (object: StoredObject) => relocate(mark?.(object) ?? object);
  return await editAll(objects, cluster, dir.path, refersToStorage, edit);
}

/** Keeps a restored cluster from the data and the ports of its original on this machine. */
export async function besideOriginal(
  objects: readonly StoredObject[],
  original: ClusterFile,
  dirs: { source: string; copy: string },
  { note, share }: { note: Note; share?: readonly string[] },
): Promise<StoredObject[]> {
  rmSync(join(dirs.copy, "registry/port"), { force: true });
  notePoliciesWithApiPort({ objects, prefix: storePrefixOf(original) }, original, note);
  return await keepApart(objects, original, dirs, { note, share });
}

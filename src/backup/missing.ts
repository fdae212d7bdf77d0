// Keeps a restored cluster from hiding what its backup lacks.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { DATA_REQUIRED_ANNOTATION, SIMULATED_VOLUMES_DIR } from "../api/rules/local-volumes.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { waitingVolumeProblems } from "../cluster/health/backups.ts";
import { unavailableImagesOf } from "../cluster/health/restored.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { BACKUP_IMAGES_FILE, RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import {
  nodeHome,
  nodeHomes,
  nodeName,
  nodeNames,
  volumeNameOf,
  volumesDirOf,
} from "../cluster/model/node-layout.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "../cluster/model/stored-object.ts";
import { selectNodeFiles } from "./host-paths.ts";
import { hostnameOf, provisionedDirectoryOf, withPathIn } from "./provisioned.ts";
import { editStoredObject } from "./separate.ts";
import type { BackupHeader } from "./state.ts";
import { volumeDirsIn } from "./volume-sources.ts";
import { podsOf } from "./workloads.ts";

/**
 * Marks a hostPath volume whose data the copy lacks, so that no empty directory is created in its
 * place. A local volume needs no mark, because its directory must always exist.
 * @param copied the names of the volumes whose data the copy has
 * @param isOnNode whether a path exists on a node of the copy
 */
function requiringData(
  volume: core.PersistentVolume,
  copied: ReadonlySet<string>,
  isOnNode: (path: string) => boolean,
): core.PersistentVolume | undefined {
  const { metadata, spec } = volume;
  const path = spec.hostPath?.path;
  if (path === undefined || !spec.claimRef?.uid || copied.has(metadata.name!)) return undefined;
  if (path.startsWith(SIMULATED_VOLUMES_DIR) || isOnNode(path)) return undefined;
  const annotations = { ...metadata.annotations, [DATA_REQUIRED_ANNOTATION]: "true" };
  return { ...volume, metadata: { ...metadata, annotations } };
}

/** Returns an edit of a copy's objects that marks its volumes without data. `dir` has its files. */
export function markingMissingData(
  dir: DataDir,
  cluster: ClusterFile,
): (object: StoredObject) => StoredObject {
  const copied = new Set(volumeDirsOf(dir, cluster).map(volumeNameOf));
  const prefix = storePrefixOf(cluster);
  const isOnNode = (path: string): boolean =>
    cluster.isolateNodes
      ? nodeHomes(dir, cluster).some(
          (home) =>
            selectNodeFiles(home.dir, cluster, home.index, new Map([[path, true]])).places.size > 0,
        )
      : existsSync(path);
  return (object) =>
    cluster.runtime !== "none" && relativeKeyOf(object, prefix).startsWith("persistentvolumes/")
      ? editStoredObject<core.PersistentVolume>(object, (volume) =>
          requiringData(volume, copied, isOnNode),
        )
      : object;
}

/**
 * Returns an edit of a copy's objects that gives its provisioned volumes their paths in `dir`.
 * @param hasOriginal whether the other machines stay with the original. If not, their paths stay
 */
export function relocatingVolumes(
  dir: DataDir,
  cluster: ClusterFile,
  hasOriginal: boolean,
): (object: StoredObject) => StoredObject {
  const homes = nodeNames(cluster).map((_, index) => nodeHome(dir, cluster, index));
  const relocate = (volume: core.PersistentVolume): core.PersistentVolume | undefined => {
    if (!volume.spec.local || !provisionedDirectoryOf(volume, cluster)) return undefined;
    const home =
      homes.find((each) => existsSync(join(volumesDirOf(each), volume.metadata.name!))) ??
      homes.find(({ index }) => hostnameOf(volume) === nodeName(cluster, index)) ??
      (hasOriginal ? homes[0] : undefined);
    return home && withPathIn(volume, volumesDirOf(home));
  };
  return (object) =>
    relativeKeyOf(object, storePrefixOf(cluster)).startsWith("persistentvolumes/")
      ? editStoredObject(object, relocate)
      : object;
}

/** The images that the workloads name, except those that their pods could not get either. */
export function imagesInUse(objects: readonly StoredObject[], prefix: string): string[] {
  const named = new Set<string>();
  const unavailable = new Set<string>();
  for (const pod of podsOf(objects, prefix)) {
    if (isTerminal(pod)) continue;
    for (const image of unavailableImagesOf(pod)) unavailable.add(image);
    for (const { image } of [...(pod.spec.initContainers ?? []), ...(pod.spec.containers ?? [])])
      if (image && !image.startsWith("kubun.dev/")) named.add(image);
  }
  return [...named.difference(unavailable)].sort();
}

/** Saves the names of the images for `status`, and tells the user which the backup lacks. */
export function recordImages(
  inUse: readonly string[],
  { hasImages, localImages }: BackupHeader,
  dir: DataDir,
  note: (line: string) => void,
): void {
  if (inUse.length > 0) writeFileSync(dir.file(BACKUP_IMAGES_FILE), JSON.stringify(inUse));
  if (localImages === undefined && inUse.length > 0)
    note(
      `The backup has no images. Build or import those of these that no registry has: ${inUse.join(", ")}.`,
    );
  else if (!hasImages && localImages?.length)
    note(`The backup lacks these local images; build or import them: ${localImages.join(", ")}.`);
}

/** The names of the volumes' directories in a data directory. */
export function volumeDirsOf(dir: DataDir, cluster: ClusterFile): string[] {
  const parents = [...nodeHomes(dir, cluster).map(volumesDirOf), dir.file(RESTORED_VOLUMES_DIR)];
  return parents.flatMap(volumeDirsIn);
}

/** Tells the user of a restore or clone about the volumes of other machines. */
export function noteWaitingVolumes(dir: DataDir, note: (line: string) => void): void {
  for (const { message, remedy } of waitingVolumeProblems(dir))
    note(
      `${message[0]!.toUpperCase()}${message.slice(1)}. Once the cluster runs, ${remedy}. A node's newer data is set aside, and 'kubun status' says where.`,
    );
}

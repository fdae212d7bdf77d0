// Reads the state of a running or stopped cluster.

import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { UsageError } from "../api/options/usage-error.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import {
  isNodeDir,
  NODE_DIR,
  RESTORED_IMAGES_PREFIX,
  RESTORED_VOLUMES_DIR,
} from "../cluster/model/layout.ts";
import { userEncryptionConfig } from "../cluster/model/spec.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import type { ObjectBatch } from "../cluster/model/stored-object.ts";
import { readObjects } from "../cluster/processes/read-objects.ts";
import { copyDurably, copyNamedFiles, isReadInPlace } from "../cluster/spec/copies.ts";
import { copyOf } from "../components/model/paths.ts";
import { VERSION } from "../platform/version.ts";
import { checkDecryptable, encryptionConfigOf } from "./encryption.ts";
import { LocalImages } from "./images.ts";
import { Survey } from "./inventory.ts";
import { readOtherMachines } from "./read-machines.ts";
import { TreeReader } from "./read-tree.ts";
import { findSources, readVolumeNames, readVolumes } from "./read-volumes.ts";
import { Spool } from "./spool.ts";
import { type BackupHeader, type BackupPart, type FilePart, isIncludedInBackup } from "./state.ts";

export interface ReadOptions {
  /** Include the contents of the provisioned volumes, and of isolated nodes' hostPath volumes. */
  volumes: boolean;
  /** Include the images that users have added to the nodes or pushed to the cluster's registry. */
  images: boolean;
  /** Receives progress messages for the user. */
  note(line: string): void;
}

export const headerOf = (cluster: ClusterFile, hasVolumes: boolean): BackupHeader => ({
  type: "header",
  version: VERSION,
  takenAt: new Date().toISOString(),
  cluster,
  isPrunable: true,
  hasVolumes,
});

const hasVolumes = (name: string): boolean => isNodeDir(name) || name === RESTORED_VOLUMES_DIR;

/** Only the objects tell which of an isolated node's files are data. */
const nodeFiles = new RegExp(`^${NODE_DIR}/(root|overlays)$`);

const hasImages = (name: string): boolean =>
  name === "registry" || name.startsWith(RESTORED_IMAGES_PREFIX);

/**
 * Reads what a backup includes of a directory with the layout of a data directory.
 * @param includes filters its top-level entries
 */
export function* readFiles(
  root: string,
  includes: (name: string) => boolean = () => true,
): Generator<FilePart> {
  const reader = new TreeReader({
    includes: (path) => isIncludedInBackup(path) && !nodeFiles.test(path),
  });
  const names = tryReadDir(root).filter(
    (name) =>
      isIncludedInBackup(name) && (!isNodeDir(name) || existsSync(`${root}/${name}/volumes`)),
  );
  for (const name of names.filter(includes))
    yield* reader.read(Buffer.from(`${root}/${name}`), Buffer.from(name));
}

/**
 * Call it after copying a cluster's files. Pods may delete files at any time, so a copy skips the
 * missing ones. A deletion is recorded before its first file goes, which tells the two apart.
 */
export function checkNotDeleted(dir: DataDir, { id }: ClusterFile): void {
  const now = dir.read();
  if (now?.id !== id || now.operation?.kind === "delete")
    throw new UsageError(`the cluster in ${dir.path} was deleted before it was copied completely`);
}

/**
 * Streams the cluster's state. Objects are read first, so that every volume they refer to exists by
 * the time volumes are read.
 */
export async function* readState(
  dir: DataDir,
  cluster: ClusterFile,
  { volumes, images, note }: ReadOptions,
  checkObjects?: (batches: Iterable<ObjectBatch>) => Promise<void>,
): AsyncGenerator<BackupPart> {
  const header = headerOf(cluster, volumes);
  const survey = new Survey(dir, cluster);
  // Read all pages first: during a slow upload, the store could compact the revision before the
  // last page. A full disk is when a backup matters most.
  using batches = new Spool<ObjectBatch>(tmpdir(), "use memory");
  for await (const batch of readObjects(dir, cluster, note)) {
    survey.add(batch.objects);
    batches.add(batch);
  }
  await checkObjects?.(batches.read());
  await survey.decrypt();
  await using held = new AsyncDisposableStack();
  const sources = volumes ? await findSources(dir, cluster, survey, held) : [];
  const isNeeded = (references: readonly string[]): boolean => survey.needsImage(references);
  // Without the images, their names are only a help.
  await using local = await LocalImages.open(dir, cluster, isNeeded).catch((error: unknown) => {
    if (images) throw error;
    return undefined;
  });
  const inventory = {
    volumes: volumes ? survey.volumes(sources) : undefined,
    images: images ? survey.images(local?.references ?? []) : undefined,
  };
  yield {
    ...header,
    hasImages: images,
    localImages: local?.names,
    namespaceUids: survey.namespaceUids,
    ...inventory,
  };
  yield* batches.read();
  yield* readFiles(dir.path, (name) => !hasVolumes(name) && !hasImages(name));
  yield* volumes ? readVolumes(dir, cluster, sources) : readVolumeNames(dir, cluster);
  yield* readOtherMachines(dir, cluster, {
    volumes: inventory.volumes ? survey.farVolumes(inventory.volumes.held) : [],
    images: inventory.images?.absent ?? [],
    nodes: survey.realNodes,
  });
  if (!images) return;
  yield* readFiles(dir.path, hasImages);
  yield* local?.read() ?? [];
}

/**
 * Like `readState`, but throws before an object that a restored cluster could not decrypt, and
 * before the end if the cluster was deleted meanwhile.
 */
export async function* readRestorableState(
  dir: DataDir,
  cluster: ClusterFile,
  options: ReadOptions,
): AsyncGenerator<BackupPart> {
  await copyNamedFiles(cluster, dir.path);
  yield* readState(dir, cluster, options, async (batches) => {
    for (const { objects } of batches) await checkDecryptable(objects, cluster, dir.path);
    // A kind node may have taken new keys from a mount. A copy without that mount uses the spec's file.
    const path = userEncryptionConfig(cluster);
    const checked = encryptionConfigOf(cluster, dir.path);
    if (path && checked && (await isReadInPlace(cluster, path)))
      copyDurably(checked, copyOf(path, dir.path));
  });
  checkNotDeleted(dir, cluster);
}

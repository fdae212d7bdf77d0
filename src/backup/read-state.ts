// Reads the state of a running or stopped cluster.

import { existsSync } from "node:fs";
import { UsageError } from "../api/options/usage-error.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { isNodeDir } from "../cluster/model/layout.ts";
import { userEncryptionConfig } from "../cluster/model/spec.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import type { ObjectBatch } from "../cluster/model/stored-object.ts";
import { readObjects } from "../cluster/processes/read-objects.ts";
import { copyDurably, isReadInPlace } from "../cluster/spec/copies.ts";
import { copyOf } from "../components/model/paths.ts";
import { VERSION } from "../platform/version.ts";
import { checkDecryptable, encryptionConfigOf } from "./encryption.ts";
import { TreeReader } from "./read-tree.ts";
import { Spool } from "./spool.ts";
import {
  type BackupHeader,
  type BackupPart,
  type FileChunk,
  type FileEntry,
  isIncludedInBackup,
  isInVolume,
} from "./state.ts";

export interface ReadOptions {
  /** Include the contents of this machine's volumes of the default StorageClass. */
  volumes: boolean;
  /** Receives progress messages for the user. */
  note(line: string): void;
}

export const headerOf = (cluster: ClusterFile, hasVolumes: boolean): BackupHeader => ({
  type: "header",
  version: VERSION,
  takenAt: new Date().toISOString(),
  cluster,
  hasVolumes,
});

/**
 * Reads the PKI files, the files that the spec refers to, and optionally the volumes. `root` has
 * the layout of a data directory.
 */
export function* readFiles(root: string, volumes: boolean): Generator<FileEntry | FileChunk> {
  const reader = new TreeReader(
    (path) => isIncludedInBackup(path) && (volumes || !isInVolume(path)),
  );
  const names = tryReadDir(root).filter(
    (name) =>
      isIncludedInBackup(name) && (!isNodeDir(name) || existsSync(`${root}/${name}/volumes`)),
  );
  for (const name of names) yield* reader.read(Buffer.from(`${root}/${name}`), Buffer.from(name));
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
  { volumes, note }: ReadOptions,
  checkObjects?: (batches: Iterable<ObjectBatch>) => Promise<void>,
): AsyncGenerator<BackupPart> {
  yield headerOf(cluster, volumes);
  // Read all pages first: during a slow upload, the store could compact the revision before the
  // last page.
  using batches = new Spool();
  for await (const batch of readObjects(dir, cluster, note)) batches.add(batch);
  await checkObjects?.(batches);
  yield* batches;
  yield* readFiles(dir.path, volumes);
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

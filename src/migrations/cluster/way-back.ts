// Saves a cluster's objects and settings before their conversion or upgrade, as a backup that the
// release which wrote them can restore. So this is the backup format of earlier releases, whatever today's is.
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { zstdCompressSync } from "node:zlib";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { isNodeDir, UPGRADE_BACKUP } from "../../cluster/model/layout.ts";
import { readObjects } from "../../cluster/processes/read-objects.ts";
import { backupMagic } from "../../platform/backup-magic.ts";
import { Encoder } from "../../platform/cbor.ts";
import { syncDirectory } from "../../platform/files.ts";
import { VERSION } from "../../platform/version.ts";
import { FORMAT } from "../format.ts";

/** Every release with backups reads this version. Its checksums cover each frame's whole body. */
const ARCHIVE_FORMAT = 3;

/** What the backups of every such release hold, besides volumes and images. */
const SAVED =
  /^(pki(?!\/etcd(\/|$))|spec-files|manifest-edits)(\/|$)|^registry(\/port)?$|^source-use\.json$/;
/** A volume's directory is saved without its content. */
const isVolumePath = (path: string): boolean => {
  const [node = "", volumes = "volumes", , inside] = path.split("/");
  return isNodeDir(node) && volumes === "volumes" && inside === undefined;
};

function* fileParts(root: string, parent = ""): Generator<object> {
  for (const name of readdirSync(join(root, parent)).sort()) {
    const path = join(parent, name);
    if (!SAVED.test(path) && !isVolumePath(path)) continue;
    const stats = statSync(join(root, path), { bigint: true, throwIfNoEntry: false });
    if (!stats?.isDirectory() && !stats?.isFile()) continue;
    const entry = {
      type: "entry",
      path: Buffer.from(path),
      mode: Number(stats.mode) & 0o7777,
      uid: Number(stats.uid),
      gid: Number(stats.gid),
      modified: stats.mtimeNs,
      xattrs: [],
    };
    if (stats.isDirectory()) {
      yield { ...entry, kind: "directory" };
      if (!isVolumePath(path) || path.split("/").length < 3) yield* fileParts(root, path);
      continue;
    }
    const bytes = readFileSync(join(root, path));
    yield { ...entry, kind: "file", size: bytes.length };
    if (bytes.length > 0) yield { type: "data", offset: 0, bytes };
  }
}

async function* partsOf(dir: { path: string }, cluster: ClusterFile): AsyncGenerator<object> {
  const takenAt = new Date().toISOString();
  yield { type: "header", version: VERSION, takenAt, cluster, hasVolumes: false };
  yield* readObjects(dir, cluster, () => {});
  yield* fileParts(dir.path);
}

function u32(n: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(n);
  return bytes;
}

async function* framesOf(parts: AsyncIterable<object>): AsyncGenerator<Buffer> {
  const cbor = new Encoder({ useRecords: false, tagUint8Array: false, variableMapSize: true });
  let checksum = Buffer.concat([backupMagic, u32(ARCHIVE_FORMAT)]);
  const frame = (body: Buffer): Buffer => {
    checksum = createHash("sha256").update(checksum).update(body).digest();
    return Buffer.concat([u32(body.length), checksum, body]);
  };
  yield checksum;
  for await (const part of parts) yield frame(zstdCompressSync(cbor.encode(part)));
  yield frame(Buffer.alloc(0));
}

/** Replaces the copy of an earlier conversion only with a complete one. */
export async function saveWayBack(dir: { path: string }, cluster: ClusterFile): Promise<void> {
  const file = join(dir.path, UPGRADE_BACKUP);
  const partial = `${file}.0.0.tmp`;
  try {
    await using handle = await open(partial, "w", 0o600);
    for await (const frame of framesOf(partsOf(dir, cluster))) await handle.appendFile(frame);
    await handle.sync();
    await rename(partial, file);
    syncDirectory(dir.path);
  } catch (cause) {
    await rm(partial, { force: true });
    throw new Error(
      `the cluster was not ${cluster.format < FORMAT ? "converted" : "upgraded"}, because it could not be saved in ${file} first: ${(cause as Error).message}`,
      { cause },
    );
  }
}

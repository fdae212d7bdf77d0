// Copies the volumes and images of a cluster's nodes. Only this part of a clone needs Linux.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { imageStoreOf, layerSharing } from "../../cluster/images/layer-sharing.ts";
import { enableRuntimeFs, mountRuntimeFs } from "../../cluster/machine/runtime-fs.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import {
  isIncludedIn,
  isNodeDir,
  NODE_DIR,
  RESTORE_MARKER,
  RESTORED_VOLUMES_DIR,
} from "../../cluster/model/layout.ts";
import { MANIFEST_EDITS_DIR } from "../../cluster/model/manifest-edits.ts";
import { RUNTIME_FS } from "../../cluster/model/node-layout.ts";
import { SPEC_FILES_DIR } from "../../components/model/paths.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { copyStores } from "../../runtime/images/copy-store.ts";
import { ImageStore } from "../../runtime/images/store.ts";
import type { Survey } from "../inventory.ts";
import { readOtherMachines } from "../read-machines.ts";
import { copyContent, TreeReader } from "../read-tree.ts";
import { findSources, readVolumes, type VolumePart } from "../read-volumes.ts";
import { type IndexPart, isIndexPart, isInVolume } from "../state.ts";
import { TreeWriter } from "../write-tree.ts";

/** Copies the paths that `includes` accepts, as reflinks if the file system has them. */
async function copyTree(
  from: string,
  to: string,
  includes: (path: string) => boolean,
): Promise<void> {
  using writer = new TreeWriter(to, includes);
  const reader = new TreeReader({ includes, readFile: copyContent((fd) => writer.reflink(fd)) });
  for (const name of readdirSync(from))
    for (const part of reader.read(Buffer.from(join(from, name)), Buffer.from(name)))
      writer.add(part);
  await writer.finish();
}

const podData = new RegExp(`^(${NODE_DIR}/(volumes|root|overlays)|${RESTORED_VOLUMES_DIR})$`);

/**
 * Copies the nodes' volumes and the clone's other files. Returns the names of the volumes.
 * @throws Error if one of this machine cannot be read
 */
export async function copyVolumes(
  source: DataDir,
  cluster: ClusterFile,
  clone: DataDir,
  survey: Survey,
  note: (line: string) => void,
): Promise<string[]> {
  const includes = (path: string): boolean => isInVolume(path) || isIncludedIn("clone", path);
  // The configuration's files are copied separately, because that must work on macOS too.
  const separate = [SPEC_FILES_DIR, MANIFEST_EDITS_DIR];
  await copyTree(
    source.path,
    clone.path,
    (path) => includes(path) && !separate.includes(path) && !podData.test(path),
  );
  await using held = new AsyncDisposableStack();
  const sources = await findSources(source, cluster, survey, held);
  using writer = new TreeWriter(clone.path, includes);
  const copied: string[] = [];
  const copy = async (
    parts: AsyncIterable<VolumePart | IndexPart>,
    onMissing: (message: string) => void,
  ): Promise<void> => {
    for await (const part of parts)
      if (!isIndexPart(part)) writer.add(part);
      else if (part.type === "volume") copied.push(part.name);
      else if (part.type === "missing")
        onMissing(`the volume ${part.name} can't be copied: ${part.why}`);
  };
  const options = {
    scratchDir: clone.file(RESTORE_MARKER),
    reflink: (fd: number) => writer.reflink(fd),
  };
  await copy(readVolumes(source, cluster, sources, options), (message) => {
    throw new Error(message);
  });
  const volumes = survey.farVolumes(copied);
  await copy(readOtherMachines(source, cluster, { volumes, images: [] }), (message) =>
    note(`warning: ${message}.`),
  );
  await writer.finish();
  for (const line of writer.losses.notes()) note(line);
  return copied;
}

/**
 * Returns the number of images.
 * @param from the directory of the source's images and containers; `to` is that of the clone
 */
async function copyImageStores(from: string, to: string, clone: DataDir): Promise<number> {
  const nodes = [...new Set(["node", ...readdirSync(from).filter(isNodeDir)])];
  const copies = nodes.map((node) => ({
    node,
    from: imageStoreOf(from, node),
    to: imageStoreOf(to, node),
  }));
  const ids = await copyStores(copies);
  for (const { node, to: store } of copies.filter(({ to: store }) => existsSync(store))) {
    const home = { dir: clone.file(node), runtimeDir: join(to, node) };
    // Opening a store takes its leases on the layers that it has in the cache.
    new ImageStore(store, layerSharing(home)).close();
  }
  return ids.size;
}

/**
 * Gives the clone the source's images. Returns the image count, or undefined if the runtime's
 * disk image was copied whole.
 */
export async function copyImages(source: DataDir, clone: DataDir): Promise<number | undefined> {
  const mountPoint = source.file(RUNTIME_FS);
  if (!existsSync(mountPoint)) return copyImageStores(source.path, clone.path, clone);
  enableRuntimeFs(clone);
  if (mountTable().some((mount) => mount.mountPoint === mountPoint)) {
    await mountRuntimeFs(clone);
    return copyImageStores(mountPoint, clone.file(RUNTIME_FS), clone);
  }
  // The source is stopped, so its runtime disk image holds no containers and can be copied as a
  // whole.
  await copyTree(source.path, clone.path, (path) => path === `${RUNTIME_FS}.img`);
  return undefined;
}

// Copies the volumes and images of a cluster's nodes. Only this part of a clone needs Linux.
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readJson, readText, writeDurable } from "../../platform/files.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { bootId } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { digestHex } from "../../runtime/images/oci.ts";
import type { ImageRecord } from "../../runtime/images/store.ts";
import { TreeReader } from "../backup/read-tree.ts";
import { TreeWriter } from "../backup/write-tree.ts";
import { SPEC_FILES_DIR } from "../components/model/paths.ts";
import { enableRuntimeFs, mountRuntimeFs } from "../machine/runtime-fs.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isIncludedIn, isNodeDir, NODE_DIR } from "../model/layout.ts";
import { RUNTIME_FS } from "../model/node-layout.ts";

const immutable = new RegExp(`^${NODE_DIR}/runtime/images/(layers/[^/]+|blobs/sha256)/`);

/**
 * Copies the paths that `includes` accepts. If the file system allows, image files are hard-linked
 * and other files are reflinked.
 */
function copyTree(from: string, to: string, includes: (path: string) => boolean): string[] {
  using writer = new TreeWriter(to, includes);
  const reader = new TreeReader(includes, {
    reflink: (fd) => writer.reflink(fd),
    link: (hostPath, path) =>
      immutable.test(path.toString("latin1")) && writer.link(hostPath, path),
  });
  for (const name of readdirSync(from))
    for (const part of reader.read(Buffer.from(join(from, name)), Buffer.from(name)))
      if (part.type === "entry") writer.add(part);
      else writer.write(part);
  writer.finish();
  return [...writer.lostXattrs];
}

/** Copies the nodes' volumes, and returns the number of volumes. */
export function copyVolumes(source: DataDir, clone: DataDir, note: (line: string) => void): number {
  // The spec's files are copied separately, because that must work on macOS too.
  const lost = copyTree(
    source.path,
    clone.path,
    (path) => isIncludedIn("clone", path) && path !== SPEC_FILES_DIR,
  );
  if (lost.length > 0) note(`These extended attributes could not be set here: ${lost.join(", ")}.`);
  const dirs = readdirSync(clone.path).map((name) => clone.file(name, "volumes"));
  return dirs.flatMap((dir) => (existsSync(dir) ? readdirSync(dir) : [])).length;
}

const inode = (path: string): number | undefined => statSync(path, { throwIfNoEntry: false })?.ino;

/**
 * Shares one node's image store (see runtime/images/store.ts) with the clone. Returns the image
 * IDs.
 */
async function shareStore(from: string, to: string, store: string): Promise<string[]> {
  const table = readJson<{ version: number; images: ImageRecord[] }>(
    join(from, store, "images.json"),
  );
  if (table?.version !== 1) return [];
  const sizeFile = (layer: string) => join(from, store, "layers", layer, "size");
  const layers = new Map(
    table.images
      .flatMap((image) => image.layers.map(digestHex))
      .map((layer) => [layer, inode(sizeFile(layer))]),
  );
  const includes = (path: string): boolean => {
    if (!path.startsWith(`${store}/`)) return `${store}/`.startsWith(`${path}/`);
    const [top, layer, file] = path.slice(store.length + 1).split("/", 3);
    return (
      top === "blobs" ||
      (top === "layers" &&
        (layer === undefined || layers.has(layer)) &&
        file !== "unsynced" &&
        file !== "synced")
    );
  };
  copyTree(from, to, includes);
  for (const [layer, inodeBeforeCopy] of layers) {
    const unsyncedBootId = readText(join(from, store, "layers", layer, "unsynced"));
    // Skip a layer that the source deleted meanwhile, or that was not synced to disk before a
    // reboot.
    if (
      inodeBeforeCopy === undefined ||
      inode(sizeFile(layer)) !== inodeBeforeCopy ||
      (unsyncedBootId ?? bootId()) !== bootId()
    )
      layers.delete(layer);
    if (layers.has(layer)) writeFileSync(join(to, store, "layers", layer, "unsynced"), bootId());
    else await removeTree(join(to, store, "layers", layer));
  }
  const isComplete = ({ id, layers: imageLayers }: ImageRecord) =>
    existsSync(join(to, store, "blobs/sha256", digestHex(id))) &&
    imageLayers.every((layer) => layers.has(digestHex(layer)));
  const images = table.images.filter(isComplete);
  writeDurable(join(to, store, "images.json"), JSON.stringify({ ...table, images }));
  return images.filter(({ pinned }) => !pinned).map(({ id }) => id);
}

async function shareStores(from: string, to: string): Promise<number> {
  const ids: string[] = [];
  for (const node of readdirSync(from).filter((name) => isNodeDir(name)))
    ids.push(...(await shareStore(from, to, `${node}/runtime/images`)));
  return new Set(ids).size;
}

/**
 * Shares the source's images with the clone. Returns the image count, or undefined if the runtime's
 * disk image was copied whole.
 */
export async function shareImages(source: DataDir, clone: DataDir): Promise<number | undefined> {
  const mountPoint = source.file(RUNTIME_FS);
  if (!existsSync(mountPoint)) return shareStores(source.path, clone.path);
  enableRuntimeFs(clone);
  if (mountTable().some((mount) => mount.mountPoint === mountPoint)) {
    await mountRuntimeFs(clone);
    return shareStores(mountPoint, clone.file(RUNTIME_FS));
  }
  // The source is stopped, so its runtime disk image holds no containers and can be copied as a
  // whole.
  copyTree(source.path, clone.path, (path) => path === `${RUNTIME_FS}.img`);
  return undefined;
}

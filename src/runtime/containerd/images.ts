// Builds the built-in pause and Bun images, and stores them in containerd as a layer blob and a
// snapshot of hard links.

import { createHash } from "node:crypto";
import {
  createReadStream,
  createWriteStream,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { digestOf, type Manifest, MediaType } from "../../api/rules/image-manifest.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import type { Channel } from "../../rpc/client.ts";
import { BUN_REPOSITORY, bunFingerprint, writeBunRoot } from "../images/bun.ts";
import { toByteString } from "../images/bytes.ts";
import { hashed } from "../images/compression.ts";
import { architecture, type ImageConfig, type ProcessDefaults } from "../images/oci.ts";
import { endOfArchive, paddingOf, tarHeader } from "../images/tar-writer.ts";
import { pauseProgram } from "../sandbox/pause.ts";
import { SYSTEM_IMAGE, writeSystemRoot } from "../sandbox/system-image.ts";
import { type ContainerdPaths, PAUSE_IMAGE } from "./config.ts";
import { ContainerdStore, gcRefs } from "./store.ts";

/** The size of each read in bytes. It is large because a file can have a hundred megabytes. */
const CHUNK = 4 << 20;

/** @param written the first name of each file, by its device and inode */
async function* tarOf(
  root: string,
  under = "",
  written = new Map<string, string>(),
): AsyncGenerator<Uint8Array> {
  for (const entry of readdirSync(join(root, under)).sort()) {
    const [name, path] = [join(under, entry), join(root, under, entry)];
    const stats = lstatSync(path, { bigint: true });
    const header = { name: toByteString(name), mode: Number(stats.mode) & 0o7777 };
    const inode = `${stats.dev}:${stats.ino}`;
    if (stats.isSymbolicLink())
      yield tarHeader({ ...header, type: "symlink", linkname: toByteString(readlinkSync(path)) });
    else if (stats.isDirectory()) {
      yield tarHeader({ ...header, name: `${header.name}/`, type: "directory" });
      yield* tarOf(root, name, written);
    } else if (written.has(inode))
      yield tarHeader({ ...header, type: "link", linkname: written.get(inode)! });
    else {
      written.set(inode, header.name);
      yield tarHeader({ ...header, type: "file", size: Number(stats.size) });
      yield* createReadStream(path, { highWaterMark: CHUNK });
      yield paddingOf(Number(stats.size));
    }
  }
  if (under === "") yield endOfArchive;
}

/** Writes a directory as a layer, and returns the layer's digest and size. */
async function writeLayer(root: string, file: string): Promise<{ digest: string; size: number }> {
  const hash = createHash("sha256");
  await pipeline(hashed(tarOf(root), hash), createWriteStream(file, { highWaterMark: CHUNK }));
  return { digest: `sha256:${hash.digest("hex")}`, size: lstatSync(file).size };
}

/** Syncs a file to disk. */
async function flush(file: string): Promise<void> {
  const handle = await open(file);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Stores a single-layer image. `fill` writes its root and returns its process defaults. The image
 * is usable immediately; `durable` resolves once it is durable.
 */
async function putImage(
  paths: ContainerdPaths,
  channel: Channel,
  name: string,
  fill: (root: string) => ProcessDefaults,
): Promise<{ id: string; durable: Promise<void> }> {
  const scratch = join(paths.root, "kubun-import", digestOf(name).slice(-12));
  // Remove leftovers of an earlier import that was interrupted.
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch, { recursive: true });
  const file = join(scratch, "layer.tar");
  let defaults: ProcessDefaults = {};
  let size = 0;
  let id = "";
  await ContainerdStore.withLease(paths, channel, async (store) => {
    const layer = await store.putSnapshot(async (root) => {
      defaults = fill(root);
      const written = await writeLayer(root, file);
      size = written.size;
      await store.putFile(file, written.digest, size);
      return written.digest;
    });
    const config: ImageConfig = {
      architecture,
      os: "linux",
      config: defaults,
      rootfs: { type: "layers", diff_ids: [layer] },
    };
    const configBytes = Buffer.from(JSON.stringify(config));
    id = await store.putBytes(configBytes, gcRefs.snapshot(layer));
    const manifest: Manifest = {
      schemaVersion: 2,
      mediaType: MediaType.manifest,
      config: { mediaType: MediaType.config, digest: id, size: configBytes.length },
      layers: [{ mediaType: MediaType.layer, digest: layer, size }],
    };
    const manifestBytes = Buffer.from(JSON.stringify(manifest));
    const digest = await store.putBytes(manifestBytes, gcRefs.content(id, layer));
    await store.putImage(name, MediaType.manifest, digest, manifestBytes.length);
  });
  return {
    id,
    durable: flush(file).finally(() => rmSync(scratch, { recursive: true, force: true })),
  };
}

/** An image that is in containerd. */
export interface StoredImage {
  name: string;
  /** The digest of the image's config, which is its ID in the CRI. */
  id: string;
  /** Resolves once the image is durable. */
  durable: Promise<void>;
}

/** Stores the pause image: one program of a few hundred bytes. */
export async function putPause(paths: ContainerdPaths, channel: Channel): Promise<StoredImage> {
  const image = await putImage(paths, channel, PAUSE_IMAGE, (root) => {
    writeFileSync(join(root, "pause"), pauseProgram(), { mode: 0o755 });
    return { Entrypoint: ["/pause"] };
  });
  return { name: PAUSE_IMAGE, ...image };
}

export async function putSystem(paths: ContainerdPaths, channel: Channel): Promise<StoredImage> {
  return { name: SYSTEM_IMAGE, ...(await putImage(paths, channel, SYSTEM_IMAGE, writeSystemRoot)) };
}

const bunMarker = (paths: ContainerdPaths) => join(paths.root, "kubun-bun-image");

/** Whether the stored image matches the running Bun. */
export const isBunCurrent = (paths: ContainerdPaths): boolean =>
  readText(bunMarker(paths)) === bunFingerprint();

/** Stores kubun.dev/bun, with the Bun that runs this process. */
export async function putBun(paths: ContainerdPaths, channel: Channel): Promise<StoredImage> {
  const fingerprint = bunFingerprint();
  const name = `${BUN_REPOSITORY}:latest`;
  const { id, durable } = await putImage(
    paths,
    channel,
    name,
    (root) => writeBunRoot(root).config ?? {},
  );
  return { name, id, durable: durable.then(() => writeAtomic(bunMarker(paths), fingerprint)) };
}

// containerd image operations that the CRI lacks: import, export and reading base images.

import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { decodeManifest } from "../../api/codec/image-manifest.ts";
import { digestOf, MediaType } from "../../api/rules/image-manifest.ts";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { errorMessage } from "../../platform/errors.ts";
import { mustRun } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { sum } from "../../platform/sum.ts";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import type { ExportedImage } from "../build/archive.ts";
import { filesOfTars } from "../build/base-files.ts";
import { rewriteArchive } from "../build/rewrite-archive.ts";
import { readArchive } from "../images/archive.ts";
import { unpackArchive } from "../images/archive-files.ts";
import { compressionOfFile } from "../images/compression.ts";
import { missingImageError } from "../images/errors.ts";
import { digestHex, isIndex, isManifest, parseConfig } from "../images/oci.ts";
import { selectPlatformManifest } from "../images/platforms.ts";
import { ctrNames } from "../settings.ts";
import type { ImageTarget } from "./target.ts";

const runCtr = (socket: string, ...args: string[]): Promise<string> =>
  mustRun([
    ctrNames.find((name) => which(name)) ?? "ctr",
    "--address",
    socket,
    "--namespace",
    "k8s.io",
    ...args,
  ]);

/** The names of an image's snapshots (image-spec, config.md, "Layer ChainID"). */
function chainIdsOf(diffIds: readonly string[]): string[] {
  const chain: string[] = [];
  for (const id of diffIds) chain.push(chain.length > 0 ? digestOf(`${chain.at(-1)} ${id}`) : id);
  return chain;
}

/**
 * Bytes of the unpacked layers that some images have, and the others lack. Each image is given as
 * its diff IDs.
 */
export async function exclusiveSize(
  socket: string,
  images: readonly string[][],
  others: readonly string[][],
): Promise<number> {
  const shared = new Set(others.flatMap(chainIdsOf));
  const own = new Set(images.flatMap(chainIdsOf)).difference(shared);
  if (own.size === 0) return 0;
  const table = await runCtr(socket, "snapshots", "usage", "-b", ...own);
  const sizes = Array.from(table.matchAll(/^sha256:\w+ +(\d+)/gm), ([, size]) => Number(size));
  return sum(sizes);
}

/** Implements image import, export and base image lookup by running `ctr`. */
export function containerdImages(
  socket: string,
): Pick<ImageTarget, "import" | "base" | "export" | "transfers"> {
  const ctr = (...args: string[]) => runCtr(socket, "images", ...args);
  async function exportImage(name: string, dir: string): Promise<ExportedImage> {
    const full = normalizeReference(name);
    if (!(await ctr("list", "--quiet", `name==${full}`)).includes(full))
      throw missingImageError(name);
    const work = mkdtempSync(join(dir, "export-"));
    try {
      await ctr("export", join(work, "image.tar"), full);
      await unpackArchive(join(work, "image.tar"), work);
      return takeFromLayout(work, dir);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  }
  return {
    async import(file, names) {
      using temporary = await temporaryDirectory("import");
      const scratch = temporary.path;
      try {
        const images = await readArchive(file, scratch, names);
        // containerd imports only uncompressed tars, and generates names for unnamed images.
        const isPlain =
          names.length === 0 &&
          !statSync(file).isDirectory() &&
          compressionOfFile(file) === undefined;
        const isNamedInIndex =
          images.every(({ image }) => image.manifestBytes !== undefined) ||
          !existsSync(join(scratch, "index.json"));
        await ctr(
          "import",
          isPlain && isNamedInIndex ? file : rewriteArchive(join(scratch, "plain.tar"), images),
        );
        return images.flatMap(({ image }) => image.names.map(normalizeReference));
      } catch (error) {
        throw new Error(
          `${file} can't be imported: ${errorMessage(error).replace(/^ctr .*: ctr: /s, "")}`,
          { cause: error },
        );
      }
    },
    async base(name, scratch) {
      const { configBytes, layers } = await exportImage(name, scratch);
      const config = parseConfig(configBytes);
      return { config, layers, files: await filesOfTars(layers.map(({ file }) => file)) };
    },
    export: (name, { dir }) => exportImage(name, dir),
    transfers: async () => [],
  };
}

/** Finds the image for this machine's platform in an OCI layout, and moves its layers to `dir`. */
function takeFromLayout(layout: string, dir: string): ExportedImage {
  const blob = (digest: string) => join(layout, "blobs/sha256", digestHex(digest));
  const read = (path: string) => decodeManifest(readFileSync(path));
  let found = read(join(layout, "index.json"));
  while (isIndex(found)) {
    const next = selectPlatformManifest(found) ?? found.manifests[0];
    if (next === undefined) throw new Error("the image has no manifest");
    found = read(blob(next.digest));
  }
  if (!isManifest(found)) throw new Error("the image has no manifest");
  for (const digest of new Set(found.layers.map((layer) => layer.digest)))
    renameSync(blob(digest), join(dir, digestHex(digest)));
  const layers = found.layers.map(({ digest, size, mediaType = MediaType.layer }) => ({
    digest,
    size,
    file: join(dir, digestHex(digest)),
    // The layers will be listed in an OCI manifest.
    mediaType: mediaType
      .replace("application/vnd.docker.image.rootfs.diff.tar", MediaType.layer)
      .replace(/\.(gzip|zstd)$/, "+$1"),
  }));
  return { configBytes: readFileSync(blob(found.config.digest)), layers };
}

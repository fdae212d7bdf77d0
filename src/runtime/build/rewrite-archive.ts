// Rewrites an image archive as an uncompressed tar, with the image names that the caller assigned.

import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { decodeManifest } from "../../api/codec/image-manifest.ts";
import { type Descriptor, digestOf, MediaType } from "../../api/rules/image-manifest.ts";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { type ArchivedImage, readArchive } from "../images/archive.ts";
import { toByteString } from "../images/bytes.ts";
import { digestHex } from "../images/oci.ts";
import { TarFile } from "./tar-file.ts";

/** Copies an archive of one image into a new directory, with other names. Returns the copy. */
export async function renamedArchive(
  file: string,
  names: readonly string[],
  dir: string,
): Promise<string> {
  mkdirSync(dir);
  return rewriteArchive(join(dir, "renamed.tar"), await readArchive(file, dir, names));
}

/**
 * Writes images as an OCI layout or, if they have no manifest, in `docker save` format. Returns the
 * file.
 */
export function rewriteArchive(file: string, images: readonly ArchivedImage[]): string {
  using tar = new TarFile(file);
  const written = new Set<string>();
  const once = (name: string, write: () => void) => {
    if (!written.has(name)) write();
    written.add(name);
  };
  const put = (name: string, content: Uint8Array | string) =>
    once(name, () =>
      tar.add({ name, type: "file" }, typeof content === "string" ? Buffer.from(content) : content),
    );
  const manifests: Descriptor[] = [];
  const list: object[] = [];
  for (const { image, layers } of images) {
    const blob = (digest: string) => `blobs/sha256/${digestHex(digest)}`;
    const config = blob(digestOf(image.configBytes!));
    const manifest = image.manifestBytes && decodeManifest(image.manifestBytes);
    const names = layers.map((_, i) =>
      blob(manifest?.layers?.[i]?.digest ?? image.config.rootfs.diff_ids[i]!),
    );
    put(config, image.configBytes!);
    for (const [i, path] of layers.entries()) {
      if (path === undefined)
        throw new Error(`layer ${image.config.rootfs.diff_ids[i]} is missing`);
      once(names[i]!, () =>
        tar.addFile({ name: names[i]!, type: "file" }, toByteString(path), statSync(path).size),
      );
    }
    list.push({ Config: config, RepoTags: image.names.map(normalizeReference), Layers: names });
    if (image.manifestBytes === undefined) continue;
    const [digest, size] = [digestOf(image.manifestBytes), image.manifestBytes.length];
    put(blob(digest), image.manifestBytes);
    for (const name of image.names.map(normalizeReference))
      manifests.push({
        mediaType: manifest?.mediaType ?? MediaType.manifest,
        digest,
        size,
        annotations: { "io.containerd.image.name": name },
      });
  }
  if (manifests.length > 0) {
    put("oci-layout", JSON.stringify({ imageLayoutVersion: "1.0.0" }));
    put("index.json", JSON.stringify({ schemaVersion: 2, manifests }));
  } else put("manifest.json", JSON.stringify(list));
  tar.finish();
  return file;
}

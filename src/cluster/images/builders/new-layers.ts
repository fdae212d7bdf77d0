// Takes from a builder only the layers that the nodes lack. Builders export whole images, but they
// push layer by layer, so the image is pushed to a registry in this process.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeManifest } from "../../../api/codec/image-manifest.ts";
import { type Manifest, MediaType } from "../../../api/rules/image-manifest.ts";
import { Receiver } from "../../../registry/mod.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import { compressionOfFile } from "../../../runtime/images/compression.ts";
import { isIndex, isManifest, parseConfig } from "../../../runtime/images/oci.ts";
import { selectPlatformManifest } from "../../../runtime/images/platforms.ts";
import { sudoUser } from "../../model/owner.ts";
import type { BuildResult } from "./builder.ts";

/** Docker's containerd image store takes the most: for the manifest, the config and the layers. */
const MAX_PUSHES = 3;

/** The image's own manifest. Docker can push it in an index, with attestations. */
function manifestIn(receiver: Receiver, digest?: string): Manifest | undefined {
  const bytes = receiver.manifest(digest);
  const found = bytes && decodeManifest(bytes);
  if (!found || !isIndex(found)) return found && isManifest(found) ? found : undefined;
  const chosen = selectPlatformManifest(found) ?? found.manifests[0];
  return chosen && manifestIn(receiver, chosen.digest);
}

/**
 * Writes an archive of the image that lacks the layers in `held`. Undefined if the whole image must
 * be exported: the builder cannot reach this machine's loopback, or most of the image is missing.
 * @param held diff IDs
 */
export async function archiveOfNewLayers(
  result: BuildResult,
  held: ReadonlySet<string>,
  scratch: string,
): Promise<string | undefined> {
  // Only the config tells which layer a compressed digest stands for. Until it has arrived, each
  // such blob counts as held.
  const wanted = new Set([result.id]);
  const isUnwanted = (digest: string): boolean =>
    !wanted.has(digest) && (result.hasCompressedDigests || held.has(digest));
  const users = [0, process.getuid!(), sudoUser()?.uid ?? 0];
  await using receiver = await Receiver.start(scratch, users, isUnwanted);
  for (let pushes = 0; pushes < MAX_PUSHES; pushes++) {
    const manifest = (await result.push(receiver.reference)) ? manifestIn(receiver) : undefined;
    if (manifest === undefined) return undefined;
    wanted.add(manifest.config.digest);
    const configFile = receiver.file(manifest.config.digest);
    if (configFile === undefined) continue;

    const configBytes = readFileSync(configFile);
    const diffIds = parseConfig(configBytes).rootfs.diff_ids;
    const layers = manifest.layers.map(({ digest, size }, i) => {
      const isHeld = held.has(diffIds[i]!);
      const file = isHeld ? undefined : receiver.file(digest);
      const mediaType = [MediaType.layer, (file && compressionOfFile(file)) ?? []].flat().join("+");
      return { digest, size, file, mediaType, isMissing: !isHeld && file === undefined };
    });
    const missing = layers.filter(({ isMissing }) => isMissing);
    if (missing.length === 0)
      return writeArchive(join(scratch, "new-layers.tar"), "image", { configBytes, layers })
        .archive;
    // An export does not compress, so it is faster where even the base is missing.
    if (missing[0] === layers[0]) return undefined;
    for (const { digest } of missing) wanted.add(digest);
  }
  return undefined;
}

// Keeps kubun.dev/bun in a node's image store, and current.
import {
  BUN_IMAGE,
  buildBunLayer,
  config,
  fingerprint,
  hostFiles,
  isAppended,
  sizeOf,
  warnOfMissingFiles,
} from "./bun.ts";
import type { ImageRecord, ImageStore } from "./store.ts";

/**
 * Adds the image for the running Bun unless it exists. Layers of the previous image are kept if
 * they are in `inUse`.
 * @param defers whether to leave the files to `ImageStore.unpack`. Extracting an appended Bun takes
 *   as long as the rest of a start. Any other is only linked, and its file may be gone later
 */
export async function ensureBunImage(
  store: ImageStore,
  inUse: () => ReadonlySet<string>,
  defers: boolean = isAppended(),
): Promise<ImageRecord> {
  const host = hostFiles();
  const layer = fingerprint(host.files);
  const present = store.find(BUN_IMAGE);
  if (present?.layers.includes(layer)) return present;
  warnOfMissingFiles(host);
  using _lease = store.lease([layer]);
  if (!defers) await buildBunLayer(store, layer, host);
  if (present !== undefined) await store.remove(present.id, inUse());
  return await store.add({
    config: config(layer, host),
    names: [BUN_IMAGE],
    pinned: true,
    ...(defers && { deferredSize: sizeOf(host) }),
  });
}

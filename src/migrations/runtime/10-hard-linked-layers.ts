// 0.3.0 and earlier unpacked a layer into the node's own store, and shared its files with other
// clusters by hard links. A layer is copied when a container first needs it, which keeps the start
// short.

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../platform/errors.ts";
import { logger } from "../../platform/log.ts";
import type { LayerLease, LayerStore } from "../../runtime/images/layer-store.ts";
import { Relocator } from "../../runtime/images/relocate.ts";
import type { Sharing } from "../../runtime/images/sharing.ts";
import { runInThread } from "../../runtime/images/threads.ts";

/** Marks such a directory whose files have no names outside it. */
const UNSHARED = "unshared";

/**
 * Replaces the layer's directory if its files have hard links outside it. If that fails, as on a
 * full disk, the layer stays as it is.
 */
export async function unshareLayer(
  store: LayerStore,
  sharing: Sharing,
  name: string,
  lease: LayerLease,
): Promise<void> {
  const path = store.pathOf(name);
  const isDone = (): boolean => store.idOf(name) !== name || existsSync(join(path, UNSHARED));
  if (isDone()) return;
  try {
    using _claim = await sharing.claim(`copy ${name}`);
    if (isDone()) return;
    if (await runInThread("hasOutsideLinks", join(path, "diff")))
      await new Relocator(store, sharing).replaceWithCopy(name, lease);
    else writeFileSync(join(path, UNSHARED), "");
  } catch (error) {
    logger("cri-runtime").warn(
      "Failed to copy a layer of an earlier release; its files keep their hard links",
      { layer: name, err: errorMessage(error) },
    );
  }
}

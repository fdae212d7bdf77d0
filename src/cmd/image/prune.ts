// `kubun image prune`

import { rmSync } from "node:fs";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { Buildah } from "../../cluster/images/builders/buildah.ts";
import { layerDigestsDir } from "../../cluster/images/builders/builder.ts";
import { Docker } from "../../cluster/images/builders/docker.ts";
import { clearLayerCache } from "../../cluster/images/layer-cache.ts";
import { neededImageWarnings } from "../../cluster/images/needed.ts";
import { listNodeImages } from "../../cluster/images/nodes.ts";
import type { ListedImage } from "../../runtime/targets/target.ts";
import { bool, command } from "../model/flags.ts";
import { nodeFlags, openAllNodes } from "./targets.ts";

/** Milliseconds. */
const API_TIMEOUT = 10_000;

async function warnOfNeededImages(
  admin: () => Promise<RestConfig>,
  removed: readonly ListedImage[],
): Promise<void> {
  let api: HttpTransport | undefined;
  let warnings: string[];
  try {
    api = new HttpTransport(await admin(), { timeout: API_TIMEOUT });
    warnings = await neededImageWarnings(api, removed);
  } catch (error) {
    warnings = [`cannot tell whether a workload needs these images: ${(error as Error).message}`];
  } finally {
    api?.close();
  }
  for (const warning of warnings) process.stderr.write(`Warning: ${warning}.\n`);
}

export default command({
  name: "image prune",
  progressMessage: "removing unused images",
  description: `An image loses its tag when another one is built, imported or pulled under the same name.
Images that were pulled by digest have no tag either. 'kubun image list' shows both as <none>.`,
  examples: [
    ["kubun image prune", "Free the disk space of earlier builds, and print their IDs"],
    ["kubun image prune --all --build-cache", "Remove all that no container uses"],
    ["kubun image prune --layer-cache", "Free the layers that are kept for later clusters"],
  ],
  flags: {
    ...nodeFlags,
    all: {
      ...bool(false, "also remove tagged images that no container on any node uses"),
      short: "a",
    },
    "build-cache": bool(
      false,
      "also delete the base images and layers that 'image build' keeps for this user",
    ),
    "layer-cache": bool(
      false,
      "empty this user's cache of pulled layers; without another flag, it needs no cluster and changes none",
    ),
  },
  async run(values) {
    if (values["layer-cache"]) {
      await clearLayerCache();
      const hasOtherFlags =
        values.all ||
        values["build-cache"] ||
        values.name ||
        values["data-dir"] ||
        values["container-runtime-endpoint"];
      if (!hasOtherFlags) return;
    }
    if (values["build-cache"]) {
      rmSync(layerDigestsDir(), { recursive: true, force: true });
      await Buildah.clearCache();
      await Docker.clearCache();
    }
    await using target = await openAllNodes(values, { isDestructive: true });
    const before = await listNodeImages(target.byName);
    const removed = await (values.all ? target.removeUnused() : target.prune());
    for (const id of removed) process.stdout.write(`${id}\n`);
    const images = before.filter(({ id }) => removed.includes(id));
    if (images.length > 0 && target.admin) await warnOfNeededImages(target.admin, images);
  },
});

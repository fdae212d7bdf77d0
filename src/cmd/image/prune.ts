// `kubun image prune`

import { Buildah } from "../../cluster/images/builders/buildah.ts";
import { Docker } from "../../cluster/images/builders/docker.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { bool, command } from "../model/flags.ts";
import { openAllNodes } from "./targets.ts";

export default command({
  name: "image prune",
  progressMessage: "removing unused images",
  summary: "Removes untagged images that no container uses from every node",
  description: `An image loses its tag when another one is built, imported or pulled under the same name.
Images that were pulled by digest have no tag either. 'kubun image list' shows both as <none>.`,
  examples: [
    ["kubun image prune", "Free the disk space of earlier builds, and print their IDs"],
    ["kubun image prune --all --build-cache", "Remove all that no container uses"],
  ],
  flags: {
    ...clusterFlags,
    all: { ...bool(false, "also remove tagged images that no container on any node uses"), short: "a" },
    "build-cache": bool(false, "also delete the base images and layers that 'image build' keeps for this user"),
  },
  async run(values) {
    if (values["build-cache"]) {
      await Buildah.clearCache();
      await Docker.clearCache();
    }
    await using target = await openAllNodes(values);
    const removed = [...(values.all ? await target.removeUnused() : []), ...(await target.prune())];
    for (const id of new Set(removed)) process.stdout.write(`${id}\n`);
  },
});

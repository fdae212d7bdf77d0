// `kind load docker-image` and `kind load image-archive`

import { engines } from "../../../cluster/images/builders/engines.ts";
import type { ImportDestination, Nodes } from "../../image/deliver.ts";
import { importArchive } from "../../image/import.ts";
import { loadImages } from "../../image/load.ts";
import { openAllNodes, openNamedNodes } from "../../image/targets.ts";
import { type ClusterSelector, findCluster } from "../../model/find-cluster.ts";
import { type FlagValues, list, UsageError } from "../../model/flags.ts";
import { existingCluster, nameFlag, subcommand } from "./flags.ts";
import { log } from "./log.ts";

const flags = {
  name: nameFlag,
  nodes: list("NAMES", [], "nodes that get the images (default: all)"),
};

function destination({
  name,
  nodes,
  lock,
}: FlagValues<typeof flags> & ClusterSelector): ImportDestination<Nodes> {
  const selector = { "data-dir": existingCluster(name).dir.path, lock };
  return {
    async open() {
      if (nodes.length === 0) return openAllNodes(selector);
      const { dir, cluster } = await findCluster(selector);
      return openNamedNodes(dir, cluster, nodes);
    },
    onImported(_, images) {
      for (const image of images) log(`Image: "${image}" loaded`);
    },
  };
}

export const images = subcommand({
  usage: "IMAGE...",
  maxArguments: Number.POSITIVE_INFINITY,
  flags,
  async run(values, names) {
    const provider = engines.filter((engine) => engine === process.env.KIND_EXPERIMENTAL_PROVIDER);
    await loadImages(
      [...new Set(names)],
      provider.length > 0 ? provider : engines,
      destination(values),
    );
  },
});

export const archives = subcommand({
  usage: "FILE...",
  maxArguments: Number.POSITIVE_INFINITY,
  flags,
  async run(values, files) {
    if (files.length === 0) throw new UsageError("name of image archive is required");
    for (const file of files) await importArchive(file, [], destination(values));
  },
});

// `kind load docker-image` and `kind load image-archive`
import { engines } from "../../../cluster/images/builders/engines.ts";
import { importArchive } from "../../image/import.ts";
import { loadImages } from "../../image/load.ts";
import type { ImportDestination } from "../../image/progress.ts";
import { openAllNodes, openNamedNodes } from "../../image/targets.ts";
import { type FlagValues, list, UsageError } from "../../model/flags.ts";
import { existingCluster, nameFlag, subcommand } from "./flags.ts";
import { log } from "./log.ts";

const flags = {
  name: nameFlag,
  nodes: list("NAMES", [], "nodes that get the images (default: all)"),
};

function destination({ name, nodes }: FlagValues<typeof flags>): ImportDestination {
  const { dir, cluster } = existingCluster(name);
  return {
    open: () =>
      nodes.length > 0
        ? openNamedNodes(dir, cluster, nodes)
        : openAllNodes({ "data-dir": dir.path }),
    onImported: (image) => log(`Image: "${image}" loaded`),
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

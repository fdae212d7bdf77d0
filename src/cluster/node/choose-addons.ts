import type { NodeAddons } from "./addons.ts";
import type { NodeDescription } from "./context.ts";

/** Loads the add-ons that the cluster's settings ask for. */
export const chooseAddons = async (node: NodeDescription): Promise<NodeAddons> =>
  node.settings.cluster.kindAddons
    ? (await import("../../kind/node/addons.ts")).kindAddons(node)
    : (await import("./default-addons.ts")).defaultAddons(node);

// A plugin for kubun's scheduler: pods go to the cheapest node, and never to one
// above their limit. The price is a node label, and the limit is a pod annotation.
import type { PluginFactory } from "kubun/scheduler";

interface PricesArgs {
  /** The price of nodes without the label. */
  otherwise?: number;
}

const PRICE = "example.com/price";
const LIMIT = "example.com/most-to-pay";

const plugin: PluginFactory = {
  name: "Prices",
  create(args) {
    const { otherwise = 1 } = (args ?? {}) as PricesArgs;
    if (!(otherwise >= 0)) throw new Error("otherwise: must be a price");
    return {
      filter({ pod }, { node }) {
        const limit = pod.metadata.annotations?.[LIMIT];
        const price = Number(node.metadata.labels?.[PRICE] ?? otherwise);
        return limit !== undefined && price > Number(limit)
          ? "node(s) were too expensive"
          : undefined;
      },
      score: (_, { node }) => Number(node.metadata.labels?.[PRICE] ?? otherwise),
      // The cheapest gets 100, the most expensive 0.
      normalize(_, prices) {
        const [least, max] = [Math.min(...prices), Math.max(...prices)];
        return prices.map((price) => (max === least ? 100 : (100 * (max - price)) / (max - least)));
      },
    };
  },
};

export default plugin;

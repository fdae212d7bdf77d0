// `kind get clusters` and `kind get nodes`
import { kindClusters, nodeNames } from "../../../kind/clusters/clusters.ts";
import { bool } from "../../model/flags.ts";
import { clusterName, nameFlag, subcommand } from "./flags.ts";
import { log, printLines, warnIfStopped } from "./log.ts";

export const clusters = subcommand({
  flags: {},
  async run() {
    const found = kindClusters();
    if (found.length === 0) log("No kind clusters found.");
    found.forEach(warnIfStopped);
    printLines(found.map(({ name }) => name).sort());
  },
});

export const nodes = subcommand({
  flags: {
    name: nameFlag,
    "all-clusters": { ...bool(false, "list the nodes of all clusters"), short: "A" },
  },
  async run({ name: flag, "all-clusters": isAll }) {
    const name = clusterName(flag);
    const found = kindClusters().filter((each) => isAll || each.name === name);
    found.forEach(warnIfStopped);
    const names = found.flatMap(nodeNames);
    if (names.length === 0)
      log(isAll ? "No kind nodes for any cluster." : `No kind nodes found for cluster "${name}".`);
    printLines(names);
  },
});

// `kubun hosts partition`: drops all packets between two groups of hosts.
import { partition } from "../../../cluster/machine/hosts/faults.ts";
import { changeFaults } from "../../../cluster/machine/hosts/hosts.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { bool, command, UsageError } from "../../model/flags.ts";
import { findHosts, hostNames, parseHostList } from "./arguments.ts";

export default command({
  name: "hosts partition",
  summary: "Partitions hosts from the listed hosts, or from all others, until 'hosts heal'",
  examples: [
    ["kubun hosts partition HOST", "Cut a host from 'kubun hosts list' off from all others"],
    ["kubun hosts partition HOST1 HOST2 --one-way", "Drop packets from HOST1 to HOST2 only"],
  ],
  usage: "HOST[,HOST...] [HOST[,HOST...]]",
  flags: {
    ...clusterFlags,
    "one-way": bool(false, "drop only packets from the first group of hosts to the second"),
  },
  maxArguments: 2,
  validArgs: hostNames,
  async run(values, [first = "", second]) {
    const { cluster, hosts } = await findHosts(values);
    const from = parseHostList(first, hosts);
    const to =
      second === undefined ? hosts.filter((h) => !from.includes(h)) : parseHostList(second, hosts);
    const both = to.find((h) => from.includes(h));
    if (both) throw new UsageError(`${both.name} can't be on both sides`);
    if (to.length === 0)
      throw new UsageError(
        "there is no other host: restart the cluster with --nodes 3 to add some",
      );
    const indexes = (list: typeof hosts) => list.map((h) => h.index);
    await changeFaults(cluster, (faults) =>
      partition(faults, indexes(from), indexes(to), values["one-way"]),
    );
  },
});

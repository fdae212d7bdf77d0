// `kubun hosts heal`: undoes what 'hosts partition' and 'hosts netem' did.
import { clearFaults } from "../../../cluster/machine/hosts/hosts.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command } from "../../model/flags.ts";
import { findHosts } from "./arguments.ts";

export default command({
  name: "hosts heal",
  summary: "Removes all partitions and faults added by 'hosts partition' and 'hosts netem'",
  examples: [["kubun hosts heal", "Restore the network between all hosts"]],
  flags: clusterFlags,
  async run(values) {
    await clearFaults((await findHosts(values)).cluster);
  },
});

// `kubun calico crds | kubectl apply -f -`: installs Calico's CRDs in a cluster.
import { calicoCrds } from "../../calico/resources/all.ts";
import { command } from "../model/flags.ts";

export default command({
  name: "calico crds",
  summary:
    "Prints Calico's CRDs for kubectl apply: policies, tiers, network sets, IP pools and BGP resources",
  examples: [["kubun calico crds | kubectl apply -f -", "Install the CRDs in the current cluster"]],
  flags: {},
  async run() {
    process.stdout.write(
      `${JSON.stringify({ apiVersion: "v1", kind: "List", items: calicoCrds }, null, 2)}\n`,
    );
  },
});

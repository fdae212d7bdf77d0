// `kubun kubeconfig`: prints the admin kubeconfig of a cluster.
import { adminKubeconfig } from "../../cluster/credentials/kubeconfig/admin.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { command } from "../model/flags.ts";

export default command({
  name: "kubeconfig",
  examples: [
    [
      "kubun kubeconfig --name dev > dev.kubeconfig",
      "Save the kubeconfig of the cluster dev; it contains a private key",
    ],
  ],
  flags: clusterFlags,
  async run(values) {
    const { dir, cluster } = await findCluster(values, { allowsLocal: true });
    process.stdout.write(await adminKubeconfig(dir, cluster));
  },
});

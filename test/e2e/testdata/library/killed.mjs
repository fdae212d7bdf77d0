import { Cluster } from "kubun";

console.log(await (await Cluster.start()).kubeconfig());

// The pod network of a local cluster: Flannel or Calico, whichever is started first.
import { UsageError } from "../../api/options/usage-error.ts";
import { formatNetwork } from "../../api/rules/ip.ts";
import { flannelNetwork } from "../../components/flannel/pod-network.ts";
import { readFlagFile } from "../../components/model/flag-file.ts";
import { parseNetworkConfig } from "../../flannel/model/config.ts";
import type { NetworkNode } from "../../network/pod-network.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { remedy } from "../model/remedy.ts";
import type { NetworkChoice } from "../model/spec.ts";
import { changeCluster, type LocalPart } from "./directory.ts";
import { netConfFile } from "./flags.ts";
import { say } from "./parts.ts";

async function defaultNetwork({ part }: LocalPart): Promise<NetworkChoice> {
  if (part === "calico node") return { name: "calico" };
  // VXLAN would listen on all of the machine's addresses.
  const problem = await flannelNetwork("udp").checkKernel();
  if (problem) say(`Using Flannel's host-gw backend, because ${problem}`);
  return { name: "flannel", backend: problem ? "host-gw" : "udp" };
}

/** Records the pod network for `down`. Throws a UsageError if the cluster has the other one. */
export async function chooseNetwork(local: LocalPart): Promise<NetworkChoice> {
  const wanted = await defaultNetwork(local);
  const { network = wanted } = await changeCluster(local.dir, (cluster) => ({
    network: cluster.network ?? wanted,
  }));
  if (network.name !== wanted.name)
    throw new UsageError(
      `this cluster's pod network is ${network.name}, which can't change: delete the cluster first with ${remedy("down --purge")}`,
    );
  return network;
}

/** Writes the node's net-conf.json, and removes the devices and routes of a different one. */
export async function configureFlannel(
  local: LocalPart,
  node: NetworkNode,
  { backend }: Extract<NetworkChoice, { name: "flannel" }>,
): Promise<void> {
  const { podCidr } = local.cluster;
  const usersFile = local.flags.get("net-config-path");
  const text = usersFile
    ? readFlagFile("net-config-path", usersFile)
    : JSON.stringify({ Network: podCidr, Backend: { Type: backend } });
  const { ipv4 } = parseNetworkConfig(text, "nodes");
  if (!ipv4 || formatNetwork(ipv4.network) !== podCidr)
    throw new UsageError(
      `--net-config-path ${usersFile}: the local cluster's Network is ${podCidr}`,
    );
  const before = readText(netConfFile(local));
  if (before !== undefined && before !== text) {
    await flannelNetwork(backend).remove(node);
    say(
      "Flannel's configuration has changed. Every node needs the same, and new pods get its MTU.",
    );
  }
  writeAtomic(netConfFile(local), text);
}

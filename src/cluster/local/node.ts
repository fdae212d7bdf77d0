// The container runtime and the pod network of a local cluster, as `up` makes them.
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { calicoNetwork } from "../../calico/pod-network.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { bridgeName } from "../../network/bridge.ts";
import { writeCniConfig } from "../../network/cni.ts";
import type { NetworkNode } from "../../network/pod-network.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { layerSharing } from "../images/layer-sharing.ts";
import { chooseMtu, uplinkMtu } from "../machine/mtu.ts";
import { setSysctl } from "../machine/sysctls.ts";
import { podNetwork } from "../model/network-choice.ts";
import {
  cniConfDirOf,
  firstNodeAddress,
  firstPodCidrs,
  nodeHome,
  nodeName,
  policyTable,
} from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import type { NetworkChoice } from "../model/spec.ts";
import { kubeletPaths } from "../node/paths.ts";
import { makeRuntime } from "../node/runtime.ts";
import { connectAs } from "./credentials.ts";
import { type LocalCluster, lockDirectory } from "./directory.ts";
import { prepareKernel } from "./machine.ts";

export type NetworkPart = "flannel" | "calico node";

const choices: Readonly<Record<NetworkPart, NetworkChoice>> = {
  // The other backends listen on all of the machine's addresses.
  flannel: { name: "flannel", backend: "host-gw" },
  "calico node": { name: "calico" },
};

async function networkNode(local: LocalCluster, api: ApiTransport): Promise<NetworkNode> {
  const { dir, cluster } = local;
  const home = nodeHome(dir, cluster, 0);
  return {
    name: nodeName(cluster, 0),
    clusterId: cluster.id,
    networkId: cluster.id,
    podCidr: firstPodCidrs(cluster)[0]!,
    clusterPodCidr: cluster.podCidr,
    ipamDir: join(home.dir, "cni/ipam"),
    wireguardKeyFile: join(home.dir, "wireguard.key"),
    runDir: home.runDir,
    address: firstNodeAddress(cluster),
    hasJoined: false,
    mtu: chooseMtu(cluster, await uplinkMtu()),
    transport: () => api,
  };
}

/** Starts the runtime in `group`. Returns the kubelet's options that go with it. */
export async function startRuntime(
  local: LocalCluster,
  group: ComponentGroup,
): Promise<Partial<KubeletOptions>> {
  const { dir, cluster } = local;
  await group.start(await prepareKernel(local));
  const home = nodeHome(dir, cluster, 0);
  const calicoNode = await networkNode(local, await connectAs(local, "calico node"));
  const runtime = await makeRuntime(
    {
      ...home,
      clusterId: cluster.id,
      cniConfDir: cniConfDirOf(home),
      runtime: "embedded",
      externalEndpoint: "",
      // The machine's layer cache would outlast the cluster.
      sharing: layerSharing(home, "0"),
    },
    (await calicoNetwork.join(calicoNode)).inProcessPlugins,
    () => {},
  );
  await group.start(runtime.component!);
  return {
    ...kubeletPaths(home, runtime.netnsDir),
    containerRuntimeEndpoint: runtime.endpoint,
    // These default to directories of the node. Pods get none of root's registry logins.
    podLogsDir: undefined,
    containerLogsDir: undefined,
    dockerConfigFiles: [],
  };
}

/** Records the pod network for `down`. Throws a UsageError if the cluster has the other one. */
export async function chooseNetwork({ dir }: LocalCluster, part: NetworkPart): Promise<void> {
  using _ = await lockDirectory(dir.file("node"));
  const cluster = dir.read()!;
  if (!cluster.network) return dir.write({ ...cluster, network: choices[part] });
  if (cluster.network.name !== choices[part].name)
    throw new UsageError(
      `this cluster's pod network is ${cluster.network.name}, which can't change: delete the cluster first with ${remedy("down --purge")}`,
    );
}

/** Flannel's or Calico's daemons. Once they run, the runtime gets its CNI configuration. */
export async function networkComponent(local: LocalCluster, part: NetworkPart): Promise<Component> {
  const { dir, cluster } = local;
  const transport = await connectAs(local, part);
  const node = await networkNode(local, transport);
  const network = await podNetwork({ network: choices[part] });
  await network.install?.(await connectAs(local, "setup"), { ...node, wireguard: false });
  const joined = await network.join(node);
  const daemon = joined.daemon!({ link: bridgeName(cluster.id) });
  const members = [daemon];
  if (joined.podLinks) {
    const { Felix } = await import("../../calico/felix/mod.ts");
    members.push(
      new Felix({
        transport,
        nodeName: node.name,
        tableName: policyTable(cluster.id),
        podNetworks: [],
        bridge: joined.podLinks,
        ipv4Only: true,
        setSysctl,
      }),
    );
  }
  const group = new ComponentGroup();
  return {
    name: daemon.name,
    notReady: () => daemon.notReady(),
    async start() {
      await group.startTogether(members);
      writeCniConfig(cniConfDirOf(nodeHome(dir, cluster, 0)), joined.plugins());
    },
    stop: () => group.stop(),
  };
}

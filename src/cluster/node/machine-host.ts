import { ensurePodBridge } from "../machine/bridge.ts";
import { guardJoinedMachine } from "../machine/guard.ts";
import { firewallReconciler } from "../machine/prepare.ts";
import { shareMounts } from "../machine/shared-mounts.ts";
import { setSysctl } from "../machine/sysctls.ts";
import { nodeUplink } from "../machine/uplink.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { type Host, hostBase } from "./host.ts";

/**
 * A machine that joined the cluster, after `prepareForPods`.
 * @param address its address at which the other machines reach it
 */
export async function machineHost(
  dir: DataDir,
  cluster: ClusterFile,
  address: string,
): Promise<Host> {
  const uplink = await nodeUplink(address);
  const { nodes } = await distributionOf(cluster.worker?.settings ?? cluster);
  return {
    ...hostBase(dir, cluster, 0),
    address,
    uplink,
    uplinkTo: () => nodeUplink(address),
    mtu: cluster.mtu || uplink.mtu,
    hostNetworks: [],
    setSysctl,
    async prepare({ podCidrs, network }) {
      shareMounts();
      // A pod network with its own IPAM may give any address of the node's pod CIDR to a pod on
      // another node.
      const isShared = network.hasOwnIpam || nodes.hasNetworkAddon;
      const node = { address, podCidrs: isShared ? [] : podCidrs };
      const guard = await guardJoinedMachine(cluster, network, node.podCidrs);
      await ensurePodBridge(cluster, node);
      return [await firewallReconciler(cluster, node, guard)];
    },
  };
}

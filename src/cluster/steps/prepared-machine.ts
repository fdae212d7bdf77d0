import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import type { PublishedPorts } from "../addons/addon.ts";
import type { ControlPlane } from "../control-plane/start.ts";
import type { HostNetwork } from "../machine/hosts/addresses.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { NodeHosts } from "../node/node-hosts.ts";

export interface PreparedMachine {
  /** Undefined without a node. */
  network: PodNetwork | undefined;
  /**
   * The first node's address, on the pods' bridge unless the machine has joined or the node is
   * isolated. Undefined without a node.
   */
  nodeIp: string | undefined;
  /** The network of the namespaces of worker nodes and control plane replicas, if there is one. */
  hosts: HostNetwork | undefined;
  /**
   * On a machine that joined: the settings that the first machine published, once `prepareNodes`
   * has read them.
   */
  publishedSettings?: ClusterSettings | undefined;
  /** Resolves when the machine's firewall lets the cluster's links through. */
  firewallOpened: Promise<FirewallReconciler> | undefined;
  nodeHosts: NodeHosts;
  /** Replaces the start of the control plane on the machine itself. */
  startControlPlane?(): Promise<ControlPlane>;
  /** Forwards ports from the machine to a cluster that has a network of its own. */
  publishPorts?(plane: ControlPlane): Promise<PublishedPorts>;
}

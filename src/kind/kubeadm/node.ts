// Which nodes are kubeadm machines, and the names and addresses that their files have.

import { existsSync } from "node:fs";
import { joinHostPort } from "../../api/rules/ip.ts";
import { adminSpec } from "../../cluster/credentials/api-server.ts";
import type { LeafSpec } from "../../cluster/credentials/pki.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { ADMINS } from "../../cluster/model/kubeadm.ts";
import { firstNodeAddress, nodeName } from "../../cluster/model/node-layout.ts";

export const KUBERNETES_DIR = "/etc/kubernetes";
export const MANIFESTS_DIR = `${KUBERNETES_DIR}/manifests`;
export const PKI_DIR = `${KUBERNETES_DIR}/pki`;
export const ADMIN_CONF = `${KUBERNETES_DIR}/admin.conf`;
/** Where Debian's kubelet.service takes KUBELET_EXTRA_ARGS from. */
export const EXTRA_ARGS_FILE = "/etc/default/kubelet";
export const manifestFile = (component: string): string => `${MANIFESTS_DIR}/${component}.yaml`;
export const pkiFile = (name: string): string => `${PKI_DIR}/${name}`;

export const NODE_IMAGE_DATA_DIR = "/var/lib/kubun/kind";

export const isInNodeImage = (dataDir: string): boolean =>
  dataDir === NODE_IMAGE_DATA_DIR && existsSync("/kind/version");

/** Whether this is a kind cluster on nodes whose /etc/kubernetes is not the user's. */
export const hasKubeadmFiles = (
  dir: { path: string },
  { kindAddons, isolateNodes }: Pick<ClusterFile, "kindAddons" | "isolateNodes">,
): boolean => kindAddons === true && (isolateNodes === true || isInNodeImage(dir.path));

/** Unlike system:masters, kubeadm's group is subject to RBAC, and no policy exempts it. */
export const adminSpecOf = (
  dir: { path: string },
  cluster: Pick<ClusterFile, "kindAddons" | "isolateNodes">,
): LeafSpec =>
  hasKubeadmFiles(dir, cluster) ? { ...adminSpec, organizations: [ADMINS] } : adminSpec;

/** The node on which this machine's control plane runs. */
export interface ControlPlaneHost {
  cluster: ClusterFile;
  name: string;
  address: string;
  /** The API server's port on the node. */
  port: number;
  clusterName: string;
  /** HOST:PORT of the first control plane node, or of the load balancer. */
  endpoint: string;
}

export function controlPlaneHost(cluster: ClusterFile, port: number): ControlPlaneHost {
  const name = nodeName(cluster, 0);
  const { clusterName, controlPlaneEndpoint } = cluster.kubeadm?.cluster ?? {};
  return {
    cluster,
    name,
    address: firstNodeAddress(cluster),
    port,
    clusterName: String(clusterName ?? cluster.name ?? "kind"),
    endpoint: String(controlPlaneEndpoint ?? joinHostPort(name, port)),
  };
}

/** Nothing but the endpoint's name tells kind's first node that there are other control planes. */
export const isLoadBalancer = (endpoint: string): boolean =>
  /-external-load-balancer(:\d+)?$/.test(endpoint);

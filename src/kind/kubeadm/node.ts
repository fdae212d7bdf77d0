// Which nodes are kubeadm machines, and the names and addresses that their files have.

import { existsSync } from "node:fs";
import { joinHostPort } from "../../api/rules/ip.ts";
import type { KeyAlgorithm } from "../../cluster/credentials/key-algorithms.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { firstNodeAddress, nodeName } from "../../cluster/model/node-layout.ts";
import type { ClusterSpec } from "../../cluster/model/spec.ts";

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

/** Whether the cluster's nodes have an /etc/kubernetes that is not the user's. */
export const hasKubeadmFiles = (dir: { path: string }, spec: Partial<ClusterSpec>): boolean =>
  spec.isolateNodes === true || isInNodeImage(dir.path);

/** Whether the nodes wait for kind to install its pod network, unless it has disableDefaultCNI. */
export const offersKindnet = ({ network }: Partial<ClusterSpec>): boolean =>
  network?.name === "none";

export const KUBEADM_KEY_ALGORITHM: KeyAlgorithm = "RSA-2048";

/** The user of super-admin.conf, as whom kubun creates the cluster's objects. */
export const SUPER_ADMIN = "kubernetes-super-admin";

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

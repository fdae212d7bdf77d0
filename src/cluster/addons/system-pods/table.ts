// The pods in kube-system that stand for kubun's components, with the names and labels of kubeadm
// and kind.
import { cidrsOf } from "../../model/dual-stack.ts";
import { type ClusterSpec, isAddonEnabled, type NetworkChoice } from "../../model/spec.ts";

export const NAMESPACE = "kube-system";

export interface SystemPod {
  /** The pod's name is this, a dash, and the name of its node or control plane replica. */
  readonly prefix: string;
  readonly container: string;
  readonly command?: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /**
   * The rows of `kubun status` that the pod represents. The pod exists if any of these rows exists,
   * and is Ready if all are healthy.
   */
  readonly components: readonly string[];
}

export const controlPlanePods: readonly SystemPod[] = [
  ...["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"].map((name) => ({
    prefix: name,
    container: name,
    labels: { component: name, tier: "control-plane" },
    components: [name],
  })),
  {
    prefix: "coredns",
    container: "coredns",
    labels: { "k8s-app": "kube-dns" },
    components: ["kube-dns"],
  },
];

/** Adds the flags by which scripts find a cluster's CIDRs in `kubectl cluster-info dump`. */
export function withCidrFlags(
  pod: SystemPod,
  cluster: Pick<ClusterSpec, "podCidr" | "serviceCidr" | "ipv6">,
): SystemPod {
  const serviceRange = `--service-cluster-ip-range=${cidrsOf(cluster, "serviceCidr").join()}`;
  const flags = {
    "kube-apiserver": [serviceRange],
    "kube-controller-manager": [
      `--cluster-cidr=${cidrsOf(cluster, "podCidr").join()}`,
      serviceRange,
    ],
  }[pod.container];
  return flags ? { ...pod, command: [pod.container, ...flags] } : pod;
}

const proxyPod: SystemPod = {
  prefix: "kube-proxy",
  container: "kube-proxy",
  labels: { "k8s-app": "kube-proxy" },
  components: ["kube-proxy"],
};

const networkPods: Readonly<Partial<Record<NetworkChoice["name"], SystemPod>>> = {
  // Like kindnetd, these route between the nodes and enforce network policies.
  bridge: {
    prefix: "kindnet",
    container: "kindnet-cni",
    labels: { app: "kindnet", "k8s-app": "kindnet", tier: "node" },
    components: ["felix", "machine-network"],
  },
  flannel: {
    prefix: "kube-flannel-ds",
    container: "kube-flannel",
    labels: { app: "flannel", "k8s-app": "flannel", tier: "node" },
    components: ["flannel"],
  },
  calico: {
    prefix: "calico-node",
    container: "calico-node",
    labels: { "k8s-app": "calico-node" },
    components: ["calico-node", "felix"],
  },
};

export const nodePods = (cluster: Pick<ClusterSpec, "network" | "disable">): SystemPod[] =>
  (isAddonEnabled(cluster, "kube-proxy") ? [proxyPod] : []).concat(
    networkPods[cluster.network?.name ?? "bridge"] ?? [],
  );

// Which lines of a cluster's log are a component's. Names are those of `kubun status`
// and of the commands; a component's parts, and earlier releases, log under other names too.
import { componentNames } from "../../cluster/model/component-names.ts";

export const components: Readonly<Record<string, readonly string[]>> = {
  "kube-apiserver": ["kube-apiserver"],
  etcd: ["etcd", "etcd-client"],
  "kube-controller-manager": ["kube-controller-manager", "controller-manager"],
  "kube-scheduler": ["kube-scheduler", "scheduler"],
  kubelet: ["kubelet"],
  "cri-runtime": ["cri-runtime", "runtime", "rpc", "containerd"],
  "kube-proxy": ["kube-proxy", "proxy", "firewall"],
  "kube-dns": ["kube-dns", "dns"],
  gateway: ["gateway"],
  "kubun-provisioner": ["kubun-provisioner", "provisioner"],
  flannel: ["flannel"],
  calico: ["calico", "felix", "bgp", "bfd"],
  "calico-kube-controllers": ["calico-kube-controllers"],
  simulate: ["simulation"],
  balancer: ["balancer"],
};

/** Other names that are accepted for them. */
export const alsoCalled: Readonly<Record<string, string>> = {
  ...componentNames,
  coredns: "kube-dns",
  runtime: "cri-runtime",
  containerd: "cri-runtime",
  flanneld: "flannel",
  "calico-node": "calico",
  felix: "calico",
  firewall: "kube-proxy",
};

// The flags that `kubun up` refuses, and that work in the kubeadm files of a kind cluster.

import type { UnusedFlags } from "../../components/model/unused-flags.ts";

const NETWORKS = "the nodes' routes have the CIDRs that the cluster was created with";
const ADDRESSES = "the nodes and the machine's port lead to the API server's own address and port";
const BACKUPS = "backups and clones would not find the objects";

/** The flags whose values a manifest cannot change, with the reasons, by the command's name. */
export const fixedFlags: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  apiserver: {
    "advertise-address": ADDRESSES,
    "bind-address": ADDRESSES,
    "secure-port": ADDRESSES,
    "etcd-prefix": BACKUPS,
    "etcd-servers-overrides": BACKUPS,
    "service-cluster-ip-range": NETWORKS,
  },
  "controller-manager": { "cluster-cidr": NETWORKS, "service-cluster-ip-range": NETWORKS },
  scheduler: {},
};

/** A new node needs a /24, so only the manifest of an existing cluster can change these. */
const fixedAtCreation: readonly string[] = [
  "allocate-node-cidrs",
  "node-cidr-mask-size",
  "node-cidr-mask-size-ipv4",
  "node-cidr-mask-size-ipv6",
];

const nodeFlags: Readonly<Record<string, readonly string[]>> = {
  kubelet: [
    "v",
    "address",
    "client-ca-file",
    "healthz-bind-address",
    "healthz-port",
    "read-only-port",
    "rotate-certificates",
  ],
  proxy: ["v", "kubeconfig"],
};

export function isFileOnlyFlag(
  { name, managed }: { name: string; managed: UnusedFlags },
  flag: string,
): boolean {
  const fixed = fixedFlags[name];
  if (!fixed) return nodeFlags[name]?.includes(flag) ?? false;
  return flag in managed && !(flag in fixed) && !fixedAtCreation.includes(flag);
}

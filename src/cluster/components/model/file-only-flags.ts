// The flags that `kubun up` refuses, and that work in the kubeadm files of a kind cluster.

const electedFlags = [
  "v",
  "kubeconfig",
  "authentication-kubeconfig",
  "authorization-kubeconfig",
  "bind-address",
  "secure-port",
  "tls-cert-file",
  "tls-private-key-file",
  "leader-elect",
  "leader-elect-lease-duration",
  "leader-elect-renew-deadline",
  "leader-elect-retry-period",
  "leader-elect-resource-name",
] as const;

/** By the names of the components' commands. */
const fileOnlyFlags: Readonly<Record<string, readonly string[]>> = {
  apiserver: [
    "v",
    "client-ca-file",
    "etcd-cafile",
    "etcd-certfile",
    "etcd-keyfile",
    "etcd-servers",
    "kubelet-client-certificate",
    "kubelet-client-key",
    "proxy-client-cert-file",
    "proxy-client-key-file",
    "requestheader-client-ca-file",
    "service-account-signing-key-file",
    "tls-cert-file",
    "tls-private-key-file",
  ],
  "controller-manager": [
    ...electedFlags,
    "cluster-signing-cert-file",
    "cluster-signing-key-file",
    "root-ca-file",
    "service-account-private-key-file",
  ],
  scheduler: electedFlags,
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

export const isFileOnlyFlag = (command: string, flag: string): boolean =>
  fileOnlyFlags[command]?.includes(flag) ?? false;

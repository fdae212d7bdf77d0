// The flags that kubeadm gives the control plane's components, as "name=value" arguments.
import { joinHostPort } from "../../api/rules/ip.ts";
import { cidrsOf, isIPv6Only } from "../../cluster/model/dual-stack.ts";
import { ETCD_DATA_DIR } from "./documents.ts";
import type { ControlPlaneComponent } from "./images.ts";
import { type ControlPlaneHost, KUBERNETES_DIR, pkiFile } from "./node.ts";

type Flags = Readonly<Record<string, string | number>>;

export const ETCD_CLIENT_PORT = 2379;
export const ETCD_METRICS_PORT = 2381;
const ETCD_PEER_PORT = 2380;

export const kubeconfigOf = {
  "kube-controller-manager": `${KUBERNETES_DIR}/controller-manager.conf`,
  "kube-scheduler": `${KUBERNETES_DIR}/scheduler.conf`,
} as const;

export const loopbackOf = ({ cluster }: ControlPlaneHost): string =>
  isIPv6Only(cluster) ? "::1" : "127.0.0.1";

const https = (host: string, port: number): string => `https://${joinHostPort(host, port)}`;

export const etcdClientUrl = ({ address }: ControlPlaneHost): string =>
  https(address, ETCD_CLIENT_PORT);

function etcdFlags(host: ControlPlaneHost): Flags {
  const peerUrl = https(host.address, ETCD_PEER_PORT);
  return {
    "advertise-client-urls": etcdClientUrl(host),
    "cert-file": pkiFile("etcd/server.crt"),
    "client-cert-auth": "true",
    "data-dir": ETCD_DATA_DIR,
    "feature-gates": "InitialCorruptCheck=true",
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `${host.name}=${peerUrl}`,
    "key-file": pkiFile("etcd/server.key"),
    "listen-client-urls": `${https(loopbackOf(host), ETCD_CLIENT_PORT)},${etcdClientUrl(host)}`,
    "listen-metrics-urls": `http://${joinHostPort(loopbackOf(host), ETCD_METRICS_PORT)}`,
    "listen-peer-urls": peerUrl,
    name: host.name,
    "peer-cert-file": pkiFile("etcd/peer.crt"),
    "peer-client-cert-auth": "true",
    "peer-key-file": pkiFile("etcd/peer.key"),
    "peer-trusted-ca-file": pkiFile("etcd/ca.crt"),
    "snapshot-count": 10_000,
    "trusted-ca-file": pkiFile("etcd/ca.crt"),
    "watch-progress-notify-interval": "5s",
  };
}

function apiServerFlags(host: ControlPlaneHost): Flags {
  const { cluster } = host;
  return {
    "advertise-address": host.address,
    "allow-privileged": "true",
    "authorization-mode": "Node,RBAC",
    "client-ca-file": pkiFile("ca.crt"),
    "enable-admission-plugins": "NodeRestriction",
    "enable-bootstrap-token-auth": "true",
    "etcd-cafile": pkiFile("etcd/ca.crt"),
    "etcd-certfile": pkiFile("apiserver-etcd-client.crt"),
    "etcd-keyfile": pkiFile("apiserver-etcd-client.key"),
    "etcd-servers": cluster.etcd?.servers.join() ?? https(loopbackOf(host), ETCD_CLIENT_PORT),
    "kubelet-client-certificate": pkiFile("apiserver-kubelet-client.crt"),
    "kubelet-client-key": pkiFile("apiserver-kubelet-client.key"),
    "kubelet-preferred-address-types": "InternalIP,ExternalIP,Hostname",
    "proxy-client-cert-file": pkiFile("front-proxy-client.crt"),
    "proxy-client-key-file": pkiFile("front-proxy-client.key"),
    "requestheader-allowed-names": "front-proxy-client",
    "requestheader-client-ca-file": pkiFile("front-proxy-ca.crt"),
    "requestheader-extra-headers-prefix": "X-Remote-Extra-",
    "requestheader-group-headers": "X-Remote-Group",
    "requestheader-username-headers": "X-Remote-User",
    "secure-port": host.port,
    "service-account-issuer": `https://kubernetes.default.svc.${cluster.clusterDomain}`,
    "service-account-key-file": pkiFile("sa.pub"),
    "service-account-signing-key-file": pkiFile("sa.key"),
    "service-cluster-ip-range": cidrsOf(cluster, "serviceCidr").join(),
    "tls-cert-file": pkiFile("apiserver.crt"),
    "tls-private-key-file": pkiFile("apiserver.key"),
  };
}

const clientFlags = (
  kubeconfig: string,
  { hasLoopbackMetrics }: ControlPlaneHost["cluster"],
): Flags => ({
  "authentication-kubeconfig": kubeconfig,
  "authorization-kubeconfig": kubeconfig,
  // kubeadm has 127.0.0.1. Pods can scrape these ports in a new cluster of kubun.
  "bind-address": hasLoopbackMetrics ? "127.0.0.1" : "0.0.0.0",
  kubeconfig,
  "leader-elect": "true",
});

function controllerManagerFlags({ cluster, clusterName }: ControlPlaneHost): Flags {
  return {
    ...clientFlags(kubeconfigOf["kube-controller-manager"], cluster),
    "allocate-node-cidrs": "true",
    "client-ca-file": pkiFile("ca.crt"),
    "cluster-cidr": cidrsOf(cluster, "podCidr").join(),
    "cluster-name": clusterName,
    "cluster-signing-cert-file": pkiFile("ca.crt"),
    "cluster-signing-key-file": pkiFile("ca.key"),
    controllers: "*,bootstrapsigner,tokencleaner",
    "requestheader-client-ca-file": pkiFile("front-proxy-ca.crt"),
    "root-ca-file": pkiFile("ca.crt"),
    "service-account-private-key-file": pkiFile("sa.key"),
    "service-cluster-ip-range": cidrsOf(cluster, "serviceCidr").join(),
    "use-service-account-credentials": "true",
  };
}

const flagsByComponent: Readonly<Record<ControlPlaneComponent, (host: ControlPlaneHost) => Flags>> =
  {
    etcd: etcdFlags,
    "kube-apiserver": apiServerFlags,
    "kube-controller-manager": controllerManagerFlags,
    "kube-scheduler": ({ cluster }) => clientFlags(kubeconfigOf["kube-scheduler"], cluster),
  };

export const kubeadmArguments = (
  component: ControlPlaneComponent,
  host: ControlPlaneHost,
): string[] => Object.entries(flagsByComponent[component](host)).map((pair) => pair.join("="));

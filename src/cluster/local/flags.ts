// The flags with which each component's own command joins a local cluster.
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { PROXY_NAME } from "../certificates/plane-pki.ts";
import { API_PORT } from "../model/local-cluster.ts";
import {
  cgroupRootOf,
  firstNodeAddress,
  firstPodCidrs,
  nodeName,
  proxyTable,
} from "../model/node-layout.ts";
import { kubeconfigOf, nodeCertificates } from "./credentials.ts";
import type { LocalCluster } from "./directory.ts";
import type { PartName } from "./parts.ts";

const LOOPBACK = "127.0.0.1";
const STORE_URL = `http://${LOOPBACK}:2379`;
/** The machine's own DNS server may have port 53 of all addresses. */
export const DNS_PORT = 1053;
const PROXY_HEALTH_PORT = 10256;

/** The ports of 127.0.0.1 without which a part cannot start. */
export const loopbackPorts: Partial<Record<PartName, readonly number[]>> = {
  store: [2379, 2380],
  apiserver: [API_PORT],
  proxy: [PROXY_HEALTH_PORT, metricsPorts["kube-proxy"]],
};

export const clusterDnsOf = ({ cluster }: LocalCluster): string =>
  nthAddressInCidr(cluster.serviceCidr, 10);

type Flags = Readonly<Record<string, string | number | boolean | undefined>>;

function flagsByPart(local: LocalCluster): Partial<Record<PartName, Flags>> {
  const { dir, cluster } = local;
  const pki = (name: string): string => dir.file("pki", name);
  const nodeIp = firstNodeAddress(cluster);
  const kubeletPair = nodeCertificates(local).serving.name;
  return {
    apiserver: {
      "etcd-servers": STORE_URL,
      "etcd-prefix": cluster.storePrefix,
      "bind-address": LOOPBACK,
      "advertise-address": nodeIp,
      "service-cluster-ip-range": cluster.serviceCidr,
      "authorization-mode": "Node,RBAC",
      "enable-admission-plugins": "NodeRestriction",
      "tls-cert-file": pki("apiserver.crt"),
      "tls-private-key-file": pki("apiserver.key"),
      "client-ca-file": pki("ca.crt"),
      "service-account-issuer": `https://kubernetes.default.svc.${cluster.clusterDomain}`,
      "service-account-key-file": pki("sa.pub"),
      "service-account-signing-key-file": pki("sa.key"),
      "kubelet-certificate-authority": pki("ca.crt"),
      "kubelet-client-certificate": pki("apiserver-kubelet-client.crt"),
      "kubelet-client-key": pki("apiserver-kubelet-client.key"),
      "proxy-client-cert-file": pki("front-proxy/client.crt"),
      "proxy-client-key-file": pki("front-proxy/client.key"),
      "requestheader-client-ca-file": pki("front-proxy/ca.crt"),
      "requestheader-allowed-names": PROXY_NAME,
      "requestheader-username-headers": "X-Remote-User",
      "requestheader-group-headers": "X-Remote-Group",
      "requestheader-extra-headers-prefix": "X-Remote-Extra-",
    },
    "controller-manager": {
      kubeconfig: kubeconfigOf(local, "controller-manager"),
      "bind-address": LOOPBACK,
      // A leader exits when the API server is stopped for a while.
      "leader-elect": false,
      "use-service-account-credentials": true,
      "service-account-private-key-file": pki("sa.key"),
      "cluster-signing-cert-file": pki("ca.crt"),
      "cluster-signing-key-file": pki("ca.key"),
      "load-balancer-cidr": cluster.serviceCidr,
    },
    scheduler: {
      kubeconfig: kubeconfigOf(local, "scheduler"),
      "bind-address": LOOPBACK,
      "leader-elect": false,
    },
    kubelet: {
      kubeconfig: kubeconfigOf(local, "kubelet"),
      "hostname-override": nodeName(cluster, 0),
      "node-ip": nodeIp,
      address: nodeIp,
      "pod-cidr": firstPodCidrs(cluster).join(),
      "cluster-dns": clusterDnsOf(local),
      "cgroup-root": cgroupRootOf(cluster.id),
      // As with `up`, the user may keep the disk as full as they like.
      "eviction-hard": "memory.available<100Mi",
      "tls-cert-file": pki(`${kubeletPair}.crt`),
      "tls-private-key-file": pki(`${kubeletPair}.key`),
      "client-ca-file": pki("ca.crt"),
    },
    proxy: {
      kubeconfig: kubeconfigOf(local, "proxy"),
      "hostname-override": nodeName(cluster, 0),
      "cluster-cidr": cluster.podCidr,
      "nftables-table": proxyTable(cluster.id),
      "healthz-bind-address": `${LOOPBACK}:${PROXY_HEALTH_PORT}`,
    },
    dns: { kubeconfig: kubeconfigOf(local, "dns"), listen: `${nodeIp}:${DNS_PORT}` },
  };
}

export const flagsFor = (local: LocalCluster, part: PartName): string[] =>
  Object.entries(flagsByPart(local)[part] ?? {})
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `--${name}=${value}`);
